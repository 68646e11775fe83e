//! Log lines in Redis's form: `PID:ROLE DD Mon YYYY HH:MM:SS.mmm LEVEL text`, or as `log-format` and
//! `log-timestamp-format` say.
//!
//! Each line is written with a single write. A log file is opened for each line, so that it can be moved or truncated
//! at any time.

use crate::sys;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use reprise_engine::LogLevel;
use reprise_engine::config::{
    Config, LogFormat, LogLevel as Threshold, LogTimestampFormat, SyslogFacility,
};
use reprise_engine::resp::one_line;
use std::ffi::CString;
use std::fs::OpenOptions;
use std::io::Write;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The local time zone. It is read once, so that no later line waits for its file.
static LOCAL_ZONE: LazyLock<TimeZone> = LazyLock::new(TimeZone::system);

/// The log, shared by all threads.
pub(crate) struct Logger {
    /// The log file; empty for standard output.
    path: String,
    /// Whether lines are sent to syslog, too.
    syslog: bool,
    /// Lines below this are dropped: a [`LogLevel`], or one more for `nothing`.
    level: AtomicU8,
    role: AtomicU8,
    form: Mutex<Form>,
}

/// How lines are written.
#[derive(Clone, Copy)]
struct Form {
    lines: LogFormat,
    times: LogTimestampFormat,
}

impl Logger {
    /// Logs to a file, or to standard output if `path` is empty. Until the role is set, lines have the mark `C`, as in
    /// Redis.
    pub(crate) fn new(path: &str, level: LogLevel) -> Logger {
        Logger {
            path: path.to_string(),
            syslog: false,
            level: AtomicU8::new(level as u8),
            role: AtomicU8::new(b'C'),
            form: Mutex::new(Form {
                lines: LogFormat::Legacy,
                times: LogTimestampFormat::Legacy,
            }),
        }
    }

    /// Applies `loglevel`, `log-format` and `log-timestamp-format`.
    pub(crate) fn configure(&self, config: &Config) {
        let level = match config.loglevel {
            Threshold::Debug => LogLevel::Debug as u8,
            Threshold::Verbose => LogLevel::Verbose as u8,
            Threshold::Notice => LogLevel::Notice as u8,
            Threshold::Warning => LogLevel::Warning as u8,
            Threshold::Nothing => LogLevel::Warning as u8 + 1,
        };
        self.level.store(level, Ordering::Relaxed);
        *lock(&self.form) = Form {
            lines: config.log_format,
            times: config.log_timestamp_format,
        };
    }

    /// Logs to syslog, too, if the configuration asks for it.
    #[must_use]
    pub(crate) fn with_syslog(mut self, config: &Config) -> Logger {
        if config.syslog_enabled {
            let ident = CString::new(config.syslog_ident.as_str()).unwrap_or_default();
            sys::open_syslog(
                Box::leak(ident.into_boxed_c_str()),
                facility(config.syslog_facility),
            );
            self.syslog = true;
        }
        self
    }

    /// Sets the role in the following lines.
    pub(crate) fn set_role(&self, role: char) {
        self.role
            .store(u8::try_from(role).unwrap_or(b'?'), Ordering::Relaxed);
    }

    /// Writes one line.
    pub(crate) fn line(&self, level: LogLevel, text: &str) {
        if (level as u8) < self.level.load(Ordering::Relaxed) {
            return;
        }
        let text = one_line(text);
        if self.syslog {
            let priority = match level {
                LogLevel::Debug => libc::LOG_DEBUG,
                LogLevel::Verbose => libc::LOG_INFO,
                LogLevel::Notice => libc::LOG_NOTICE,
                LogLevel::Warning => libc::LOG_WARNING,
            };
            sys::syslog(priority, &CString::new(&*text).unwrap_or_default());
        }
        let now = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or(Duration::ZERO);
        let role = char::from(self.role.load(Ordering::Relaxed));
        let form = *lock(&self.form);
        self.raw(&form.line(level, role, now, &text));
    }

    /// Writes text as it is. Errors are ignored: the server must continue if the log cannot be written.
    pub(crate) fn raw(&self, text: &str) {
        if self.path.is_empty() {
            let mut out = std::io::stdout().lock();
            let _ = out.write_all(text.as_bytes()).and_then(|()| out.flush());
        } else if let Ok(mut file) = OpenOptions::new()
            .create(true)
            .append(true)
            .open(&self.path)
        {
            let _ = file.write_all(text.as_bytes());
        }
    }

    /// [`Logger::line`] at the level Notice.
    pub(crate) fn notice(&self, text: &str) {
        self.line(LogLevel::Notice, text);
    }

    /// [`Logger::line`] at the level Warning.
    pub(crate) fn warning(&self, text: &str) {
        self.line(LogLevel::Warning, text);
    }
}

/// A thread that panics while it holds the form leaves it whole.
fn lock(form: &Mutex<Form>) -> MutexGuard<'_, Form> {
    form.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Form {
    fn line(self, level: LogLevel, role: char, now: Duration, text: &str) -> String {
        let pid = std::process::id();
        let time = timestamp(self.times, now, &LOCAL_ZONE);
        let (mark, level) = match level {
            LogLevel::Debug => ('.', "debug"),
            LogLevel::Verbose => ('-', "verbose"),
            LogLevel::Notice => ('*', "notice"),
            LogLevel::Warning => ('#', "warning"),
        };
        // Until the server has a role, Redis's mark is that of a child process.
        let role_name = match role {
            'M' => "primary",
            'S' => "replica",
            'X' => "sentinel",
            _ => "RDB/AOF",
        };
        match self.lines {
            LogFormat::Legacy => format!("{pid}:{role} {time} {mark} {text}\n"),
            LogFormat::Logfmt => {
                let text = text.replace('"', "'");
                format!(
                    "pid={pid} role={role_name} timestamp=\"{time}\" level={level} message=\"{text}\"\n"
                )
            }
            LogFormat::Json => {
                let text = text.replace('\\', "\\\\").replace('"', "\\\"");
                format!(
                    "{{\"pid\":{pid},\"role\":\"{role_name}\",\"timestamp\":\"{time}\",\"level\":\"{level}\",\
                     \"message\":\"{text}\"}}\n"
                )
            }
        }
    }
}

