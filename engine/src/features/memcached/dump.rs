//! Lists items: `lru_crawler metadump`, `lru_crawler mgdump` and `stats cachedump`.
//!
//! Each step stands for a SCAN. Between two steps the request stays unanswered in its session's buffer, and the session
//! has the cursor. So a list has each item once that exists all the time, and takes no more memory than its client has
//! yet to read.

use alloc::format;
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::call::{Call, Stop, write_number};
use super::meta::idle_s;
use super::rights::Right;
use crate::acl::Denied;
use crate::client::alert;
use crate::data::context::{Data, Text};
use crate::data::item;
use crate::data::pace::{self, BYTES_PER_UNIT};
use crate::memcached::{Cursor, DumpFormat, KEY_MAX};
use crate::store::Place;

/// The work of a key and its line, in the units of a long command.
const KEY_UNITS: usize = 16;

/// The most work of a step, also if long commands have no steps.
const STEP_UNITS_MAX: usize = 16 << 10;

/// No step is done while the client has more to read, in bytes.
const UNREAD_MAX: u64 = 256 << 10;

impl Call<'_> {
    /// Does a step of listing at most `limit` items.
    pub(super) fn dump(&mut self, format: DumpFormat, limit: u64) -> Result<(), Stop> {
        let begun = self.session.memcached.cursor;
        // (A client that has closed its side is closed after the end, with whatever its socket has not taken by then.)
        let unread_max = match begun {
            Some(Cursor { position: None, .. }) => 0,
            _ => UNREAD_MAX,
        };
        if begun.is_some() && self.session.out.pending() > unread_max {
            return self.wait();
        }
        let cursor = begun.unwrap_or(Cursor {
            position: Some(0),
            left: limit,
        });
        match self.dump_step(format, cursor) {
            Ok(next) if next.position.is_some() || begun.is_some() && cursor.position.is_some() => {
                self.session.memcached.cursor = Some(next);
                self.goes_on = true;
                Ok(())
            }
            Err(Stop::Later) => Err(Stop::Later),
            ended => {
                self.session.memcached.cursor = None;
                ended?;
                self.answer(if format == DumpFormat::Keys {
                    "EN"
                } else {
                    "END"
                })
            }
        }
    }

    fn dump_step(&mut self, format: DumpFormat, mut cursor: Cursor) -> Result<Cursor, Stop> {
        if !self.executor.config().memcached_dump {
            return self.refuse(match format {
                DumpFormat::Metadata => "ERROR metadump not allowed",
                DumpFormat::Keys => "ERROR key dump not allowed",
                DumpFormat::Sizes => "CLIENT_ERROR stats cachedump not allowed",
            });
        }
        let rights: &[Right] = match format {
            DumpFormat::Metadata => &[Right::Read, Right::TimeToLive, Right::Usage],
            DumpFormat::Keys => &[Right::Read],
            DumpFormat::Sizes => &[Right::Read, Right::TimeToLive],
        };
        let command = self.admit(&[b"scan", b"0"])?;
        // Who lacks a command is told so. The keys of others are left out.
        for right in rights {
            if right.verdict(&self.executor, self.session, b"") == Err(Denied::Command) {
                self.require(*right, b"")?;
            }
        }
        let found = self.next_items(&mut cursor, rights);
        self.run_admitted(command, |d| {
            for place in found {
                if cursor.left > 0 && !d.is_due(item::deadline_at(d, place)) {
                    cursor.left -= u64::from(write_line(d, format, place));
                    d.keyspace.store.unload();
                }
            }
        });
        cursor.position = cursor.position.filter(|_| cursor.left > 0);
        Ok(cursor)
    }

    /// Moves the cursor on for a step, and returns the items that the user may see.
    fn next_items(&self, cursor: &mut Cursor, rights: &[Right]) -> Vec<Place> {
        let (executor, session) = (&self.executor, &*self.session);
        let store = &executor.keyspace().store;
        let units = match executor.config().long_command_step as usize {
            0 => STEP_UNITS_MAX,
            at_once => pace::step_units(at_once).min(STEP_UNITS_MAX),
        };
        let may_see = |key: &[u8]| {
            let has = |right: &Right| right.verdict(executor, session, key).is_ok();
            !session.is(alert::LIMITED) || rights.iter().all(has)
        };
        let (mut found, mut spent) = (Vec::new(), 0);
        while let Some(position) = cursor.position.filter(|_| spent < units) {
            spent += 1;
            let (table, hash_of) = (store.database(session.db).table(), |key: &[u8]| {
                store.hasher().hash(key)
            });
            cursor.position = table.walk_once(position, hash_of, |place, entry| {
                let key = entry.key();
                spent += KEY_UNITS + key.len() / 16;
                if let Some(len) = entry.read(|value| Text::of(value).map(|text| text.len()))
                    && (1..=KEY_MAX).contains(&key.len())
                    && may_see(key)
                {
                    // (Its version may have to be computed.)
                    spent += entry.item().map_or(len / BYTES_PER_UNIT, |_| 0);
                    found.push(place);
                }
            });
        }
        found
    }
}

/// Writes the line of an item, unless the format cannot show its key.
fn write_line(d: &mut Data<'_>, format: DumpFormat, place: Place) -> bool {
    let entry = d.keyspace.store.entry(d.db, place);
    let (key, expires_s) = (entry.key(), entry.deadline().map(|at| at.div_ceil(1000)));
    let is_word = !key.iter().any(|byte| *byte <= b' ' || *byte == 0x7f);
    match format {
        DumpFormat::Metadata => {
            let meta = item::meta(d, place);
            let used_s = (d.now.unix_ms() / 1000).saturating_sub(idle_s(d, place).into());
            d.out.raw(b"key=");
            for byte in key {
                match byte.is_ascii_alphanumeric() || b"-._~".contains(byte) {
                    true => d.out.raw(&[*byte]),
                    false => d.out.raw(format!("%{byte:02X}").as_bytes()),
                }
            }
            match expires_s {
                Some(at) => write_number(d.out, " exp=", at),
                None => d.out.raw(b" exp=-1"),
            }
            write_number(d.out, " la=", used_s);
            write_number(d.out, " cas=", meta.cas);
            d.out.raw(if meta.fetched {
                b" fetch=yes"
            } else {
                b" fetch=no"
            });
            write_number(d.out, " cls=1 size=", entry.memory() as u64);
            write_number(d.out, " flags=", meta.flags.into());
            d.out.raw(b"\n");
        }
        DumpFormat::Keys if is_word => [b"mg ", key, b"\r\n"]
            .iter()
            .for_each(|part| d.out.raw(part)),
        DumpFormat::Keys => (d.out).raw(format!("mg {} b\r\n", STANDARD.encode(key)).as_bytes()),
        DumpFormat::Sizes if is_word => {
            let len = item::text(d, place).len();
            d.out.raw(b"ITEM ");
            d.out.raw(key);
            write_number(d.out, " [", len as u64);
            write_number(d.out, " b; ", expires_s.unwrap_or(0));
            d.out.raw(b" s]\r\n");
        }
        DumpFormat::Sizes => return false,
    }
    true
}
