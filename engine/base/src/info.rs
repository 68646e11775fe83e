//! The fields of INFO as typed values. The reply to INFO prints them as lines `name:value`, and the metrics read the same list.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display, Formatter, Write};

/// Fields in the order in which they are shown. Prints as lines of INFO.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Fields(Vec<Field>);

/// A name with its value.
#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    /// The name; with a subject, a pattern such as `cmdstat_{}`.
    pub name: Cow<'static, str>,
    /// Which command, database or the like the field is about. It takes the place of `{}` in the name.
    pub subject: Option<Value>,
    /// The value.
    pub value: Value,
}

/// The value of a field.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// A whole number; also 1 for true and 0 for false.
    Integer(i128),
    /// A number that is shown with as few digits as identify it.
    Float(f64),
    /// A number, and how many decimal places are shown.
    Fixed(f64, usize),
    /// Whether something works, and the word that says so, such as `ok` or `down`.
    Status(bool, &'static str),
    /// Text that is shown as it is. Pass a user's text through [`one_line`](crate::resp::one_line) first, or
    /// [`list_value`](crate::resp::list_value) within a record.
    Text(String),
    /// Several values, shown as `name=value,…`.
    Record(Fields),
}

impl Fields {
    /// Appends a field.
    pub fn add(&mut self, name: impl Into<Cow<'static, str>>, value: impl Into<Value>) {
        self.0.push(Field {
            name: name.into(),
            subject: None,
            value: value.into(),
        });
    }

    /// Appends a field whose name is `pattern` with `subject` in place of `{}`.
    pub fn add_about(
        &mut self,
        pattern: &'static str,
        subject: impl Into<Value>,
        value: impl Into<Value>,
    ) {
        self.0.push(Field {
            name: pattern.into(),
            subject: Some(subject.into()),
            value: value.into(),
        });
    }

    /// Removes all fields.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// All fields, in order.
    pub fn iter(&self) -> impl Iterator<Item = &Field> {
        self.0.iter()
    }

    /// The value of the first field with this name.
    pub fn get(&self, name: &str) -> Option<&Value> {
        let found = self.iter().find(|field| field.name == name);
        found.map(|field| &field.value)
    }

    /// The subjects and values of the fields that were added with this pattern.
    pub fn about(&self, pattern: &str) -> impl Iterator<Item = (&Value, &Value)> {
        let fields = self.iter().filter(move |field| field.name == pattern);
        fields.filter_map(|field| Some((field.subject.as_ref()?, &field.value)))
    }
}

impl Value {
    /// The status `ok` or `err`.
    pub fn ok_or_err(is_ok: bool) -> Value {
        Value::Status(is_ok, if is_ok { "ok" } else { "err" })
    }

    /// The value as a number; a status is 1 or 0.
    pub fn number(&self) -> Option<f64> {
        match *self {
            Value::Integer(n) => Some(n as f64),
            Value::Float(x) | Value::Fixed(x, _) => Some(x),
            Value::Status(works, _) => Some(works.into()),
            Value::Text(_) | Value::Record(_) => None,
        }
    }

    /// The fields of a record.
    pub fn record(&self) -> Option<&Fields> {
        match self {
            Value::Record(fields) => Some(fields),
            _ => None,
        }
    }
}

impl Field {
    fn write(&self, out: &mut impl Write, separator: char) -> fmt::Result {
        match (self.subject.as_ref())
            .and_then(|subject| Some((subject, self.name.split_once('{')?)))
        {
            Some((subject, (before, after))) => {
                out.write_str(before)?;
                subject.write(out)?;
                out.write_str(&after[1..])?;
            }
            None => out.write_str(&self.name)?,
        }
        out.write_char(separator)?;
        self.value.write(out)
    }
}

impl Fields {
    /// Appends the lines of INFO.
    ///
    /// # Errors
    /// Those of `out`.
    pub fn write(&self, out: &mut impl Write) -> fmt::Result {
        self.iter().try_for_each(|field| {
            field.write(out, ':')?;
            out.write_str("\r\n")
        })
    }
}

impl Value {
    fn write(&self, out: &mut impl Write) -> fmt::Result {
        match self {
            Value::Integer(n) => out.write_str(n.format_into(&mut fmt::NumBuffer::new())),
            Value::Float(x) => write!(out, "{x}"),
            Value::Fixed(x, places) => write!(out, "{x:.*}", *places),
            Value::Status(_, word) => out.write_str(word),
            Value::Text(text) => out.write_str(text),
            Value::Record(fields) => fields.iter().enumerate().try_for_each(|(at, field)| {
                out.write_str(if at > 0 { "," } else { "" })?;
                field.write(out, '=')
            }),
        }
    }
}

impl Display for Fields {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.write(f)
    }
}

impl Display for Value {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.write(f)
    }
}

macro_rules! values_from {
    ($($($from:ty),+ => $make:expr;)*) => {
        $($(impl From<$from> for Value {
            fn from(value: $from) -> Value {
                let make: fn($from) -> Value = $make;
                make(value)
            }
        })+)*
    };
}

values_from! {
    bool, u8, u16, u32, u64, i32, i64 => |n| Value::Integer(n.into());
    usize => |n| Value::Integer(n as i128);
    &str, &String, Cow<'_, str> => |text| Value::Text(text.into());
    String => Value::Text;
    Fields => Value::Record;
}

/// Appends fields to a list, `info_fields!(list; "name": value; …)`, or makes a new one, `info_fields!("name": value; …)`.
#[macro_export]
macro_rules! info_fields {
    ($fields:ident; $($name:literal: $value:expr;)*) => {{
        $($fields.add($name, $value);)*
    }};
    ($($name:literal: $value:expr);* $(;)?) => {{
        let mut fields = $crate::info::Fields::default();
        $(fields.add($name, $value);)*
        fields
    }};
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;

    #[test]
    fn fields_print_as_lines_of_info() {
        let mut fields = info_fields!("on": true; "ratio": Value::Fixed(1.0, 2); "disk": Value::ok_or_err(false));
        let mut record = info_fields!("ip": "::1"; "lag": -1);
        record.add_about("p{}", Value::Float(99.9), u64::MAX);
        fields.add_about("at_{}pct", 50, record);
        assert_eq!(
            fields.to_string(),
            "on:1\r\nratio:1.00\r\ndisk:err\r\nat_50pct:ip=::1,lag=-1,p99.9=18446744073709551615\r\n"
        );
    }
}
