//! The syntax of filters and of projections.
//!
//! ```text
//! any       all (|| all)…
//! all       test (&& test)…
//! test      ! test  |  ( any )  |  sum [operator sum]
//! sum       product ((+ | -) product)…
//! product   signed ((* | / | %) signed)…
//! signed    [+ | -] term [~ | .function(sum, …)…]
//! term      path  |  literal  |  function(sum, …)  |  ( sum )
//! ```

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use super::{Parsed, Parser, Since};
use crate::format::parse::leading_number;
use crate::path::functions::Function;
use crate::path::{Comparison, Operand, Query, Test};
use crate::value::{Builder, DEPTH_LIMIT, Kind};

const A_TEST: &str = "expected one of the following: single_filter";

/// What stands between the two operands of a test.
#[derive(Clone, Copy)]
enum Operator {
    Compare(Comparison),
    Regex,
    Holds(Function),
    HoldsNot(Function),
}

const SYMBOLS: [(&str, Operator); 7] = [
    ("==", Operator::Compare(Comparison::Equal)),
    ("!=", Operator::Compare(Comparison::NotEqual)),
    ("<=", Operator::Compare(Comparison::LessOrEqual)),
    ("<", Operator::Compare(Comparison::Less)),
    (">=", Operator::Compare(Comparison::GreaterOrEqual)),
    (">", Operator::Compare(Comparison::Greater)),
    ("=~", Operator::Regex),
];

const SUMS: &[(&str, Function)] = &[("+", Function::Add), ("-", Function::Subtract)];
const PRODUCTS: &[(&str, Function)] = &[
    ("*", Function::Multiply),
    ("/", Function::Divide),
    ("%", Function::Remainder),
];

/// The letters, digits and underscores with which a text begins.
fn leading_word(text: &[u8]) -> &[u8] {
    let is_part = |byte: &&u8| byte.is_ascii_alphanumeric() || **byte == b'_';
    &text[..text.iter().take_while(is_part).count()]
}

/// Whether a text begins with a name and a parenthesis.
pub(in crate::path) fn begins_call(text: &[u8]) -> bool {
    text.first().is_some_and(u8::is_ascii_alphabetic)
        && (text[leading_word(text).len()..].trim_ascii_start()).starts_with(b"(")
}

/// Whether what follows a bare `@` or `$` and a space is an operator, though it could be a name.
pub(super) fn begins_operator(text: &[u8]) -> bool {
    match text {
        [b'+' | b'-' | b'*' | b'/' | b'%', b' ', rest @ ..] => {
            (rest.trim_ascii_start().first()).is_some_and(|next| !b"=!<>&|)].[".contains(next))
        }
        _ => word_operator(leading_word(text)).is_some(),
    }
}

fn word_operator(word: &[u8]) -> Option<Operator> {
    Some(match word {
        b"in" => Operator::Holds(Function::In),
        b"nin" => Operator::HoldsNot(Function::In),
        b"subsetof" => Operator::Holds(Function::SubsetOf),
        b"anyof" => Operator::Holds(Function::AnyOf),
        b"noneof" => Operator::Holds(Function::NoneOf),
        b"size" | b"sizeof" => Operator::Holds(Function::HasSize),
        b"empty" => Operator::Holds(Function::IsEmpty),
        _ => return None,
    })
}

impl Operand {
    /// The result of a function whose first argument this is.
    fn then(self, function: Function, others: Vec<Operand>) -> Operand {
        let (first, mut calls) = match self {
            Operand::Calls(first, calls) => (first, calls),
            first => (Box::new(first), Vec::new()),
        };
        calls.push((function, others));
        Operand::Calls(first, calls)
    }

    /// Whether it is a `match` or a `search`, which to the RFC is a test and no value.
    fn is_logical(&self) -> bool {
        matches!(self, Operand::Calls(_, calls) if matches!(calls[..], [.., (Function::Match | Function::Search, _)]))
    }

    /// Whether the RFC takes it for a value, if it knows all its parts.
    fn is_value(&self) -> bool {
        !self.is_logical() && !matches!(self, Operand::Query(query) if !query.is_singular)
    }
}

