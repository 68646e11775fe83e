//! Times as people type them.

use jiff::civil::{Date, DateTime, Time};
use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp, ZonedDateTime};

const EXPECTED: &str = "expected a time such as 09:29, 10m, \"yesterday 14:00\", \"2026-03-01 09:29:30\" or 2026-03-01T08:29:30Z";

/// The Unix time, in microseconds, that a text names at the time `now_us`.
///
/// | text | meaning |
/// |---|---|
/// | `10m`, `1h30m`, `2 days ago`, `now` | so long ago |
/// | `09:29`, `9:29:30.5`, `2:05pm` | the last time that the clock showed this |
/// | `today 09:29`, `yesterday 14:00`, `2026-03-01 09:29`, `2026-03-01T09:29:30` | on that day; without a time, at its beginning |
///
/// The time is local, unless a zone follows: `Z`, `UTC`, `+02:00`, `Europe/Berlin`.
///
/// # Errors
/// It has none of these forms.
pub fn parse(text: &str, now_us: u64) -> Result<u64, String> {
    parse_in(text, now_us, TimeZone::system())
}

/// A Unix time in UTC, as [`parse`] takes it.
pub fn show(unix_us: u64) -> String {
    let time = i64::try_from(unix_us)
        .ok()
        .and_then(|us| Timestamp::from_microsecond(us).ok());
    format!("{:.6}", time.unwrap_or(Timestamp::MAX))
}

/// The Unix time, in microseconds, of a date with a time to the second and no zone, taken as UTC.
pub(crate) fn parse_as_utc(text: &str) -> Option<u64> {
    // Only with all leading zeros, as lists have it.
    text.get(16..19)
        .filter(|seconds| seconds.starts_with(':'))?;
    let forms = ["%F %T%.f", "%FT%T%.f"];
    let time = (forms.iter()).find_map(|form| DateTime::strptime(form, text).ok())?;
    u64::try_from(TimeZone::UTC.to_timestamp(time).ok()?.as_microsecond()).ok()
}

/// Whether local time is UTC at this Unix time.
pub(crate) fn is_utc_at(unix_us: u64) -> bool {
    let time = Timestamp::from_microsecond(unix_us as i64);
    time.is_ok_and(|time| TimeZone::system().to_offset(time).is_zero())
}

fn parse_in(text: &str, now_us: u64, local: TimeZone) -> Result<u64, String> {
    let now = Timestamp::from_microsecond(now_us as i64).ok();
    let time = now.and_then(|now| find(text.trim(), now, local));
    (time.and_then(|time| u64::try_from(time.as_microsecond()).ok())).ok_or_else(|| EXPECTED.into())
}

fn find(text: &str, now: Timestamp, local: TimeZone) -> Option<Timestamp> {
    if text.eq_ignore_ascii_case("now") {
        return Some(now);
    }
    // (The library takes `09:29:30` for a duration.)
    if let Some(span) = text.parse::<Span>().ok().filter(|_| !text.contains(':')) {
        let then = ZonedDateTime::new(now, local).checked_sub(span.abs());
        return Some(then.ok()?.timestamp());
    }
    if let Ok(time) = text.parse::<Timestamp>() {
        return Some(time);
    }
    let (text, zone) = split_zone(text).unwrap_or((text, local));
    let today = ZonedDateTime::new(now, zone.clone()).date();
    let at = |date: Date, time| zone.to_timestamp(date.to_datetime(time)).ok();
    if let Some(time) = time_of_day(text) {
        let passed = at(today, time).filter(|it| *it <= now);
        return passed.or_else(|| at(today.yesterday().ok()?, time));
    }
    let (day, time) = text.split_once(' ').unwrap_or((text, ""));
    let (day, time) = match day.split_once(['T', 't']) {
        Some((date, time)) if text == day && date.contains('-') => (date, time),
        _ => (day, time.trim_start()),
    };
    let date = match &*day.to_ascii_lowercase() {
        "today" => today,
        "yesterday" => today.yesterday().ok()?,
        date if date.contains('-') => Date::strptime("%Y-%m-%d", date).ok()?,
        _ => return None,
    };
    match time {
        "" => at(date, Time::midnight()),
        _ => at(date, time_of_day(time.strip_prefix("at ").unwrap_or(time))?),
    }
}

fn time_of_day(text: &str) -> Option<Time> {
    let forms = [
        "%H:%M",
        "%H:%M:%S%.f",
        "%I:%M%p",
        "%I:%M %p",
        "%I%p",
        "%I %p",
    ];
    forms.iter().find_map(|it| Time::strptime(it, text).ok())
}

