//! What a module of Redis has stored outside of keys, for the modules whose data is taken over.

use alloc::vec::Vec;

use super::Decompressed;
use super::reader::{ReadResult, Reader, corrupt};

/// The types of Redis's search module: definitions of indexes, and dictionaries. Then that of Valkey's, which has to be refused.
pub(super) const TAKEN_OVER: [&[u8; 9]; 3] = [b"ft_index0", b"scdtype00", b"Vk-Search"];

/// A module's data, from the value of the aux field [`MODULE_AUX`](super::MODULE_AUX).
#[derive(Clone, Debug, PartialEq)]
pub struct ModuleAux {
    /// The name of its type.
    pub name: [u8; 9],
    /// The version of its form.
    pub version: u16,
    /// What the module has written.
    pub fields: Vec<ModuleField>,
}

/// One thing that a module has written.
#[derive(Clone, Debug, PartialEq)]
pub enum ModuleField {
    /// An integer; a signed one as its bits.
    Unsigned(u64),
    /// A float or a double.
    Double(f64),
    /// A string.
    String(Vec<u8>),
}

impl ModuleAux {
    /// `value` is the item of the snapshot after its opcode.
    pub fn parse(value: &[u8]) -> Option<ModuleAux> {
        ModuleAux::read(&mut Reader::new(value, 0, &Decompressed::default())).ok()
    }

    fn read(reader: &mut Reader<'_>) -> ReadResult<ModuleAux> {
        let id = reader.length()?;
        // Whether the data stands before the keys or after them.
        reader.length()?;
        reader.length()?;
        let mut fields = Vec::new();
        loop {
            fields.push(match reader.length()? {
                0 => break,
                1 | 2 => ModuleField::Unsigned(reader.length()?),
                3 => ModuleField::Double(f32::from_le_bytes(reader.array()?).into()),
                4 => ModuleField::Double(f64::from_le_bytes(reader.array()?)),
                5 => ModuleField::String(reader.string()?),
                _ => return Err(corrupt("Error reading module auxiliary data")),
            });
        }
        Ok(ModuleAux {
            name: super::module_name(id),
            version: (id & 0x3FF) as u16,
            fields,
        })
    }
}
