//! Damaged packets on the cluster bus (NET-13).
//!
//! The bus has no checksums. A node can notice damage only where it makes a packet impossible; such a packet must do no
//! more harm than one that is lost. Any other damage makes a packet that lies, and then only P3 is promised.

use crate::rng::Rng;
use serde::{Deserialize, Serialize};

/// What happens to a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Damage {
    /// The packet's signature, length, version, type, count of gossip, an epoch or its sender's name becomes impossible.
    Evident,
    /// Any byte changes, or its end is missing.
    Any,
}

/// The bytes whose highest bit makes a packet impossible: in the order of [`Damage::Evident`].
const EVIDENT: [u32; 12] = [0, 3, 4, 6, 7, 8, 12, 14, 15, 16, 24, 47];
const LENGTH: std::ops::Range<u32> = 4..8;
/// Where a header has its map of slots, and where it ends.
const SLOTS: std::ops::Range<u32> = 80..2128;
const HEADER: u32 = 2256;

/// Damages the bytes that arrive on one connection.
#[derive(Debug)]
pub(crate) struct DamagedBus {
    rng: Rng,
    /// How many bytes of the current packet have passed, and its true length as far as that has.
    at: u32,
    length: u32,
    /// The byte of that packet to change, and the bits to flip; without bits the packet is cut there.
    change: Option<(u32, u8)>,
}

impl DamagedBus {
    /// For a connection on which nothing has arrived yet.
    pub(crate) fn new(rng: Rng) -> DamagedBus {
        DamagedBus {
            rng,
            at: 0,
            length: 0,
            change: None,
        }
    }

    /// The next bytes, as they arrive. With `fault`, the given number of a thousand packets that begin in them are damaged.
    pub(crate) fn pass(&mut self, bytes: &[u8], fault: Option<(Damage, u32)>) -> Vec<u8> {
        let pass = |&byte: &u8| {
            let at = self.at;
            if at == 0 {
                self.length = 0;
                self.change = fault.and_then(|(damage, per_mille)| self.draw(damage, per_mille));
            }
            if LENGTH.contains(&at) {
                self.length = self.length << 8 | u32::from(byte);
            }
            self.at = if at + 1 >= LENGTH.end && at + 1 == self.length {
                0
            } else {
                at + 1
            };
            match self.change {
                Some((from, 0)) if at >= from => None,
                Some((place, bits)) if at == place => Some(byte ^ bits),
                _ => Some(byte),
            }
        };
        bytes.iter().filter_map(pass).collect()
    }

    fn draw(&mut self, damage: Damage, per_mille: u32) -> Option<(u32, u8)> {
        let rng = &mut self.rng;
        if !rng.chance(per_mille.into()) {
            return None;
        }
        if damage == Damage::Evident {
            return Some((*rng.pick(&EVIDENT), 0x80));
        }
        let parts = [
            0..SLOTS.start,
            SLOTS,
            SLOTS.end..HEADER,
            HEADER..HEADER + 400,
        ];
        let part = rng.pick(&parts);
        let place = rng.range(part.start.into(), (part.end - 1).into()) as u32;
        let bits = [
            0,
            1 << rng.below(8),
            1 << rng.below(8),
            rng.next_u64() as u8,
        ];
        Some((place, *rng.pick(&bits)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_are_told_apart_whatever_is_damaged() {
        let mut packet = vec![0; 2300];
        packet[4..8].copy_from_slice(&2300u32.to_be_bytes());
        let mut bus = DamagedBus::new(Rng::from_state(1));
        let mut pass = |fault| -> Vec<u8> {
            packet
                .chunks(7)
                .flat_map(|piece| bus.pass(piece, fault))
                .collect()
        };
        for _ in 0..50 {
            let damaged = pass(Some((Damage::Evident, 1000)));
            assert_eq!(
                damaged.iter().zip(&packet).filter(|(a, b)| a != b).count(),
                1
            );
            pass(Some((Damage::Any, 1000)));
            assert_eq!(pass(None), packet);
        }
    }
}
