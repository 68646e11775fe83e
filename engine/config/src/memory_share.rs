//! `maxmemory 75%`: a share of the memory that is available to the process.
//!
//! [`Config::maxmemory`] always has bytes, and so has CONFIG GET, whose reply clients parse as an integer. Files and
//! recordings have the share, which may mean other bytes at the next start.

use crate::Config;
use crate::values::setting::{Reason, strict_integer};
use alloc::format;
use alloc::vec::Vec;

pub(crate) const NAME: &str = "maxmemory";

impl Config {
    /// Sets the memory that is available to the process, and `maxmemory` if that is a share of it.
    pub fn set_available_memory(&mut self, bytes: u64) {
        self.available_memory = bytes;
        if let Some(percent) = self.maxmemory_percent {
            self.maxmemory = (u128::from(bytes) * u128::from(percent) / 100) as u64;
        }
    }
}

/// The value of a directive, if it is `maxmemory` and a share.
pub(crate) fn value(config: &Config, name: &str) -> Option<Vec<u8>> {
    let percent = config.maxmemory_percent.filter(|_| name == NAME)?;
    Some(format!("{percent}%").into_bytes())
}

/// Sets the share, if the directive is `maxmemory`. False if the value is none, and still has to be set.
pub(crate) fn set(config: &mut Config, name: &str, args: &[&[u8]]) -> Result<bool, Reason> {
    if name != NAME {
        return Ok(false);
    }
    let number = match args {
        [text] => text.strip_suffix(b"%"),
        _ => None,
    };
    config.maxmemory_percent = match number.map(strict_integer) {
        None => None,
        Some(Some(percent @ 1..=100)) => Some(percent as u8),
        Some(_) => return Err("percentage argument must be an integer between 1 and 100".into()),
    };
    config.set_available_memory(config.available_memory);
    Ok(number.is_some())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Access, file::Loader, rewrite::rewrite};
    use alloc::string::String;

    fn with_available(bytes: u64) -> Config {
        let mut config = Config::default();
        config.set_available_memory(bytes);
        config
    }

    fn set(config: &mut Config, value: &str) -> Option<Vec<&'static str>> {
        (config.set_many(&[(b"maxmemory", value.as_bytes())], Access::default())).ok()
    }

    fn rewritten(config: &Config) -> String {
        String::from_utf8(rewrite(b"maxmemory 1gb\n", config, None, false)).unwrap()
    }

    #[test]
    fn clients_get_bytes_and_files_keep_the_share() {
        let mut config = with_available(4096);
        assert_eq!(set(&mut config, "75%").unwrap(), ["maxmemory"]);
        for pattern in [&b"maxmemory"[..], b"maxmemor?"] {
            assert_eq!(config.get(&[pattern])[0].1, b"3072");
        }
        assert!(rewritten(&config).starts_with("maxmemory 75%\n"));
        // The limit keeps its bytes, but no longer follows the available memory.
        assert_eq!(set(&mut config, "3072").unwrap(), ["maxmemory"]);
        config.set_available_memory(1 << 30);
        assert!(rewritten(&config).starts_with("maxmemory 3kb\n"));
    }

    #[test]
    fn a_share_follows_the_available_memory() {
        let mut loader = Loader::new(Config::default());
        let _ = loader.line(1, b"maxmemory 50%").unwrap();
        let loaded = loader.finish().unwrap();
        let mut config = with_available(1000);
        config.restore(&loaded, &["maxmemory"]);
        assert_eq!(config.maxmemory, 500);
        config.set_available_memory(u64::MAX);
        assert_eq!(config.maxmemory, u64::MAX / 2);
    }

    #[test]
    fn a_bad_share_changes_nothing() {
        let mut config = with_available(1000);
        set(&mut config, "10%");
        for bad in ["0%", "101%", "-5%", "%", "7.5%", "1gb%", "10%%", "x"] {
            assert_eq!(set(&mut config, bad), None, "{bad}");
            assert_eq!(
                (config.maxmemory, config.maxmemory_percent),
                (100, Some(10))
            );
        }
    }
}
