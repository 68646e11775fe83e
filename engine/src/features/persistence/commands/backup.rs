//! BACKUP, as in Redis 8.10. It is about the process that is asked. <https://redis.io/commands/backup/>

use alloc::format;

use crate::client::{Pending, Until, alert};
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::executor::server_state::Server;
use crate::persistence::BackupOrder;

/// Replies when the disk has done its part; in a transaction at once, and then only BACKUP STATUS tells of a failure.
fn order(s: &mut Server<'_>, order: BackupOrder) -> Outcome {
    let may_wait = !s.session.is(alert::MULTI | alert::TRUSTED);
    if may_wait && s.state.persistence.backup_is_busy() {
        s.state.sessions.postpone(s.session, Until::StateChanges);
        return Ok(());
    }
    (s.state
        .persistence
        .order_backup(order, may_wait.then_some(s.session.conn)))
    .map_err(|why| CommandError::text(format!("ERR {why}")))?;
    match may_wait {
        true => s.session.begin_pending(Pending::Backup),
        false => s.session.out.ok(),
    }
    Ok(())
}

/// `BACKUP START`.
pub(crate) fn start(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    order(s, BackupOrder::Start)
}

/// `BACKUP SEAL`.
pub(crate) fn seal(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    order(s, BackupOrder::Seal)
}

/// `BACKUP ABORT`.
pub(crate) fn abort(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    order(s, BackupOrder::Abort)
}

/// `BACKUP CLEANUP`.
pub(crate) fn cleanup(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    order(s, BackupOrder::Cleanup)
}

/// `BACKUP STATUS`.
pub(crate) fn status(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let (status, out) = (s.state.persistence.backup_status(), &mut s.session.out);
    out.map(4);
    for text in ["state", status.state, "error", status.error] {
        out.bulk(text.as_bytes());
    }
    for (name, time_s) in [("start_time", status.start_s), ("end_time", status.end_s)] {
        out.bulk(name.as_bytes());
        out.int(time_s as i64);
    }
    Ok(())
}

/// `BACKUP LIST`.
pub(crate) fn list(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let (paths, out) = (
        s.state.persistence.backup_status().paths,
        &mut s.session.out,
    );
    out.array(paths.len());
    paths.iter().for_each(|path| out.bulk(path.as_bytes()));
    Ok(())
}

/// `BACKUP HELP`.
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    const LINES: &[&str] = &[
        "START",
        "    Write a snapshot to backupdirname, and then the writes that follow it.",
        "SEAL",
        "    End the backup here, and make it durable.",
        "LIST",
        "    List its files that are complete.",
        "STATUS",
        "    Show its state, and why it has failed.",
        "ABORT",
        "    Give it up before it is sealed.",
        "CLEANUP",
        "    Delete its files.",
    ];
    write_help(&mut s.session.out, "BACKUP", LINES);
    Ok(())
}
