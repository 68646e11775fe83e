//! Directives of sketches, time series, arrays and search: their values, the bounds that depend on each other, and the
//! words in which Redis's modules refuse a value.

use super::setting::{Origin, Reason, Rewritten, Rule, Setting, single, strict_integer};
use super::{Config, Directive};
use crate::resp::quote;
use crate::value::number::parse_f64;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// `bf-error-rate`: above 0, and at most [`ErrorRate::MAX`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ErrorRate(pub f64);

impl ErrorRate {
    /// A higher rate counts as this one.
    pub const MAX: f64 = 0.25;
}

impl Setting for ErrorRate {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        let rate = parse_f64(single(args)?).ok_or("Invalid value for `bf-error-rate`")?;
        if rate <= 0.0 || rate >= 1.0 {
            return Err(
                "Value for `bf-error-rate` must be in the range (0.000000, 1.000000)".into(),
            );
        }
        self.0 = rate.min(ErrorRate::MAX);
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        self.0.to_string().into_bytes()
    }
}

/// `ts-ignore-max-val-diff`: finite, and not negative.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ValueDifference(pub f64);

impl Setting for ValueDifference {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        const INVALID: &str = "Invalid value for `ts-ignore-max-val-diff`";
        let difference = parse_f64(single(args)?).ok_or(INVALID)?;
        if !(0.0..=f64::MAX).contains(&difference) {
            let range = format!("[0.000000 .. {:.6}]", f64::MAX);
            return Err(format!("{INVALID}. Value must be in the range {range}").into());
        }
        self.0 = difference;
        Ok(())
    }

    /// Six decimals, as in Redis, unless that would change the value in a rewritten file.
    fn value(&self, _: &Rule) -> Vec<u8> {
        let six = format!("{:.6}", self.0);
        match six.parse() == Ok(self.0) {
            true => six.into_bytes(),
            false => self.0.to_string().into_bytes(),
        }
    }
}

/// `ts-compaction-policy`: the rules of a series that a sample creates.
///
/// ```text
/// policy   := rule (';' rule)*
/// rule     := aggregator ':' bucket ':' retention [':' alignment]
/// duration := digits ('m' | 's' | 'M' | 'h' | 'd') | '0'
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CompactionPolicy(pub Vec<CompactionRule>);

/// A rule of a [`CompactionPolicy`]. Its durations fit an `i64`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompactionRule {
    /// The aggregator's name, in lower case.
    pub aggregator: &'static str,
    /// The length of a bucket, above 0.
    pub bucket_ms: u64,
    /// The retention of the target; 0 for ever.
    pub retention_ms: u64,
    /// A time at which a bucket begins.
    pub alignment_ms: u64,
}

const AGGREGATORS: &str =
    "avg first last min max sum range count countnan countall std.p std.s var.p var.s twa";

const DURATION_UNITS: [(&str, u64); 5] = [
    ("d", 86_400_000),
    ("h", 3_600_000),
    ("M", 60_000),
    ("s", 1000),
    ("m", 1),
];

fn parse_duration(text: &str) -> Option<u64> {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let (number, unit) = text.split_at(digits);
    let number: u64 = number.parse().ok()?;
    if number == 0 && unit.is_empty() {
        return Some(0);
    }
    let (_, unit_ms) = DURATION_UNITS.iter().find(|(name, _)| *name == unit)?;
    (number.checked_mul(*unit_ms)).filter(|&ms| i64::try_from(ms).is_ok())
}

fn show_duration(ms: u64) -> String {
    let mut units = DURATION_UNITS.into_iter();
    let (unit, unit_ms) = (units.find(|unit| ms.is_multiple_of(unit.1))).expect("1 divides all");
    format!("{}{unit}", ms / unit_ms)
}

impl CompactionRule {
    fn parse(text: &str) -> Option<CompactionRule> {
        let mut parts = text.split(':').filter(|part| !part.is_empty());
        let name = parts.next()?;
        let rule = CompactionRule {
            aggregator: (AGGREGATORS.split(' ')).find(|known| known.eq_ignore_ascii_case(name))?,
            bucket_ms: parse_duration(parts.next()?).filter(|&ms| ms > 0)?,
            retention_ms: parse_duration(parts.next()?)?,
            alignment_ms: parts.next().map_or(Some(0), parse_duration)?,
        };
        parts.next().is_none().then_some(rule)
    }

