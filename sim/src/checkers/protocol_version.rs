//! P1: what a server sends has only the types of the protocol that the connection speaks at that moment.
//!
//! The replies alone say which that is: those of `HELLO` and `RESET` change it.

use crate::resp::Reply;

/// The protocol of one connection.
#[derive(Debug, Default)]
pub(crate) struct ProtocolVersion {
    is_resp3: bool,
}

impl ProtocolVersion {
    /// Takes the next reply or push, and its bytes. Returns what is wrong with it.
    pub(crate) fn on_reply(&mut self, reply: &Reply, bytes: &[u8]) -> Option<&'static str> {
        self.is_resp3 = announced(reply).unwrap_or(self.is_resp3);
        let parts = match reply {
            Reply::Array(parts) => &parts[..],
            _ => &[],
        };
        // (A transaction that changes the protocol has replies in both.)
        if let Some(is_resp3) = parts.iter().rev().find_map(announced) {
            self.is_resp3 = is_resp3;
            return None;
        }
        let mut heads = heads(bytes);
        if !self.is_resp3 {
            let is_new = |head: &[u8]| !b"+-:$*".contains(&head[0]);
            return heads.any(is_new).then_some("a type of RESP3 in RESP2");
        }
        if matches!(parts, [Reply::Bulk(kind), _, _, ..] if kind.ends_with(b"message")) {
            return Some("a message that is no push in RESP3");
        }
        let is_old = |head: &[u8]| head == b"$-1" || head == b"*-1";
        heads.any(is_old).then_some("a null of RESP2 in RESP3")
    }
}

/// Whether RESP3 is spoken from this reply on, if it is that of `HELLO` or `RESET`.
fn announced(reply: &Reply) -> Option<bool> {
    match reply {
        Reply::Simple(text) if text == b"RESET" => Some(false),
        Reply::Array(fields) => match &fields[..] {
            [_, _, _, _, Reply::Bulk(name), Reply::Int(version), ..] if name == b"proto" => {
                Some(*version == 3)
            }
            _ => None,
        },
        _ => None,
    }
}

/// The first line of each value in a well-formed reply.
fn heads(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let head = &bytes[..bytes.windows(2).position(|end| end == b"\r\n")?];
        let length = || std::str::from_utf8(&head[1..]).ok()?.parse::<usize>().ok();
        let blob = b"$=!".contains(&head[0]).then(length).flatten();
        bytes = &bytes[head.len() + 2 + blob.map_or(0, |length| length + 2)..];
        Some(head)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_reply_is_judged_by_the_last_announced_protocol() {
        let hello = |head, version| format!("{head} :0 :0 :0 :0 $5 proto :{version}");
        let (two, three) = (&hello("*6", 2)[..], &hello("%3", 3)[..]);
        let in_transaction = &format!("*2 $-1 {three}")[..];
        let message = "*3 $7 message $1 c $1 m";
        for (replies, holds) in [
            (&["*2 $-1 $1 _", message][..], true),
            (&["*2 :1 _"], false),
            (&[">1 $1 a"], false),
            (&[three, "*2 _ $3 $-1", ">3 $7 message $1 c $1 m"], true),
            (&[three, "*1 *-1"], false),
            (&[three, message], false),
            (&[three, two, "$-1"], true),
            (&[three, "+RESET", "_"], false),
            (&[in_transaction, "_"], true),
            (&[in_transaction, "$-1"], false),
        ] {
            let mut version = ProtocolVersion::default();
            let is_right = |text: &&str| {
                let bytes = (text.replace(' ', "\r\n") + "\r\n").into_bytes();
                let (reply, _) = crate::resp::parse(&bytes).unwrap().unwrap();
                version.on_reply(&reply, &bytes).is_none()
            };
            assert_eq!(replies.iter().all(is_right), holds, "{replies:?}");
        }
    }
}
