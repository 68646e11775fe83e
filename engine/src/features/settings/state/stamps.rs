//! Orders the changes of one item in a cluster.
//!
//! ```text
//! stamp   time (" " hash)*    16 hexadecimal digits of Unix microseconds; the beginnings of the hashes of withdrawn passwords
//! ```
//!
//! A change is later than the one that it replaces, whatever the clocks say. They only decide between nodes that have not heard
//! of each other's changes.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use super::Settings;
use super::record::{Item, Record};
use crate::face::Now;

/// A stamp has this many digits of a hash, and at most this many hashes.
const HASH_DIGITS: usize = 8;
const HASHES_MAX: usize = 8;

impl Settings {
    /// The entry that stamps a change of an item between these values.
    pub(crate) fn stamp(
        &self,
        item: &Item,
        [before, after]: [&[u8]; 2],
        now: Now,
    ) -> (Item, Vec<u8>) {
        let mut earlier = self.stamp_words(item);
        let time =
            (earlier.next()).and_then(|it| u64::from_str_radix(str::from_utf8(it).ok()?, 16).ok());
        let time = format!(
            "{:016x}",
            now.unix_us.max(time.unwrap_or(0).saturating_add(1))
        );
        let withdrawn = hashes(before).filter(|hash| hashes(after).all(|kept| kept != *hash));
        let mut stamp = time.into_bytes();
        for hash in withdrawn.chain(earlier).take(HASHES_MAX) {
            stamp.push(b' ');
            stamp.extend(hash);
        }
        (stamp_of(item), stamp)
    }

    /// Whether one of the last changes of a user has taken away the password with this hash.
    pub(crate) fn recall(&self, user: &[u8], hash: &[u8]) -> bool {
        (self.stamp_words(&Item::User(user.into())).skip(1)).any(|it| hash.starts_with(it))
    }

    /// The users, roles and keys of another node that are newer than ours, with their stamps.
    pub(crate) fn news_in(&self, record: Record) -> Record {
        let (theirs, mut news) = (BTreeMap::from_iter(record.entries), Record::default());
        for (item, value) in
            (theirs.iter()).filter(|it| matches!(it.0, Item::Keys | Item::Role(_) | Item::User(_)))
        {
            let name = stamp_of(item);
            if let Some(stamp) = theirs.get(&name)
                && (Some(&stamp[..]), Some(&value[..])) > (self.get(&name), self.get(item))
            {
                (news.entries).extend([(item.clone(), value.clone()), (name, stamp.clone())]);
            }
        }
        news
    }

    fn stamp_words(&self, item: &Item) -> impl Iterator<Item = &[u8]> + use<'_> {
        super::split_words(self.get(&stamp_of(item)).unwrap_or_default())
    }
}

fn stamp_of(item: &Item) -> Item {
    Item::Stamp(item.words().join(&b' '))
}

/// The beginnings of the hashes in a user's rules.
fn hashes(rules: &[u8]) -> impl Iterator<Item = &[u8]> {
    super::split_words(rules).filter_map(|rule| rule.strip_prefix(b"#")?.get(..HASH_DIGITS))
}
