//! FT.TAGVALS: the tags of a field that a key has which the client may see. A shard's part is an array of them.

use alloc::vec::Vec;

use bytes::Bytes;
use reprise_base::resp::{Output, RawReply};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::{LOOKUP, Pace};

use super::INVALID_PART;
use crate::catalog;
use crate::index::{Postings, Stored};
use crate::query::View;

pub(crate) fn tagvals(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let field = catalog::definition(d, args[1])?.field_number(args[2]);
    let field = field.ok_or(CommandError::fixed("SEARCH_ATTR_BAD No such field"))?;
    catalog::query(d, args[1], None, async move |view, _, out, pace| {
        let tags = (view.index.tags(field))
            .ok_or(CommandError::fixed("SEARCH_ATTR_BAD Not a tag field"))?;
        let (mut shown, mut len) = (out.blank(), 0);
        for (tag, id) in tags.iter_from(b"") {
            if is_shown(view, field, &tags.term(id).postings, pace).await {
                shown.bulk(tag);
                len += 1;
            }
            pace.spend_on(4, tag).await;
        }
        match view.scope.is_part {
            true => out.array(len),
            false => out.set(len),
        }
        out.append(shown);
        Ok(())
    })
}

async fn is_shown(view: &View, field: usize, postings: &Postings, pace: &mut Pace) -> bool {
    if view.shows_all() {
        return true;
    }
    for id in postings.iter().map(|it| it.document) {
        let value = view.index.document(id).live_value(field, view.due_before);
        if view.shows(id) && *value != Stored::Missing {
            return true;
        }
        pace.spend(LOOKUP).await;
    }
    false
}

pub(crate) async fn merge(
    parts: Vec<Bytes>,
    mut out: Output,
    mut pace: Pace,
) -> Result<Output, CommandError> {
    let mut tags = Vec::new();
    for part in &parts {
        for tag in RawReply(part).array().ok_or(INVALID_PART)? {
            tags.push((tag.bulk().ok_or(INVALID_PART)?, tags.len()));
            pace.spend(2).await;
        }
    }
    let all = 0..tags.len();
    pace.sort(&mut tags, all, Ord::cmp).await;
    tags.dedup_by_key(|it| it.0);
    out.set(tags.len());
    (pace.reply_each(&mut out, tags.len(), tags.iter(), |out, tag| {
        out.bulk(tag.0)
    }))
    .await;
    Ok(out)
}
