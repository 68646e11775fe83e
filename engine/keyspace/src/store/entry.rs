//! An entry: a key and its value in one allocation.
//!
//! ```text
//!  0        3     4      5           6        7          8
//! +--------+-----+------+-----------+--------+----------+----------+---------+--------+-----+-------+------+
//! | access | kind| flags| value len | (high) | key len  | deadline | key len | slot   | key | value | item |
//! | 24 bits| u8  | u8   | u16       |        | u8       | u64?     | u32?    | 0..24  |     | bytes | 16?  |
//! +--------+-----+------+-----------+--------+----------+----------+---------+--------+-----+-------+------+
//! ```
//!
//! The deadline exists only if the key expires, the 32-bit key length only for keys of 255 bytes or more. The *slot*
//! depends on the kind: empty for a short string, whose bytes follow the key; an `i64` for an integer; a [`Cold`] for a
//! value that has to be loaded before it is read; otherwise an [`Object`]. A key and a value of 16 bytes each take 40 bytes
//! in total. Only strings that memcached's clients have written have room for an [`ItemMeta`].
//!
//! The allocation's size is rounded up to the allocator's size class. So a value that grows a little is overwritten in
//! place, and accounting matches real memory use.
#![allow(unsafe_code)]
#![warn(clippy::wildcard_enum_match_arm)]

mod cold;
mod object;
mod spares;
mod value;

use alloc::alloc::{Layout, alloc, dealloc, handle_alloc_error};
use core::marker::PhantomData;
use core::mem::ManuallyDrop;
use core::ops::Deref;
use core::ptr::{self, NonNull};

use super::item::ItemMeta;
use crate::value::mover::Mover;
use crate::value::size_class::{fine_size_class, size_class};
pub(super) use cold::{Cold, ColdRef, Shape};
pub use object::{Collection, Object, RegisteredCollection};
pub(super) use spares::Spares;
pub use value::{OwnedValue, Value, ValueRef};

/// Strings of up to this many bytes are always inline.
pub const INLINE_MAX: usize = 512;

/// Strings of up to this many bytes are inline if they were written whole. One that is edited is an [`Object`], which grows
/// in place.
pub(crate) const WHOLE_INLINE_MAX: usize = 4000;

/// A kind is the size of its slot, in words.
const KIND_INLINE: u8 = 0;
const KIND_INT: u8 = 1;
const KIND_COLD: u8 = 2;
const KIND_OBJECT: u8 = 3;
/// The other bits of the byte are the [ticket](EntryRef::ticket).
const KIND_BITS: u32 = 2;
const KIND_MASK: u8 = (1 << KIND_BITS) - 1;

const FLAG_DEADLINE: u8 = 1;
const FLAG_LONG_KEY: u8 = 2;
const FLAG_MARK: u8 = 4;
const FLAG_RAW: u8 = 8;
/// There is room for an [`ItemMeta`]. The bit's value is the size of that room.
const FLAG_ITEM_ROOM: u8 = 16;
/// One is there.
const FLAG_ITEM: u8 = 32;
/// See [`EntryRef::was_used`].
const FLAG_USED: u8 = 64;
/// See [`EntryRef::is_blessed`].
const FLAG_BLESSED: u8 = 128;

const _: () = assert!(size_of::<ItemMeta>() == FLAG_ITEM_ROOM as usize);

const HEADER: usize = 8;

#[repr(C, align(8))]
struct Header {
    access: [u8; 3],
    kind_and_ticket: u8,
    flags: u8,
    value_len: [u8; 2],
    key_len: u8,
}

/// An owned entry.
///
/// Invariant: the pointer owns an allocation of [`EntryRef::size`] bytes, aligned to 8, that begins with an
/// initialised `Header`, followed by the initialised parts that the header announces. The `Entry` also owns the
/// object or the cold value in it.
pub struct Entry(NonNull<Header>);

#[inline]
const fn slot_size(kind: u8) -> usize {
    kind as usize * 8
}

/// The size of an entry whose value has `value_len` bytes, beside `others` other bytes. Recordings of earlier releases depend
/// on the sizes of the entries that these had.
#[inline]
fn block_size(kind: u8, others: usize, value_len: usize) -> usize {
    match value_len > INLINE_MAX || kind == KIND_COLD {
        true => fine_size_class(others + value_len),
        false => size_class(others + value_len),
    }
}

