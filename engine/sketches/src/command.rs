//! The arguments, lookups and replies that the commands of several sketches have.

use alloc::format;

use reprise_base::data_type::ShowElement;
use reprise_base::resp::Output;
use reprise_keyspace::data::collection::{Reading, of, read};
use reprise_keyspace::data::context::{Data, Overdue};
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::store::Collection;
use reprise_value::number::parse_i64;

/// An integer that is not negative.
pub(crate) fn natural(word: &[u8]) -> Option<u64> {
    u64::try_from(parse_i64(word)?).ok()
}

/// Whether the command comes from our primary or from a file. Then our directives have no say in whether it is valid.
#[inline]
pub(crate) fn was_accepted(d: &Data<'_>) -> bool {
    d.overdue == Overdue::Keep
}

/// The sketch at the command's first key, and the reply.
#[inline]
pub(crate) fn existing<'d, C: Collection>(
    d: &'d mut Data<'_>,
    key: &[u8],
    missing: CommandError,
) -> Result<(&'d C, &'d mut Output), CommandError> {
    let Reading { value, out, .. } = read(d, key)?;
    Ok((value.ok_or(missing)?, out))
}

/// The sketch at any key. The lookup is not counted: this is for the checks before a merge.
pub(crate) fn inspect<'d, C: Collection>(
    d: &'d mut Data<'_>,
    key: &[u8],
) -> Result<Option<&'d C>, CommandError> {
    let place = d.lookup_no_stats(d.key(key));
    place.map(|place| of(d.value(place))).transpose()
}

/// Figures with their names, as the commands `….INFO` reply them.
pub(crate) type Figures<const N: usize> = [(&'static str, u64); N];

/// The pairs of a map whose header is written.
pub(crate) fn reply_figures(out: &mut Output, figures: &[(&str, u64)]) {
    for (name, figure) in figures {
        out.simple(name);
        out.int(*figure as i64);
    }
}

/// A sketch has no elements to show, so its preview has its figures.
pub(crate) fn show_figures(figures: &[(&str, u64)], most: usize, show: &mut ShowElement<'_>) {
    for (name, figure) in figures.iter().take(most) {
        show(name.as_bytes(), Some(format!("{figure}").as_bytes()));
    }
}
