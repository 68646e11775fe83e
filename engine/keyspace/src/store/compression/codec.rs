//! All calls of zstd. Its output depends only on the input and the dictionary, so a replay saves the same bytes.
#![allow(unsafe_code)]

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::{Cell, RefCell};

use zstd_safe::{CCtx, CDict, CParameter, DCtx, DDict, DParameter, FrameFormat};

use crate::data_type::FlatForm;

const LEVEL: i32 = 3;

/// What zstd allocates beside a dictionary's content: tables to expand, and `ENCODER_BYTES_PER_BYTE` for each byte of the
/// content to compress. Both are estimates, because eviction must not depend on the platform.
const DECODER_TABLES_BYTES: usize = 28 << 10;
const ENCODER_BYTES_PER_BYTE: usize = 8;

/// Room for a dictionary's header and entropy tables.
const HEADER_BYTES_MAX: usize = 1024;

/// What all dictionaries of a store share to expand values.
pub(crate) struct Expander {
    context: RefCell<DCtx<'static>>,
    /// The keys of the entries that keep an expanded copy of their value.
    pub loaded: RefCell<Vec<Box<[u8]>>>,
    /// The greatest length of `loaded`.
    pub most_loaded: Cell<usize>,
    pub decompressions: Cell<u64>,
}

impl Expander {
    pub(crate) fn new() -> Rc<Expander> {
        let mut context = DCtx::create();
        (context.set_parameter(DParameter::Format(FrameFormat::Magicless)))
            .expect("zstd knows its parameters");
        Rc::new(Expander {
            context: RefCell::new(context),
            loaded: RefCell::default(),
            most_loaded: Cell::new(0),
            decompressions: Cell::new(0),
        })
    }
}

/// Expands the values that were compressed with it. Each of them owns a reference to it.
pub(crate) struct Dictionary {
    /// The type of its values; `None` for strings.
    pub form: Option<&'static FlatForm>,
    /// The dictionary's values are to be compressed anew.
    pub(super) is_retired: Cell<bool>,
    pub(super) memory: usize,
    /// `None` if it is empty.
    decoder: Option<DDict<'static>>,
    expander: Rc<Expander>,
}

impl Dictionary {
    /// The `len` bytes that were compressed to `frame`.
    pub(crate) fn expand(&self, frame: &[u8], len: usize) -> Vec<u8> {
        self.expander.decompressions.update(|count| count + 1);
        let mut context = self.expander.context.borrow_mut();
        let mut bytes = Vec::with_capacity(len);
        let written = match &self.decoder {
            Some(decoder) => context.decompress_using_ddict(&mut bytes, frame, decoder),
            None => context.decompress(&mut bytes, frame),
        };
        assert_eq!(written, Ok(len), "a value expands to its length");
        bytes
    }

    /// The entry of this key keeps an expanded copy of its value.
    pub(crate) fn note_loaded(&self, key: &[u8]) {
        let mut loaded = self.expander.loaded.borrow_mut();
        loaded.push(key.into());
        (self.expander.most_loaded).update(|most| most.max(loaded.len()));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.decoder.is_none()
    }
}

/// A dictionary that can also compress.
pub(crate) struct Encoder {
    pub dictionary: Rc<Dictionary>,
    /// Without that of `dictionary`.
    pub memory: usize,
    tables: Option<CDict<'static>>,
}

impl Encoder {
    /// `trained` comes from [`finalize`], or is empty.
    pub(crate) fn new(
        form: Option<&'static FlatForm>,
        trained: &[u8],
        expander: &Rc<Expander>,
    ) -> Encoder {
        let trained = Some(trained).filter(|bytes| !bytes.is_empty());
        Encoder {
            dictionary: Rc::new(Dictionary {
                form,
                is_retired: Cell::new(false),
                memory: trained.map_or(0, |bytes| bytes.len() + DECODER_TABLES_BYTES),
                decoder: trained.map(DDict::create),
                expander: Rc::clone(expander),
            }),
            memory: trained.map_or(0, |bytes| bytes.len() * ENCODER_BYTES_PER_BYTE),
            tables: trained.map(|bytes| CDict::create(bytes, LEVEL)),
        }
    }
}

/// The working memory for compressing.
pub(crate) struct Context(CCtx<'static>);

impl Context {
    /// A context whose frames leave out what the entry knows.
    pub(crate) fn new() -> Context {
        let mut context = CCtx::create();
        for parameter in [
            CParameter::CompressionLevel(LEVEL),
            CParameter::Format(FrameFormat::Magicless),
            CParameter::ContentSizeFlag(false),
            CParameter::DictIdFlag(false),
        ] {
            (context.set_parameter(parameter)).expect("zstd knows its parameters");
        }
        Context(context)
    }

    /// The frame for some bytes.
    pub(crate) fn compress(&mut self, encoder: &Encoder, bytes: &[u8]) -> Vec<u8> {
        let mut frame = Vec::with_capacity(zstd_safe::compress_bound(bytes.len()));
        let written = match &encoder.tables {
            Some(tables) => self.0.compress_with_cdict(&mut frame, bytes, tables),
            None => self.0.compress2(&mut frame, bytes),
        };
        written.expect("there is room for the longest frame");
        frame
    }
}

/// A dictionary with this content, and with entropy tables that suit the samples, which lie one after the other. `None` if
/// zstd can make none.
pub(crate) fn finalize(content: &[u8], samples: &[u8], sizes: &[usize]) -> Option<Vec<u8>> {
    assert_eq!(sizes.iter().sum::<usize>(), samples.len());
    let mut trained = alloc::vec![0; content.len() + HEADER_BYTES_MAX];
    let parameters = zstd_sys::ZDICT_params_t {
        compressionLevel: LEVEL,
        notificationLevel: 0,
        dictID: 0,
    };
    // SAFETY: each pointer comes with the length of its buffer, and the sizes add up to that of the samples. The function
    // keeps none of them. (`zstd-safe` has only the whole training, which cannot be done in steps.)
    let len = unsafe {
        zstd_sys::ZDICT_finalizeDictionary(
            trained.as_mut_ptr().cast(),
            trained.len(),
            content.as_ptr().cast(),
            content.len(),
            samples.as_ptr().cast(),
            sizes.as_ptr(),
            u32::try_from(sizes.len()).ok()?,
            parameters,
        )
    };
    // Error codes are the highest numbers.
    (len <= trained.len()).then(|| {
        trained.truncate(len);
        trained
    })
}
