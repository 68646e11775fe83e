//! Commands with placeholders, as the [table](super::table) has them.
//!
//! Words are split as by a shell, and `; ` separates commands. `10( WORDS )` repeats words with `{j}` from 0 to 9, and
//! `n( WORDS )` repeats them as often as the size says.
//!
//! | placeholder | value |
//! |---|---|
//! | `{n}` | the size |
//! | `{i}` | the number of the repetition, which never recurs |
//! | `{k}` | the number of a key of the data |
//! | `{r}` | the number of one of its elements. No pair of `{k}` and `{r}` occurs twice in a batch |
//! | `{spare}` | a further port |
//! | `{r+j%n}` | arithmetic from left to right, with `+ - * / %`. `a~b` is a number below `b` that is drawn by `a` |
//! | `{text:LEN,SEED}` | so many characters, which hardly compress. The seed is optional |
//! | `{words:COUNT,SEED}` | so many words of a language with few frequent words and many rare ones |
//! | `{word:RANK}` | one of these words; 1 is the most frequent |
//! | `{vector:DIMENSIONS,SEED}` | 32-bit floats |
//! | `{reply}`, `{reply:0}` | the last value, or that at this place, in the last reply of `first`, or of `before` in a `single` case |
//! | `{newline}` | the end of a line |
//!
//! A brace that no small letter follows is ordinary text.

use super::session::Requests;
use crate::Result;
use crate::data::scatter;
use std::io::Write;

/// One or more commands.
#[derive(Default)]
pub(super) struct Template {
    commands: Vec<Vec<Item>>,
}

/// What the placeholders stand for.
#[derive(Clone, Copy, Default)]
pub(super) struct Values<'a> {
    pub n: u64,
    pub i: u64,
    pub j: u64,
    pub k: u64,
    pub r: u64,
    pub spare: u16,
    pub reply: &'a [Vec<u8>],
}

enum Item {
    Word(Vec<Piece>),
    Repeated(Expression, Vec<Item>),
}

enum Piece {
    Literal(String),
    Number(Expression),
    /// With its length and its seed.
    Generated(Generate, Expression, Expression),
    /// A value of the kept reply; without a place, the last.
    Reply(Option<usize>),
}

type Generate = fn(&mut Vec<u8>, u64, u64);

/// Operators, each with its right operand. They are applied to 0.
struct Expression(Vec<(char, Operand)>);

#[derive(PartialEq)]
enum Operand {
    Constant(u64),
    Variable(char),
}

impl Template {
    /// Fails for a placeholder that does not exist.
    pub(super) fn parse(text: &str) -> Result<Template> {
        let command = |text| {
            let words = shlex::split(text).ok_or("a quote is not closed")?;
            parse_items(&mut words.iter().map(String::as_str))
        };
        let commands = text.split("; ").map(command).collect::<Result<_>>()?;
        Ok(Template { commands })
    }

    /// Whether it has no command.
    pub(super) fn is_empty(&self) -> bool {
        self.commands.is_empty()
    }

    /// Whether it depends on this variable. The `{j}` of repeated words does not count.
    pub(super) fn uses(&self, variable: char) -> bool {
        let mut items = self.commands.iter().flatten();
        items.any(|item| item.uses(variable))
    }

    /// The words of each command.
    pub(super) fn expand(&self, values: Values<'_>) -> impl Iterator<Item = Vec<Vec<u8>>> {
        self.commands.iter().map(move |items| {
            let mut words = Vec::new();
            items.iter().for_each(|item| item.add(values, &mut words));
            words
        })
    }

    /// Appends its commands.
    pub(super) fn encode(&self, values: Values<'_>, requests: &mut Requests) {
        self.expand(values).for_each(|words| requests.add(&words));
    }
}

