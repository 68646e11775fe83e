//! Takes over what Redis's search module has put into a snapshot, as the commands that would make it.
//!
//! ```text
//! ft_index0   count, then each index                                                    versions 20 to 29
//! index       name flags count field… rule [stop words] [synonyms] idle-ms count alias…
//! field       name [path] type options sort-place, then for TEXT: number weight; TAG: flags separator;
//!             VECTOR: bytes parameters; GEOSHAPE: system (from 23 on)
//! parameters  0 vector                                                                  FLAT
//!             | 1 vector M ef-construction ef-runtime                                   HNSW, up to 21
//!             | 2 1 threshold vector M ef-construction ef-runtime tuning                HNSW
//!             | 2 3 threshold vector compression degree window reduce window epsilon    SVS-VAMANA
//! vector      type dimension metric is-multi (from 21 on); up to 24 a capacity, and for FLAT a block size
//! tuning      from 25 on: epsilon; from 27 on: rerank; from 28 on: compression threshold
//! rule        key-type count prefix… [filter] [language field] [score field] [payload field] score language indexes-all (from 24 on)
//! stop words  count word…
//! synonyms    count (term count group…)…
//! scdtype00   count (name count (word score)…)…                                          version 1; or nothing
//! ```
//!
//! What is in brackets follows a number that says whether it is there; stop words and synonyms have a flag of the index.
//! All strings but stop words and separators end with a zero byte. A parameter of 0 stands for its default.
//! Each item has its type, so a later version is taken if it reads like the last known one, to its very end.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

use reprise_base::rdb::{ModuleAux, ModuleField};
use reprise_keyspace::module::definitions::Command;

// Flags of an index.
const HAS_OFFSETS: u64 = 0x1;
const HAS_FIELDS: u64 = 0x2;
const HAS_STOP_WORDS: u64 = 0x8;
const HAS_FREQUENCIES: u64 = 0x10;
const HAS_HIGHLIGHTS: u64 = 0x40;
const IS_WIDE: u64 = 0x80;
const HAS_SYNONYMS: u64 = 0x100;
const IS_TEMPORARY: u64 = 0x200;
const SKIPS_SCAN: u64 = 0x1000;

// Types of a field.
const TEXT: u64 = 0x1;
const NUMERIC: u64 = 0x2;
const GEO: u64 = 0x4;
const TAG: u64 = 0x8;
const VECTOR: u64 = 0x10;
const GEOSHAPE: u64 = 0x20;

// Options of a field.
const SORTABLE: u64 = 0x1;
const NO_STEM: u64 = 0x2;
const PHONETIC: u64 = 0x8;
const UNNORMALIZED: u64 = 0x20;
const OTHER_OPTIONS: [(u64, &str); 3] = [
    (0x40, "WITHSUFFIXTRIE"),
    (0x100, "INDEXEMPTY"),
    (0x200, "INDEXMISSING"),
];
const NO_INDEX: u64 = 0x4;

// Each by its number.
const ELEMENTS: &str = "FLOAT32 FLOAT64 BFLOAT16 FLOAT16 INT8 UINT8";
const METRICS: &str = "L2 IP COSINE";
const LANGUAGES: &str = "english arabic basque catalan chinese danish dutch finnish french german greek hindi hungarian \
    italian indonesian irish lithuanian nepali norwegian portuguese romanian russian spanish swedish tamil turkish armenian \
    serbian yiddish tagalog malay";

/// For each index or dictionary, its commands.
///
/// # Errors
/// Says what cannot be read.
pub(super) fn commands_of(aux: &ModuleAux) -> Result<Vec<Vec<Command>>, String> {
    let (fields, version) = (aux.fields.iter(), aux.version);
    let mut input = Input { fields, version };
    let all = match (&aux.name, version) {
        _ if aux.fields.is_empty() => Some(Vec::new()),
        (b"ft_index0", 20..) => input.list(Input::index),
        (b"scdtype00", _) => input.list(Input::dictionary),
        _ => None,
    };
    let name = aux.name.escape_ascii();
    (all.filter(|_| input.fields.len() == 0))
        .ok_or_else(|| format!("the search data '{name}' of version {version} cannot be read"))
}

/// A command that is being put together.
#[derive(Default)]
struct Words(Command);