    fn show(&self) -> String {
        let durations = [self.bucket_ms, self.retention_ms, self.alignment_ms].map(show_duration);
        let shown = if self.alignment_ms == 0 { 2 } else { 3 };
        format!("{}:{}", self.aggregator, durations[..shown].join(":"))
    }
}

impl Setting for CompactionPolicy {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        let text = String::from_utf8_lossy(single(args)?);
        let rules = text.split(';').filter(|rule| !rule.is_empty());
        let rules: Option<_> = rules.map(CompactionRule::parse).collect();
        self.0 = rules.ok_or_else(|| format!("Invalid compaction policy: {text}"))?;
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        let rules: Vec<String> = self.0.iter().map(CompactionRule::show).collect();
        rules.join(";").into_bytes()
    }

    fn rewritten(&self, rule: &Rule, _: &[u8]) -> Rewritten {
        let mut quoted = Vec::new();
        quote(&mut quoted, &self.value(rule));
        Rewritten::one(quoted, !self.0.is_empty())
    }
}

/// `ts-chunk-size-bytes`.
pub(super) fn chunk_size(text: &[u8]) -> Result<(), Reason> {
    match strict_integer(text).is_some_and(|bytes| bytes % 8 == 0) {
        true => Ok(()),
        false => Err(
            "TSDB: CHUNK_SIZE value must be a multiple of 8 in the range [48 .. 1048576]".into(),
        ),
    }
}

/// `search-default-scorer`.
pub(super) fn scorer(text: &[u8]) -> Result<(), Reason> {
    const NAMES: &str =
        "BM25STD BM25STD.NORM BM25STD.TANH BM25 TFIDF TFIDF.DOCNORM DISMAX DOCSCORE HAMMING";
    match NAMES.split(' ').any(|name| name.as_bytes() == text) {
        true => Ok(()),
        false => Err(super::choices::must_be_one_of(NAMES.split(' '))),
    }
}

impl Directive {
    /// Why `args` was refused, in the words of the directive's module if it has its own.
    pub(super) fn reworded(&self, config: &Config, args: &[&[u8]], reason: Reason) -> Reason {
        let [text] = args else { return reason };
        let invalid = |what| format!("Invalid {what}: {}", String::from_utf8_lossy(text)).into();
        match self.name {
            "ts-duplicate-policy" => invalid("duplicate policy"),
            "ts-encoding" => invalid("encoding"),
            "ts-libmr-protocol" => invalid("libmr protocol"),
            "bf-error-rate" => reason,
            name if name.starts_with("bf-") || name.starts_with("cf-") => {
                match strict_integer(text) {
                    Some(_) => self.out_of_range(config),
                    None => format!("Invalid value for `{name}`").into(),
                }
            }
            _ => reason,
        }
    }

    fn out_of_range(&self, config: &Config) -> Reason {
        let Rule { min, max, .. } = self.rule;
        let (min, max) = match self.name {
            "cf-bucket-size" => (min, max.min(i128::from(config.cf_initial_size / 2))),
            "cf-initial-size" => (2 * i128::from(config.cf_bucket_size), max),
            _ => (min, max),
        };
        let name = self.name;
        format!("Value for `{name}` must be in the range [{min}, {max}]").into()
    }

    /// Why its value does not go with that of another directive.
    pub(super) fn conflict(&self, config: &Config) -> Option<Reason> {
        let is_cuckoo = matches!(self.name, "cf-bucket-size" | "cf-initial-size");
        let is_too_small = config.cf_initial_size < 2 * u64::from(config.cf_bucket_size);
        (is_cuckoo && is_too_small).then(|| self.out_of_range(config))
    }

