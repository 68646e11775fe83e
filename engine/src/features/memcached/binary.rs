//! The binary protocol's requests.

use alloc::format;

use super::call::{Call, Stop};
use super::text::{self, stands_for, write_string};
use crate::client::alert;
use crate::data::context::Data;
use crate::data::item::{self, Unchanged, Write};
use crate::memcached::{self, Mode, Operation, Packet, Response, Status};
use crate::store::{ItemMeta, Key, Place};

impl Call<'_> {
    /// Executes or refuses a request. `hash` is that of its key.
    pub(super) fn binary(
        &mut self,
        packet: &Packet<'_>,
        is_oversized: bool,
        hash: Option<u64>,
    ) -> Result<(), Stop> {
        let is_for_all = matches!(
            packet.operation,
            Operation::Mechanisms | Operation::Login | Operation::Version | Operation::Quit
        );
        if packet.operation == Operation::Invalid {
            return self.fail_and_close(packet, Status::Invalid);
        }
        if self.session.is(alert::UNAUTHENTICATED) && (is_oversized || !is_for_all) {
            return self.fail_and_close(packet, Status::Denied);
        }
        let replaced = match (packet.operation, packet.compare) {
            (
                Operation::Store {
                    mode: Mode::Set, ..
                },
                None,
            ) => Some(packet.key),
            _ => None,
        };
        if is_oversized && packet.operation != Operation::Unknown {
            self.forget_replaced(replaced)?;
            self.executor.stats_mut().items.store_too_large += 1;
            return self.fail(packet, Status::TooLarge);
        }
        let start = self.session.out.position();
        let outcome = (self.check_rights_of_packet(packet)).and_then(|()| self.obey(packet, hash));
        match outcome {
            Ok(()) | Err(Stop::Later) => outcome,
            Err(Stop::Full) => {
                self.session.out.truncate(start);
                self.executor.stats_mut().items.store_no_memory += 1;
                self.forget_replaced(replaced)?;
                self.fail(packet, Status::OutOfMemory)
            }
            // The gates have written a line of the text protocol, which says whose fault it is.
            Err(Stop::Refused) => {
                let line = self.session.out.take_back(start);
                let (status, text) = match line.strip_prefix(b"CLIENT_ERROR") {
                    Some(text) => (Status::Denied, text),
                    None => {
                        let text = line.strip_prefix(b"SERVER_ERROR");
                        (Status::TemporaryFailure, text.unwrap_or(&line))
                    }
                };
                (packet.header).respond(&mut self.session.out, status, text.trim_ascii());
                outcome
            }
        }
    }

    fn obey(&mut self, packet: &Packet<'_>, hash: Option<u64>) -> Result<(), Stop> {
        let name = packet.key;
        match packet.operation {
            Operation::Get { with_key, time } => {
                let command: &[u8] = if time.is_some() { b"getex" } else { b"get" };
                self.run(&[command, name], hash, |d| get(d, packet, with_key, time))
            }
            Operation::Touch { time } => {
                self.run(&[b"getex", name], hash, |d| touch(d, packet, time))
            }
            Operation::Store { mode, flags, time } => {
                let write = Write {
                    // With a version, all that replace a value are `cas`.
                    mode: match (mode, packet.compare) {
                        (Mode::Add | Mode::Replace, Some(_)) => Mode::Set,
                        _ => mode,
                    },
                    value: packet.value,
                    flags,
                    deadline: item::deadline(self.now, time),
                    cas: self.next_version(),
                    compare: packet.compare,
                    may_be_stale: false,
                    creates: false,
                };
                let words = [stands_for(mode), name, packet.value];
                self.run(&words, hash, |d| store(d, packet, &write))
            }
            Operation::Delete => self.run(&[b"del", name], hash, |d| delete(d, packet)),
            Operation::Count { delta, up, initial } => {
                let cas = self.next_version();
                self.run(&[if up { b"incr" } else { b"decr" }, name], hash, |d| {
                    count(d, packet, (delta, up), initial, cas);
                })
            }
            Operation::Flush { time } => match self.flush(time.into())? {
                true => self.succeed(packet, b""),
                false => Ok(()),
            },
            Operation::Stats => self.binary_stats(packet),
            // By this, clients that have a password know that none is needed.
            Operation::Mechanisms | Operation::Login if !self.has_logins() => {
                self.fail(packet, Status::Unknown)
            }
            Operation::Mechanisms => self.succeed(packet, b"PLAIN"),
            Operation::Login => match packet.login() {
                Some((user, password)) if self.log_in(user, password)? => {
                    self.succeed(packet, b"Authenticated")
                }
                _ => self.fail(packet, Status::Denied),
            },
            Operation::Nothing => self.succeed(packet, b""),
            Operation::Version => self.succeed(packet, memcached::VERSION.as_bytes()),
            Operation::Quit => {
                self.session.set(alert::CLOSING, true);
                self.succeed(packet, b"")
            }
            Operation::Unknown | Operation::Invalid => self.fail(packet, Status::Unknown),
        }
    }

    /// A response for each number, and an empty one.
    fn binary_stats(&mut self, packet: &Packet<'_>) -> Result<(), Stop> {
        let Some(stats) = self.stats(packet.key)? else {
            return self.fail(packet, Status::NotFound);
        };
        for (name, value) in stats.iter() {
            let response = Response {
                key: name.as_bytes(),
                value_len: value.len(),
                ..Response::default()
            };
            let out = &mut self.session.out;
            packet.header.begin_response(out, Status::Success, response);
            out.raw(value.as_bytes());
        }
        self.succeed(packet, b"")
    }

    fn succeed(&mut self, packet: &Packet<'_>, value: &[u8]) -> Result<(), Stop> {
        if !packet.is_quiet {
            (packet.header).respond(&mut self.session.out, Status::Success, value);
        }
        Ok(())
    }

    fn fail(&mut self, packet: &Packet<'_>, status: Status) -> Result<(), Stop> {
        packet.header.fail(&mut self.session.out, status);
        Ok(())
    }

    fn fail_and_close(&mut self, packet: &Packet<'_>, status: Status) -> Result<(), Stop> {
        self.session.set(alert::CLOSING, true);
        self.fail(packet, status)
    }
}

