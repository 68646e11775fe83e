//! Checks values of a snapshot without a server, and reports their types and sizes.

use alloc::string::String;

use super::dataset;
use super::dataset::Limits;
use crate::config::DataConfig;
use crate::rdb;
use crate::store::{Hasher, OwnedValue, Store};

/// Decodes values as a server with the default configuration would.
pub struct Examiner {
    limits: Limits,
}

/// The type and size of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Examined {
    /// The type, as TYPE replies it.
    pub type_name: &'static str,
    /// The number of fields, members or entries; for a string, of bytes.
    pub elements: u64,
}

impl Examiner {
    /// An examiner.
    #[expect(
        clippy::new_without_default,
        reason = "it stands for a server's configuration, not for nothing"
    )]
    pub fn new() -> Examiner {
        let store = Store::new(1, Hasher::new((0, 0), false));
        Examiner {
            limits: Limits::new(&DataConfig::default(), &store),
        }
    }

    /// Checks a value.
    ///
    /// # Errors
    /// The value is damaged; the text is that of the server's error.
    pub fn examine(&self, value: rdb::Value) -> Result<Examined, String> {
        let value = dataset::decode_value(value, &self.limits)?;
        let elements = match &value {
            OwnedValue::Bytes(bytes) => bytes.len(),
            OwnedValue::Int(number) => alloc::format!("{number}").len(),
            OwnedValue::Object(object) => object.len(),
        };
        Ok(Examined {
            type_name: value.view().type_name(),
            elements: elements as u64,
        })
    }
}
