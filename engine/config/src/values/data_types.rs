//! The values of the directives of sketches, time series and search.

use super::setting::{Origin, Reason, Rewritten, Rule, Setting, single, strict_integer};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::config::{CompactionPolicy, CompactionRule, ErrorRate, ValueDifference};
use reprise_base::resp::quote;
use reprise_value::number::parse_f64;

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

fn parse_rule(text: &str) -> Option<CompactionRule> {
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

fn show_rule(rule: &CompactionRule) -> String {
    let durations = [rule.bucket_ms, rule.retention_ms, rule.alignment_ms].map(show_duration);
    let shown = if rule.alignment_ms == 0 { 2 } else { 3 };
    format!("{}:{}", rule.aggregator, durations[..shown].join(":"))
}

impl Setting for CompactionPolicy {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        let text = String::from_utf8_lossy(single(args)?);
        let rules = text.split(';').filter(|rule| !rule.is_empty());
        let rules: Option<_> = rules.map(parse_rule).collect();
        self.0 = rules.ok_or_else(|| format!("Invalid compaction policy: {text}"))?;
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        let rules: Vec<String> = self.0.iter().map(show_rule).collect();
        rules.join(";").into_bytes()
    }

    fn rewritten(&self, rule: &Rule, _: &[u8]) -> Rewritten {
        let mut quoted = Vec::new();
        quote(&mut quoted, &self.value(rule));
        Rewritten::one(quoted, !self.0.is_empty())
    }
}

/// `ts-chunk-size-bytes`.
pub(crate) fn chunk_size(text: &[u8]) -> Result<(), Reason> {
    match strict_integer(text).is_some_and(|bytes| bytes % 8 == 0) {
        true => Ok(()),
        false => Err(
            "TSDB: CHUNK_SIZE value must be a multiple of 8 in the range [48 .. 1048576]".into(),
        ),
    }
}

/// `search-default-scorer`.
pub(crate) fn scorer(text: &[u8]) -> Result<(), Reason> {
    const NAMES: &str =
        "BM25STD BM25STD.NORM BM25STD.TANH BM25 TFIDF TFIDF.DOCNORM DISMAX DOCSCORE HAMMING";
    match NAMES.split(' ').any(|name| name.as_bytes() == text) {
        true => Ok(()),
        false => Err(super::choices::must_be_one_of(NAMES.split(' '))),
    }
}
