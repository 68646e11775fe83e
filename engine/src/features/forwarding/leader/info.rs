//! `INFO` at a follower: the sections on the data and the clients are the leader's, and those on the process its own.

use alloc::string::String;
use alloc::vec::Vec;

use crate::client::Session;
use crate::features::group::gate::has_own_section;

const GAP: &str = "\r\n\r\n";

/// One reply from this server's and the leader's. If that is empty, all sections are this server's.
pub(super) fn merge(session: &Session, own: &[u8], of_leader: &[u8]) -> Vec<u8> {
    let (own, of_leader) = (text_of(own), text_of(of_leader));
    let sections = own.split(GAP).map(|own| {
        let same = of_leader.split(GAP).find(|it| title(it) == title(own));
        same.filter(|_| !has_own_section(session, title(own).as_bytes()))
            .unwrap_or(own)
    });
    let mut text = Vec::from_iter(sections).join(GAP);
    if !text.is_empty() {
        text += "\r\n";
    }
    let mut out = session.out.blank();
    out.verbatim(text.as_bytes());
    out.take_back(0)
}

/// The sections in a reply, in either protocol, without the end of the last line.
fn text_of(reply: &[u8]) -> String {
    let start = memchr::memchr(b'#', reply).unwrap_or(reply.len());
    let text = String::from_utf8_lossy(&reply[start..]);
    text.trim_end_matches("\r\n").into()
}

fn title(section: &str) -> &str {
    let line = section.lines().next().unwrap_or_default();
    line.trim_start_matches("# ")
}
