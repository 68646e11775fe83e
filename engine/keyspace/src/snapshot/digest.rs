//! DEBUG DIGEST: a hash of the whole dataset, computed as in Redis, to compare the data of two servers of either kind.
//!
//! ```text
//! xor(d, bytes)  d ← d ⊕ SHA1(bytes)               the order of several does not matter
//! mix(d, bytes)  d ← SHA1(d ⊕ SHA1(bytes))         it does
//!
//! dataset  for each database that is not empty: mix its number (32 bits, big-endian), then xor each key's digest
//! key      mix the key, then as its value
//! value    mix its type's number (32 bits, big-endian); a string: mix it; a hash: xor, for each pair, the digest
//!          that mixes field and value (and xors "!!hexpire!!" if the field expires); a set: xor each member, or if it
//!          expires the digest that mixes it and xors "!!sexpire!!"; a
//!          sorted set: as a hash, of members and scores; a list: mix its elements in order; a stream: mix
//!          `ms.seq`, field, value, … of each entry in turn; a registered type: xor a digest to which is xored, for each
//!          sequence that the type gives, the one that mixes its parts, but one with an RDB type of its own (an array): mix all
//!          parts in order, and one of Valkey's (a path hash): as a hash; with a deadline: xor "!!expire!!"
//! ```

use alloc::format;
use alloc::vec::Vec;

use sha1::{Digest as _, Sha1};

use crate::data::roaring::Bitmap;
use crate::data_type::Format;
use crate::rdb::Origin;
use crate::store::{EntryRef, Object, Store, ValueRef};
use crate::value::list::End;
use crate::value::number::{ItoaBuffer, write_score};

/// A SHA-1 digest.
pub type Digest = [u8; 20];

/// The numbers of Redis's types.
const STRING: u32 = 0;
const LIST: u32 = 1;
const SET: u32 = 2;
const ZSET: u32 = 3;
const HASH: u32 = 4;
const STREAM: u32 = 6;
const MODULE: u32 = 5;
const ARRAY: u32 = 7;
const BITMAP: u32 = 8;
/// Valkey's.
const PATH_HASH: u32 = 7;

fn xor(digest: &mut Digest, bytes: &[u8]) {
    for (d, s) in digest.iter_mut().zip(Sha1::digest(bytes)) {
        *d ^= s;
    }
}

fn mix(digest: &mut Digest, bytes: &[u8]) {
    xor(digest, bytes);
    *digest = Sha1::digest(&digest[..]).into();
}

/// The digest of the dataset. Takes time in proportion to its size.
pub fn digest(store: &Store) -> Digest {
    of_store(store, Zero::Signed)
}

/// A digest that saving and loading do not change: a sorted set that is small when it is loaded loses the sign of -0.
pub fn as_saved(store: &Store) -> Digest {
    of_store(store, Zero::Unsigned)
}

/// Whether a score of -0 differs from one of 0.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Zero {
    Signed,
    Unsigned,
}

fn of_store(store: &Store, zero: Zero) -> Digest {
    let mut total = Digest::default();
    for (db, database) in store.databases().iter().enumerate() {
        if database.is_empty() {
            continue;
        }
        mix(&mut total, &(db as u32).to_be_bytes());
        let mut next = Some(0);
        while let Some(position) = next {
            next = database.table().walk(position, |_, entry| {
                let mut digest = Digest::default();
                mix(&mut digest, entry.key());
                add_value(&mut digest, entry, zero);
                xor(&mut total, &digest);
            });
        }
    }
    total
}

/// The digest of an entry's value, and of whether it has a deadline.
pub fn of_value(entry: EntryRef<'_>) -> Digest {
    let mut digest = Digest::default();
    add_value(&mut digest, entry, Zero::Signed);
    digest
}

/// Whether two values have the same contents, however they are encoded.
pub fn are_equal(values: [ValueRef<'_>; 2]) -> bool {
    let [one, other] = values.map(|value| {
        let mut digest = Digest::default();
        add_contents(&mut digest, value, Zero::Unsigned);
        digest
    });
    one == other
}

fn add_value(digest: &mut Digest, entry: EntryRef<'_>, zero: Zero) {
    entry.read(|value| add_contents(digest, value, zero));
    if entry.deadline().is_some() {
        xor(digest, b"!!expire!!");
    }
}

fn add_contents(digest: &mut Digest, value: ValueRef<'_>, zero: Zero) {
    let mut string = |text: &[u8]| {
        mix(digest, &STRING.to_be_bytes());
        mix(digest, text);
    };
    let object = match value {
        ValueRef::Inline(text) => return string(text),
        ValueRef::Int(number) => return string(&ItoaBuffer::new(number)),
        ValueRef::Object(object) => object,
    };
    match object {
        Object::Str(text) => string(text),
        Object::Hash(hash) => {
            mix(digest, &HASH.to_be_bytes());
            for (field, value) in hash.iter() {
                let mut pair = mixed(&[&field.text(), &value.text()]);
                if hash.time(&field.text()).is_some() {
                    xor(&mut pair, b"!!hexpire!!");
                }
                xor(digest, &pair);
            }
        }
        Object::Stream(stream) => {
            mix(digest, &STREAM.to_be_bytes());
            for item in stream.entries.iter() {
                mix(digest, format!("{}.{}", item.id.ms, item.id.seq).as_bytes());
                for (field, value) in item.pairs() {
                    mix(digest, &field.text());
                    mix(digest, &value.text());
                }
            }
        }
        Object::List(list) => {
            mix(digest, &LIST.to_be_bytes());
            list.visit(0, usize::MAX, End::Front, |element| {
                mix(digest, &element.text());
                true
            });
        }
        Object::Set(set) => {
            mix(digest, &SET.to_be_bytes());
            for member in set.iter().map(|member| member.text()) {
                if set.time(&member).is_none() {
                    xor(digest, &member);
                } else {
                    let mut timed = mixed(&[&member]);
                    xor(&mut timed, b"!!sexpire!!");
                    xor(digest, &timed);
                }
            }
        }
        Object::ZSet(set) => {
            mix(digest, &ZSET.to_be_bytes());
            let mut text = Vec::new();
            for (member, score) in set.iter() {
                text.clear();
                let is_plain_zero = zero == Zero::Unsigned && score == 0.0;
                write_score(&mut text, if is_plain_zero { 0.0 } else { score });
                xor(digest, &mixed(&[&member.text(), &text]));
            }
        }
        Object::Module(value) if Origin::of_version(value.info().version()) == Origin::Valkey => {
            mix(digest, &PATH_HASH.to_be_bytes());
            value.digest(&mut |parts| xor(digest, &mixed(parts)));
        }
        Object::Module(value) if matches!(value.info().format, Format::Native { .. }) => {
            let is_bitmap = value.downcast::<Bitmap>().is_some();
            mix(
                digest,
                &if is_bitmap { BITMAP } else { ARRAY }.to_be_bytes(),
            );
            value.digest(&mut |parts| parts.iter().for_each(|part| mix(digest, part)));
        }
        Object::Module(value) => {
            mix(digest, &MODULE.to_be_bytes());
            let mut all = Digest::default();
            value.digest(&mut |parts| xor(&mut all, &mixed(parts)));
            xor(digest, &all);
        }
    }
}

fn mixed(parts: &[&[u8]]) -> Digest {
    let mut digest = Digest::default();
    parts.iter().for_each(|part| mix(&mut digest, part));
    digest
}
