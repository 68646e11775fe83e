//! The commands, and what they share: errors, and the ways to a series.

mod add;
mod corrections;
mod create;
mod delete;
mod follow;
mod groups;
pub(crate) mod links;
pub(crate) mod merge;
mod pivot;
mod query;
pub(crate) mod range_options;
mod read;
mod reply;
pub(crate) mod rows;
mod rules;
mod words;

use reprise_base::config::NotifyEvents;
use reprise_keyspace::data::collection::of;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::store::{Collection, Key, Place};

use crate::series::Series;

const NO_KEY: CommandError = CommandError::fixed("ERR TSDB: the key does not exist");
const WRONG_TYPE: CommandError =
    CommandError::fixed("ERR WRONGTYPE Operation against a key holding the wrong kind of value");

/// Looks up a series to change it.
fn find_to_write(d: &mut Data<'_>, key: Key<'_>) -> Result<Place, CommandError> {
    let found = d.lookup_write(key);
    checked(d, found)
}

/// Looks up a series to read it.
fn find_to_read(d: &mut Data<'_>, key: Key<'_>) -> Result<Place, CommandError> {
    let found = d.lookup_read(key);
    checked(d, found)
}

fn checked(d: &Data<'_>, found: Option<Place>) -> Result<Place, CommandError> {
    let place = found.ok_or(NO_KEY)?;
    of::<Series>(d.value(place)).map_or(Err(WRONG_TYPE), |_| Ok(place))
}

/// The series that was found at a place.
#[inline]
fn series_at<'d>(d: &'d Data<'_>, place: Place) -> &'d Series {
    of(d.value(place)).expect("its type was checked")
}

/// The series at a key, without the side effects of a lookup.
fn peek<'d>(d: &'d Data<'_>, key: &[u8]) -> Option<&'d Series> {
    let (_, entry) = d.keyspace.store.find_entry(d.db, d.key(key))?;
    Series::of(entry.resident_object()?).filter(|_| !d.is_due(entry.deadline()))
}

fn notify(d: &mut Data<'_>, event: &'static str, key: &[u8]) {
    d.notify(NotifyEvents::MODULE, event, key);
}
