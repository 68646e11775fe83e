//! The handshake with a primary: each line of reply, and our next step.

use super::{Dialect, Following, HandshakeRequest, Probe, State, parse_origin};
use crate::failover::Handover;
use crate::group::{DIVERGED, GO_BACK, GROUP, Position};
use crate::id::ReplId;
use crate::primary::Serving;
use crate::replconf::{ALL_HASH_FORMATS, DUAL_CHANNEL, OTHER_NODE, RDB_CHANNEL};
use crate::unapplied::INCOMPLETE;
use crate::upgrade::{OLD_GROUP_OFFER, OLD_GROUP_REFUSAL};
use crate::{Action, Context};
use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::compression::{Codec, Compression};

/// Valkey 9.0 and later sends hashes with field expiry only to replicas that announce a Valkey version that can read
/// them.
pub(super) const VERSION: [&[u8]; 5] = [
    b"REPLCONF",
    b"capa",
    ALL_HASH_FORMATS,
    b"version",
    reprise_base::VALKEY_VERSION.as_bytes(),
];

/// Refusals of PSYNC that end by themselves. After another, SYNC may be tried, whose link has no offsets and no
/// acknowledgements for as long as it lasts.
const PASSING_ERRORS: [&[u8]; 4] = [b"-NOMASTERLINK", b"-LOADING", b"-BUSY", b"-MASTERDOWN"];

/// After this many refusals in a row, our user is meant to have no `REPLCONF`. We then do without, as Redis does, unless
/// replies wait for our acknowledgements.
const MOST_REFUSALS: u32 = 30;

/// Whether the reply is an error that does not come from the command itself, such as `NOAUTH`.
fn is_refusal(line: &[u8]) -> bool {
    line.starts_with(b"-") && !line.starts_with(b"-ERR")
}

impl Following {
    pub(super) fn handle_reply(
        &mut self,
        cx: &mut Context<'_>,
        step: HandshakeRequest,
        line: &[u8],
    ) {
        let text = || String::from_utf8_lossy(line);
        let error = line.first() == Some(&b'-');
        match step {
            HandshakeRequest::Ping if !is_pong(line) => {
                let line = format!("Error reply to PING from master: '{}'", text());
                return self.retry_later(cx, line);
            }
            HandshakeRequest::Ping => {
                cx.out
                    .notice("Master replied to PING, replication can continue...");
                return self.send_options(cx);
            }
            HandshakeRequest::Auth if error => {
                let line = format!(
                    "Unable to AUTH to MASTER: {}",
                    reprise_base::resp::user_error(line)
                );
                return self.retry_later(cx, line);
            }
            HandshakeRequest::Capa if line.strip_prefix(b"-") == Some(OTHER_NODE.as_bytes()) => {
                let line = "Another node has the address of our master. Waiting for its new one";
                return self.retry_later(cx, line.into());
            }
            // If the primary let us in a moment later, the link would lack our options.
            HandshakeRequest::Port
            | HandshakeRequest::Ip
            | HandshakeRequest::Capa
            | HandshakeRequest::Version
                if is_refusal(line) && self.insists_on_options(cx) =>
            {
                self.refusals = self.refusals.saturating_add(1);
                let line = format!("Error reply to REPLCONF from master: '{}'", text());
                return self.retry_later(cx, line);
            }
            HandshakeRequest::Port | HandshakeRequest::Ip | HandshakeRequest::Capa if error => {
                let option = match step {
                    HandshakeRequest::Port => "listening-port",
                    HandshakeRequest::Ip => "ip-address",
                    _ => "capa",
                };
                cx.out.notice(format!(
                    "(Non critical) Master does not understand REPLCONF {option}: {}",
                    text()
                ));
            }
            HandshakeRequest::Compression if error => {
                let line = format!(
                    "(Non critical) Master does not compress its stream: {}",
                    text()
                );
                cx.out.notice(line);
            }
            HandshakeRequest::Version if line == OLD_GROUP_OFFER && cx.expects_old_group() => {
                return self.retry_later(
                    cx,
                    format!("Not synchronizing with the master: {OLD_GROUP_REFUSAL}"),
                );
            }
            HandshakeRequest::Version if !is_refusal(line) => self.refusals = 0,
            HandshakeRequest::DataEnd => self.data_end_unknown = error,
            HandshakeRequest::Group => return self.handle_group_reply(cx, line),
            _ => {}
        }
        if matches!(&self.state, State::Handshake(steps) if steps.is_empty()) {
            match cx.group.is_active() {
                true => self.report_to_leader(cx),
                false => self.ask_for_synchronization(cx),
            }
        }
    }

