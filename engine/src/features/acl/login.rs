//! Limits the requests of a client that has not logged in.
//!
//! Such requests are answered or refused one by one, and so cannot pile up, except while all clients wait: in a pause, or for a
//! script. Then a login waits, too, and the pipeline behind it is no intruder's.

use alloc::vec::Vec;

use crate::acl::{Acl, DEFAULT};
use crate::client::{Session, alert};
use crate::memcached::{self, Frame, Packet};
use crate::resp::{Decoded, Limits, Partial, decode, split_words};

/// The most bytes of requests that may wait for a client that has not logged in, as in Redis.
const WAITING_BYTES_MAX: usize = 1 << 20;

/// Whether the session has not logged in, too many of its `requests` wait, and the first will not log it in.
#[inline]
pub(crate) fn is_flood(acl: &Acl, session: &Session, requests: &[u8]) -> bool {
    requests.len() > WAITING_BYTES_MAX
        && session.is(alert::UNAUTHENTICATED)
        && !logs_in(acl, session, requests)
}

#[cold]
fn logs_in(acl: &Acl, session: &Session, requests: &[u8]) -> bool {
    let words = match session.is(alert::MEMCACHED) {
        true => memcached_login(session, requests),
        false => first_request(requests),
    };
    let words = Vec::from_iter(words.iter().flatten().map(Vec::as_slice));
    let is = |word: &[u8], name: &[u8]| word.eq_ignore_ascii_case(name);
    let accepts = |user, password| acl.authenticate(user, password).is_some();
    match words[..] {
        [name, password] if is(name, b"auth") => accepts(DEFAULT, password),
        [name, user, password] if is(name, b"auth") => accepts(user, password),
        [name, _, ref options @ ..] if is(name, b"hello") => (options.windows(3))
            .find(|option| is(option[0], b"auth"))
            .is_some_and(|option| accepts(option[1], option[2])),
        _ => false,
    }
}

fn first_request(bytes: &[u8]) -> Option<Vec<Vec<u8>>> {
    let limits = Limits {
        bulk: u64::MAX,
        unauthenticated: true,
    };
    let mut args = Vec::new();
    match decode(bytes, &mut Partial::default(), &mut args, &limits).ok()? {
        Decoded::Command { .. } => Some(args.iter().map(|arg| arg.of(bytes).into()).collect()),
        Decoded::Inline { line, .. } => split_words(&bytes[..line]),
        Decoded::Empty { .. } | Decoded::Incomplete => None,
    }
}

/// The `AUTH` that the first request stands for, if it has a name and a password.
fn memcached_login(session: &Session, bytes: &[u8]) -> Option<Vec<Vec<u8>>> {
    let limits = memcached::Limits {
        block: usize::MAX,
        unauthenticated: true,
    };
    let dialect = session.memcached.dialect?;
    let (user, password) = match memcached::frame(dialect, bytes, &mut Partial::default(), &limits)?
    {
        (len, Frame::Whole { line }) => {
            let login = bytes[line as usize..len].strip_suffix(b"\r\n")?;
            let space = memchr::memchr(b' ', login)?;
            (&login[..space], &login[space + 1..])
        }
        (len, Frame::Packet { .. }) => Packet::parse(&bytes[..len])?.login()?,
        _ => return None,
    };
    Some([b"auth", user, password].map(Vec::from).into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::face::{Address, ConnId, Input, Listener};
    use crate::testing::*;

    /// Whether a client stays that sends `first` and then `bytes` more during a pause.
    fn stays(listener: Listener, first: &str, bytes: usize) -> bool {
        let mut e = engine();
        run(&mut e, "ACL SETUSER app on >pw +@all");
        run(&mut e, "CONFIG SET requirepass secret");
        let (conn, ip) = (ConnId::accepted(1, 0), || {
            Address::Ip(([127, 0, 0, 1], 1).into())
        });
        let accepted = Input::Accepted {
            conn,
            listener,
            peer: ip(),
            local: ip(),
        };
        e.handle(NOW, accepted);
        assert_eq!(run(&mut e, "CLIENT PAUSE 1000 ALL"), "+OK");
        assert_eq!(send_raw(&mut e, conn, first.as_bytes()), "");
        send_raw(&mut e, conn, &b"x".repeat(bytes));
        e.state.stats.query_buffer_kills == 0
    }

    #[test]
    fn only_behind_a_good_login_may_much_wait() {
        for (listener, first, is_good) in [
            (Listener::Tcp, "AUTH secret\r\n", true),
            (Listener::Tcp, "AUTH pw\r\n", false),
            (Listener::Tcp, "AUTH no\r\nAUTH secret\r\n", false),
            (Listener::Tcp, "auth app pw\r\n", true),
            (Listener::Tcp, "AUTH app secret\r\n", false),
            (Listener::Tcp, "*2\r\n$4\r\nAUTH\r\n$6\r\nsecret\r\n", true),
            (Listener::Tcp, "HELLO 3 SETNAME a AUTH app pw\r\n", true),
            (Listener::Tcp, "HELLO 3 AUTH app no\r\n", false),
            (Listener::Tcp, "HELLO 3\r\n", false),
            (Listener::Tcp, "RESET\r\n", false),
            (Listener::Memcached, "set a 0 0 6\r\napp pw\r\n", true),
            (Listener::Memcached, "set a 0 0 6\r\napp no\r\n", false),
        ] {
            assert!(stays(listener, first, WAITING_BYTES_MAX - first.len()));
            let stays = stays(listener, first, WAITING_BYTES_MAX);
            assert_eq!(stays, is_good, "{first}");
        }
    }
}
