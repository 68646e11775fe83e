//! P5: a client that has not logged in gets only errors, and takes little of a server's memory.

use crate::resp::Reply;

/// A mebibyte of requests, some replies, and what buffers are rounded up to.
pub(crate) const MEMORY_MAX: usize = 1280 << 10;

/// What is wrong with a reply to such a client, which may have sent `QUIT`.
pub(crate) fn judge_reply(reply: &Reply, has_quit: bool) -> Option<String> {
    match reply {
        Reply::Error(_) => None,
        Reply::Simple(text) if text == b"RESET" || has_quit && text == b"OK" => None,
        _ => Some(format!("gets {}", crate::history::show(reply))),
    }
}

/// What is wrong with the memory that a server has for it.
pub(crate) fn judge_memory(bytes: usize) -> Option<String> {
    (bytes > MEMORY_MAX).then(|| format!("takes {bytes} bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_errors_and_farewells_are_allowed() {
        for (reply, has_quit, holds) in [
            (Reply::Error(b"NOAUTH".into()), false, true),
            (Reply::Simple(b"RESET".into()), false, true),
            (Reply::ok(), true, true),
            (Reply::ok(), false, false),
            (Reply::Nil, true, false),
            (Reply::Push(Vec::new()), false, false),
        ] {
            assert_eq!(judge_reply(&reply, has_quit).is_none(), holds, "{reply:?}");
        }
        assert!(judge_memory(1 << 20).is_none() && judge_memory(2 << 20).is_some());
    }
}