    fn report_to_leader(&mut self, cx: &mut Context<'_>) {
        let Some(report) = cx.group.report() else {
            cx.out
                .notice("Not synchronizing with the master yet: its term is over");
            return self.cut(cx);
        };
        self.send(cx, &[b"REPLCONF", GROUP, report.to_string().as_bytes()]);
        self.state = State::Handshake([HandshakeRequest::Group].into());
    }

    fn handle_group_reply(&mut self, cx: &mut Context<'_>, line: &[u8]) {
        if line.starts_with(b"-ERR") {
            let text = String::from_utf8_lossy(line);
            self.retry_later(cx, format!("Unable to join the group: {text}"));
        } else if cx.group.on_answer(line) {
            self.ask_for_synchronization(cx);
        } else {
            cx.out
                .notice("Not synchronizing with the master yet: it does not lead the group");
            self.cut(cx);
        }
    }

    fn insists_on_options(&self, cx: &Context<'_>) -> bool {
        cx.settings.min_replicas_to_ack > 0 || cx.group.is_active() || self.refusals < MOST_REFUSALS
    }

    /// Sends everything that does not depend on a reply.
    fn send_options(&mut self, cx: &mut Context<'_>) {
        let settings = cx.settings;
        let mut steps = VecDeque::new();
        if let Some(auth) = self.auth(cx) {
            self.send(cx, &auth);
            steps.push_back(HandshakeRequest::Auth);
        }
        self.announced_no_port = settings.listening_port == 0;
        let port = settings.listening_port.to_string();
        self.send(cx, &[b"REPLCONF", b"listening-port", port.as_bytes()]);
        steps.push_back(HandshakeRequest::Port);
        if let Some(ip) = &settings.announce_ip {
            self.send(cx, &[b"REPLCONF", b"ip-address", ip.as_bytes()]);
            steps.push_back(HandshakeRequest::Ip);
        }
        self.offered = settings.compression;
        if let Compression::Level(level) = self.offered {
            self.send(
                cx,
                &[b"REPLCONF", b"compression", level.to_string().as_bytes()],
            );
            steps.push_back(HandshakeRequest::Compression);
        }
        let mut capabilities: Vec<&[u8]> =
            [&b"REPLCONF"[..], b"capa", b"eof", b"capa", b"psync2"].to_vec();
        if settings.rdb_channel && !self.avoids_channel {
            capabilities.extend([&b"capa"[..], RDB_CHANNEL]);
        }
        if settings.dual_channel && !self.avoids_channel {
            capabilities.extend([&b"capa"[..], DUAL_CHANNEL]);
        }
        if cx.incomplete {
            capabilities.extend([&b"capa"[..], INCOMPLETE]);
        }
        if cx.group.is_active() && self.resume.is_some() && !self.was_sent_back {
            capabilities.extend([&b"capa"[..], GO_BACK]);
        }
        capabilities.extend(self.codec_options());
        capabilities.extend(self.naming_options());
        self.send(cx, &capabilities);
        steps.push_back(HandshakeRequest::Capa);
        self.send(cx, &VERSION);
        steps.push_back(HandshakeRequest::Version);
        // Our history may end with pings of the former primary, sent after the new one had left it. They do not
        // justify a full synchronisation.
        let data_end = cx.journal.data_end();
        if self.resume.is_some() && (cx.journal.start()..cx.journal.end()).contains(&data_end) {
            let offset = data_end.to_string();
            self.send(cx, &[b"REPLCONF", b"data-end", offset.as_bytes()]);
            steps.push_back(HandshakeRequest::DataEnd);
        }
        self.data_end_unknown = false;
        self.state = State::Handshake(steps);
    }

