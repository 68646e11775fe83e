//! Filter expressions, which choose elements by their attributes: `.year >= 1980 and .genre in ["drama", "war"]`.
//!
//! An expression is compiled to a program in postfix order, for a machine with a stack. Precedence, from the loosest:
//! `or ||`, `and &&`, comparisons and `in`, `+ -`, `* / %`, `**` (from the right), `not !`.
//!
//! What is odd about the language is Redis's: a postfix expression is valid, too, two `not` in a row are not, and a list
//! equals 0.

mod json;
mod lexer;

use alloc::borrow::Cow;
use alloc::vec::Vec;

use lexer::{Lexer, Token};
use reprise_value::float_text::{FloatText, Magnitude};
use reprise_value::number::parse_c_double;

/// A compiled expression.
#[derive(Clone, Debug)]
pub struct Filter {
    program: Vec<Instruction>,
}

/// Where an expression is wrong: the offset of what could not be read, or 0 if that is the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SyntaxError(pub usize);

#[derive(Clone, Debug)]
enum Instruction {
    Constant(Constant),
    /// The attribute of this name.
    Attribute(Vec<u8>),
    Operator(Operator),
}

/// A value in an expression.
#[derive(Clone, Debug)]
enum Constant {
    Null,
    Number(f64),
    Text(Vec<u8>),
    List(Vec<Constant>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Operator {
    Or,
    And,
    Greater,
    GreaterOrEqual,
    Less,
    LessOrEqual,
    Equal,
    NotEqual,
    In,
    Add,
    Subtract,
    Divide,
    Multiply,
    Remainder,
    Power,
    Not,
    /// A parenthesis, which is on the stack of operators only during compilation.
    Open,
    Close,
}

impl Operator {
    fn precedence(self) -> u8 {
        match self {
            Operator::Open | Operator::Close => 0,
            Operator::Or => 1,
            Operator::And => 2,
            Operator::Add | Operator::Subtract => 4,
            Operator::Divide | Operator::Multiply | Operator::Remainder => 5,
            Operator::Power => 6,
            Operator::Not => 7,
            _ => 3,
        }
    }
}

/// A value while an expression is evaluated.
#[derive(Clone, Copy, Debug)]
enum Value<'a> {
    Null,
    Number(f64),
    Text(&'a [u8]),
    /// A string in JSON that contains escapes.
    Escaped(&'a [u8]),
    List(&'a [Constant]),
    /// The elements of an array in JSON, which was checked.
    Array(&'a [u8]),
}

impl Filter {
    /// Compiles an expression.
    ///
    /// # Errors
    /// The expression is not valid.
    pub fn compile(expression: &[u8]) -> Result<Filter, SyntaxError> {
        let mut lexer = Lexer::new(expression);
        let mut compiler = Compiler::default();
        loop {
            let token = lexer
                .token()
                .map_err(|at| SyntaxError(if at == expression.len() { 0 } else { at }))?;
            let done = match token {
                Token::End => break,
                Token::Value(step) => compiler.value(step),
                Token::Operator(operator) => compiler.operator(operator),
            };
            done.ok_or(SyntaxError(0))?;
        }
        compiler.end().ok_or(SyntaxError(0))
    }

    /// Whether an element with these attributes, a JSON object, is chosen. If an attribute is missing, it is not.
    pub fn accepts(&self, attributes: &[u8]) -> bool {
        let mut stack: Vec<Value<'_>> = Vec::with_capacity(8);
        for step in &self.program {
            let value = match step {
                Instruction::Constant(constant) => constant.value(),
                Instruction::Attribute(name) => match json::attribute(attributes, name) {
                    Some(value) => value,
                    None => return false,
                },
                Instruction::Operator(operator) => {
                    let right = stack.pop().unwrap_or(Value::Null);
                    let left = match operator {
                        Operator::Not => Value::Null,
                        _ => stack.pop().unwrap_or(Value::Null),
                    };
                    Value::Number(operator.apply(left, right))
                }
            };
            stack.push(value);
        }
        stack.pop().is_some_and(Value::is_true)
    }
}

/// Converts infix to postfix order (Dijkstra's shunting yard).
#[derive(Default)]
struct Compiler {
    program: Vec<Instruction>,
    pending: Vec<Operator>,
    /// Values on the stack after what was compiled.
    depth: usize,
}

impl Compiler {
    fn value(&mut self, step: Instruction) -> Option<()> {
        self.program.push(step);
        self.depth += 1;
        Some(())
    }

    fn emit(&mut self, operator: Operator) -> Option<()> {
        let operands = if operator == Operator::Not { 1 } else { 2 };
        self.depth = self.depth.checked_sub(operands)? + 1;
        self.program.push(Instruction::Operator(operator));
        Some(())
    }

    fn operator(&mut self, operator: Operator) -> Option<()> {
        match operator {
            Operator::Open => {}
            Operator::Close => loop {
                match self.pending.pop()? {
                    Operator::Open => return Some(()),
                    inner => self.emit(inner)?,
                }
            },
            _ => {
                let least = operator.precedence() + u8::from(operator == Operator::Power);
                while let Some(before) = self.pending.pop_if(|before| before.precedence() >= least)
                {
                    self.emit(before)?;
                }
            }
        }
        self.pending.push(operator);
        Some(())
    }

    fn end(mut self) -> Option<Filter> {
        while let Some(operator) = self.pending.pop() {
            if operator == Operator::Open {
                return None;
            }
            self.emit(operator)?;
        }
        (self.depth == 1).then_some(Filter {
            program: self.program,
        })
    }
}

impl Operator {
    fn apply(self, left: Value<'_>, right: Value<'_>) -> f64 {
        let (a, b) = (left.number(), right.number());
        let truth = match self {
            Operator::Add => return a + b,
            Operator::Subtract => return a - b,
            Operator::Multiply => return a * b,
            Operator::Divide => return a / b,
            Operator::Remainder => return libm::fmod(a, b),
            Operator::Power => return libm::pow(a, b),
            Operator::Or => left.is_true() || right.is_true(),
            Operator::And => left.is_true() && right.is_true(),
            Operator::Greater => a > b,
            Operator::GreaterOrEqual => a >= b,
            Operator::Less => a < b,
            Operator::LessOrEqual => a <= b,
            Operator::Equal => left.equals(right),
            Operator::NotEqual => !left.equals(right),
            Operator::In => left.is_in(right),
            Operator::Not => !right.is_true(),
            Operator::Open | Operator::Close => false,
        };
        f64::from(u8::from(truth))
    }
}

impl Constant {
    fn value(&self) -> Value<'_> {
        match self {
            Constant::Null => Value::Null,
            Constant::Number(number) => Value::Number(*number),
            Constant::Text(text) => Value::Text(text),
            Constant::List(list) => Value::List(list),
        }
    }
}

impl<'a> Value<'a> {
    fn text(self) -> Option<Cow<'a, [u8]>> {
        match self {
            Value::Text(text) => Some(text.into()),
            Value::Escaped(text) => Some(json::unescaped(text).into()),
            _ => None,
        }
    }

    fn is_true(self) -> bool {
        match self {
            Value::Null => false,
            Value::Number(number) => number != 0.0,
            Value::Text(text) | Value::Escaped(text) => !text.is_empty(),
            Value::List(_) | Value::Array(_) => true,
        }
    }

    /// The value as a number. A text is parsed; a value without a number is 0.
    fn number(self) -> f64 {
        match self {
            Value::Number(number) => number,
            _ => self.text().map_or(0.0, |text| number_in(&text)),
        }
    }

    fn equals(self, other: Value<'_>) -> bool {
        match (self, other) {
            (Value::Null, Value::Null) => true,
            (Value::Null, _) | (_, Value::Null) => false,
            _ => match (self.text(), other.text()) {
                (Some(a), Some(b)) => a == b,
                _ => self.number() == other.number(),
            },
        }
    }

    /// The operator `in`: whether a value is an element of a list, or part of a text.
    fn is_in(self, other: Value<'_>) -> bool {
        match other {
            Value::List(list) => list.iter().any(|element| self.equals(element.value())),
            Value::Array(array) => json::elements(array).any(|element| self.equals(element)),
            _ => match (self.text(), other.text()) {
                (Some(part), Some(whole)) => memchr::memmem::find(&whole, &part).is_some(),
                _ => false,
            },
        }
    }
}

fn number_in(text: &[u8]) -> f64 {
    parse_c_double(text).unwrap_or_else(|| match FloatText::parse(text) {
        Some(FloatText {
            magnitude: Magnitude::NotANumber,
            ..
        }) => f64::NAN,
        _ => 0.0,
    })
}
