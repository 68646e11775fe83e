//! Errors in ACL rules, and selectors in parentheses that span several words.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use crate::resp::c_string;

/// Why an ACL rule is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuleError {
    /// A channel pattern after all channels were allowed.
    AfterAllChannels,
    /// A key pattern after all keys were allowed.
    AfterAllKeys,
    /// A number that no database can have.
    DatabaseRange,
    /// `+container|subcommand|argument`.
    FirstArgOfSubcommand,
    /// A hash that is not 64 lower-case hexadecimal digits.
    Hash,
    /// The password to remove does not exist.
    NoSuchPassword,
    /// A role to assign does not exist.
    NoSuchRole,
    /// Not a rule.
    Syntax,
    /// No such command or category.
    Unknown,
}

impl RuleError {
    /// The message, in Redis's words.
    pub fn text(self) -> &'static str {
        match self {
            RuleError::AfterAllChannels => {
                "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any \
                 effect. Try 'resetchannels' to start with an empty list of channels"
            }
            RuleError::AfterAllKeys => {
                "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any \
                 effect. Try 'resetkeys' to start with an empty list of patterns"
            }
            RuleError::DatabaseRange => "The provided database ID is out of range",
            RuleError::FirstArgOfSubcommand => {
                "Allowing first-arg of a subcommand is not supported"
            }
            RuleError::Hash => {
                "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters"
            }
            RuleError::NoSuchPassword => {
                "The password you are trying to remove from the user does not exist"
            }
            RuleError::NoSuchRole => "The specified ACL role does not exist",
            RuleError::Syntax => "Syntax error",
            RuleError::Unknown => "Unknown command or category name in ACL",
        }
    }
}

/// Whether a name or pattern contains bytes that an ACL file cannot represent: white space or NUL.
pub fn has_spaces(text: &[u8]) -> bool {
    text.iter()
        .any(|byte| matches!(byte, 0 | b' ' | b'\t'..=b'\r'))
}

/// Passes the rules of this subcommand of ACL to `apply`, up to the first that is invalid.
///
/// # Errors
/// The reason, in Redis's words.
pub(super) fn apply_all(
    subcommand: &str,
    words: &[&[u8]],
    mut apply: impl FnMut(&[u8]) -> Result<(), RuleError>,
) -> Result<(), Vec<u8>> {
    let rules = merge_selectors(words).map_err(|at| {
        let text = b"Unmatched parenthesis in acl selector starting at '";
        [text, c_string(words[at]), b"'."].concat()
    })?;
    rules.iter().try_for_each(|rule| {
        apply(rule).map_err(|error| {
            let start = alloc::format!("Error in ACL {subcommand} modifier '");
            [
                start.as_bytes(),
                c_string(rule),
                b"': ",
                error.text().as_bytes(),
            ]
            .concat()
        })
    })
}

/// Joins the words of each selector: from the one that begins with `(` to the one that ends with `)`.
///
/// # Errors
/// Index of the word that opens a selector that is never closed.
pub(crate) fn merge_selectors<'a>(words: &[&'a [u8]]) -> Result<Vec<Cow<'a, [u8]>>, usize> {
    let mut merged: Vec<Cow<'a, [u8]>> = Vec::new();
    let mut open: Option<(usize, Vec<u8>)> = None;
    for (at, &word) in words.iter().enumerate() {
        let closes = word.last() == Some(&b')');
        if open.is_none() && word.first() == Some(&b'(') && !closes {
            open = Some((at, word.to_vec()));
        } else if let Some((_, text)) = &mut open {
            text.push(b' ');
            text.extend_from_slice(word);
            if closes {
                merged.extend(open.take().map(|(_, text)| Cow::Owned(text)));
            }
        } else {
            merged.push(Cow::Borrowed(word));
        }
    }
    match open {
        Some((at, _)) => Err(at),
        None => Ok(merged),
    }
}