impl Words {
    fn add(&mut self, word: impl AsRef<[u8]>) -> &mut Words {
        self.0.push(word.as_ref().to_vec());
        self
    }

    fn add_if(&mut self, is_wanted: bool, word: &str) -> &mut Words {
        match is_wanted {
            true => self.add(word),
            false => self,
        }
    }

    /// Adds an option, unless its value is 0.
    fn add_option(&mut self, name: &str, value: impl ToString) {
        let value = value.to_string();
        if value != "0" {
            self.add(name).add(value);
        }
    }

    /// Adds the number of these words, and them.
    fn add_counted(&mut self, words: &[impl AsRef<[u8]>]) {
        self.add(words.len().to_string());
        words.iter().for_each(|word| _ = self.add(word));
    }
}

struct Input<'a> {
    fields: core::slice::Iter<'a, ModuleField>,
    version: u16,
}

impl<'a> Input<'a> {
    fn number(&mut self) -> Option<u64> {
        match self.fields.next()? {
            ModuleField::Unsigned(number) => Some(*number),
            _ => None,
        }
    }

    fn skip_numbers(&mut self, count: usize) -> Option<()> {
        (0..count).try_for_each(|_| self.number().map(drop))
    }

    fn double(&mut self) -> Option<f64> {
        match self.fields.next()? {
            ModuleField::Double(number) => Some(*number),
            _ => None,
        }
    }