/// What follows an entry's metadata and key.
enum Content<'a> {
    Inline(&'a [u8]),
    Int(i64),
    Cold(Cold, &'a [u8]),
    Object(Object),
}

impl<'a> Content<'a> {
    #[inline]
    fn new(value: Value<'a>, inline_max: usize) -> Content<'a> {
        match value {
            Value::Bytes(bytes) if bytes.len() <= inline_max => Content::Inline(bytes),
            Value::Bytes(bytes) => Content::Object(Object::Str(bytes.to_vec().into())),
            Value::Int(n) => Content::Int(n),
            Value::Object(object) => Content::Object(object),
        }
    }

    fn copy_of(value: ValueRef<'a>) -> Content<'a> {
        match value {
            ValueRef::Inline(bytes) => Content::Inline(bytes),
            ValueRef::Int(n) => Content::Int(n),
            ValueRef::Object(object) => Content::Object(object.clone()),
        }
    }
}

const _: () = assert!(
    slot_size(KIND_INLINE) == 0
        && slot_size(KIND_INT) == 8
        && slot_size(KIND_COLD) == size_of::<Cold>()
        && align_of::<Cold>() == 8
        && slot_size(KIND_OBJECT) == size_of::<Object>()
);

const _: () = assert!(
    size_of::<Header>() == HEADER && size_of::<Object>() == 24 && align_of::<Object>() == 8
);

impl Entry {
    /// Allocates an entry.
    #[cfg(test)]
    pub(crate) fn new(key: &[u8], value: Value<'_>, deadline: Option<u64>, access: u32) -> Entry {
        let content = Content::new(value, INLINE_MAX);
        Entry::with_flags(key, content, deadline, access, 0, allocate)
    }

    /// Like [`Entry::new`], in a spare block if one fits, and with strings inline up to `inline_max`.
    pub(super) fn reusing(
        (spares, inline_max): (&mut Spares, usize),
        key: &[u8],
        value: Value<'_>,
        deadline: Option<u64>,
        access: u32,
    ) -> Entry {
        let content = Content::new(value, inline_max);
        Entry::with_flags(key, content, deadline, access, 0, |size| spares.take(size))
    }

    /// Allocates an entry that has these flags besides those that follow from its content. Not [`FLAG_ITEM`].
    /// `block_of` is [`allocate`] or [`Spares::take`].
    #[inline]
    fn with_flags(
        key: &[u8],
        content: Content<'_>,
        deadline: Option<u64>,
        access: u32,
        mut flags: u8,
        block_of: impl FnOnce(usize) -> NonNull<u8>,
    ) -> Entry {
        let (kind, bytes): (u8, &[u8]) = match content {
            Content::Inline(bytes) => (KIND_INLINE, bytes),
            Content::Int(_) => (KIND_INT, &[]),
            Content::Cold(_, bytes) => (KIND_COLD, bytes),
            Content::Object(_) => (KIND_OBJECT, &[]),
        };
        let value_len = u16::try_from(bytes.len()).expect("longer values lie outside");
        let long_key = key.len() >= 255;
        let mut slot_at = HEADER;
        if deadline.is_some() {
            flags |= FLAG_DEADLINE;
            slot_at += 8;
        }
        if long_key {
            flags |= FLAG_LONG_KEY;
            slot_at += 8;
        }
        let key_at = slot_at + slot_size(kind);
        let others = key_at + key.len() + usize::from(flags & FLAG_ITEM_ROOM);
        let at = block_of(block_size(kind, others, bytes.len()));
        let header = Header {
            access: [access as u8, (access >> 8) as u8, (access >> 16) as u8],
            kind_and_ticket: kind,
            flags,
            value_len: value_len.to_le_bytes(),
            key_len: if long_key { 255 } else { key.len() as u8 },
        };
        // SAFETY: all writes lie inside the bytes just allocated (sizes summed above) at
        // offsets that are multiples of 8 where the type needs it.
        unsafe {
            at.cast::<Header>().write(header);
            if let Some(deadline) = deadline {
                at.add(HEADER).cast::<u64>().write(deadline);
            }
            if long_key {
                at.add(slot_at - 8).cast::<u64>().write(key.len() as u64);
            }
            match content {
                Content::Inline(_) => {}
                Content::Int(n) => at.add(slot_at).cast::<i64>().write(n),
                Content::Cold(cold, _) => at.add(slot_at).cast::<Cold>().write(cold),
                Content::Object(o) => at.add(slot_at).cast::<Object>().write(o),
            }
            ptr::copy_nonoverlapping(key.as_ptr(), at.add(key_at).as_ptr(), key.len());
            ptr::copy_nonoverlapping(
                bytes.as_ptr(),
                at.add(key_at + key.len()).as_ptr(),
                bytes.len(),
            );
        }
        Entry(at.cast())
    }

    /// Passes ownership of the allocation to the caller (the table) as a raw pointer.
    #[inline]
    pub(super) fn into_raw(self) -> *mut u8 {
        let raw = self.0.as_ptr().cast();
        core::mem::forget(self);
        raw
    }

    /// Takes ownership back from a raw pointer.
    ///
    /// # Safety
    /// `raw` came from [`Entry::into_raw`], and its ownership is taken only once.
    #[inline]
    pub(super) unsafe fn from_raw(raw: *mut u8) -> Entry {
        // SAFETY: into_raw never gives a null pointer.
        Entry(unsafe { NonNull::new_unchecked(raw.cast()) })
    }

    /// Moves the entry to a new allocation.
    pub(super) fn moved(self) -> Entry {
        let layout = layout(self.view().size());
        let new = allocate(layout.size());
        let old = self.into_raw();
        // SAFETY: both blocks have this layout. Nothing points into an entry, so its bytes can be moved; the old block is
        // freed without dropping the object, which the new one owns.
        unsafe {
            ptr::copy_nonoverlapping(old, new.as_ptr(), layout.size());
            dealloc(old, layout);
        }
        Entry(new.cast())
    }

    /// Drops the value, and passes ownership of the allocation to the caller.
    #[inline]
    fn into_block(self) -> NonNull<u8> {
        let mut entry = ManuallyDrop::new(self);
        // SAFETY: the entry is not used or dropped afterwards.
        unsafe { entry.drop_object() };
        entry.0.cast()
    }

    /// # Safety
    /// Only the allocation may be used afterwards.
    #[inline]
    unsafe fn drop_object(&mut self) {
        let view = self.view();
        // SAFETY: the invariant: what the kind announces is initialised and ours.
        unsafe {
            match view.kind() {
                KIND_OBJECT => ptr::drop_in_place(view.at(view.slot_at()).cast::<Object>()),
                KIND_COLD => ptr::drop_in_place(view.at(view.slot_at()).cast::<Cold>()),
                _ => {}
            }
        }
    }

    /// Shared access to the entry.
    #[inline]
    pub fn view(&self) -> EntryRef<'_> {
        EntryRef(self.0, PhantomData)
    }

    /// Exclusive access to the entry.
    #[inline]
    pub fn view_mut(&mut self) -> EntryMut<'_> {
        EntryMut(EntryRef(self.0, PhantomData))
    }

    /// Moves the value and metadata out of the entry; short strings are copied.
    pub fn into_parts(self) -> Parts {
        self.view().to_parts()
    }
}

/// An entry's value and metadata, without its key.
#[derive(Clone, Debug)]
pub struct Parts {
    /// The value.
    pub value: OwnedValue,
    /// The key's expiry in Unix milliseconds.
    pub deadline: Option<u64>,
    /// The LRU time or LFU counter.
    pub access: u32,
    /// See `EntryRef::is_raw`.
    pub raw: bool,
    /// See [`EntryRef::item`].
    pub item: Option<ItemMeta>,
    /// See [`EntryRef::is_blessed`].
    pub is_blessed: bool,
}

/// A reference to an entry that lives at least for `'a`.
#[derive(Clone, Copy)]
pub struct EntryRef<'a>(NonNull<Header>, PhantomData<&'a Header>);