impl Parser<'_> {
    pub(super) fn any(&mut self) -> Parsed<Test> {
        self.list("||", Test::Any, |parser| {
            parser.list("&&", Test::All, Parser::test)
        })
    }

    fn list(
        &mut self,
        operator: &str,
        join: fn(Vec<Test>) -> Test,
        part: fn(&mut Self) -> Parsed<Test>,
    ) -> Parsed<Test> {
        let mut tests = vec![part(self)?];
        while self.eat_after_blanks(operator) {
            tests.push(part(self)?);
        }
        Ok(if tests.len() == 1 {
            tests.remove(0)
        } else {
            join(tests)
        })
    }

    fn test(&mut self) -> Parsed<Test> {
        if self.eat_after_blanks("!") {
            self.needs(Since::Redis8_10);
            self.skip_blanks();
            let (is_grouped, test) = (self.rest().starts_with(b"("), self.nested(Parser::test)?);
            self.is_standard &= is_grouped || matches!(test, Test::Exists(_));
            return Ok(Test::Not(Box::new(test)));
        }
        if !self.eat("(") {
            let left = self.sum()?;
            return self.comparison(left);
        }
        let test = self.nested(Parser::any)?;
        self.expect(")", "expected ')'")?;
        self.skip_blanks();
        match test {
            // An operator follows, so that was an operand.
            Test::Exists(first)
                if self
                    .rest()
                    .first()
                    .is_some_and(|next| !b"&|)],".contains(next)) =>
            {
                self.extends();
                let first = self.methods(first)?;
                let left = self.sum_from(first)?;
                self.comparison(left)
            }
            test => Ok(test),
        }
    }

    /// The rest of a test that begins with an operand.
    fn comparison(&mut self, left: Operand) -> Parsed<Test> {
        self.skip_blanks();
        let word = leading_word(self.rest());
        let operator = match word_operator(word) {
            Some(operator) => {
                self.at += word.len();
                self.extends();
                Some(operator)
            }
            None => (SYMBOLS.into_iter().find(|(token, _)| self.eat(token))).map(|it| it.1),
        };
        let Some(operator) = operator else {
            match left {
                Operand::Query(_) => {}
                _ if left.is_logical() => {}
                _ => {
                    self.tolerate("expected a comparison after this value");
                    self.needs(Since::Redis8_10);
                }
            }
            return Ok(Test::Exists(left));
        };
        self.skip_blanks();
        let (start, right) = (self.at, self.sum()?);
        self.is_standard &= left.is_value() && right.is_value();
        Ok(match operator {
            Operator::Compare(comparison) => Test::Compare(left, comparison, right),
            Operator::Regex => {
                self.is_standard = false;
                // In Redis 8.8, a pattern with an escape or a quote never matches.
                if let [b'"' | b'\'', pattern @ .., _] = self.text[start..self.at].trim_ascii_end()
                    && pattern.iter().any(|byte| b"\\\"'".contains(byte))
                {
                    self.needs(Since::Redis8_10);
                }
                Test::Regex(left, right)
            }
            Operator::Holds(function) => Test::Exists(left.then(function, vec![right])),
            Operator::HoldsNot(function) => {
                Test::Not(Box::new(Test::Exists(left.then(function, vec![right]))))
            }
        })
    }

    pub(super) fn sum(&mut self) -> Parsed<Operand> {
        let first = self.signed()?;
        self.sum_from(first)
    }

    /// The rest of a sum whose first factor has been read.
    fn sum_from(&mut self, first: Operand) -> Parsed<Operand> {
        let product = self.operations(first, PRODUCTS, Parser::signed)?;
        self.operations(product, SUMS, |parser| {
            let first = parser.signed()?;
            parser.operations(first, PRODUCTS, Parser::signed)
        })
    }

    /// Any number of these operators, each with its right operand.
    fn operations(
        &mut self,
        mut left: Operand,
        operators: &[(&str, Function)],
        right: fn(&mut Self) -> Parsed<Operand>,
    ) -> Parsed<Operand> {
        while let Some((_, function)) = operators.iter().find(|(token, _)| self.eat_if_next(token))
        {
            self.extends();
            left = left.then(*function, vec![right(self)?]);
        }
        Ok(left)
    }

    fn signed(&mut self) -> Parsed<Operand> {
        self.skip_blanks();
        let sign = match self.rest() {
            [b'-', b'0'..=b'9', ..] => None,
            [b'-', ..] => Some(Function::Negative),
            [b'+', ..] => Some(Function::Positive),
            _ => None,
        };
        self.at += usize::from(sign.is_some());
        let term = self.term()?;
        let operand = match self.eat_if_next("~") {
            true => {
                self.extends();
                term.then(Function::Keys, Vec::new())
            }
            false => self.methods(term)?,
        };
        let Some(sign) = sign else {
            return Ok(operand);
        };
        self.extends();
        Ok(operand.then(sign, Vec::new()))
    }

    fn methods(&mut self, mut operand: Operand) -> Parsed<Operand> {
        while self.eat_if_next(".") {
            self.extends();
            self.skip_blanks();
            let (function, others) = self.call()?;
            operand = operand.then(function, others);
        }
        Ok(operand)
    }

    fn term(&mut self) -> Parsed<Operand> {
        self.skip_blanks();
        if let Some(query) = self.query()? {
            return Ok(Operand::Query(query));
        }
        if self.eat("(") {
            self.extends();
            let operand = self.nested(Parser::sum)?;
            self.expect(")", "expected ')'")?;
            return Ok(operand);
        }
        if !begins_call(self.rest()) {
            let mut builder = Builder::new(DEPTH_LIMIT, 0);
            self.literal(&mut builder)?;
            return Ok(Operand::Literal(builder.finish().node));
        }
        let (function, mut arguments) = self.call()?;
        self.is_standard &= match (function, &arguments[..]) {
            (Function::Count | Function::Value, [Operand::Query(_)]) => true,
            (Function::Length, [only]) => only.is_value(),
            (Function::Match | Function::Search, [a, b]) => a.is_value() && b.is_value(),
            _ => false,
        };
        Ok(match arguments.is_empty() {
            true => Operand::Nothing,
            false => arguments.remove(0).then(function, arguments),
        })
    }

    /// A function's name, and what is in its parentheses.
    fn call(&mut self) -> Parsed<(Function, Vec<Operand>)> {
        let name = leading_word(self.rest());
        let Some(function) = Function::named(name) else {
            return self.fail("expected the name of a function");
        };
        self.at += name.len();
        self.needs(Since::Redis8_10);
        self.is_standard &= !self.skip_blanks();
        self.expect("(", "expected '('")?;
        let mut arguments = Vec::new();
        self.items(")", |parser| parser.sum().map(|it| arguments.push(it)))?;
        Ok((function, arguments))
    }

    /// Items with commas between them, and their end.
    fn items(&mut self, end: &str, mut item: impl FnMut(&mut Self) -> Parsed<()>) -> Parsed<()> {
        if self.eat_after_blanks(end) {
            return Ok(());
        }
        self.nested(&mut item)?;
        while self.eat_after_blanks(",") {
            self.nested(&mut item)?;
        }
        self.expect(end, "expected ',' or the end of the list")
    }

    fn literal(&mut self, builder: &mut Builder) -> Parsed<()> {
        self.skip_blanks();
        if let Some(text) = self.string()? {
            builder.owned_string(text);
        } else if let Some((number, len)) = leading_number(self.rest()) {
            self.only_standard_if(self.rest()[..len].iter().any(u8::is_ascii_alphabetic));
            builder.number(number).or(self.fail(A_TEST))?;
            self.at += len;
        } else if let [open @ (b'[' | b'{'), ..] = self.rest() {
            let (kind, end) = if *open == b'[' {
                (Kind::Array, "]")
            } else {
                (Kind::Object, "}")
            };
            self.at += 1;
            self.extends();
            builder.begin(kind).or(self.fail(A_TEST))?;
            self.items(end, |parser| {
                if kind == Kind::Object {
                    parser.skip_blanks();
                    builder.name(
                        &parser
                            .string()?
                            .map_or(parser.fail("expected a name"), Ok)?,
                    );
                    parser.expect(":", "expected ':'")?;
                }
                parser.literal(builder)
            })?;
            builder.end();
        } else {
            let word = leading_word(self.rest());
            match word {
                b"null" => builder.null(),
                b"true" | b"false" => builder.bool(word == b"true"),
                _ => return self.fail(A_TEST),
            }
            self.at += word.len();
        }
        Ok(())
    }

    fn query(&mut self) -> Parsed<Option<Query>> {
        let is_absolute = self.eat("$");
        if !is_absolute && !self.eat("@") {
            return Ok(None);
        }
        // In a filter within a filter, Redis takes `$` for the value at which the outer query began.
        self.only_standard_if(is_absolute && self.filters > 1);
        let segments = self.segments()?;
        Ok(Some(Query {
            is_absolute,
            is_singular: segments.iter().all(|segment| segment.single().is_some()),
            segments,
        }))
    }
}
