//! Where an earlier release has interrupted a client's pipeline of scripts.
//!
//! It counted the work of all scripts together, so now and then it suspended a short one, and that client's further requests
//! came after those of the others. This engine cannot count alike. But the replies up to there left by themselves, and the
//! recording has their length.

use super::{Failure, Part};
use crate::calls::{Call, CallReader};
use crate::file::Kind;
use reprise_engine::ConnId;
use reprise_engine::changes::wire::Reader;
use std::collections::{HashMap, VecDeque};

/// The lengths of the sends that are yet to come, for each client.
#[derive(Default)]
pub(super) struct Sends(HashMap<ConnId, VecDeque<u32>>);

impl Sends {
    /// The sends of a file, as far as it can be read.
    pub(crate) fn of(part: &Part) -> Result<Sends, Failure> {
        let (mut sends, mut reader) = (Sends::default(), CallReader::default());
        let mut blocks = part.blocks()?;
        while let Ok(block) = part.next_block(&mut blocks, Kind::Calls) {
            let mut block = Reader(&block);
            while let Ok(Some(call)) = reader.next(&mut block) {
                if let Call::Sent(conn, len) = call {
                    sends.0.entry(conn).or_default().push_back(len as u32);
                }
            }
        }
        Ok(sends)
    }

    pub(crate) fn on_sent(&mut self, conn: ConnId) {
        self.0.get_mut(&conn).and_then(VecDeque::pop_front);
    }

    /// Whether one of the next sends ends after `bytes` bytes. Earlier replies may still wait for the disk.
    pub(crate) fn end_after(&self, conn: ConnId, bytes: u64) -> bool {
        let lens = self.0.get(&conn).into_iter().flatten();
        let mut ends = lens.scan(0, |sum, len| {
            *sum += u64::from(*len);
            Some(*sum)
        });
        ends.find(|end| *end >= bytes) == Some(bytes)
    }
}
