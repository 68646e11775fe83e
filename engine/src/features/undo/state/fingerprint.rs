//! Names the state of a key, so that one server can tell another what it expects to find.

use alloc::format;
use alloc::string::String;

use xxhash_rust::xxh3::xxh3_128_with_seed;

use crate::snapshot::digest;
use crate::store::{EntryRef, Object};

/// The contents, the blessing and the deadline of a key, however it is encoded. As text: `none`, or `digest@deadline`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fingerprint(Option<(u128, u64)>);

impl Fingerprint {
    /// The fingerprint of a key that does not exist.
    pub const ABSENT: Fingerprint = Fingerprint(None);

    /// Takes time in proportion to the value.
    pub fn of(entry: Option<EntryRef<'_>>) -> Fingerprint {
        Fingerprint(entry.map(|entry| {
            let [digest @ .., _, _, _, _] = digest::of_value(entry);
            let digest = u128::from_be_bytes(digest) ^ deadlines_of_fields(entry);
            (
                digest ^ u128::from(entry.is_blessed()),
                entry.deadline().unwrap_or(0),
            )
        }))
    }

    /// The fingerprint of only these fields, if the key is a hash.
    pub fn of_fields<'a>(
        entry: Option<EntryRef<'_>>,
        fields: impl Iterator<Item = &'a [u8]>,
    ) -> Fingerprint {
        let Some(Object::Hash(hash)) = entry.and_then(EntryRef::resident_object) else {
            return Fingerprint::of(entry);
        };
        let digests = fields.filter_map(|field| {
            let seed = xxh3_128_with_seed(field, hash.time(field).unwrap_or(0));
            Some(seed ^ xxh3_128_with_seed(&hash.get(field)?.text(), seed as u64))
        });
        let deadline = entry.and_then(EntryRef::deadline).unwrap_or(0);
        Fingerprint(Some((
            digests.fold(0, |all, digest| all ^ digest),
            deadline,
        )))
    }

    /// What has become of the key by this time, in Unix milliseconds, if nobody has written it.
    #[must_use]
    pub fn at(self, unix_ms: u64) -> Fingerprint {
        Fingerprint((self.0).filter(|&(_, deadline)| deadline == 0 || deadline >= unix_ms))
    }

    /// When the key expires, in Unix milliseconds; 0 for never.
    pub(crate) fn deadline_ms(self) -> u64 {
        self.0.map_or(0, |(_, deadline)| deadline)
    }

    /// See the type.
    pub fn text(self) -> String {
        match self.0 {
            Some((digest, deadline)) => format!("{digest:x}@{deadline}"),
            None => "none".into(),
        }
    }

    pub(crate) fn parse(text: &[u8]) -> Option<Fingerprint> {
        if text == b"none" {
            return Some(Fingerprint::ABSENT);
        }
        let (digest, deadline) = core::str::from_utf8(text).ok()?.split_once('@')?;
        let deadline = u64::try_from(deadline.parse::<i64>().ok()?).ok()?;
        let digest = u128::from_str_radix(digest, 16).ok()?;
        Some(Fingerprint(Some((digest, deadline))))
    }
}

/// The value's digest only tells which fields or members have one.
fn deadlines_of_fields(entry: EntryRef<'_>) -> u128 {
    let Some(times) = entry.resident_object().and_then(Object::times) else {
        return 0;
    };
    let digests = times
        .iter()
        .map(|(name, time)| xxh3_128_with_seed(name, time));
    digests.fold(0, |all, digest| all ^ digest)
}

/// Names the code of a library, or the command that makes an index or an alias. `none` if there is none.
pub fn digest_of_words(words: Option<&[impl AsRef<[u8]>]>) -> String {
    let Some(words) = words else {
        return "none".into();
    };
    let add = |digest: u128, word: &[u8]| xxh3_128_with_seed(word, digest as u64);
    format!("{:x}", words.iter().map(AsRef::as_ref).fold(0, add))
}
