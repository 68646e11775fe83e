//! Finds the blocks of a PEM file, whatever is between them.
//!
//! ```text
//! -----BEGIN LABEL-----
//! Header: value            only in keys that are encrypted in OpenSSL's old form
//!
//! base64…
//! -----END LABEL-----
//! ```
//!
//! Sources: RFC 7468; RFC 1421, section 4.6.1.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// A block, not decoded yet.
#[derive(Default)]
pub(crate) struct Block {
    pub label: String,
    /// The header `DEK-Info`: the cipher, a comma, and its initialisation vector.
    pub cipher: Option<String>,
    base64: String,
    is_whole: bool,
}

impl Block {
    pub(crate) fn bytes(&self) -> Result<Vec<u8>, String> {
        let Block { label, .. } = self;
        if !self.is_whole {
            return Err(format!("the line -----END {label}----- is missing"));
        }
        (STANDARD.decode(&self.base64)).map_err(|_| format!("the {label} is not valid base64"))
    }
}

pub(crate) fn blocks(text: &[u8]) -> Vec<Block> {
    let mut found: Vec<Block> = Vec::new();
    for line in String::from_utf8_lossy(text).split(['\n', '\r']) {
        let line = line.trim_start_matches('\u{feff}').trim();
        let label = |start| line.strip_prefix(start)?.strip_suffix("-----");
        if let Some(label) = label("-----BEGIN ") {
            found.push(Block {
                label: label.into(),
                ..Block::default()
            });
        } else if let Some(block) = found.last_mut().filter(|block| !block.is_whole) {
            match line.split_once(':') {
                Some(("DEK-Info", cipher)) => block.cipher = Some(cipher.trim().into()),
                Some(_) => {}
                None if label("-----END ") == Some(&block.label) => block.is_whole = true,
                None => block.base64.extend(line.split_whitespace()),
            }
        }
    }
    found
}