/// Exclusive access to an entry, for changes in place.
pub struct EntryMut<'a>(EntryRef<'a>);

impl<'a> Deref for EntryMut<'a> {
    type Target = EntryRef<'a>;

    fn deref(&self) -> &EntryRef<'a> {
        &self.0
    }
}

impl<'a> EntryRef<'a> {
    /// Creates a reference to an entry owned by the table.
    ///
    /// # Safety
    /// `raw` came from [`Entry::into_raw`]; the entry is neither freed nor written during `'a`.
    #[inline]
    pub(super) unsafe fn from_raw(raw: *mut u8) -> EntryRef<'a> {
        // SAFETY: into_raw never gives a null pointer.
        EntryRef(unsafe { NonNull::new_unchecked(raw.cast()) }, PhantomData)
    }

    #[inline]
    fn header(self) -> &'a Header {
        // SAFETY: the invariant.
        unsafe { self.0.as_ref() }
    }

    #[inline(always)]
    fn kind(self) -> u8 {
        self.header().kind_and_ticket & KIND_MASK
    }

    #[inline]
    fn at(self, offset: usize) -> *mut u8 {
        self.0.as_ptr().cast::<u8>().wrapping_add(offset)
    }

    #[inline]
    fn slot_at(self) -> usize {
        let flags = self.header().flags;
        HEADER
            + usize::from(flags & FLAG_DEADLINE != 0) * 8
            + usize::from(flags & FLAG_LONG_KEY != 0) * 8
    }

    #[inline]
    fn key_at(self) -> usize {
        self.slot_at() + slot_size(self.kind())
    }

    #[inline]
    fn key_len(self) -> usize {
        let header = self.header();
        if header.flags & FLAG_LONG_KEY == 0 {
            return usize::from(header.key_len);
        }
        // SAFETY: the flag says that the length is there, before the slot.
        unsafe { self.at(self.slot_at() - 8).cast::<u64>().read() as usize }
    }

    #[inline]
    fn value_len(self) -> usize {
        usize::from(u16::from_le_bytes(self.header().value_len))
    }

    /// The key.
    #[inline(always)]
    pub fn key(self) -> &'a [u8] {
        // SAFETY: the invariant: `key_len` bytes at `key_at` are initialised.
        unsafe { core::slice::from_raw_parts(self.at(self.key_at()), self.key_len()) }
    }

    /// The bytes that follow the key.
    #[inline(always)]
    pub(super) fn value_bytes(self) -> &'a [u8] {
        let at = self.at(self.key_at() + self.key_len());
        // SAFETY: the invariant: `value_len` bytes after the key are initialised.
        unsafe { core::slice::from_raw_parts(at, self.value_len()) }
    }

    /// The value if it can be read as it is; otherwise what the entry knows of it.
    #[inline(always)]
    pub(super) fn resident(self) -> Result<ValueRef<'a>, ColdRef<'a>> {
        let slot = self.at(self.slot_at());
        // SAFETY: the invariant: what the kind announces is there.
        unsafe {
            match self.kind() {
                KIND_INLINE => Ok(ValueRef::Inline(self.value_bytes())),
                KIND_OBJECT => Ok(ValueRef::Object(&*slot.cast::<Object>())),
                KIND_INT => Ok(ValueRef::Int(slot.cast::<i64>().read())),
                _ => Err(ColdRef::new(&*slot.cast::<Cold>(), self)),
            }
        }
    }

    /// The value. A compressed one is expanded, and the entry keeps that copy until the command ends. So whoever goes
    /// through many entries calls [`EntryRef::read`], and whoever needs less than the value asks the entry.
    #[inline]
    pub fn value(self) -> ValueRef<'a> {
        self.resident().unwrap_or_else(ColdRef::value)
    }

    /// Lends the value to `read`, and keeps no copy of a compressed one.
    #[inline]
    pub fn read<R>(self, read: impl FnOnce(ValueRef<'_>) -> R) -> R {
        let loaded;
        read(match self.resident() {
            Ok(value) => value,
            Err(cold) => {
                loaded = cold.load();
                loaded.view()
            }
        })
    }

    /// Like [`EntryRef::read`] for a collection or a registered type; `None` for a string, which is not loaded.
    #[inline]
    pub fn read_collection<R>(self, read: impl FnOnce(&Object) -> R) -> Option<R> {
        if self.resident().is_err_and(ColdRef::is_string) {
            return None;
        }
        self.read(|value| match value {
            ValueRef::Inline(_) | ValueRef::Int(_) | ValueRef::Object(Object::Str(_)) => None,
            ValueRef::Object(object) => Some(read(object)),
        })
    }

    /// Whether the value is an [`Object`], or would be loaded as one.
    #[inline(always)]
    pub(super) fn is_object(self) -> bool {
        match self.resident() {
            Ok(value) => matches!(value, ValueRef::Object(_)),
            Err(cold) => cold.shape().is_object,
        }
    }

    /// Whether the value has to be loaded before it is read.
    #[inline(always)]
    pub(super) fn is_cold(self) -> bool {
        self.kind() == KIND_COLD
    }

    /// The value's type in replies of TYPE.
    #[inline]
    pub fn type_name(self) -> &'static str {
        (self.resident()).map_or_else(ColdRef::type_name, ValueRef::type_name)
    }

    /// See [`ValueRef::next_time`].
    #[inline]
    pub fn next_time(self) -> Option<u64> {
        self.resident().ok()?.next_time()
    }

    /// Whether the key was read or written since [`EntryMut::set_ticket`].
    pub(super) fn was_used(self) -> bool {
        self.header().flags & FLAG_USED != 0
    }

    /// A number below 64 that tells this entry's place in the queue for compression from those of deleted entries with the
    /// same key; 0 if it has none.
    #[inline]
    pub(super) fn ticket(self) -> u8 {
        self.header().kind_and_ticket >> KIND_BITS
    }

    /// The key's expiry in Unix milliseconds.
    #[inline]
    pub fn deadline(self) -> Option<u64> {
        if self.header().flags & FLAG_DEADLINE == 0 {
            return None;
        }
        // SAFETY: the flag says that it is there, right after the header.
        Some(unsafe { self.at(HEADER).cast::<u64>().read() })
    }

    /// The access clock for eviction: 24 bits of LRU time or LFU data.
    #[inline]
    pub fn access(self) -> u32 {
        let a = self.header().access;
        u32::from_le_bytes([a[0], a[1], a[2], 0])
    }

    /// The snapshot's mark: the entry was already saved, or is newer than the snapshot.
    #[inline]
    pub fn marked(self) -> bool {
        self.header().flags & FLAG_MARK != 0
    }

    /// Whether the key is never evicted (BLESS). It stays so when it gets another value.
    #[inline]
    pub fn is_blessed(self) -> bool {
        self.header().flags & FLAG_BLESSED != 0
    }

    /// Whether a short string has the encoding `raw`, because a command like APPEND, SETRANGE or BITOP wrote it.
    pub(crate) fn is_raw(self) -> bool {
        self.header().flags & FLAG_RAW != 0
    }

    #[inline]
    fn item_at(self) -> usize {
        self.key_at() + self.key_len() + self.value_len()
    }

    #[inline]
    fn item_room(self) -> usize {
        usize::from(self.header().flags & FLAG_ITEM_ROOM)
    }

    /// What memcached keeps with the value, if its protocol wrote that.
    #[inline]
    pub fn item(self) -> Option<ItemMeta> {
        let is_there = self.header().flags & FLAG_ITEM != 0;
        // SAFETY: the flag is set only by `overwrite_item`, and cleared when the value's length changes.
        is_there.then(|| unsafe { self.at(self.item_at()).cast::<ItemMeta>().read_unaligned() })
    }

    /// The address of the entry's own allocation.
    pub(super) fn address(self) -> *const u8 {
        self.at(0)
    }

    /// Size of the entry's own allocation.
    #[inline]
    pub fn size(self) -> usize {
        let others = self.key_at() + self.key_len() + self.item_room();
        block_size(self.kind(), others, self.value_len())
    }

    /// Memory of the entry and everything it owns.
    #[inline]
    pub fn memory(self) -> usize {
        self.size() + self.resident_object().map_or(0, Object::memory)
    }

    /// The value, if it is an [`Object`] and not compressed.
    #[inline(always)]
    pub fn resident_object(self) -> Option<&'a Object> {
        match self.resident() {
            Ok(ValueRef::Object(object)) => Some(object),
            Ok(ValueRef::Inline(_) | ValueRef::Int(_)) | Err(_) => None,
        }
    }

    /// The value, if it is an [`Object`]. A compressed one is expanded as by [`EntryRef::value`].
    #[inline(always)]
    pub fn object(self) -> Option<&'a Object> {
        match self.resident() {
            Ok(_) => self.resident_object(),
            Err(cold) => cold.object(),
        }
    }

    /// Copies the value and metadata; objects are shared.
    pub fn to_parts(self) -> Parts {
        Parts {
            value: (self.resident()).map_or_else(ColdRef::load, ValueRef::to_owned),
            deadline: self.deadline(),
            access: self.access(),
            raw: self.is_raw(),
            item: self.item(),
            is_blessed: self.is_blessed(),
        }
    }

    /// A copy with another expiry and metadata; objects are shared.
    pub(super) fn rebuilt(self, deadline: Option<u64>, item: Option<ItemMeta>) -> Entry {
        let content = match self.resident() {
            Ok(value) => Content::copy_of(value),
            Err(cold) => Content::Cold(Cold::new(cold.source().clone()), self.value_bytes()),
        };
        self.with_content(content, deadline, item)
    }

    /// A copy whose value is cold, with the bytes that [`Shape::prefix`] describes.
    pub(super) fn to_cold(self, cold: Cold, bytes: &[u8]) -> Entry {
        self.with_content(Content::Cold(cold, bytes), self.deadline(), self.item())
    }

    /// A copy whose value is not cold.
    pub(super) fn to_resident(self) -> Entry {
        self.read(|value| self.with_content(Content::copy_of(value), self.deadline(), self.item()))
    }

    fn with_content(
        self,
        content: Content<'_>,
        deadline: Option<u64>,
        item: Option<ItemMeta>,
    ) -> Entry {
        let room = if item.is_some() { FLAG_ITEM_ROOM } else { 0 };
        let flags = self.header().flags & (FLAG_MARK | FLAG_RAW | FLAG_USED | FLAG_BLESSED) | room;
        let mut entry = Entry::with_flags(
            self.key(),
            content,
            deadline,
            self.access(),
            flags,
            allocate,
        );
        entry.view_mut().header_mut().kind_and_ticket |= self.ticket() << KIND_BITS;
        if let Some(item) = item {
            entry.view_mut().overwrite_item(item);
        }
        entry
    }
}

