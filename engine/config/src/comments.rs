//! Comments at the end of a line of the configuration file.
//!
//! Redis has none, but people write them. A comment begins with a word that starts with an unquoted `#`, where the
//! directive needs no further value. So `requirepass #x` sets a password, and no file that Redis reads changes its meaning.

use crate::sentinel_lines;
use alloc::vec::Vec;
use reprise_base::resp::split_words_until;

/// The words of a line, and its comment. `None` if the quotes before the comment are unbalanced.
pub(crate) fn split_line(line: &[u8]) -> Option<(Vec<Vec<u8>>, &[u8])> {
    split_words_until(line, begins_comment)
}

fn begins_comment(words: &[Vec<u8>], rest: &[u8]) -> bool {
    let ([name, values @ ..], [b'#', after @ ..]) = (words, rest) else {
        return false;
    };
    match (name.to_ascii_lowercase().as_slice(), values) {
        (_, []) | (b"rename-command", [_]) => false,
        (b"sentinel", [option, values @ ..]) => values.len() >= sentinel_lines::arity(option),
        // `#HASH` is a rule. A mistyped hash must not drop the rules after it.
        (b"user", _) => (after.first()).is_none_or(|&b| b.is_ascii_whitespace() || b == b'#'),
        _ => true,
    }
}

/// Drops a comment whose `#` is in quotes, as all values of the command line are: Compose passes on the comments
/// within a folded `command`.
pub(crate) fn without_quoted_comment(values: &[Vec<u8>]) -> Vec<&[u8]> {
    let is_value = |(n, word): &(usize, &Vec<u8>)| *n == 0 || !word.starts_with(b"#");
    let kept = values.iter().enumerate().take_while(is_value);
    kept.map(|(_, word)| word.as_slice()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comment_begins_where_no_value_is_needed() {
        for (line, words, comment) in [
            ("tcp-backlog 511 #the client's", 2, "#the client's"),
            ("save 900 1\t# 15\" or so", 3, "# 15\" or so"),
            ("include a.conf # it's ours", 2, "# it's ours"),
            ("requirepass #x", 2, ""),
            ("requirepass a#b # c", 2, "# c"),
            ("requirepass \"a #b\" #c", 2, "#c"),
            ("rename-command CONFIG #x #y", 3, "#y"),
            ("user a on #1f +get", 5, ""),
            ("user a on #zz -@all # a's", 5, "# a's"),
            ("SENTINEL auth-pass #m #x #y", 4, "#y"),
            ("sentinel sentinel-pass #x #y", 3, "#y"),
            ("sentinel monitor m h 1 2 #y", 6, "#y"),
        ] {
            let (split, rest) = split_line(line.as_bytes()).unwrap();
            assert_eq!((split.len(), rest), (words, comment.as_bytes()), "{line}");
        }
        assert_eq!(split_line(b"requirepass #it's"), None);
    }
}