/// A Unix time in one of the forms of `log-timestamp-format`.
fn timestamp(form: LogTimestampFormat, unix: Duration, zone: &TimeZone) -> String {
    let format = match form {
        LogTimestampFormat::Milliseconds => return unix.as_millis().to_string(),
        LogTimestampFormat::Legacy => "%d %b %Y %T%.3f",
        LogTimestampFormat::Iso8601 => "%FT%T%.3f%:z",
    };
    let time = Timestamp::from_millisecond(unix.as_millis() as i64).unwrap_or(Timestamp::MAX);
    let local = time.to_zoned_datetime(zone.clone());
    local.strftime(format).to_string()
}

fn facility(facility: SyslogFacility) -> i32 {
    match facility {
        SyslogFacility::User => libc::LOG_USER,
        SyslogFacility::Local0 => libc::LOG_LOCAL0,
        SyslogFacility::Local1 => libc::LOG_LOCAL1,
        SyslogFacility::Local2 => libc::LOG_LOCAL2,
        SyslogFacility::Local3 => libc::LOG_LOCAL3,
        SyslogFacility::Local4 => libc::LOG_LOCAL4,
        SyslogFacility::Local5 => libc::LOG_LOCAL5,
        SyslogFacility::Local6 => libc::LOG_LOCAL6,
        SyslogFacility::Local7 => libc::LOG_LOCAL7,
    }
}

/// The system's error message, without the number that Rust adds.
pub(crate) fn words(error: &std::io::Error) -> String {
    let text = error.to_string();
    match text.rfind(" (os error ") {
        Some(at) => text[..at].to_string(),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_have_the_format_of_redis() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let log = Logger::new(path.to_str().unwrap(), LogLevel::Notice);
        log.line(LogLevel::Verbose, "dropped");
        log.notice("first");
        log.set_role('M');
        log.warning("second\n1:M 01 Jan 2024 00:00:00.000 * made up");
        let text = std::fs::read_to_string(path).unwrap();
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines.len(), 2);
        let fields: Vec<&str> = lines[0].split(' ').collect();
        assert_eq!(fields[0], format!("{}:C", std::process::id()));
        assert_eq!(fields[4].len(), "10:20:30.123".len());
        assert_eq!(fields[5..], ["*", "first"]);
        assert!(
            lines[1].starts_with(&format!("{}:M ", std::process::id()))
                && lines[1].ends_with(" # second\\n1:M 01 Jan 2024 00:00:00.000 * made up")
        );
    }

    #[test]
    fn lines_have_the_configured_form() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let log = Logger::new(path.to_str().unwrap(), LogLevel::Notice);
        let mut config = Config {
            loglevel: Threshold::Warning,
            log_format: LogFormat::Logfmt,
            log_timestamp_format: LogTimestampFormat::Milliseconds,
            ..Config::default()
        };
        log.configure(&config);
        log.set_role('S');
        log.notice("dropped");
        log.warning("say \"a\\b\"");
        config.log_format = LogFormat::Json;
        config.log_timestamp_format = LogTimestampFormat::Iso8601;
        log.configure(&config);
        log.warning("say \"a\\b\"");
        config.loglevel = Threshold::Nothing;
        log.configure(&config);
        log.warning("dropped");
        let text = std::fs::read_to_string(path).unwrap();
        let [logfmt, json] = text.lines().collect::<Vec<_>>()[..] else {
            panic!("{text}");
        };
        let start = format!("pid={} role=replica timestamp=\"1", std::process::id());
        assert!(logfmt.starts_with(&start), "{logfmt}");
        assert!(
            logfmt.ends_with(r#"" level=warning message="say 'a\b'""#),
            "{logfmt}"
        );
        assert!(json.starts_with("{\"pid\":"), "{json}");
        assert!(
            json.ends_with(r#","level":"warning","message":"say \"a\\b\""}"#),
            "{json}"
        );
        let time = json
            .split("timestamp\":\"")
            .nth(1)
            .unwrap()
            .split('"')
            .next()
            .unwrap();
        assert_eq!(time.len(), "2025-01-02T03:04:05.678+00:00".len(), "{time}");
    }

    #[test]
    fn times_are_local_and_have_three_decimals() {
        use LogTimestampFormat::{Iso8601, Legacy, Milliseconds};
        let newfoundland = TimeZone::posix("NST3:30").unwrap();
        let at = |form, us| timestamp(form, Duration::from_micros(us), &newfoundland);
        assert_eq!(at(Legacy, 86_400_000_000), "01 Jan 1970 20:30:00.000");
        assert_eq!(at(Iso8601, 86_401_020_999), "1970-01-01T20:30:01.020-03:30");
        assert_eq!(at(Milliseconds, 86_401_020_999), "86401020");
    }

    #[test]
    fn errors_have_the_system_message() {
        assert_eq!(
            words(&std::io::Error::from_raw_os_error(libc::ENOSPC)),
            "No space left on device"
        );
        assert_eq!(words(&std::io::Error::other("x")), "x");
    }
}
