//! Commands that read the paths that they name.

use reprise_base::resp::Output;
use reprise_keyspace::data::collection::{Reading, read};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::Outcome;
use reprise_keyspace::data::long;
use reprise_keyspace::data::pace::{Pace, at_once};

use crate::fields::{Fields, Text};
use crate::path_hash::PathHash;
use crate::words::{self, Words};

/// `PHGET key path field [field …]`.
pub(crate) fn phget(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    get(d, args[1], &[(args[2], &args[3..])])
}

/// `PHMGET key path FIELDS count field [field …] [path FIELDS …]`.
pub(crate) fn phmget(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    get(d, args[1], &words::groups(&args[2..], 1)?)
}

fn get(d: &mut Data<'_>, key: &[u8], groups: &[(&[u8], Words<'_>)]) -> Outcome {
    let mut allowance = d.allowance_to_reply();
    let Reading { value, out, .. } = read::<PathHash>(d, key)?;
    let start = out.position();
    out.array(groups.iter().map(|(_, names)| names.len()).sum());
    for (path, names) in groups {
        let fields = value.and_then(|value| value.get(path));
        for name in *names {
            // A field may be named any number of times.
            let bytes = reply_value(out, fields, name);
            (allowance.grow_by(bytes)).inspect_err(|_| out.truncate(start))?;
        }
    }
    Ok(())
}

/// Replies the value of a field, or null; returns its length.
pub(crate) fn reply_value(out: &mut Output, fields: Option<&Fields>, name: &[u8]) -> usize {
    let Some(value) = fields.and_then(|fields| fields.get(name)) else {
        out.null();
        return 0;
    };
    out.bulk(&value);
    value.len()
}

/// `PHGETALL key path`.
pub(crate) fn phgetall(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<PathHash>(d, args[1])?;
    match value.and_then(|value| value.get(args[2])) {
        None => out.map(0),
        Some(fields) if fields.is_packed() => at_once(reply_all(out, fields, &mut Pace::endless())),
        Some(_) => {
            let path = Text::from(args[2]);
            return long::reply_from(d, args[1], async move |value: &PathHash, out, pace| {
                reply_all(out, value.get(&path).expect("it was found"), pace).await;
            });
        }
    }
    Ok(())
}

/// Replies a map of fields and values.
pub(crate) async fn reply_all(out: &mut Output, fields: &Fields, pace: &mut Pace) {
    out.map(fields.len());
    let pairs = pace.reply_each(out, fields.len(), fields.iter(), |out, (name, value)| {
        out.bulk(&name);
        out.bulk(&value);
    });
    pairs.await;
}

/// `PHPATHEXISTS key path`.
pub(crate) fn phpathexists(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<PathHash>(d, args[1])?;
    out.int(
        value
            .is_some_and(|value| value.get(args[2]).is_some())
            .into(),
    );
    Ok(())
}
