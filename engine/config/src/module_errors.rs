//! The words in which Redis's modules refuse the value of a directive, and the bounds that depend on another directive.

use crate::values::setting::{Reason, Rule, strict_integer};
use crate::{Config, Directive};
use alloc::format;
use alloc::string::String;

impl Directive {
    /// Why `args` was refused, in the words of the directive's module if it has its own.
    pub(crate) fn reworded(&self, config: &Config, args: &[&[u8]], reason: Reason) -> Reason {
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

    /// Why the directive's value does not go with that of another directive.
    pub(crate) fn conflict(&self, config: &Config) -> Option<Reason> {
        let is_cuckoo = matches!(self.name, "cf-bucket-size" | "cf-initial-size");
        let is_too_small = config.cf_initial_size < 2 * u64::from(config.cf_bucket_size);
        (is_cuckoo && is_too_small).then(|| self.out_of_range(config))
    }

    /// Why CONFIG SET refuses the value because of another directive's. Files may have any value in the range for arrays, as
    /// they always could.
    pub(crate) fn conflict_when_set(&self, config: &Config) -> Option<Reason> {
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
    use super::*;
    use crate::file::Loader;
    use crate::{Access, ConfigError};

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
