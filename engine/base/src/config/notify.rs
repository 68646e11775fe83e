//! The classes of keyspace notifications.

use alloc::vec::Vec;

/// `notify-keyspace-events`: which events are published, and on which channels.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NotifyEvents(u32);

impl NotifyEvents {
    /// `K`: on `__keyspace@<db>__:<key>`.
    pub const KEYSPACE: NotifyEvents = NotifyEvents(1);
    /// `E`: on `__keyevent@<db>__:<event>`.
    pub const KEYEVENT: NotifyEvents = NotifyEvents(1 << 1);
    /// `g`: DEL, EXPIRE, RENAME, …
    pub const GENERIC: NotifyEvents = NotifyEvents(1 << 2);
    /// `$`
    pub const STRING: NotifyEvents = NotifyEvents(1 << 3);
    /// `l`
    pub const LIST: NotifyEvents = NotifyEvents(1 << 4);
    /// `s`
    pub const SET: NotifyEvents = NotifyEvents(1 << 5);
    /// `h`
    pub const HASH: NotifyEvents = NotifyEvents(1 << 6);
    /// `z`
    pub const ZSET: NotifyEvents = NotifyEvents(1 << 7);
    /// `x`: a key expired.
    pub const EXPIRED: NotifyEvents = NotifyEvents(1 << 8);
    /// `e`: a key was evicted for memory.
    pub const EVICTED: NotifyEvents = NotifyEvents(1 << 9);
    /// `t`
    pub const STREAM: NotifyEvents = NotifyEvents(1 << 10);
    /// `m`: a missing key was accessed.
    pub const KEY_MISS: NotifyEvents = NotifyEvents(1 << 11);
    /// `d`: module types.
    pub const MODULE: NotifyEvents = NotifyEvents(1 << 12);
    /// `n`: a key was created.
    pub const NEW: NotifyEvents = NotifyEvents(1 << 13);
    /// `a`
    pub const ARRAY: NotifyEvents = NotifyEvents(1 << 14);
    /// `o`: a key's value was replaced as a whole.
    pub const OVERWRITTEN: NotifyEvents = NotifyEvents(1 << 15);
    /// `c`: by one of another type.
    pub const TYPE_CHANGED: NotifyEvents = NotifyEvents(1 << 16);
    /// `S`: with the fields of a hash, on `__subkeyspace@<db>__:<key>`.
    pub const SUBKEYSPACE: NotifyEvents = NotifyEvents(1 << 17);
    /// `T`: the same on `__subkeyevent@<db>__:<event>`.
    pub const SUBKEYEVENT: NotifyEvents = NotifyEvents(1 << 18);
    /// `I`: for each field, on `__subkeyspaceitem@<db>__:<key>\n<field>`.
    pub const SUBKEYSPACE_ITEM: NotifyEvents = NotifyEvents(1 << 19);
    /// `V`: with the fields, on `__subkeyspaceevent@<db>__:<event>|<key>`.
    pub const SUBKEYSPACE_EVENT: NotifyEvents = NotifyEvents(1 << 20);
    /// `b`: compressed bitmaps.
    pub const BITMAP: NotifyEvents = NotifyEvents(1 << 21);
    /// `p`: path hashes.
    pub const PATH_HASH: NotifyEvents = NotifyEvents(1 << 22);
    /// `A`: `g$lshzxetdabp`.
    pub const ALL: NotifyEvents =
        NotifyEvents(0b101_0111_1111_1100 | Self::BITMAP.0 | Self::PATH_HASH.0);

    /// In the order of CONFIG GET.
    const LETTERS: [(u8, NotifyEvents); 23] = [
        (b'g', Self::GENERIC),
        (b'$', Self::STRING),
        (b'l', Self::LIST),
        (b's', Self::SET),
        (b'h', Self::HASH),
        (b'z', Self::ZSET),
        (b'x', Self::EXPIRED),
        (b'e', Self::EVICTED),
        (b't', Self::STREAM),
        (b'd', Self::MODULE),
        (b'a', Self::ARRAY),
        (b'b', Self::BITMAP),
        (b'p', Self::PATH_HASH),
        (b'n', Self::NEW),
        (b'o', Self::OVERWRITTEN),
        (b'c', Self::TYPE_CHANGED),
        (b'K', Self::KEYSPACE),
        (b'E', Self::KEYEVENT),
        (b'm', Self::KEY_MISS),
        (b'S', Self::SUBKEYSPACE),
        (b'T', Self::SUBKEYEVENT),
        (b'I', Self::SUBKEYSPACE_ITEM),
        (b'V', Self::SUBKEYSPACE_EVENT),
    ];

    /// Whether all of `events` are enabled.
    pub fn contains(self, events: NotifyEvents) -> bool {
        self.0 & events.0 == events.0
    }

    /// Whether any channel that names fields is enabled.
    pub fn has_subkeys(self) -> bool {
        let keys = Self::SUBKEYSPACE.0 | Self::SUBKEYSPACE_ITEM.0;
        self.0 & (keys | Self::SUBKEYEVENT.0 | Self::SUBKEYSPACE_EVENT.0) != 0
    }

    /// Whether no events are published.
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// The events that these letters stand for; `None` if one of them is unknown.
    pub fn parse(letters: &[u8]) -> Option<NotifyEvents> {
        let mut flags = 0;
        for letter in letters {
            flags |= match Self::LETTERS.iter().find(|(l, _)| l == letter) {
                Some((_, flag)) => flag.0,
                None if *letter == b'A' => Self::ALL.0,
                None => return None,
            };
        }
        Some(NotifyEvents(flags))
    }

    /// The letters that CONFIG GET shows.
    pub fn letters(self) -> Vec<u8> {
        let all = self.contains(Self::ALL);
        let mut text = Vec::new();
        if all {
            text.push(b'A');
        }
        for (letter, flag) in Self::LETTERS {
            // With `A`, Redis omits `n` as well, though `A` does not include it.
            let under_all = Self::ALL.contains(flag) || flag == Self::NEW;
            if self.contains(flag) && !(all && under_all) {
                text.push(letter);
            }
        }
        text
    }
}