    /// The same for CONFIG SET. Files may have any value in the range for arrays, as they always could.
    pub(super) fn conflict_when_set(&self, config: &Config) -> Option<Reason> {
        let (kmin, kmax) = (config.array_sparse_kmin, config.array_sparse_kmax);
        let are_crossed = kmax > 0 && kmin >= kmax;
        let reason = match self.name {
            "array-slice-size" if !config.array_slice_size.is_power_of_two() => {
                "array-slice-size must be a power of two"
            }
            "array-sparse-kmax" if are_crossed => {
                "array-sparse-kmax must be greater than array-sparse-kmin when non-zero"
            }
            "array-sparse-kmin" if are_crossed => {
                "array-sparse-kmin must be less than array-sparse-kmax"
            }
            _ => return self.conflict(config),
        };
        Some(reason.into())
    }
}

#[cfg(test)]
mod tests {
    use super::super::file::Loader;
    use super::super::{Access, ConfigError};
    use super::*;

    /// What CONFIG GET shows after CONFIG SET, or why that failed.
    fn set(config: &mut Config, name: &str, value: &str) -> Result<String, String> {
        match config.set_many(&[(name.as_bytes(), value.as_bytes())], Access::default()) {
            Ok(_) => Ok(String::from_utf8(config.get(&[name.as_bytes()]).remove(0).1).unwrap()),
            Err(ConfigError::Refused { reason, .. }) => Err(reason.into()),
            Err(other) => panic!("{other:?}"),
        }
    }

    #[test]
    fn values_are_shown_in_their_usual_form() {
        for (name, value, shown) in [
            ("bf-error-rate", "1e-3", "0.001"),
            ("bf-error-rate", "0.9", "0.25"),
            ("ts-ignore-max-val-diff", "2.5", "2.500000"),
            ("ts-ignore-max-val-diff", "1e-9", "0.000000001"),
            ("ts-duplicate-policy", "LAST", "last"),
            ("json.max-document-size", "1kb", "1024"),
            ("ts-compaction-policy", "", ""),
            (
                "ts-compaction-policy",
                "MAX:60s:0;std.p:1500m:48h:30M;",
                "max:1M:0d;std.p:1500m:2d:30M",
            ),
        ] {
            let result = set(&mut Config::default(), name, value);
            assert_eq!(result.as_deref(), Ok(shown));
        }
    }

    #[test]
    fn values_are_refused_in_the_words_of_their_module() {
        for (name, value, reason) in [
            ("bf-error-rate", "nan", "Invalid value for `bf-error-rate`"),
            ("bf-error-rate", "1", "range (0.000000, 1.000000)"),
            ("bf-initial-size", "x", "value for `bf-initial-size`"),
            ("bf-expansion-factor", "-1", "in the range [0, 32768]"),
            ("cf-initial-size", "3", "in the range [4, 1073741824]"),
            ("cf-initial-size", "0", "in the range [4, 1073741824]"),
            ("ts-encoding", "zip", "Invalid encoding: zip"),
            ("ts-chunk-size-bytes", "50", "a multiple of 8"),
            ("ts-ignore-max-val-diff", "inf", "in the range [0.000000"),
            ("ts-compaction-policy", "max:1m", "policy: max:1m"),
            ("ts-compaction-policy", "max:0s:1d", "Invalid compaction"),
            ("ts-compaction-policy", "max:5:1d", "Invalid compaction"),
            ("ts-compaction-policy", "max:999999999999d:0", "Invalid"),
            ("array-slice-size", "300", "a power of two"),
            ("array-sparse-kmax", "5", "greater than array-sparse-kmin"),
            ("array-sparse-kmin", "10", "less than array-sparse-kmax"),
        ] {
            let mut config = Config::default();
            let refusal = set(&mut config, name, value).unwrap_err();
            assert!(refusal.contains(reason), "{name} {value}: {refusal}");
            assert_eq!(config, Config::default());
        }
    }

    #[test]
    fn a_cuckoo_filter_has_room_for_two_buckets() {
        let mut config = Config::default();
        set(&mut config, "cf-initial-size", "10").unwrap();
        let refusal = set(&mut config, "cf-bucket-size", "6").unwrap_err();
        assert!(refusal.ends_with("[1, 5]"), "{refusal}");
        let mut loader = Loader::new(config);
        let _ = loader.line(1, b"cf-bucket-size 6").unwrap();
        assert_eq!(loader.finish().unwrap_err().reason, refusal);
    }
}
