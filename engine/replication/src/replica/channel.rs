//! A full synchronisation over two connections: the snapshot comes over one of its own, and the link carries the stream
//! at the same time. So the primary need not keep what is written meanwhile: it waits here.
//!
//! ```text
//!           Redis 8 (`repl-rdb-channel`)             Valkey 8 (`dual-channel-replication-enabled`)
//! link      +RDBCHANNELSYNC client                   +DUALCHANNELSYNC
//! snapshot  [AUTH …]                                 [AUTH …]
//!           REPLCONF … main-ch-client-id client …    REPLCONF …
//!           PSYNC ? -1                               SYNC
//!           +FULLRESYNC id offset                    $ENDOFF:offset id db client
//! link                                               REPLCONF set-rdb-client-id client, PSYNC id offset+1
//!                                                    +CONTINUE id
//!           the stream from the offset on            the stream from the offset on
//! snapshot  $EOF:…                                   $EOF:…
//! ```
//!
//! If either connection breaks before the snapshot is complete, both are closed and we begin again; after an error in
//! this handshake without a second connection.

use super::{Following, Origin, State, parse_origin};
use crate::id::ReplId;
use crate::{Action, Context, MAX_OFFSET};
use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::ConnId;

/// The connection for the snapshot.
#[derive(Debug)]
pub(super) struct Channel {
    dialect: Dialect,
    conn: Option<ConnId>,
    /// The replies that we wait for on it, in order.
    steps: VecDeque<ChannelRequest>,
    /// What the link carries.
    link: LinkPhase,
    /// The start of an incomplete line on the link.
    line: Vec<u8>,
    /// The snapshot is complete, but the stream has not begun yet.
    complete: bool,
    /// The snapshot is loaded, and the connection still open.
    overdue: bool,
}

/// Whose protocol the primary speaks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Dialect {
    /// Redis's. The primary calls our link by this client ID.
    Redis { client: String },
    /// Valkey's.
    Valkey,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ChannelRequest {
    Auth,
    Options,
    Version,
    Sync,
}

/// How far the link is.
#[derive(Clone, Debug, PartialEq, Eq)]
enum LinkPhase {
    /// Nothing is expected until the snapshot's offset is known.
    Idle,
    /// The reply to REPLCONF set-rdb-client-id is expected; then this PSYNC follows.
    Named { replid: ReplId, offset: u64 },
    /// The reply to PSYNC is expected.
    Asked,
    /// The stream.
    Streams,
}

impl Channel {
    fn new(dialect: Dialect) -> Channel {
        let link = match dialect {
            Dialect::Redis { .. } => LinkPhase::Streams,
            Dialect::Valkey => LinkPhase::Idle,
        };
        Channel {
            dialect,
            conn: None,
            steps: VecDeque::new(),
            link,
            line: Vec::new(),
            complete: false,
            overdue: false,
        }
    }
}

impl Dialect {
    /// The primary's offer to send the snapshot over a second connection, in its reply to PSYNC.
    pub(crate) fn offered(line: &[u8]) -> Option<Dialect> {
        if let Some(client) = line.strip_prefix(b"+RDBCHANNELSYNC ") {
            let client = String::from_utf8_lossy(client).into_owned();
            return Some(Dialect::Redis { client });
        }
        (line.starts_with(b"+DUALCHANNELSYNC")).then_some(Dialect::Valkey)
    }
}

impl Following {
    // ── Queries ─────────────────────────────────────────────────────────────────────────────────

    /// Whether a connection is the one for the snapshot.
    pub(crate) fn is_channel(&self, conn: ConnId) -> bool {
        self.channel_conn() == Some(conn)
    }

    pub(super) fn channel_conn(&self) -> Option<ConnId> {
        self.channel.as_ref().and_then(|channel| channel.conn)
    }

    /// Whether the link carries the stream while the snapshot comes over another connection.
    pub(crate) fn streams_beside(&self) -> bool {
        self.channel.is_some() && !self.is_connected()
    }

    // ── The connection for the snapshot ─────────────────────────────────────────────────────────

    pub(super) fn open_channel(&mut self, cx: &mut Context<'_>, dialect: Dialect) {
        cx.out
            .notice("PSYNC is not possible, initialize RDB channel.");
        cx.out.push(Action::ConnectForSnapshot {
            host: self.host.clone(),
            port: self.port,
        });
        self.channel = Some(Channel::new(dialect));
        self.received.peak_bytes = 0;
        self.state = State::Channel;
    }

    /// The ID of a connection that is being opened: the link's, or the one for the snapshot.
    pub(crate) fn connecting(&mut self, conn: ConnId) {
        match &mut self.channel {
            Some(channel) => channel.conn = Some(conn),
            None => self.link = Some(conn),
        }
    }

