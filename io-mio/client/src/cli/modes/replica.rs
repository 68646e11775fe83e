//! `--replica`, and SYNC or PSYNC as a command: prints what a server sends to its replicas.

use super::snapshot::{self, Extent, Transfer};
use crate::cli::failure::Result;
use crate::cli::format;
use crate::cli::interrupt::{CHECK_PERIOD, Interrupt};
use crate::cli::output::{self, warn};
use crate::connection::Connection;
use crate::target::Target;

/// Asks for an empty snapshot if the server can make one, and prints commands for ever.
pub(crate) fn run(target: &Target) -> Result {
    let mut connection = Connection::session(target)?;
    snapshot::configure(&mut connection, "capa", "eof")?;
    snapshot::configure(&mut connection, "rdb-filter-only", "")?;
    follow(&mut connection, &["SYNC"], &Interrupt::default())
}

/// Sends the command, discards the snapshot, and prints each command that follows as a line of CSV.
pub(crate) fn follow(
    connection: &mut Connection,
    sync: &[impl AsRef<[u8]>],
    interrupt: &Interrupt,
) -> Result {
    let mut waits_for_ack = discard_snapshot(Transfer::request(connection, sync, interrupt)?)?;
    loop {
        interrupt.check()?;
        // A server ignores an acknowledgement that comes before it has noticed the end of the transfer.
        if waits_for_ack {
            connection.send(&["REPLCONF", "ACK", "0"]);
        }
        if let Some(command) = connection.receive_within(CHECK_PERIOD)? {
            waits_for_ack = false;
            output::print(format::csv_line(&command))?;
        }
    }
}

/// Returns whether the server now waits for an acknowledgement.
fn discard_snapshot(mut transfer: Transfer<'_>) -> Result<bool> {
    const LOGGING: &str = "Logging commands from master.";
    let Some(extent) = transfer.begin()? else {
        warn(format!(
            "Partial resync with master...\nPartial resync done. {LOGGING}"
        ));
        return Ok(false);
    };
    let what = match extent {
        Extent::Length(length) => format!("{length} bytes of bulk transfer"),
        Extent::Mark(_) => "bytes of bulk transfer until EOF marker".into(),
    };
    warn(format!("Full resync with master, discarding {what}..."));
    let length = transfer.copy(&extent, |_| Ok(()))?;
    match extent {
        Extent::Length(_) => warn(format!("Full resync done. {LOGGING}")),
        Extent::Mark(_) => warn(format!("Full resync done after {length} bytes. {LOGGING}")),
    }
    Ok(matches!(extent, Extent::Mark(_)))
}