    /// The words of REPLCONF that offer the configured codec and the weaker ones.
    pub(super) fn codec_options<'a>(&self) -> Vec<&'a [u8]> {
        let is_offered =
            |codec: &Codec| matches!(self.offered, Compression::Codec(most) if *codec <= most);
        let codecs = Codec::ALL.into_iter().filter(is_offered);
        Vec::from_iter(codecs.flat_map(|codec| ["capa", codec.name()].map(str::as_bytes)))
    }

    /// The words of REPLCONF that say which node we mean and which we are, if we know the names.
    pub(super) fn naming_options(&self) -> impl Iterator<Item = &[u8]> {
        (self.node_names.iter().flatten())
            .flat_map(|capability| [&b"capa"[..], capability.as_bytes()])
    }

    /// The command that authenticates us, if a password is configured.
    pub(super) fn auth<'a>(&self, cx: &Context<'a>) -> Option<Vec<&'a [u8]>> {
        let settings = cx.settings;
        let password = settings.primary_auth.as_deref()?;
        let user = settings.primary_user.as_deref();
        let words = [Some(&b"AUTH"[..]), user, Some(password)];
        Some(words.into_iter().flatten().collect())
    }

    fn ask_for_synchronization(&mut self, cx: &mut Context<'_>) {
        if self.resume.is_some() {
            let end = match self.from_data_end {
                true => cx.journal.data_end(),
                false => cx.journal.end(),
            };
            let replid = cx.ids.current();
            let offset = (end + 1).to_string();
            cx.out.notice(format!(
                "Trying a partial resynchronization (request {replid}:{offset})."
            ));
            let (replid, offset) = (replid.as_str().as_bytes(), offset.as_bytes());
            let words: &[&[u8]] = match self.handover {
                None => &[b"PSYNC", replid, offset],
                Some(Handover::Forced) => &[b"PSYNC", replid, offset, b"FAILOVER"],
                Some(Handover::Synced) => &[b"PSYNC", replid, offset, b"FAILOVER", b"SYNCED"],
            };
            self.send(cx, words);
        } else {
            cx.out
                .notice("Partial resynchronization not possible (no cached master)");
            self.send(cx, &[b"PSYNC", b"?", b"-1"]);
        }
        self.state = State::Handshake([HandshakeRequest::Psync].into());
    }

    pub(super) fn handle_psync_reply(
        &mut self,
        cx: &mut Context<'_>,
        serving: &mut Serving,
        line: &[u8],
    ) {
        let text = String::from_utf8_lossy(line);
        let channel = Dialect::offered(line);
        let full = channel.is_some() || line.starts_with(b"+FULLRESYNC");
        if full && self.handover.is_none() && self.can_ask_earlier(cx) {
            self.from_data_end = true;
            let line = "The master has not got our last keepalives. Trying to continue from the data before them.";
            return self.retry_now(cx, line.into());
        }
        if self.handover.take().is_some() {
            let accepted = full || line.starts_with(b"+CONTINUE");
            self.taken_over = Some(accepted);
            if !accepted {
                return self.retry_later(cx, format!("Reply to PSYNC FAILOVER: {text}"));
            }
        }
        if let Some(dialect) = channel {
            self.open_channel(cx, dialect);
        } else if line.starts_with(b"+FULLRESYNC") {
            self.accept_full(cx, line);
        } else if line.starts_with(b"+CONTINUE") {
            self.accept_partial(cx, serving, line);
        } else if let Some(text) = (line.strip_prefix(b"-").filter(|_| cx.group.is_active()))
            .and_then(|error| error.strip_prefix(DIVERGED.as_bytes()))
        {
            self.go_back(cx, serving, text);
        } else if PASSING_ERRORS.iter().any(|error| line.starts_with(error)) {
            cx.out.notice(format!(
                "Master is currently unable to PSYNC but should be in the future: {text}"
            ));
            self.cut(cx);
        } else if cx.group.is_active() {
            // A member must acknowledge offsets.
            self.retry_later(cx, format!("Unexpected reply to PSYNC from master: {text}"));
        } else {
            if line.starts_with(b"-ERR") {
                cx.out.notice(format!(
                    "Master does not support PSYNC or is in error state (reply: {text})"
                ));
            } else {
                cx.out
                    .warning(format!("Unexpected reply to PSYNC from master: {text}"));
            }
            cx.out.notice("Retrying with SYNC...");
            if let Some(conn) = self.link {
                let bytes = Bytes::from_static(b"SYNC\r\n");
                cx.out.push(Action::Send { conn, bytes });
            }
            self.state = State::AwaitPayload(None);
        }
    }

    /// Our leader lacks some of our data, and says with this text where its own differs.
    fn go_back(&mut self, cx: &mut Context<'_>, serving: &mut Serving, text: &[u8]) {
        self.was_sent_back = true;
        self.cut(cx);
        match cx.group.on_sent_back(text, cx.journal) {
            Some(Position { term, index }) => {
                cx.out.warning(format!(
                    "This member has writes that were never committed: going back to mark {index} of term {}",
                    term.number
                ));
                serving.disconnect_all(cx);
            }
            None => self.connect(cx),
        }
    }

    /// Whether only keepalives may keep a primary from continuing that does not understand REPLCONF data-end.
    fn can_ask_earlier(&self, cx: &Context<'_>) -> bool {
        let data_end = cx.journal.data_end();
        self.resume.is_some()
            && self.data_end_unknown
            && !self.from_data_end
            && (cx.journal.start()..cx.journal.end()).contains(&data_end)
    }

    fn accept_full(&mut self, cx: &mut Context<'_>, line: &[u8]) {
        let origin = parse_origin(line);
        match origin {
            Some((replid, offset)) => cx
                .out
                .notice(format!("Full resync from master: {replid}:{offset}")),
            None => cx
                .out
                .warning("Master replied with wrong +FULLRESYNC syntax."),
        }
        self.state = State::AwaitPayload(origin);
    }

    fn accept_partial(&mut self, cx: &mut Context<'_>, serving: &mut Serving, line: &[u8]) {
        let (Some(db), Some(conn)) = (self.resume, self.link) else {
            // A continuation after a request for a full synchronisation is invalid.
            let line = String::from_utf8_lossy(line);
            let line = format!("Unexpected reply to PSYNC from master: {line}");
            return self.retry_later(cx, line);
        };
        cx.out
            .notice("Successful partial resynchronization with master.");
        let mut words = line.split(|byte| *byte == b' ').skip(1);
        let id = words.next().and_then(ReplId::parse);
        let position = words
            .next()
            .and_then(|word| core::str::from_utf8(word).ok());
        let position = position.and_then(|word| word.parse::<u64>().ok());
        let undone = core::mem::take(&mut self.from_data_end).then(|| cx.journal.data_end());
        if let Some(position) = position.or(undone) {
            if position != cx.journal.data_end() {
                return self.retry_later(
                    cx,
                    format!("Master continues at a wrong offset: {position}"),
                );
            }
            cx.journal.drop_keepalives();
            serving.rewind_backlog(position);
            serving.disconnect_all(cx);
            cx.out.push(Action::Rewound);
        }
        if let Some(id) = id
            && id != cx.ids.current()
        {
            cx.out
                .warning(format!("Master replication ID changed to {id}"));
            cx.ids.continue_as(id, cx.journal.end());
            // Our replicas must learn the new ID, too: otherwise they would use an unknown ID with the next primary.
            serving.disconnect_all(cx);
        }
        self.resume = None;
        self.offset = cx.journal.end();
        serving.create_backlog(self.offset);
        self.go_online(cx, conn, db, false);
        cx.out
            .notice("MASTER <-> REPLICA sync: Master accepted a Partial Resynchronization.");
        if let Some(probe) = Probe::of(cx, serving) {
            self.send_ack_with(cx, Some(probe));
        }
    }
}

/// Whether a reply to PING allows the handshake to continue: any status reply, or an error that asks for a password.
fn is_pong(line: &[u8]) -> bool {
    let accepted: [&[u8]; 4] = [
        b"+",
        b"-NOAUTH",
        b"-NOPERM",
        b"-ERR operation not permitted",
    ];
    accepted.iter().any(|start| line.starts_with(start))
}
