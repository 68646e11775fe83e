//! The text of a query, and the options that FT.SEARCH, FT.AGGREGATE and FT.HYBRID share.

use alloc::collections::BTreeMap;

use reprise_base::config::DataConfig;
use reprise_keyspace::data::error::CommandError;
use reprise_value::number::parse_i64;

use super::Scorer;
use crate::text::Language;
use crate::words::{OUT_OF_BOUNDS, Words, bad_arguments, quoting};

/// The text of a query, and the options that FT.SEARCH, FT.AGGREGATE and FT.HYBRID share.
#[derive(Clone, Debug)]
pub(crate) struct Request<'a> {
    pub text: &'a [u8],
    pub dialect: u8,
    pub params: BTreeMap<&'a [u8], &'a [u8]>,
    /// `None` unless SCORER is given.
    pub scorer: Option<Scorer>,
    pub default_scorer: Scorer,
    pub tanh_factor: f64,
    /// What the scorer HAMMING compares with.
    pub payload: Option<&'a [u8]>,
    pub is_verbatim: bool,
    pub keeps_stop_words: bool,
    pub language: Option<Language>,
    pub slop: Option<u32>,
    pub in_order: bool,
    pub in_keys: Option<&'a [&'a [u8]]>,
    /// Empty for all.
    pub in_fields: &'a [&'a [u8]],
    pub timeout_ms: Option<u64>,
}

impl<'a> Request<'a> {
    /// Without any options, and with the defaults of the configuration.
    pub(crate) fn new(text: &'a [u8], config: &DataConfig) -> Request<'a> {
        Request {
            dialect: config.search_default_dialect as u8,
            default_scorer: Scorer::named(config.search_default_scorer.as_bytes())
                .unwrap_or(Scorer::Bm25Std),
            tanh_factor: config.search_bm25std_tanh_factor as f64,
            ..Request::plain(text)
        }
    }

    /// Without any options, and with the defaults of a server that is not configured.
    pub(crate) fn plain(text: &'a [u8]) -> Request<'a> {
        Request {
            text,
            dialect: 1,
            params: BTreeMap::new(),
            scorer: None,
            default_scorer: Scorer::Bm25Std,
            tanh_factor: 4.0,
            payload: None,
            is_verbatim: false,
            keeps_stop_words: false,
            language: None,
            slop: None,
            in_order: false,
            in_keys: None,
            in_fields: &[],
            timeout_ms: None,
        }
    }

    /// Reads the next option if it is one of these; returns whether it was.
    pub(crate) fn take_option(&mut self, words: &mut Words<'a>) -> Result<bool, CommandError> {
        if words.take("DIALECT") {
            self.dialect = match words.next().and_then(parse_i64) {
                Some(dialect @ 1..=4) => dialect as u8,
                _ => return Err(BAD_DIALECT),
            };
        } else if words.take("PARAMS") {
            self.take_params(words.list("PARAMS")?)?;
        } else if words.take("SCORER") {
            let name = words.value("SCORER")?;
            let scorer = Scorer::named(name)
                .ok_or_else(|| quoting("SEARCH_QUERY_BAD No such scorer ", name, ""));
            self.scorer = Some(scorer?);
        } else if words.take("BM25STD_TANH_FACTOR") {
            self.tanh_factor = match words.count("BM25STD_TANH_FACTOR")? {
                factor @ 1..=10_000 => factor as f64,
                _ => return Err(bad_arguments("BM25STD_TANH_FACTOR", OUT_OF_BOUNDS)),
            };
        } else if words.take("PAYLOAD") {
            self.payload = Some(words.value("PAYLOAD")?);
        } else if words.take("VERBATIM") {
            self.is_verbatim = true;
        } else if words.take("NOSTOPWORDS") {
            self.keeps_stop_words = true;
        } else if words.take("LANGUAGE") {
            self.language = Some(Language::parse(words.value("LANGUAGE")?)?);
        } else if words.take("EXPANDER") {
            return Err(CommandError::fixed(
                "SEARCH_PARSE_ARGS EXPANDER is not supported",
            ));
        } else if words.take("SLOP") {
            self.slop = slop(words.integer("SLOP")?);
        } else if words.take("INORDER") {
            self.in_order = true;
        } else if words.take("INKEYS") {
            self.in_keys = Some(words.list("INKEYS")?);
        } else if words.take("INFIELDS") {
            self.in_fields = words.list("INFIELDS")?;
        } else if words.take("TIMEOUT") {
            self.timeout_ms = Some(words.count("TIMEOUT")? as u64);
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    fn take_params(&mut self, list: &'a [&'a [u8]]) -> Result<(), CommandError> {
        if !self.params.is_empty() {
            return Err(CommandError::fixed(
                "SEARCH_ADD_ARGS Multiple PARAMS are not allowed. Parameters can be defined only once",
            ));
        }
        let (pairs, []) = list.as_chunks() else {
            return Err(CommandError::fixed(
                "SEARCH_ADD_ARGS Parameters must be specified in PARAM VALUE pairs",
            ));
        };
        for [name, value] in pairs {
            if self.params.insert(name, value).is_some() {
                return Err(quoting("SEARCH_ADD_ARGS Duplicate parameter `", name, "`"));
            }
        }
        Ok(())
    }
}

/// A negative one is no limit.
pub(super) fn slop(number: i64) -> Option<u32> {
    (number >= 0).then(|| u32::try_from(number).unwrap_or(u32::MAX))
}

const BAD_DIALECT: CommandError =
    CommandError::fixed("SEARCH_PARSE_ARGS DIALECT requires a non negative integer >=1 and <= 4");
