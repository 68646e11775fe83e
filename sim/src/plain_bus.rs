//! Nodes of mixed versions (NODE-9): a *plain* node speaks the cluster bus as Redis does, and as Reprise did at first.
//!
//! All that Reprise adds to the bus hangs on one byte of flags in each packet. Between a plain node and any other that byte
//! arrives as zero, so each takes the other for a Redis.

/// Where a packet has its length, and the flags of Reprise.
const LENGTH: std::ops::Range<u32> = 4..8;
const OWN_FLAGS: u32 = 2255;

/// Clears these flags in the bytes that arrive on one connection.
#[derive(Debug, Default)]
pub(crate) struct PlainBus {
    /// How many bytes of the current packet have passed, and its length as far as that has.
    at: u32,
    length: u32,
}

impl PlainBus {
    /// The next bytes, as they arrive.
    pub(crate) fn pass(&mut self, bytes: &[u8]) -> Vec<u8> {
        let mut bytes = bytes.to_vec();
        let mut next = 0;
        while let Some(byte) = bytes.get_mut(next) {
            let mut passed = 1;
            if LENGTH.contains(&self.at) {
                self.length = self.length << 8 | u32::from(*byte);
            } else if self.at == OWN_FLAGS {
                *byte = 0;
            } else if self.at >= LENGTH.end {
                let stops = [OWN_FLAGS, self.length].into_iter();
                let stop = stops.filter(|stop| *stop > self.at).min();
                passed = (stop.unwrap_or(u32::MAX) - self.at).min((bytes.len() - next) as u32);
            }
            (self.at, next) = (self.at + passed, next + passed as usize);
            if self.at >= LENGTH.end && self.at == self.length {
                *self = PlainBus::default();
            }
        }
        bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_byte_of_each_packet_is_cleared() {
        let packet = |length: u32| {
            let mut bytes = vec![1; length as usize];
            bytes[4..8].copy_from_slice(&length.to_be_bytes());
            bytes
        };
        let mut bytes = [packet(2300), packet(2256)].concat();
        let mut bus = PlainBus::default();
        let passed: Vec<u8> = bytes.chunks(7).flat_map(|piece| bus.pass(piece)).collect();
        (bytes[2255], bytes[2300 + 2255]) = (0, 0);
        assert_eq!(passed, bytes);
    }
}
