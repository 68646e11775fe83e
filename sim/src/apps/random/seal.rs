//! A5: data of any type changes only by commands.
//!
//! One script executes the commands, and stores a digest of each key beside it: its seal. So the seals fit after any
//! prefix of the writes, whether that has been replicated, loaded from a file, or moved to another shard.

use super::counted;
use crate::apps::Breach;
use crate::checkers::Invariant;
use crate::grammar;
use crate::resp::Reply;
use reprise_engine::registry::MODULE_TYPES;
use std::sync::LazyLock;

static SCRIPT: LazyLock<String> = LazyLock::new(|| {
    let readers = MODULE_TYPES.iter().map(|(_, kind)| {
        let (name, body) = (kind.info.name, kind.lua_reader);
        format!("readers['{name}'] = function(key)\n{body}\nend\n")
    });
    let readers = String::from_iter(readers);
    include_str!("seal.lua").replace("-- the readers of registered types", &readers)
});

/// Checks the seals of the keys with this prefix, executes the commands, and renews the seals. Without commands it only reads.
pub(crate) fn sealed(prefix: &str, commands: Vec<Vec<String>>) -> Vec<String> {
    let keys = Vec::from_iter(grammar::keys(prefix));
    let name = if commands.is_empty() {
        "EVAL_RO"
    } else {
        "EVAL"
    };
    let count = (1 + keys.len()).to_string();
    let mut words = vec![name.into(), SCRIPT.clone(), count, format!("{prefix}seals")];
    words.extend(keys);
    words.extend(counted(commands));
    words
}

/// Checks the reply to [`sealed`].
pub(crate) fn judge(reply: &Reply) -> Breach {
    let name = |key: &Reply| match key {
        Reply::Bulk(name) => name.escape_ascii().to_string(),
        other => format!("{other:?}"),
    };
    let text = match reply {
        Reply::Array(keys) if !keys.is_empty() => {
            let keys = Vec::from_iter(keys.iter().map(name)).join(", ");
            format!("no command has made these keys what they are: {keys}")
        }
        Reply::Error(text) if text.starts_with(b"ERR user_script") => {
            format!("the keys cannot be read: {}", text.escape_ascii())
        }
        _ => return None,
    };
    Some((Invariant::Seals, text))
}