fn get(d: &mut Data<'_>, packet: &Packet<'_>, with_key: bool, time: Option<u32>) {
    let key = d.first_key(packet.key);
    let found = item::lookup_no_touch(d, key);
    match time {
        Some(_) => d.stats.items.touch.count(found.is_some()),
        None => d.stats.items.get.count(found.is_some()),
    }
    let mut response = Response {
        key: if with_key { key.bytes } else { b"" },
        ..Response::default()
    };
    match found {
        None if packet.is_quiet => {}
        None if with_key => (packet.header).begin_response(d.out, Status::NotFound, response),
        None => packet.header.fail(d.out, Status::NotFound),
        Some(place) => {
            if let Some(time) = time {
                item::touch(d, key, place, item::deadline(d.now, time));
            }
            response.value_len = item::text(d, place).len();
            begin_item(d, packet, place, response);
            write_string(d, place);
            item::fetched(d, place);
        }
    }
}

fn touch(d: &mut Data<'_>, packet: &Packet<'_>, time: u32) {
    match text::touch(d, d.first_key(packet.key), time.into()) {
        Some(place) => begin_item(d, packet, place, Response::default()),
        None => packet.header.fail(d.out, Status::NotFound),
    }
}

/// Begins a response with an item's flags and version.
fn begin_item(d: &mut Data<'_>, packet: &Packet<'_>, place: Place, response: Response<'_>) {
    let meta = item::meta(d, place);
    let response = Response {
        cas: meta.cas,
        extras: &meta.flags.to_be_bytes(),
        ..response
    };
    (packet.header).begin_response(d.out, Status::Success, response);
}

fn store(d: &mut Data<'_>, packet: &Packet<'_>, write: &Write<'_>) {
    let stored = text::store(d, d.first_key(packet.key), write);
    let stored = stored.map_err(|why| match (why, write.mode) {
        (Unchanged::NotStored, Mode::Add) => Unchanged::Exists,
        (Unchanged::NotStored, Mode::Replace) => Unchanged::NotFound,
        _ => why,
    });
    end_write(d, packet, stored.map(|_| (write.cas, &[][..])));
}

fn delete(d: &mut Data<'_>, packet: &Packet<'_>) {
    let key = d.first_key(packet.key);
    let found = match packet.compare {
        Some(_) => item::find(d, key, packet.compare),
        None => item::find_to_delete(d, key).ok_or(Unchanged::NotFound),
    };
    if matches!(found, Ok(_) | Err(Unchanged::NotFound)) {
        d.stats.items.delete.count(found.is_ok());
    }
    let deleted = found.map(|place| item::delete(d, key, place));
    end_write(d, packet, deleted.map(|()| (0, &[][..])));
}

fn count(
    d: &mut Data<'_>,
    packet: &Packet<'_>,
    change: (u64, bool),
    initial: Option<(u64, u32)>,
    cas: u64,
) {
    let key = d.first_key(packet.key);
    let number = match initial.filter(|_| d.lookup_no_stats(key).is_none()) {
        Some((number, time)) => Ok(create_counter(d, key, (number, time), cas)),
        None => text::count(d, key, packet.compare, change, cas)
            .and_then(|place| item::number(d, place)),
    };
    match number {
        Ok(number) => end_write(d, packet, Ok((cas, &number.to_be_bytes()))),
        Err(Unchanged::WrongType) => end_write(d, packet, Err(Unchanged::NotNumeric)),
        Err(why) => end_write(d, packet, Err(why)),
    }
}

fn create_counter(d: &mut Data<'_>, key: Key<'_>, (number, time): (u64, u32), cas: u64) -> u64 {
    let meta = ItemMeta {
        cas,
        ..ItemMeta::default()
    };
    d.stats.items.stored += 1;
    let deadline = item::deadline(d.now, time);
    item::set(d, key, format!("{number}").as_bytes(), deadline, meta);
    number
}

/// Responds to a write; that of a success has a version and a value.
fn end_write(d: &mut Data<'_>, packet: &Packet<'_>, outcome: Result<(u64, &[u8]), Unchanged>) {
    let status = match outcome {
        Ok(_) if packet.is_quiet => return,
        Ok((cas, value)) => {
            let response = Response {
                cas,
                value_len: value.len(),
                ..Response::default()
            };
            (packet.header).begin_response(d.out, Status::Success, response);
            return d.out.raw(value);
        }
        Err(Unchanged::NotStored | Unchanged::WrongType) => Status::NotStored,
        Err(Unchanged::Exists) => Status::Exists,
        Err(Unchanged::NotFound) => Status::NotFound,
        Err(Unchanged::NotNumeric) => Status::NotNumeric,
    };
    packet.header.fail(d.out, status);
}
