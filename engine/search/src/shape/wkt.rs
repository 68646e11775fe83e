//! Well-known text, of which fields take two forms:
//!
//! ```text
//! POINT (x y)
//! POLYGON ((x y, …), …)      the outline, then the holes
//! ```

use alloc::vec::Vec;

use reprise_keyspace::data::options::is;
use reprise_value::number::parse_f64;

/// No list is empty.
pub(super) enum Text {
    Point([f64; 2]),
    Polygon(Vec<Vec<[f64; 2]>>),
}

pub(super) fn parse(text: &[u8]) -> Option<Text> {
    let input = &mut Input(text);
    let shape = match input.word() {
        name if is(name, "POINT") => match input.list(Input::point)?[..] {
            [point] => Text::Point(point),
            _ => return None,
        },
        name if is(name, "POLYGON") => Text::Polygon(input.list(|it| it.list(Input::point))?),
        _ => return None,
    };
    input.0.trim_ascii().is_empty().then_some(shape)
}

struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    fn word(&mut self) -> &'a [u8] {
        let (text, is_end) = (self.0.trim_ascii_start(), |it: &u8| {
            it.is_ascii_whitespace() || b"(),".contains(it)
        });
        let word;
        (word, self.0) = text.split_at(text.iter().position(is_end).unwrap_or(text.len()));
        word
    }

    fn sign(&mut self) -> Option<u8> {
        self.0 = self.0.trim_ascii_start();
        self.0.split_off_first().copied()
    }

    fn point(&mut self) -> Option<[f64; 2]> {
        Some([parse_f64(self.word())?, parse_f64(self.word())?])
    }

    fn list<T>(&mut self, item: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        self.sign().filter(|it| *it == b'(')?;
        let mut items = Vec::new();
        loop {
            items.push(item(self)?);
            match self.sign()? {
                b',' => {}
                b')' => return Some(items),
                _ => return None,
            }
        }
    }
}
