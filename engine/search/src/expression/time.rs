//! The functions on Unix times, in seconds and UTC. They know the years -9999 to 9999.

use alloc::borrow::Cow;

use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::fmt::strtime::{BrokenDownTime, Config, PosixCustom};
use jiff::tz::{Offset, TimeZone};

use super::Value;

const DEFAULT_FORMAT: &[u8] = b"%FT%TZ";

/// A longer format gives null.
const FORMAT_BYTES_MAX: usize = 1024;

fn timestamp(seconds: f64) -> Option<Timestamp> {
    let whole = seconds.is_finite().then(|| libm::floor(seconds) as i64)?;
    Timestamp::from_second(whole).ok()
}

fn date(seconds: f64) -> Option<Date> {
    Some(Offset::UTC.to_datetime(timestamp(seconds)?).date())
}

fn seconds(time: DateTime, offset: Offset) -> Option<f64> {
    Some(offset.to_timestamp(time).ok()?.as_second() as f64)
}

/// The start of its minute, hour or day.
pub(crate) fn start_of<const SECONDS: i64>(time: f64) -> Option<f64> {
    let time = timestamp(time)?.as_second();
    Some((time - time.rem_euclid(SECONDS)) as f64)
}

pub(crate) fn start_of_month(time: f64) -> Option<f64> {
    seconds(date(time)?.first_of_month().into(), Offset::UTC)
}

/// From 0 for Sunday.
pub(crate) fn day_of_week(time: f64) -> Option<f64> {
    Some(date(time)?.weekday().to_sunday_zero_offset().into())
}

/// From 1.
pub(crate) fn day_of_month(time: f64) -> Option<f64> {
    Some(date(time)?.day().into())
}

/// From 0.
pub(crate) fn day_of_year(time: f64) -> Option<f64> {
    Some((date(time)?.day_of_year() - 1).into())
}

/// From 0.
pub(crate) fn month_of_year(time: f64) -> Option<f64> {
    Some((date(time)?.month() - 1).into())
}

pub(crate) fn year(time: f64) -> Option<f64> {
    Some(date(time)?.year().into())
}

fn format_of(args: &[Value]) -> Option<Cow<'_, [u8]>> {
    let format = args
        .get(1)
        .map_or(Some(DEFAULT_FORMAT.into()), Value::to_text);
    format.filter(|format| format.len() <= FORMAT_BYTES_MAX)
}

/// As C's `strftime`.
pub(crate) fn format(args: &[Value]) -> Option<Value> {
    let time = timestamp(args[0].to_number()?)?.to_zoned_datetime(TimeZone::UTC);
    let config = Config::new().custom(PosixCustom::new()).lenient(true);
    let text = BrokenDownTime::from(&time).to_string_with_config(&config, format_of(args)?);
    Some(Value::text(text.ok()?.as_bytes()))
}

/// As C's `strptime`, which ignores what follows. A time without a zone is in UTC.
pub(crate) fn parse(args: &[Value]) -> Option<Value> {
    let (mut time, _) = BrokenDownTime::parse_prefix(format_of(args)?, args[0].to_text()?).ok()?;
    if let Some(timestamp) = time.timestamp() {
        return Some((timestamp.as_second() as f64).into());
    }
    if time.to_date().is_err() {
        time.set_year(time.year().or(Some(1970))).ok()?;
        time.set_month(time.month().or(Some(1))).ok()?;
        time.set_day(time.day().or(Some(1))).ok()?;
    }
    seconds(
        time.to_datetime().ok()?,
        time.offset().unwrap_or(Offset::UTC),
    )
    .map(Value::from)
}