/// Reads up to a closing parenthesis, or to the end.
fn parse_items<'a>(words: &mut impl Iterator<Item = &'a str>) -> Result<Vec<Item>> {
    let mut items = Vec::new();
    while let Some(word) = words.next().filter(|word| *word != ")") {
        items.push(match word.strip_suffix('(') {
            Some(times) => Item::Repeated(Expression::parse(times)?, parse_items(words)?),
            None => Item::Word(parse_pieces(word)?),
        });
    }
    Ok(items)
}

fn parse_pieces(mut word: &str) -> Result<Vec<Piece>> {
    let opens = |pair: &[u8; 2]| pair[0] == b'{' && pair[1].is_ascii_lowercase();
    let mut pieces = Vec::new();
    while let Some(start) = word.as_bytes().array_windows().position(opens) {
        let (inner, rest) = (word[start + 1..].split_once('}')).ok_or("a brace is not closed")?;
        pieces.extend([Piece::Literal(word[..start].into()), Piece::parse(inner)?]);
        word = rest;
    }
    pieces.push(Piece::Literal(word.into()));
    Ok(pieces)
}

impl Item {
    fn uses(&self, variable: char) -> bool {
        match self {
            Item::Word(pieces) => pieces.iter().any(|piece| match piece {
                Piece::Number(number) => number.uses(variable),
                Piece::Generated(_, len, seed) => len.uses(variable) || seed.uses(variable),
                _ => false,
            }),
            Item::Repeated(_, items) => {
                variable != 'j' && items.iter().any(|item| item.uses(variable))
            }
        }
    }

    fn add(&self, values: Values<'_>, words: &mut Vec<Vec<u8>>) {
        match self {
            Item::Word(pieces) => {
                let word = words.push_mut(Vec::new());
                pieces.iter().for_each(|piece| piece.write(values, word));
            }
            Item::Repeated(times, items) => {
                for j in 0..times.value(values) {
                    let values = Values { j, ..values };
                    items.iter().for_each(|item| item.add(values, words));
                }
            }
        }
    }
}

impl Piece {
    fn parse(text: &str) -> Result<Piece> {
        let (name, arguments) = text.split_once(':').unwrap_or((text, ""));
        let generate: Generate = match name {
            "reply" if arguments.is_empty() => return Ok(Piece::Reply(None)),
            "reply" => return Ok(Piece::Reply(Some(arguments.parse()?))),
            "newline" => return Ok(Piece::Literal("\n".into())),
            "text" => write_text,
            "vector" => write_vector,
            "word" => |out, rank, _| write_word(out, rank),
            "words" => write_words,
            _ => return Ok(Piece::Number(Expression::parse(text)?)),
        };
        let (len, seed) = arguments.split_once(',').unwrap_or((arguments, "0"));
        let (len, seed) = (Expression::parse(len)?, Expression::parse(seed)?);
        Ok(Piece::Generated(generate, len, seed))
    }

    fn write(&self, values: Values<'_>, out: &mut Vec<u8>) {
        match self {
            Piece::Literal(text) => out.extend_from_slice(text.as_bytes()),
            Piece::Number(number) => {
                write!(out, "{}", number.value(values)).expect("a vector takes all bytes");
            }
            Piece::Generated(generate, len, seed) => {
                generate(out, len.value(values), scatter(seed.value(values)));
            }
            Piece::Reply(place) => {
                let value = place.map_or(values.reply.last(), |place| values.reply.get(place));
                out.extend_from_slice(value.map_or(&[], Vec::as_slice));
            }
        }
    }
}

impl Expression {
    fn parse(text: &str) -> Result<Expression> {
        const OPERATORS: [char; 6] = ['+', '-', '*', '/', '%', '~'];
        let operators = "+".chars().chain(text.chars());
        let operators = operators.filter(|one| OPERATORS.contains(one));
        let step = |(operator, operand): (char, &str)| match operand {
            "n" | "i" | "j" | "k" | "r" | "spare" => {
                Ok((operator, Operand::Variable(operand.as_bytes()[0].into())))
            }
            _ => match operand.parse() {
                Ok(constant) => Ok((operator, Operand::Constant(constant))),
                Err(_) => Err(format!("there is no placeholder {operand}").into()),
            },
        };
        let steps = operators.zip(text.split(OPERATORS)).map(step);
        Ok(Expression(steps.collect::<Result<_>>()?))
    }