    fn bytes(&mut self) -> Option<&'a [u8]> {
        match self.fields.next()? {
            ModuleField::String(bytes) => Some(bytes),
            _ => None,
        }
    }

    fn text(&mut self) -> Option<&'a [u8]> {
        self.bytes()?.strip_suffix(b"\0")
    }

    fn optional_text(&mut self) -> Option<Option<&'a [u8]>> {
        match self.number()? {
            0 => Some(None),
            _ => self.text().map(Some),
        }
    }

    fn one_of(&mut self, names: &'static str) -> Option<&'static str> {
        names.split(' ').nth(self.number()?.try_into().ok()?)
    }

    fn list<T>(&mut self, mut read: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        (0..self.number()?).map(|_| read(self)).collect()
    }

    fn index(&mut self) -> Option<Vec<Command>> {
        let (name, flags) = (self.text()?, self.number()?);
        let has = |flag: u64| flags & flag != 0;
        let fields = self.list(Input::field)?;
        let mut create = Words::default();
        self.rule(create.add("FT.CREATE").add(name))?;
        create
            .add_if(has(IS_WIDE), "MAXTEXTFIELDS")
            .add_if(!has(HAS_OFFSETS), "NOOFFSETS")
            .add_if(has(HAS_OFFSETS) && !has(HAS_HIGHLIGHTS), "NOHL")
            .add_if(!has(HAS_FIELDS), "NOFIELDS")
            .add_if(!has(HAS_FREQUENCIES), "NOFREQS")
            .add_if(has(SKIPS_SCAN), "SKIPINITIALSCAN");
        if has(HAS_STOP_WORDS) {
            (create.add("STOPWORDS")).add_counted(&self.list(Input::bytes)?);
        }
        let synonyms = match has(HAS_SYNONYMS) {
            true => self.synonyms(name)?,
            false => Vec::new(),
        };
        let idle_ms = self.number()?;
        if has(IS_TEMPORARY) {
            (create.add("TEMPORARY")).add(idle_ms.div_ceil(1000).to_string());
        }
        create.add("SCHEMA").0.extend(fields.into_iter().flatten());
        let alias = |alias: &[u8]| [b"FT.ALIASADD", alias, name].map(Vec::from).to_vec();
        let aliases = self.list(Input::text)?.into_iter().map(alias);
        Some(
            [create.0]
                .into_iter()
                .chain(synonyms)
                .chain(aliases)
                .collect(),
        )
    }

    fn field(&mut self) -> Option<Command> {
        let (name, mut words) = (self.text()?, Words::default());
        if let Some(path) = self.optional_text()? {
            words.add(path).add("AS");
        }
        words.add(name);
        let (kind, options, _sort_place) = (self.number()?, self.number()?, self.number()?);
        let has = |option: u64| options & option != 0;
        match kind {
            TEXT => {
                let (_number, weight) = (self.number()?, self.double()?);
                words.add("TEXT").add("WEIGHT").add(weight.to_string());
                words.add_if(has(NO_STEM), "NOSTEM");
                if has(PHONETIC) {
                    words.add("PHONETIC").add("dm:en");
                }
            }
            TAG => {
                let (flags, separator) = (self.number()?, self.bytes()?);
                words.add("TAG").add_if(flags & 1 != 0, "CASESENSITIVE");
                if separator != b"\0" {
                    words.add("SEPARATOR").add(separator);
                }
            }
            NUMERIC => _ = words.add("NUMERIC"),
            GEO => _ = words.add("GEO"),
            VECTOR => self.vector(words.add("VECTOR"))?,
            GEOSHAPE if self.version < 23 => _ = words.add("GEOSHAPE").add("FLAT"),
            GEOSHAPE => _ = words.add("GEOSHAPE").add(self.one_of("FLAT SPHERICAL")?),
            _ => return None,
        }
        for (option, word) in OTHER_OPTIONS {
            words.add_if(has(option), word);
        }
        words
            .add_if(has(SORTABLE), "SORTABLE")
            .add_if(has(SORTABLE) && has(UNNORMALIZED), "UNF")
            .add_if(has(NO_INDEX), "NOINDEX");
        Some(words.0)
    }

    fn vector(&mut self, words: &mut Words) -> Option<()> {
        const TIERED: u64 = 2;
        let (version, _bytes) = (self.version, self.number()?);
        let mut algorithm = self.number()?;
        if algorithm == TIERED {
            algorithm = self.number()?;
            let _threshold = self.number()?;
        }
        let mut options = Words::default();
        options.add("TYPE").add(self.one_of(ELEMENTS)?);
        options.add("DIM").add(self.number()?.to_string());
        options.add("DISTANCE_METRIC").add(self.one_of(METRICS)?);
        self.skip_numbers(usize::from(version >= 21) + usize::from(version <= 24))?;
        match algorithm {
            0 => {
                words.add("FLAT");
                self.skip_numbers(usize::from(version <= 24))?;
            }
            1 => {
                words.add("HNSW");
                for name in ["M", "EF_CONSTRUCTION", "EF_RUNTIME"] {
                    options.add_option(name, self.number()?);
                }
                if version >= 25 {
                    options.add_option("EPSILON", self.double()?);
                }
                self.skip_numbers(usize::from(version >= 27) + 2 * usize::from(version >= 28))?;
            }
            3 => {
                words.add("SVS-VAMANA");
                let _compression = self.number()?;
                for name in [
                    "GRAPH_MAX_DEGREE",
                    "CONSTRUCTION_WINDOW_SIZE",
                    "REDUCE",
                    "SEARCH_WINDOW_SIZE",
                ] {
                    options.add_option(name, self.number()?);
                }
                options.add_option("EPSILON", self.double()?);
            }
            _ => return None,
        }
        words.add_counted(&options.0);
        Some(())
    }

    fn rule(&mut self, create: &mut Words) -> Option<()> {
        create.add("ON").add(self.text()?);
        create.add("PREFIX").add_counted(&self.list(Input::text)?);
        for option in ["FILTER", "LANGUAGE_FIELD", "SCORE_FIELD", "PAYLOAD_FIELD"] {
            if let Some(value) = self.optional_text()? {
                create.add(option).add(value);
            }
        }
        create.add("SCORE").add(self.double()?.to_string());
        create.add("LANGUAGE").add(self.one_of(LANGUAGES)?);
        // Whether a list of all documents is kept: ours always is.
        self.skip_numbers(usize::from(self.version >= 24))
    }

    fn synonyms(&mut self, index: &[u8]) -> Option<Vec<Command>> {
        let mut groups = BTreeMap::new();
        for (term, of_term) in self.list(|it| Some((it.text()?, it.list(Input::text)?)))? {
            for group in of_term {
                let new = || [b"FT.SYNUPDATE", index, group].map(Vec::from).to_vec();
                groups.entry(group).or_insert_with(new).push(term.to_vec());
            }
        }
        Some(groups.into_values().collect())
    }

    fn dictionary(&mut self) -> Option<Vec<Command>> {
        let mut add = vec![b"FT.DICTADD".to_vec(), self.text()?.to_vec()];
        add.extend(self.list(|it| Some((it.text()?.to_vec(), it.double()?).0))?);
        Some(vec![add])
    }
}