    pub(super) fn channel_connected(&mut self, cx: &mut Context<'_>) {
        let mut steps = VecDeque::new();
        if let Some(auth) = self.auth(cx) {
            self.send_on_channel(cx, &auth);
            steps.push_back(ChannelRequest::Auth);
        }
        let Some(channel) = &mut self.channel else {
            return;
        };
        let port = cx.settings.listening_port.to_string();
        let mut options: Vec<&[u8]> = [
            "REPLCONF",
            "capa",
            "eof",
            "rdb-only",
            "1",
            "rdb-channel",
            "1",
        ]
        .map(str::as_bytes)
        .to_vec();
        let dialect = channel.dialect.clone();
        if let Dialect::Redis { client } = &dialect {
            options.extend([&b"main-ch-client-id"[..], client.as_bytes()]);
        }
        options.extend([&b"listening-port"[..], port.as_bytes()]);
        steps.extend([ChannelRequest::Options, ChannelRequest::Version]);
        channel.steps = steps;
        options.extend(self.codec_options());
        options.extend(self.naming_options());
        self.send_on_channel(cx, &options);
        self.send_on_channel(cx, &super::handshake::VERSION);
    }

    fn send_on_channel(&self, cx: &mut Context<'_>, args: &[&[u8]]) {
        if let Some(conn) = self.channel_conn() {
            let bytes = super::command(args);
            cx.out.push(Action::Send { conn, bytes });
        }
    }

    /// Handles a line from the connection for the snapshot, before the snapshot's header.
    pub(super) fn handle_channel_line(&mut self, cx: &mut Context<'_>, line: &[u8]) {
        let Some(channel) = &mut self.channel else {
            return;
        };
        let error = line.first() == Some(&b'-');
        match channel.steps.front() {
            Some(ChannelRequest::Auth) if error => {
                let line = format!(
                    "Unable to AUTH to MASTER: {}",
                    reprise_base::resp::user_error(line)
                );
                return self.retry_later(cx, line);
            }
            Some(ChannelRequest::Options) if error => return self.do_without_channel(cx, line),
            // A primary sends empty lines while it prepares its answer.
            Some(ChannelRequest::Sync) if line.is_empty() => return,
            Some(ChannelRequest::Sync) => return self.handle_snapshot_origin(cx, line),
            _ => {}
        }
        channel.steps.pop_front();
        if !channel.steps.is_empty() {
            return;
        }
        channel.steps.push_back(ChannelRequest::Sync);
        match &channel.dialect {
            Dialect::Redis { .. } => self.send_on_channel(cx, &[b"PSYNC", b"?", b"-1"]),
            Dialect::Valkey => {
                if let Some(conn) = channel.conn {
                    let bytes = Bytes::from_static(b"SYNC\r\n");
                    cx.out.push(Action::Send { conn, bytes });
                }
            }
        }
    }

    /// Handles the line that names the snapshot's place in the primary's history.
    fn handle_snapshot_origin(&mut self, cx: &mut Context<'_>, line: &[u8]) {
        let Some(channel) = &mut self.channel else {
            return;
        };
        let mut client = None;
        let origin: Origin = match channel.dialect {
            Dialect::Redis { .. } => parse_origin(line),
            Dialect::Valkey => parse_end_offset(line).map(|(origin, id)| {
                client = Some(id);
                origin
            }),
        };
        let Some((replid, offset)) = origin else {
            return self.do_without_channel(cx, line);
        };
        cx.out
            .notice(format!("Full resync from master: {replid}:{offset}"));
        cx.out
            .notice("Starting to receive RDB and replication stream in parallel.");
        if let Some(client) = client {
            channel.link = LinkPhase::Named { replid, offset };
            self.send(cx, &[b"REPLCONF", b"set-rdb-client-id", client.as_bytes()]);
        }
        self.state = State::AwaitPayload(origin);
    }

    /// The primary does not do what it has offered: the next attempt uses one connection.
    fn do_without_channel(&mut self, cx: &mut Context<'_>, line: &[u8]) {
        self.avoids_channel = true;
        let reply = String::from_utf8_lossy(line);
        let line = format!("The master refuses to send its RDB over a second connection: {reply}");
        self.retry_now(cx, line);
    }

    pub(super) fn channel_closed(&mut self, cx: &mut Context<'_>, reason: &str) {
        let Some(channel) = &mut self.channel else {
            return;
        };
        channel.conn = None;
        match self.state {
            State::Channel => {
                self.avoids_channel = true;
                self.retry_now(
                    cx,
                    format!("RDB channel lost during its handshake: {reason}"),
                );
            }
            State::AwaitPayload(_) | State::Transfer(..) if !channel.complete => {
                self.retry_after_part(cx, "RDB channel lost");
            }
            _ => {}
        }
    }

