//! Which elements of a key a command writes, as far as its words tell.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use reprise_json::Path;

/// What a command does to one key.
pub struct Reach<'a> {
    /// Which part of the key it writes.
    pub extent: Extent<'a>,
    /// The command adds to numbers, and so commutes with other commands that do.
    pub adds: bool,
    /// The command may move the elements of an array in a document.
    pub shifts: bool,
}

/// A part of a key.
pub enum Extent<'a> {
    /// The value is replaced or removed, or its elements depend on each other.
    Whole,
    /// Only the key's deadline.
    Deadline,
    /// Members that the command removes without naming them. In a sorted set they are neighbours.
    Range,
    /// The listed elements.
    Places(Vec<Place<'a>>),
}

/// An element that a command names.
pub struct Place<'a> {
    /// A field or member; or a path such as `$["users"][1]`, which begins with the paths of the values that it is in.
    pub name: Cow<'a, [u8]>,
    /// The lengths of those paths.
    parents: Vec<usize>,
    /// The command writes all of it. Else it may write only some of what is in it.
    pub is_certain: bool,
}

impl<'a> Place<'a> {
    /// A field or member.
    pub(crate) fn plain(name: &'a [u8]) -> Place<'a> {
        Place {
            name: name.into(),
            parents: Vec::new(),
            is_certain: true,
        }
    }

    /// The innermost value that has all matches of a path. `None` if that is no path.
    pub fn of_path(path: &[u8]) -> Option<Place<'a>> {
        let path = Path::parse(str::from_utf8(path).ok()?).ok()?;
        let (steps, is_certain) = path.fixed_steps();
        let (mut name, mut parents) = (Vec::from(b"$"), Vec::new());
        for step in steps {
            parents.push(name.len());
            name.extend(step);
        }
        Some(Place {
            name: name.into(),
            parents,
            is_certain,
        })
    }

    /// The paths of the values that it is in, the outermost first.
    pub fn parents(&self) -> impl Iterator<Item = &[u8]> {
        self.parents.iter().map(|len| &self.name[..*len])
    }

    /// The array that it is an element of; else itself.
    fn or_its_array(mut self) -> Place<'a> {
        let is_index = self.is_certain && !self.name.ends_with(b"\"]");
        if let Some(len) = self.parents.pop_if(|_| is_index) {
            self.name.to_mut().truncate(len);
        }
        self
    }
}

impl<'a> Reach<'a> {
    /// The reach of a command on one of the keys that it writes.
    pub fn of(words: &[&'a [u8]], key: &[u8]) -> Reach<'a> {
        let name = words.first().map(|it| it.to_ascii_lowercase());
        let name = &name.unwrap_or_default()[..];
        let has_incr = || zadd_options(words).any(|it| it.eq_ignore_ascii_case(b"incr"));
        Reach {
            extent: extent(name, words, key).unwrap_or(Extent::Whole),
            adds: Reach::is_increment(name) || name == b"zadd" && has_incr(),
            shifts: matches!(
                name,
                b"json.del" | b"json.forget" | b"json.arrinsert" | b"json.arrpop" | b"json.arrtrim"
            ),
        }
    }

    /// Whether the command with this name, in lower case, only adds to numbers.
    pub fn is_increment(name: &[u8]) -> bool {
        matches!(
            name,
            b"incr"
                | b"incrby"
                | b"incrbyfloat"
                | b"increx"
                | b"decr"
                | b"decrby"
                | b"hincrby"
                | b"hincrbyfloat"
                | b"zincrby"
                | b"json.numincrby"
        )
    }
}

fn zadd_options<'w>(words: &'w [&'w [u8]]) -> impl Iterator<Item = &'w [u8]> {
    const OPTIONS: [&[u8]; 6] = [b"nx", b"xx", b"gt", b"lt", b"ch", b"incr"];
    let is_option = |word: &&[u8]| OPTIONS.iter().any(|it| it.eq_ignore_ascii_case(word));
    words.iter().copied().skip(2).take_while(is_option)
}

/// `None` for the whole key.
fn extent<'a>(name: &[u8], words: &[&'a [u8]], key: &[u8]) -> Option<Extent<'a>> {
    let listed = |keyword: &[u8]| {
        let mut options = words.iter().skip(2);
        Some(options.position(|it| it.eq_ignore_ascii_case(keyword))? + 4)
    };
    // The position of the first name, and the distance to the next.
    let (first, step) = match name {
        b"expire" | b"pexpire" | b"expireat" | b"pexpireat" | b"persist" | b"getex" => {
            return Some(Extent::Deadline);
        }
        b"spop" | b"zpopmin" | b"zpopmax" => return Some(Extent::Range),
        b"zremrangebyrank" | b"zremrangebyscore" | b"zremrangebylex" => return Some(Extent::Range),
        b"hdel" | b"sadd" | b"srem" | b"zrem" => (2, 1),
        b"hset" | b"hmset" | b"hsetnx" | b"hincrby" | b"hincrbyfloat" => (2, 2),
        b"hsetex" => (listed(b"fields")?, 2),
        b"hexpire" | b"hpexpire" | b"hexpireat" | b"hpexpireat" | b"hpersist" => {
            (listed(b"fields")?, 1)
        }
        b"hgetdel" | b"hgetex" => (listed(b"fields")?, 1),
        b"sexpire" | b"spexpire" | b"sexpireat" | b"spexpireat" | b"spersist" | b"saddex" => {
            (listed(b"members")?, 1)
        }
        b"smove" | b"zincrby" => (3, 1),
        b"zadd" => (3 + zadd_options(words).count(), 2),
        _ if name.starts_with(b"json.") => return paths(name, words, key).map(Extent::Places),
        _ if Reach::is_increment(name) => return Some(places([&b""[..]].iter())),
        _ => return None,
    };
    Some(places(words.get(first..)?.iter().step_by(step)))
}

fn places<'a: 'w, 'w>(names: impl Iterator<Item = &'w &'a [u8]>) -> Extent<'a> {
    Extent::Places(names.copied().map(Place::plain).collect())
}

fn paths<'a>(name: &[u8], words: &[&'a [u8]], key: &[u8]) -> Option<Vec<Place<'a>>> {
    let path = match (name, words) {
        (b"json.mset", [_, triples @ ..]) => {
            let own = triples.as_chunks::<3>().0.iter().filter(|it| it[0] == key);
            return own.map(|it| Place::of_path(it[1])).collect();
        }
        (b"json.strappend", [_, _, _]) => &b"$"[..],
        (b"json.arrpop", [_, _, option, ..]) if option.eq_ignore_ascii_case(b"format") => {
            words.get(4).copied().unwrap_or(b"$")
        }
        _ => words.get(2).copied().unwrap_or(b"$"),
    };
    let mut place = Place::of_path(path)?;
    match name {
        b"json.del" | b"json.forget" => place = place.or_its_array(),
        b"json.merge" | b"json.arrappend" => place.is_certain = false,
        _ => {}
    }
    Some(Vec::from([place]))
}
