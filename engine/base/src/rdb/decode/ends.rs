//! The two ends of a snapshot: its signature and its checksum, and the container that may lie around them.

use super::super::event::RdbErrorKind;
use super::super::reader::{ReadError, ReadResult, corrupt};
use super::super::record::SIGNATURE_BYTES;
use super::super::{Decompressed, Origin, VALKEY_VERSION};
use super::{Decoder, State};
use crate::compression::{self, Damaged, Unpacker};
use alloc::boxed::Box;

impl Decoder {
    /// Whether the version is later than all that we know.
    pub(in crate::rdb) fn is_of_later_version(&self) -> bool {
        self.version > self.origin.max_version()
    }

    pub(super) fn is_of_later_valkey(&self) -> bool {
        self.origin == Origin::Valkey && self.is_of_later_version()
    }

    fn needs_checksum(&self) -> bool {
        self.is_of_later_version() && !self.any_version
    }

    pub(super) fn header(&mut self) -> ReadResult<()> {
        let mut reader = self.reader();
        // Even a very short file is rejected if its first bytes are wrong.
        let starts = |magic: &[u8]| {
            let common = reader.bytes.len().min(magic.len());
            reader.bytes[..common] == magic[..common]
        };
        let origin = match () {
            () if starts(Origin::Redis.magic()) => Origin::Redis,
            () if starts(Origin::Valkey.magic()) => Origin::Valkey,
            () if starts(compression::MAGIC) && self.container.is_none() => {
                reader.take(compression::MAGIC.len() as u64)?;
                return self.open_container();
            }
            () => return Err(ReadError::Invalid(RdbErrorKind::Signature)),
        };
        if reader.bytes.len() < SIGNATURE_BYTES {
            return Err(ReadError::Incomplete(reader.bytes.len() as u64 + 1));
        }
        let head = reader.take(SIGNATURE_BYTES as u64)?;
        let mut version = 0;
        for digit in &head[origin.magic().len()..] {
            if !digit.is_ascii_digit() {
                return Err(ReadError::Invalid(RdbErrorKind::Version(version)));
            }
            version = version * 10 + u32::from(digit - b'0');
        }
        let first = match origin {
            Origin::Redis => 1,
            Origin::Valkey => VALKEY_VERSION,
        };
        if version < first {
            return Err(ReadError::Invalid(RdbErrorKind::Version(version)));
        }
        (self.version, self.origin) = (version, origin);
        self.verify |= self.needs_checksum();
        self.consume(SIGNATURE_BYTES);
        Ok(())
    }

    /// From here on the input goes to a container, and the signature is yet to come.
    fn open_container(&mut self) -> ReadResult<()> {
        let mut container = Box::new(Unpacker::of_snapshot());
        container.feed(&self.buffer);
        (self.container, self.container_len) = (Some(container), self.total);
        self.buffer.clear();
        (self.total, self.decompressed) = (None, Decompressed::default());
        Err(ReadError::Incomplete(1))
    }

    /// Unpacks the next part of a compressed file; false if that needs more input, or if the file is not compressed.
    pub(super) fn unpack(&mut self) -> Result<bool, RdbErrorKind> {
        if self.container.is_some() {
            self.drop_consumed();
        }
        let Some(container) = &mut self.container else {
            return Ok(false);
        };
        let has_advanced = (container.unpack(&mut self.buffer))
            .map_err(|Damaged(why)| RdbErrorKind::Corrupt(why))?;
        if has_advanced && matches!(self.state, State::Trailer { .. }) {
            // It waits for the end of the frame, not for bytes.
            self.wanted = 0;
        }
        Ok(has_advanced)
    }

    /// Reads the checksum; returns whether it was verified.
    pub(super) fn checksum(&mut self) -> ReadResult<bool> {
        let found = u64::from_le_bytes(self.reader().array()?);
        self.update_checksum();
        let expected = self.digest.0;
        let checked = self.verify && found != 0;
        if checked && found != expected {
            return Err(ReadError::Invalid(RdbErrorKind::Checksum {
                expected,
                found,
            }));
        }
        self.consume(8);
        Ok(checked)
    }

    /// Reads the rest of a compressed file; returns whether its checksums, or the snapshot's own, were verified.
    pub(super) fn trailer(&self, mut checked: bool) -> ReadResult<bool> {
        if let Some(container) = &self.container {
            if self.available() > 0 {
                return Err(corrupt("The compressed data goes on after the snapshot"));
            }
            if container.is_in_frame() {
                return Err(ReadError::Incomplete(1));
            }
            checked |= container.has_checksums();
        }
        if !checked && self.needs_checksum() {
            return Err(ReadError::Invalid(RdbErrorKind::Unchecked(self.version)));
        }
        Ok(checked)
    }
}