    fn uses(&self, variable: char) -> bool {
        let mut operands = self.0.iter().map(|(_, operand)| operand);
        operands.any(|operand| *operand == Operand::Variable(variable))
    }

    fn value(&self, values: Values<'_>) -> u64 {
        self.0.iter().fold(0, |left, (operator, operand)| {
            let right = match *operand {
                Operand::Constant(constant) => constant,
                Operand::Variable('n') => values.n,
                Operand::Variable('i') => values.i,
                Operand::Variable('j') => values.j,
                Operand::Variable('k') => values.k,
                Operand::Variable('r') => values.r,
                Operand::Variable(_) => values.spare.into(),
            };
            match operator {
                '+' => left + right,
                '-' => left - right,
                '*' => left * right,
                '/' => left / right,
                '%' => left % right,
                _ => scatter(left) % right,
            }
        })
    }
}

fn write_text(out: &mut Vec<u8>, len: u64, seed: u64) {
    let end = out.len() + len as usize;
    for n in 0..len.div_ceil(8) {
        // Eight of the 64 characters from `0` to `o`.
        let eight = (scatter(seed ^ n) & 0x3f3f_3f3f_3f3f_3f3f) + 0x3030_3030_3030_3030;
        out.extend_from_slice(&eight.to_le_bytes());
    }
    out.truncate(end);
}

/// A number from 0 up to 1.
fn fraction(seed: u64) -> f32 {
    (scatter(seed) >> 40) as f32 / (1 << 24) as f32
}

/// Embeddings form clusters, so each vector lies near one of 50 centres.
fn write_vector(out: &mut Vec<u8>, dimensions: u64, seed: u64) {
    let centre = scatter(seed % 50);
    for n in 0..dimensions {
        let coordinate = fraction(centre ^ n) + fraction(seed ^ n) - 1.0;
        out.extend_from_slice(&coordinate.to_le_bytes());
    }
}

fn write_word(out: &mut Vec<u8>, rank: u64) {
    for [consonant, vowel, ..] in (0..3).map(|n| scatter(rank * 3 + n).to_le_bytes()) {
        out.push(b"bdfgklmnprtvz"[usize::from(consonant) % 13]);
        out.push(b"aiou"[usize::from(vowel) % 4]);
    }
}

/// The frequency of each of 10,000 words is inverse to its rank.
fn write_words(out: &mut Vec<u8>, count: u64, seed: u64) {
    for n in 0..count {
        if n > 0 {
            out.push(b' ');
        }
        write_word(out, 10_000f32.powf(fraction(seed ^ n)) as u64);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn expand(text: &str) -> Vec<String> {
        let values = Values {
            n: 3,
            k: 7,
            reply: &[b"first".into(), b"last".into()],
            ..Values::default()
        };
        let template = Template::parse(text).unwrap();
        let line = |words: Vec<Vec<u8>>| String::from_utf8(words.join(&b'_')).unwrap();
        template.expand(values).map(line).collect()
    }

    #[test]
    fn placeholders_are_replaced() {
        assert_eq!(expand("SADD s:{k} n( {j+1*10} )"), ["SADD_s:7_10_20_30"]);
        assert_eq!(
            expand("A '{\"a\": {n}}'; B {reply}"),
            ["A_{\"a\": 3}", "B_last"]
        );
        assert_eq!(expand("{reply:0}"), ["first"]);
        assert_eq!(expand("{text:n*7}")[0].len(), 21);
        assert_ne!(expand("{words:5,1}"), expand("{words:5,2}"));
        assert!(Template::parse("GET {key}").is_err());
    }

    #[test]
    fn repeated_words_have_a_counter_of_their_own() {
        let template = Template::parse("SADD s n( {j+k} )").unwrap();
        assert!(template.uses('k') && !template.uses('j'));
    }
}
