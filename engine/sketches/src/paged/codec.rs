//! Paged bytes as one string of a snapshot, written and read in steps.
//!
//! The length of a compressed string comes before it. So a long one is compressed only in a way whose length is known
//! beforehand: an absent page becomes a run of LZF, and all others stay literals.

use reprise_base::data_type::{FieldReader, FieldWriter, LongString, ReadResult};

use super::{PAGE, PagedBytes, Storage, ZEROS};

/// The longest literal of LZF. A byte with its length − 1 comes before it.
const LITERAL_MAX: usize = 32;

/// A page of zeros in LZF: one literal zero, then matches that repeat the last byte.
const ZERO_PAGE: [u8; 50] = {
    const MATCH_MAX: usize = 264;
    let (mut code, mut at, mut left) = ([0; _], 2, PAGE - 1);
    while left > 0 {
        let len = if left < MATCH_MAX { left } else { MATCH_MAX };
        (code[at], code[at + 1]) = (0xE0, (len - 9) as u8);
        (at, left) = (at + 3, left - len);
    }
    assert!(at == code.len());
    code
};

#[derive(Default)]
pub(crate) struct BytesSaver {
    next_page: usize,
    is_compressed: bool,
}

impl BytesSaver {
    /// Writes at least a page; returns whether all are written. Then it can begin with other bytes.
    pub(crate) fn step(&mut self, bytes: &PagedBytes, out: &mut FieldWriter<'_>) -> bool {
        let pages = match &bytes.storage {
            Storage::Long(tables) => tables.pages,
            Storage::Short(Some(all)) => {
                out.string(all);
                return true;
            }
            Storage::Short(None) => {
                out.string(&alloc::vec![0; bytes.len]);
                return true;
            }
        };
        if self.next_page == 0 {
            self.begin(bytes, pages, out);
        }
        loop {
            let len = PAGE.min(bytes.len - self.next_page * PAGE);
            match bytes.page(self.next_page) {
                page if !self.is_compressed => out.raw(page.unwrap_or(&ZEROS[..len])),
                None if len == PAGE => out.raw(&ZERO_PAGE),
                page => {
                    for literal in page.unwrap_or(&ZEROS[..len]).chunks(LITERAL_MAX) {
                        out.raw(&[literal.len() as u8 - 1]);
                        out.raw(literal);
                    }
                }
            }
            self.next_page = (self.next_page + 1) % bytes.len.div_ceil(PAGE);
            if self.next_page == 0 || out.is_full() {
                return self.next_page == 0;
            }
        }
    }

    fn begin(&mut self, bytes: &PagedBytes, pages: usize, out: &mut FieldWriter<'_>) {
        let whole = bytes.len / PAGE;
        let has_short_page = whole * PAGE < bytes.len && bytes.page(whole).is_some();
        let absent = whole - (pages - usize::from(has_short_page));
        self.is_compressed = absent * 4 >= whole;
        if !self.is_compressed {
            return out.begin_string(bytes.len);
        }
        let literals = bytes.len - absent * PAGE;
        let packed = absent * ZERO_PAGE.len() + literals + literals.div_ceil(LITERAL_MAX);
        out.begin_compressed_string(packed, bytes.len);
    }
}

#[derive(Default)]
pub(crate) struct BytesLoader {
    string: LongString,
    /// Bytes of the string so far.
    read: usize,
}

impl BytesLoader {
    /// Reads a part of the string, which must be as long as `bytes`; returns whether it was the last. Then it can begin
    /// with other bytes.
    pub(crate) fn step(
        &mut self,
        bytes: &mut PagedBytes,
        input: &mut FieldReader<'_, '_>,
    ) -> ReadResult<bool> {
        let is_last = input.long_string(&mut self.string, |piece| {
            if self.read + piece.len() <= bytes.len {
                bytes.write(self.read, piece);
            }
            self.read += piece.len();
        })?;
        if self.read > bytes.len || is_last && self.read < bytes.len {
            return Err(input.damaged());
        }
        if is_last {
            *self = BytesLoader::default();
        }
        Ok(is_last)
    }
}