impl<'a> EntryMut<'a> {
    /// Creates exclusive access to an entry owned by the table.
    ///
    /// # Safety
    /// `raw` came from [`Entry::into_raw`]; nothing else accesses the entry during `'a`.
    #[inline]
    pub(super) unsafe fn from_raw(raw: *mut u8) -> EntryMut<'a> {
        // SAFETY: as required of our caller.
        EntryMut(unsafe { EntryRef::from_raw(raw) })
    }

    #[inline]
    fn header_mut(&mut self) -> &mut Header {
        // SAFETY: the invariant, and `&mut self`.
        unsafe { self.0.0.as_mut() }
    }

    /// Mutable access to the value if it is an object. It loses its [`ItemMeta`].
    #[inline]
    pub fn object_mut(&mut self) -> Option<&mut Object> {
        if self.kind() != KIND_OBJECT {
            return None;
        }
        let flags = &mut self.header_mut().flags;
        *flags = *flags & !FLAG_ITEM | FLAG_USED;
        // SAFETY: the kind says that an object is there; `&mut self` makes the access unique.
        Some(unsafe { &mut *self.at(self.slot_at()).cast::<Object>() })
    }

    /// Moves the blocks of the value, or of its part that begins at `from`; returns where the next part begins.
    pub(super) fn defrag_value(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        if self.kind() != KIND_OBJECT {
            return None;
        }
        // SAFETY: as in `object_mut`.
        unsafe { &mut *self.at(self.slot_at()).cast::<Object>() }.defrag(from, mover)
    }

    /// Overwrites the value in place if kind and size class allow it; otherwise returns false and changes nothing.
    /// The new value has no [`ItemMeta`].
    #[inline]
    pub fn overwrite(&mut self, value: &Value<'_>) -> bool {
        match *value {
            Value::Bytes(b) if self.kind() == KIND_INLINE => {
                let value_at = self.key_at() + self.key_len();
                let size = |len| block_size(KIND_INLINE, value_at + self.item_room(), len);
                // (Only its store knows whether a longer string may be inline.)
                let most = match self.value_len() {
                    ..=INLINE_MAX => INLINE_MAX,
                    _ => WHOLE_INLINE_MAX,
                };
                if b.len() > most || size(b.len()) != size(self.value_len()) {
                    return false;
                }
                // SAFETY: the new value ends inside the allocation, whose size is the class; `b`
                // cannot overlap it, as `self` is borrowed uniquely.
                unsafe { ptr::copy_nonoverlapping(b.as_ptr(), self.at(value_at), b.len()) };
                let header = self.header_mut();
                header.value_len = (b.len() as u16).to_le_bytes();
                header.flags &= !(FLAG_RAW | FLAG_ITEM);
                true
            }
            Value::Int(n) if self.kind() == KIND_INT => {
                // SAFETY: the kind says that the slot is an i64.
                unsafe { self.at(self.slot_at()).cast::<i64>().write(n) };
                self.header_mut().flags &= !FLAG_ITEM;
                true
            }
            Value::Bytes(_) | Value::Int(_) | Value::Object(_) => false,
        }
    }

    /// Overwrites the expiry in place; returns false if only the old or the new state has one.
    pub fn overwrite_deadline(&mut self, deadline: Option<u64>) -> bool {
        match (deadline, self.deadline()) {
            (Some(new), Some(_)) => {
                // SAFETY: the flag says that it is there.
                unsafe { self.at(HEADER).cast::<u64>().write(new) };
                true
            }
            (None, None) => true,
            _ => false,
        }
    }

    /// Sets the metadata in place; returns false if there is no room for it.
    pub(super) fn overwrite_item(&mut self, item: ItemMeta) -> bool {
        if self.item_room() == 0 {
            return false;
        }
        // SAFETY: the room is a part of the allocation, right after the value.
        unsafe {
            self.at(self.item_at())
                .cast::<ItemMeta>()
                .write_unaligned(item)
        };
        self.header_mut().flags |= FLAG_ITEM;
        true
    }

    /// Records a use of the key, with its new access clock.
    #[inline]
    pub fn touch(&mut self, access: u32) {
        self.set_access(access);
        self.header_mut().flags |= FLAG_USED;
    }

    /// Sets the [ticket](EntryRef::ticket), and forgets that the key was used.
    #[inline]
    pub(super) fn set_ticket(&mut self, ticket: u8) {
        let header = self.header_mut();
        header.kind_and_ticket = header.kind_and_ticket & KIND_MASK | ticket << KIND_BITS;
        header.flags &= !FLAG_USED;
    }

    /// Takes the place of `old` in the table: the snapshot's mark, the blessing and the ticket stay with the key, which counts as used.
    #[inline]
    pub(super) fn succeed(&mut self, old: EntryRef<'_>) {
        let header = self.header_mut();
        header.kind_and_ticket |= old.ticket() << KIND_BITS;
        header.flags |= old.header().flags & (FLAG_MARK | FLAG_BLESSED) | FLAG_USED;
    }

    /// Drops the copy that [`EntryRef::value`] has made of a cold value; returns whether there was one.
    pub(super) fn unload(&mut self) -> bool {
        // SAFETY: the kind says that it is there; `&mut self` makes the access unique.
        self.is_cold() && unsafe { &mut *self.at(self.slot_at()).cast::<Cold>() }.unload()
    }

    /// Sets the access clock.
    #[inline]
    pub(super) fn set_access(&mut self, access: u32) {
        let [a, b, c, _] = access.to_le_bytes();
        self.header_mut().access = [a, b, c];
    }

    /// Sets or clears the mark.
    #[inline]
    pub fn mark(&mut self, on: bool) {
        let flags = &mut self.header_mut().flags;
        *flags = if on {
            *flags | FLAG_MARK
        } else {
            *flags & !FLAG_MARK
        };
    }

    /// See [`EntryRef::is_blessed`].
    pub(super) fn set_blessed(&mut self, on: bool) {
        let flags = &mut self.header_mut().flags;
        *flags = *flags & !FLAG_BLESSED | if on { FLAG_BLESSED } else { 0 };
    }

    /// Marks a short string as having the encoding `raw`.
    pub fn set_raw(&mut self) {
        self.header_mut().flags |= FLAG_RAW;
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        let size = self.view().size();
        // SAFETY: this is the entry's last use, and its allocation was made with this layout.
        unsafe {
            self.drop_object();
            dealloc(self.0.as_ptr().cast(), layout(size));
        }
    }
}

