//! HIMPORT: writes hashes whose field names the connection has sent once, as in Redis 8.10. They are ordinary hashes, which
//! share common names anyway.

use core::mem;

use crate::client::fieldsets::Fieldset;
use crate::config::NotifyEvents;
use crate::data::collection;
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::data::limits::hash_limits;
use crate::executor::server_state::Server;
use crate::snapshot::dump;
use crate::value::hash::Hash;

/// `HIMPORT PREPARE fieldset field [field …]`. <https://redis.io/commands/himport-prepare/>
pub(crate) fn prepare(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    if !s.session.fieldsets.prepare(args[2], &args[3..]) {
        return Err(CommandError::fixed("ERR duplicate field name in fieldset"));
    }
    s.session.out.ok();
    Ok(())
}

/// `HIMPORT SET key fieldset value [value …]`. <https://redis.io/commands/himport-set/>
pub(crate) fn set(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let fieldsets = mem::take(&mut s.session.fieldsets);
    let outcome = write(
        &mut s.state.data(s.session, s.now, None),
        args,
        fieldsets.get(args[3]),
    );
    s.session.fieldsets = fieldsets;
    outcome
}

fn write(d: &mut Data<'_>, args: &[&[u8]], fieldset: Option<&Fieldset>) -> Outcome {
    let (key, values) = (d.key(args[2]), &args[4..]);
    collection::find::<Hash>(d, key)?;
    let fieldset = fieldset.ok_or(CommandError::fixed("ERR no such fieldset"))?;
    if fieldset.len() != values.len() {
        return Err(CommandError::fixed(
            "ERR value count does not match fieldset field count",
        ));
    }
    // The names are not in the request, so they may be far more than that.
    d.check_growth(fieldset.iter().map(|(field, _)| field.len()).sum())?;
    let (limits, mut hash) = (hash_limits(d.config, &d.keyspace.store), Hash::new());
    hash.make_room_for(values.len(), 0, &limits);
    for (field, at) in fieldset {
        hash.set(field, values[*at], &limits);
    }
    collection::put(d, key, hash);
    let keyspace = &mut *d.keyspace;
    let (chosen, fields) = (
        d.config.notify_keyspace_events,
        &mut fieldset.iter().map(|(field, _)| &field[..]),
    );
    (keyspace.events).note_fields(
        chosen,
        (d.db, key.bytes),
        (NotifyEvents::HASH, "hset"),
        fields,
    );
    keyspace.effects.nothing();
    if let Some((_, entry)) =
        (keyspace.store.find_entry(d.db, key)).filter(|_| keyspace.effects.are_read())
    {
        let payload = dump::payload(entry, d.config);
        (keyspace.effects).instead(d.db, &[b"RESTORE", key.bytes, b"0", &payload, b"REPLACE"]);
    }
    d.out.ok();
    Ok(())
}

/// `HIMPORT DISCARD fieldset`. <https://redis.io/commands/himport-discard/>
pub(crate) fn discard(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let count = s.session.fieldsets.discard(args[2]);
    s.session.out.int(count.into());
    Ok(())
}

/// `HIMPORT DISCARDALL`. <https://redis.io/commands/himport-discardall/>
pub(crate) fn discard_all(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let count = s.session.fieldsets.discard_all();
    s.session.out.int(count as i64);
    Ok(())
}

/// `HIMPORT HELP`.
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    const LINES: &[&str] = &[
        "PREPARE <fieldset> <field> [<field> ...]",
        "    Give a list of fields a name, for this connection.",
        "SET <key> <fieldset> <value> [<value> ...]",
        "    Replace a hash by these values for these fields.",
        "DISCARD <fieldset>",
        "    Forget a list of fields.",
        "DISCARDALL",
        "    Forget all of them.",
    ];
    write_help(&mut s.session.out, "HIMPORT", LINES);
    Ok(())
}