/// The text before a zone, and that zone.
fn split_zone(text: &str) -> Option<(&str, TimeZone)> {
    let is_time = |text: &str| text.ends_with(|c: char| c.is_ascii_digit());
    if let Some(rest) = text.strip_suffix(['Z', 'z']).filter(|rest| is_time(rest)) {
        return Some((rest, TimeZone::UTC));
    }
    // An offset comes after the time, and a date's hyphens before it.
    let colon = text.find(':').unwrap_or(text.len());
    let sign = text[colon..].find(['+', '-']).map(|at| colon + at);
    let named = text.rfind(' ').map(|at| at + 1);
    [named, sign].into_iter().flatten().find_map(|at| {
        let (rest, zone) = text.split_at(at);
        let zone = match zone.eq_ignore_ascii_case("utc") {
            true => TimeZone::UTC,
            false if zone.starts_with(['+', '-']) || zone.contains('/') => {
                DateTimeParser::new().parse_time_zone(zone).ok()?
            }
            false => return None,
        };
        Some((rest.trim_end(), zone))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> Result<String, String> {
        // Noon on the day after summer time has begun.
        let now: Timestamp = "2026-03-30T10:00:00Z".parse().unwrap();
        let berlin = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        let unix_us = parse_in(text, now.as_microsecond() as u64, berlin)?;
        let time = Timestamp::from_microsecond(unix_us as i64).unwrap();
        Ok(time.to_string())
    }

    #[test]
    fn times_are_local_unless_they_name_a_zone() {
        for (text, expected) in [
            ("now", "2026-03-30T10:00:00Z"),
            ("10m", "2026-03-30T09:50:00Z"),
            ("1h30m", "2026-03-30T08:30:00Z"),
            ("90 seconds ago", "2026-03-30T09:58:30Z"),
            ("2d", "2026-03-28T11:00:00Z"),
            ("09:29", "2026-03-30T07:29:00Z"),
            ("9:29:30", "2026-03-30T07:29:30Z"),
            ("09:29:30.25", "2026-03-30T07:29:30.25Z"),
            ("23:50", "2026-03-29T21:50:00Z"),
            ("2:05pm", "2026-03-29T12:05:00Z"),
            ("09:29Z", "2026-03-30T09:29:00Z"),
            ("09:29 UTC", "2026-03-30T09:29:00Z"),
            ("03:29-05:00", "2026-03-30T08:29:00Z"),
            ("today", "2026-03-29T22:00:00Z"),
            ("Yesterday 14:00", "2026-03-29T12:00:00Z"),
            ("yesterday at 1:00", "2026-03-29T00:00:00Z"),
            ("yesterday 14:00 +01:00", "2026-03-29T13:00:00Z"),
            ("2026-03-01", "2026-02-28T23:00:00Z"),
            ("2026-03-01 09:30", "2026-03-01T08:30:00Z"),
            ("2026-03-01T09:30:00.25", "2026-03-01T08:30:00.25Z"),
            ("2026-03-01 09:30:00 utc", "2026-03-01T09:30:00Z"),
            ("2026-03-01T09:30:00Z", "2026-03-01T09:30:00Z"),
            ("2026-03-01T09:30:00+02:00", "2026-03-01T07:30:00Z"),
        ] {
            assert_eq!(at(text).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn times_are_shown_in_utc_and_read_back_without_their_zone() {
        assert_eq!(show(0), "1970-01-01T00:00:00.000000Z");
        assert_eq!(show(86_401_250_000), "1970-01-02T00:00:01.250000Z");
        assert!(show(u64::MAX).starts_with("9999-12-"));
        for (text, expected) in [
            ("1970-01-02T00:00:01", Some(86_401_000_000)),
            ("1970-01-02 00:00:01.25", Some(86_401_250_000)),
            ("1970-01-02 00:00:01.25+02:00", None),
            ("1970-01-02 0:00:01.25", None),
            ("1970-01-02 00:00", None),
        ] {
            assert_eq!(parse_as_utc(text), expected, "{text}");
        }
    }

    #[test]
    fn what_is_no_time_is_refused() {
        for text in [
            "",
            "10",
            "3-17",
            "25:00",
            "9:61",
            "é:é+",
            "soon",
            "yesterday x",
            "2026-02-30",
            "1969-01-01",
            "99999999999d",
            "09:29 No/Where",
            "09:29 PST",
        ] {
            assert!(at(text).is_err(), "{text}");
        }
    }
}
