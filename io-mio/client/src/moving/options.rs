//! The options. The comments of the fields are their help.

use crate::target::{Target, TargetOptions};
use crate::tls::TlsOptions;
use std::env;
use std::os::unix::ffi::OsStringExt;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Move the data of a running Redis, Valkey or Reprise to a Reprise, and hand over
///
/// It checks, copies keys, functions, search indexes and users, follows the changes, and compares. Then it pauses the source's
/// writers for a moment, copies the rest, and makes the source refuse writes. Of a group or a cluster, name any server.
#[derive(Debug, clap::Parser)]
#[command(name = "move")]
pub(super) struct Options {
    /// The source: redis://[[user:]password@]host[:port], or rediss:// for TLS. REPRISE_FROM_PASSWORD may have the password
    #[arg(long, value_name = "URL")]
    from: String,
    /// The target, likewise, with REPRISE_TO_PASSWORD
    #[arg(long, value_name = "URL")]
    to: String,
    /// Only say what is in the way, and what would not come along
    #[arg(long)]
    pub check: bool,
    /// Delete the target's keys, functions and indexes first
    #[arg(long)]
    pub replace: bool,
    /// Go on in spite of the check's warnings
    #[arg(long)]
    pub force: bool,
    /// Keep following until Enter is pressed, and only then hand over
    #[arg(long)]
    pub wait: bool,
    /// The longest that the source's writers are paused at a time
    #[arg(long, value_name = "MILLISECONDS", default_value_t = 5000, value_parser = clap::value_parser!(u32).range(10..))]
    max_pause: u32,
    #[command(flatten)]
    tls: TlsOptions,
}

impl Options {
    pub(super) fn max_pause(&self) -> Duration {
        Duration::from_millis(self.max_pause.into())
    }

    /// Of the source and of the target.
    pub(super) fn logins(&self) -> Result<(Target, Target), String> {
        let from = self.login("from", &self.from)?;
        Ok((from, self.login("to", &self.to)?))
    }

    fn login(&self, option: &str, url: &str) -> Result<Target, String> {
        let options = TargetOptions {
            uri: Some(url.into()),
            tls: self.tls.clone(),
            ..TargetOptions::default()
        };
        let login = (options.resolve()).map_err(|why| format!("--{option}: {why}"))?;
        if login.db != 0 {
            return Err(format!(
                "--{option}: All databases are moved, so the URL must name none"
            ));
        }
        let variable = env::var_os(format!("REPRISE_{}_PASSWORD", option.to_uppercase()));
        Ok(Target {
            password: login.password.or(variable.map(OsStringExt::into_vec)),
            connect_timeout: Some(CONNECT_TIMEOUT),
            ..login
        })
    }
}