    /// The snapshot is complete. False if it has to wait for the stream to begin.
    pub(super) fn complete_channel(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(channel) = &mut self.channel else {
            return true;
        };
        if channel.link != LinkPhase::Streams {
            channel.complete = true;
            return false;
        }
        if let Dialect::Redis { .. } = channel.dialect {
            // (Valkey closes it itself.)
            self.close_channel(cx);
        }
        true
    }

    /// Closes the connection for the snapshot, if it is still open.
    pub(super) fn close_channel(&mut self, cx: &mut Context<'_>) {
        let channel = self.channel.as_mut();
        if let Some(conn) = channel.and_then(|channel| channel.conn.take()) {
            cx.out.push(Action::Close { conn });
        }
    }

    /// Called every second once the snapshot is loaded: Valkey closes the connection itself, and after a while we do.
    pub(super) fn retire_channel(&mut self, cx: &mut Context<'_>) {
        match &mut self.channel {
            Some(channel) if channel.conn.is_some() && !channel.overdue => channel.overdue = true,
            _ => {
                self.close_channel(cx);
                self.channel = None;
            }
        }
    }

    /// Whether bytes from the connection for the snapshot are still wanted.
    pub(super) fn wants_channel(&self) -> bool {
        let before_end = matches!(
            self.state,
            State::Channel | State::AwaitPayload(_) | State::Transfer(..)
        );
        before_end && self.channel.as_ref().is_some_and(|c| !c.complete)
    }

    // ── The link ────────────────────────────────────────────────────────────────────────────────

    /// Handles bytes from the link while the snapshot comes over the other connection.
    pub(super) fn receive_beside(&mut self, cx: &mut Context<'_>, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let Some(channel) = self.channel.as_mut() else {
                // The synchronisation was given up because of earlier bytes.
                return;
            };
            if channel.link == LinkPhase::Streams {
                return self.take_stream(cx, bytes);
            }
            let end = memchr::memchr(b'\n', bytes);
            let part = &bytes[..end.unwrap_or(bytes.len())];
            if channel.line.len() + part.len() > super::MAX_LINE_BYTES {
                let line = "Failed to read response from the server: line too long";
                return self.retry_later(cx, line.into());
            }
            channel.line.extend_from_slice(part);
            let Some(end) = end else {
                return;
            };
            bytes = &bytes[end + 1..];
            let line = core::mem::take(&mut channel.line);
            self.handle_link_line(cx, line.trim_ascii_end());
        }
    }

    fn handle_link_line(&mut self, cx: &mut Context<'_>, line: &[u8]) {
        let Some(channel) = self.channel.as_mut().filter(|_| !line.is_empty()) else {
            return;
        };
        match channel.link {
            LinkPhase::Named { replid, offset } if line.starts_with(b"+") => {
                channel.link = LinkPhase::Asked;
                let offset = (offset + 1).to_string();
                self.send(
                    cx,
                    &[b"PSYNC", replid.as_str().as_bytes(), offset.as_bytes()],
                );
            }
            LinkPhase::Asked if line.starts_with(b"+CONTINUE") => {
                cx.out.notice("MASTER <-> REPLICA sync: Master accepted a Partial Resynchronization, RDB load in background.");
                channel.link = LinkPhase::Streams;
                // After a promotion the stream has another ID than the snapshot, which is a part of both histories.
                if let Some(id) = line
                    .split(|byte| *byte == b' ')
                    .nth(1)
                    .and_then(ReplId::parse)
                    && let State::AwaitPayload(Some(origin)) | State::Transfer(Some(origin), _) =
                        &mut self.state
                {
                    origin.0 = id;
                }
                if core::mem::take(&mut channel.complete) {
                    self.finish_transfer(cx);
                }
            }
            _ => self.do_without_channel(cx, line),
        }
    }
}

/// Parses Valkey's `$ENDOFF:offset id db client`; the database is in the snapshot, too.
fn parse_end_offset(line: &[u8]) -> Option<((ReplId, u64), String)> {
    let text = core::str::from_utf8(line.strip_prefix(b"$ENDOFF:")?).ok()?;
    let mut words = text.split(' ');
    let offset: u64 = words.next()?.parse().ok()?;
    let replid = ReplId::parse(words.next()?.as_bytes())?;
    let client = words.nth(1)?;
    client.parse::<u64>().ok()?;
    (offset <= MAX_OFFSET).then(|| ((replid, offset), client.to_string()))
}
