//! The end of a migration: its report, the log, and the reply to its caller.

use alloc::format;
use alloc::string::String;

use super::context::{Context, OK};
use super::state::move_reports::Progress;
use crate::cluster::node::NodeId;
use crate::face::{LogLevel, Now};

/// Why a migration ends that an operator has cancelled.
pub(super) const CANCELLED: &str = "it was cancelled";

/// A migration has ended, as far as this node is concerned.
pub(super) fn finish(cx: &mut Context<'_>, now: Now, id: NodeId, result: Result<(), String>) {
    let Some(report) = cx.moves.reports.running(id) else {
        return;
    };
    report.changed_ms = now.unix_ms();
    report.waiting_bytes = 0;
    let (took_ms, caller) = (
        now.unix_ms().saturating_sub(report.created_ms),
        report.caller,
    );
    let (level, text);
    (report.progress, level, text) = match &result {
        Ok(()) => (
            Progress::Succeeded,
            LogLevel::Notice,
            format!("has succeeded after {took_ms} ms"),
        ),
        Err(why) if why == CANCELLED => (
            Progress::Cancelled,
            LogLevel::Notice,
            "was cancelled".into(),
        ),
        Err(why) => (
            Progress::Failed,
            LogLevel::Warning,
            format!("has failed: {}", crate::resp::user_error(why)),
        ),
    };
    report.error = result.clone().err().unwrap_or_default();
    cx.moves.orders.on_end(id, result.is_ok());
    cx.log(level, format!("Migration {id} {text}"));
    if let Some(caller) = caller {
        cx.answer(
            caller,
            result.as_ref().map_or_else(|why| Err(&why[..]), |()| OK),
        );
    }
    let most = cx.config.cluster_slot_migration_log_max_len.max(1);
    cx.moves.reports.on_end(id, most);
}