impl core::fmt::Debug for EntryRef<'_> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        self.read(|value| {
            f.debug_struct("EntryRef")
                .field("key", &self.key())
                .field("value", &value)
                .finish()
        })
    }
}

/// Allocates a block for an entry of this size.
#[inline]
fn allocate(size: usize) -> NonNull<u8> {
    let layout = layout(size.max(HEADER));
    // SAFETY: the size is not zero.
    let Some(block) = NonNull::new(unsafe { alloc(layout) }) else {
        handle_alloc_error(layout)
    };
    // The table stores 16 bits of hash above the address.
    assert!(
        block.addr().get() >> 48 == 0,
        "an allocation beyond 48 bits of address"
    );
    block
}

fn layout(size: usize) -> Layout {
    // Invariant: a key and an inline value are far below isize::MAX.
    Layout::from_size_align(size, 8).expect("an entry's size fits the address space")
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    #[test]
    fn entries_return_what_was_stored() {
        for key_len in [0, 1, 16, 254, 255, 256, 70_000] {
            for value_len in [0, 1, 16, 44, INLINE_MAX, INLINE_MAX + 1, 100_000] {
                for deadline in [None, Some(1234)] {
                    let (key, value) = (vec![7u8; key_len], vec![9u8; value_len]);
                    let mut e = Entry::new(&key, Value::Bytes(&value), deadline, 0xABCDEF);
                    let mut e = e.view_mut();
                    assert_eq!(e.key(), key);
                    match e.value() {
                        ValueRef::Inline(b) => assert_eq!(b, value),
                        ValueRef::Object(Object::Str(s)) => assert_eq!(**s, value),
                        other @ (ValueRef::Int(_) | ValueRef::Object(_)) => panic!("{other:?}"),
                    }
                    assert_eq!(
                        (e.deadline(), e.access(), e.marked()),
                        (deadline, 0xABCDEF, false)
                    );
                    e.mark(true);
                    e.touch(5);
                    assert_eq!((e.access(), e.marked(), e.key()), (5, true, &key[..]));
                }
            }
        }
    }

    #[test]
    fn a_string_that_is_written_whole_takes_one_block_with_little_waste() {
        let spares = &mut Spares::default();
        for len in INLINE_MAX + 1..=WHOLE_INLINE_MAX {
            let value = vec![7; len];
            let room = (&mut *spares, WHOLE_INLINE_MAX);
            let mut entry = Entry::reusing(room, b"some:key", Value::Bytes(&value), None, 0);
            let mut entry = entry.view_mut();
            let memory = entry.memory();
            assert!(memory < (16 + len) * 17 / 16, "{len}: {memory}");
            for other in [INLINE_MAX, len - 1, len + 1].map(|len| vec![8; len]) {
                if entry.overwrite(&Value::Bytes(&other)) {
                    core::assert_matches!(entry.value(), ValueRef::Inline(bytes) if bytes == other);
                }
                assert_eq!(entry.memory(), memory);
            }
        }
    }

    #[test]
    fn sixteen_byte_key_and_value_take_forty_bytes() {
        assert_eq!(
            Entry::new(&[0; 16], Value::Bytes(&[0; 16]), None, 0)
                .view()
                .size(),
            40
        );
        assert_eq!(
            Entry::new(&[0; 16], Value::Int(7), None, 0).view().size(),
            32
        );
    }

    #[test]
    fn values_are_overwritten_in_place_within_their_size_class() {
        let mut e = Entry::new(b"key", Value::Bytes(b"12345"), Some(3), 0);
        let mut e = e.view_mut();
        let size = e.size();
        assert!(e.overwrite(&Value::Bytes(b"1")));
        core::assert_matches!(e.value(), ValueRef::Inline(b"1"));
        assert!(!e.overwrite(&Value::Bytes(&[0; 64])) && !e.overwrite(&Value::Int(1)));
        assert!(e.size() <= size && e.overwrite_deadline(Some(9)) && !e.overwrite_deadline(None));
        assert_eq!(e.deadline(), Some(9));
    }
}
