//! Names the likely cause of a failure.
//!
//! A cause either restates what the recording shows, or names something without which the store recovers. If there
//! is neither, the failure has no cause.

use crate::disk::crash_point::WHOLE;
use crate::disk::image::Change;
use crate::disk::timeline::TimedChange;
use crate::engine::expectation::State;
use crate::engine::experiments::Experiments;
use crate::engine::failure::Failure;
use crate::engine::host::{ErrorKind, Fault, Host, Operation};
use crate::engine::session::{Crash, Session};
use crate::engine::violation::Symptom;
use crate::protocol::{EntryId, ORDINARY_BYTES, Part, Request};
use std::collections::BTreeSet;
use std::ops::Range;

/// A cause, and how to fix it.
pub(super) type Diagnosis = (&'static str, &'static str);

const UNDETECTED_CORRUPTION: Diagnosis = (
    "corruption is not detected, or is taken for a torn write",
    "Checksum everything, and refuse to open if synced data is damaged.",
);
const IGNORED_SYNC_ERROR: Diagnosis =
    ("a failed fsync is ignored or retried", "Return the error: no later fsync makes up for it.");
const IGNORED_WRITE_ERROR: Diagnosis =
    ("a failed or short write is ignored", "Check the result of every write, flush and close.");
const MISHANDLED_WRITE_ERROR: Diagnosis =
    ("a failed or short write is ignored, or continued wrongly", IGNORED_WRITE_ERROR.1);
const IGNORED_RENAME_ERROR: Diagnosis =
    ("a failed rename is ignored", "Check the result of every rename and link.");
const UNSAFE_RETRY: Diagnosis = (
    "the store continues after an error, without repairing its files",
    "Undo the failed write, or fail every later request.",
);
const SKIPPED_ENTRIES: Diagnosis = (
    "the entries of a failed write count as stored, so later ones follow them",
    "Return the error, and remove those entries from memory and caches.",
);
const PARTIAL_WRITE: Diagnosis = (
    "recovery does not handle what a failed request leaves",
    "Treat it like a crash in the middle of that request.",
);
const UNSYNCED_LOAD: Diagnosis =
    ("what is loaded after a kill is not synced", "Fsync the files and the folder when the store opens.");
const WRONG_RECOVERY: Diagnosis =
    ("the store does not read back what it wrote", "It fails even after a clean close.");
const HELD_LOCK: Diagnosis = (
    "`open` hangs on a folder that its process has closed",
    "If `close` keeps a lock, release it. A wrapper must close what it wraps.",
);
const DAMAGED_BINARY: Diagnosis =
    ("the store does not read back binary data", "If it is only for text, declare that in its `limits`.");
const DAMAGED_LARGE_VALUE: Diagnosis = (
    "the store accepts a large value, but does not read it back",
    "Check its lengths and buffers, or declare its `limits`.",
);
const BUFFERED_WRITE: Diagnosis =
    ("the data is not yet in the files", "Flush every buffer before `sync` returns.");
const OVERTAKEN_REMOVAL: Diagnosis = (
    "a write overtakes the removal of an older file",
    "Remove the file, and fsync the folder, before the next write.",
);
const INCOMPLETE_UPDATE: Diagnosis = (
    "recovery does not handle an update that is half done",
    "Make the update atomic, or finish or undo it at startup.",
);
const INCOMPLETE_CREATION: Diagnosis = (
    "recovery does not handle a crash during the first `open`",
    "Create each file under another name, fsync it, and rename it.",
);
const INTERRUPTED_RECOVERY: Diagnosis =
    ("a crash during recovery damages the store", "Mark a repair as done only after it is durable.");
const LEFTOVER_DATA: Diagnosis = (
    "recovery leaves the remains of an interrupted write",
    "Remove them, and fsync, before the store writes again.",
);
const UNSYNCED_NAME: Diagnosis =
    ("a creation, rename or removal is not durable", "Fsync the folder before anything depends on it.");
const UNSYNCED_TRUNCATION: Diagnosis =
    ("a truncation is not durable before later writes", "Fsync the file after truncating it.");
const UNSYNCED_SIZE: Diagnosis =
    ("later writes depend on a new size that is not durable", "Fsync the file after extending it.");
const EARLY_RENAME: Diagnosis =
    ("a file is renamed before its data is durable", "Fsync the file before the rename.");
const MISSING_SYNC: Diagnosis =
    ("a write is not fsynced before `sync` returns", "Fsync its file, and wait for the result.");
const REJECTED_TORN_WRITE: Diagnosis = (
    "recovery rejects a write that was torn before its fsync",
    "Any page can be missing. Discard the write, and keep what it replaces.",
);
const ACCEPTED_TORN_WRITE: Diagnosis = (
    "recovery accepts a write that was torn before its fsync",
    "Give each record a checksum and a sequence number.",
);
const UNORDERED_WRITE: Diagnosis =
    ("recovery relies on a write that was not yet fsynced", "Fsync it before any change that depends on it.");
const DISCARDED_SYNCED_DATA: Diagnosis = (
    "recovery discards synced data along with an unsynced write",
    "Discard only what follows the last complete record.",
);
const DAMAGED_SYNCED_DATA: Diagnosis = (
    "a write that is not yet durable replaces synced data",
    "Fsync the new data before overwriting or removing the old.",
);
const LATE_COMPACTION: Diagnosis = (
    "a compaction below the start of the log is not ignored",
    "Ignore it or, if your node never sends one, declare `late_compactions` false.",
);
const DECLARED_LATE_COMPACTION: Diagnosis =
    (LATE_COMPACTION.0, "Return at once, and leave the first index as it is.");
const NO_CLEANUP: Diagnosis = (
    "old files are not deleted",
    "That is harmless if a timer or a limit on their number deletes them later.",
);
const BLOCKED_CLEANUP: Diagnosis = (
    "what a crash has left stops the deletion of old files",
    "Delete incomplete files too, and continue after one that is missing.",
);

/// Returns the likely cause of a failure and its remedy, if the failure or an experiment on it is evidence for one.
pub fn diagnose(host: &mut dyn Host, failure: &Failure, is_shrunk: bool) -> Option<Diagnosis> {
    let Failure { session, crash, violation, .. } = failure;
    // Without shrinking, any of several lost operations may be the one that matters.
    let lost_events =
        BTreeSet::from_iter(crash.loss.keys().map(|position| session.timeline.changes[*position].event));
    let experiments = &mut Experiments { host, failure };
    let (symptom, has_restart) = (violation.symptom, session.restart.is_some());
    // Only the store's message explains these.
    let is_unexplained = symptom == Symptom::WrongOpen
        || symptom == Symptom::RequestFails && (session.fault.is_some() || !has_restart);
    if !is_shrunk && (lost_events.len() > 1 || has_restart) {
        None
    } else if failure.flip.is_some() {
        failure.loses_data().then_some(UNDETECTED_CORRUPTION)
    } else if symptom == Symptom::FilesPileUp {
        Some(if has_restart { BLOCKED_CLEANUP } else { NO_CLEANUP })
    } else if failure.follows_late_compaction() {
        let is_declared = session.history.declared.late_compactions.is_some();
        Some(if is_declared { DECLARED_LATE_COMPACTION } else { LATE_COMPACTION })
    } else if failure.loses_only_loaded_data {
        Some(UNSYNCED_LOAD)
    } else if is_unexplained {
        None
    } else if failure.error_kind() == Some(ErrorKind::Hang) {
        // Each experiment would cost a timeout.
        (failure.needs_no_fault() && violation.is_in_second_open).then_some(HELD_LOCK)
    } else if failure.needs_no_fault() {
        after_close(experiments)
    } else if symptom == Symptom::RequestFails {
        after_restart(experiments)
    } else {
        after_crash(experiments)
    }
}

fn after_close(experiments: &mut Experiments<'_>) -> Option<Diagnosis> {
    let failure = experiments.failure;
    if experiments.needs_binary_data() {
        return Some(DAMAGED_BINARY);
    }
    // A store that refuses to start may have read everything correctly.
    if !failure.loses_data() {
        return None;
    }
    // A large value may only have filled a segment, so it must be the first that is wrong.
    let (loaded, written) = (experiments.loaded()?, failure.expectation.newest());
    let declared = &failure.session.history.declared;
    let snapshot =
        Some(&written.snapshot).filter(|id| declared.keeps(Part::Snapshot) && **id != loaded.snapshot);
    let entry = written.log_after(written.snapshot.index()).iter().find(|entry| !loaded.log.contains(entry));
    let is_large = snapshot.or(entry).is_some_and(|id| EntryId::len(*id) > ORDINARY_BYTES);
    let is_corrupt = matches!(failure.violation.symptom, Symptom::EntryCorrupt | Symptom::SnapshotCorrupt);
    Some(if is_large && is_corrupt { DAMAGED_LARGE_VALUE } else { WRONG_RECOVERY })
}

fn after_crash(experiments: &mut Experiments<'_>) -> Option<Diagnosis> {
    let failure = experiments.failure;
    let Failure { session, crash, violation, .. } = failure;
    // A loss is not to blame if the store fails without it too.
    let lost = first_loss(session, crash).filter(|_| experiments.survives_kill(crash.point) == Some(true));
    let points = if lost.is_none() { experiments.failing_points() } else { None };
    if points.clone().is_some_and(|points| overtakes_removal(session, points)) {
        return Some(OVERTAKEN_REMOVAL);
    }
    if let Some((fault, event)) = session.fault.zip(session.fault_event()) {
        return after_error(failure, fault, event).filter(|_| experiments.survives_kill(event) == Some(true));
    }
    if session.restart.as_ref().zip(lost).is_some_and(|(restart, lost)| lost.event < restart.crash.point) {
        return Some(UNSYNCED_LOAD);
    } else if failure.is_during_creation() {
        return Some(INCOMPLETE_CREATION);
    } else if session.restart.is_some() {
        return after_restart(experiments).or_else(|| Some(after_loss(failure, lost?)));
    } else if let Some(lost) = lost {
        return Some(after_loss(failure, lost));
    }
    let points = points.filter(|_| crash.loss.is_empty())?;
    let is_within_request = session.answered(points.start - 1) == session.answered(points.end);
    let is_loss =
        matches!(violation.symptom, Symptom::EntriesLost | Symptom::VoteLost | Symptom::SnapshotLost);
    match (operation_at(session, points.start - 1), operation_at(session, points.end - 1)) {
        // The answer to `sync` has made the folder wrong, and a later write makes it right.
        (None, Some(Operation { call: "write", .. })) if is_loss => Some(BUFFERED_WRITE),
        _ if !is_within_request => None,
        _ if violation.symptom == Symptom::WrongAfterWrites => Some(LEFTOVER_DATA),
        _ => Some(INCOMPLETE_UPDATE),
    }
}

/// Diagnoses a failure in the store's second life.
fn after_restart(experiments: &mut Experiments<'_>) -> Option<Diagnosis> {
    let Failure { session, crash, violation, .. } = experiments.failure;
    let restart = session.restart.as_ref()?;
    if session.answered(crash.point) == 0 {
        return (violation.symptom != Symptom::RequestFails).then_some(INTERRUPTED_RECOVERY);
    }
    let has_interrupted_write =
        !restart.crash.loss.is_empty() || !restart.session.is_after_response(restart.crash.point);
    (has_interrupted_write && experiments.needs_first_crash(restart)).then_some(LEFTOVER_DATA)
}

/// Diagnoses a failure that follows an injected error in the operation at `event`.
fn after_error(failure: &Failure, fault: Fault, event: usize) -> Option<Diagnosis> {
    let Failure { session, crash, violation, .. } = failure;
    let answered = &session.history.requests[session.answered(event)..session.answered(crash.point)];
    let has_reported_error = session.recording.error.is_some();
    // A store may accept further writes, as long as it reports the error before the next `sync` returns.
    let has_continued = answered.contains(&Request::Sync) || !answered.is_empty() && !has_reported_error;
    let has_renamed =
        session.operations(crash.point).any(|(later, operation)| later > event && operation.call == "rename");
    let has_written = writes_after(session, event, crash);
    let is_full = matches!(fault, Fault::FullDisk(_) | Fault::BriefFullDisk(_));
    Some(match fault {
        _ if !session.recording.retried.is_empty() && (has_written || !answered.is_empty()) => UNSAFE_RETRY,
        Fault::FailedSync(_) if has_continued => IGNORED_SYNC_ERROR,
        Fault::FailedRename(_) if has_continued => IGNORED_RENAME_ERROR,
        _ if is_full && (has_continued || has_renamed) => {
            if has_written {
                MISHANDLED_WRITE_ERROR
            } else {
                IGNORED_WRITE_ERROR
            }
        }
        // An adapter's own retry does not show in the responses.
        Fault::FailedSync(_) if has_written => UNSAFE_RETRY,
        _ if violation.symptom == Symptom::LogGap && has_written => SKIPPED_ENTRIES,
        _ if has_reported_error => PARTIAL_WRITE,
        Fault::FailedSync(_) | Fault::FullDisk(_) | Fault::BriefFullDisk(_) | Fault::FailedRename(_) => {
            return None;
        }
    })
}

/// The operation with this event number, or `None` for a response.
fn operation_at(session: &Session, event: usize) -> Option<&Operation> {
    session
        .operations(event + 1)
        .next_back()
        .filter(|(number, _)| *number == event)
        .map(|(_, operation)| operation)
}

/// Returns true if kills fail from a write until the removal of a file that an earlier request has made obsolete.
fn overtakes_removal(session: &Session, points: Range<usize>) -> bool {
    let (Some(first), Some(last)) =
        (operation_at(session, points.start - 1), operation_at(session, points.end - 1))
    else {
        return false;
    };
    let (earlier, later) = session.history.requests.split_at(session.answered(points.start - 1));
    let is_deletion =
        |request: &Request| matches!(request, Request::Truncate { .. } | Request::Compact { .. });
    let Some(deletion) = earlier.iter().rposition(is_deletion) else { return false };
    // A journal or a temporary file comes and goes within one update.
    let is_older = !session
        .operations(points.end - 1)
        .any(|(event, operation)| session.answered(event) >= deletion && operation.path == last.path);
    matches!((first.call, last.call), ("write" | "rename", "remove"))
        && is_older
        && !later.first().is_some_and(is_deletion)
}

/// Names the declaration that excludes the requests of a failure, if some nodes never make them.
pub(super) fn waiver(failure: &Failure) -> Option<&'static str> {
    let Failure { session, expectation, violation, .. } = failure;
    let declared = &session.history.declared;
    let follows_open = match violation.symptom == Symptom::RequestFails {
        true => session.restart.is_some() || !session.recording.reloaded.is_empty(),
        false => matches!(violation.symptom, Symptom::RejectsWrites | Symptom::WrongAfterWrites),
    };
    if !declared.discards_conflicts && expectation.states.iter().any(State::has_conflict) {
        Some("If no snapshot can conflict with your log, declare that in `limits`.")
    } else if follows_open
        && declared.compacts_after_open.is_none()
        && expectation.relies_on_compaction(declared)
    {
        Some("If your node compacts at every start, declare `compacts_after_open`.")
    } else {
        None
    }
}

/// Returns true if the file of the operation at `event` is written again before the crash.
fn writes_after(session: &Session, event: usize, crash: &Crash) -> bool {
    let mut operations = session.operations(crash.point).skip_while(|(number, _)| *number < event);
    let file = operations.next().and_then(|(_, operation)| operation.inode);
    operations.any(|(_, later)| later.call == "write" && later.inode == file)
}

fn first_loss<'a>(session: &'a Session, crash: &Crash) -> Option<&'a TimedChange> {
    crash.loss.keys().next().map(|position| &session.timeline.changes[*position])
}

/// Returns true if anything was overwritten, truncated, removed or renamed since the last answer to `sync`.
fn replaces_data(session: &Session, point: usize) -> bool {
    let answered = &session.history.requests[..session.answered(point)];
    let last_sync = answered.iter().rposition(|request| *request == Request::Sync);
    let start = last_sync.map_or(session.first_event, |position| session.response_points[position]);
    let synced = session.image(&Crash::kill(start));
    let is_replacement = |change: &Change| match change {
        Change::Names(names) => names.iter().any(|(_, target)| target.is_none()),
        Change::Resize(inode, size) => synced.files.get(inode).is_some_and(|file| *size < file.size),
        Change::Grow(..) => false,
        Change::Data(inode, number, page) => {
            synced.page(*inode, *number).is_some_and(|old| !page.bytes().starts_with(old.bytes()))
        }
    };
    session
        .timeline
        .changes
        .iter()
        .any(|timed| (start..point).contains(&timed.event) && is_replacement(&timed.change))
}

/// Diagnoses a failure that a kill at the same point does not have.
fn after_loss(failure: &Failure, lost: &TimedChange) -> Diagnosis {
    let Failure { session, crash, violation, .. } = failure;
    let requests_since =
        &session.history.requests[session.answered(lost.event)..session.answered(crash.point)];
    let was_promised = requests_since.contains(&Request::Sync);
    let is_renamed = (session.operations(crash.point))
        .any(|(event, later)| event > lost.event && later.call == "rename" && later.inode == lost.file());
    let is_torn = (session.timeline.changes.iter().enumerate())
        .any(|(position, timed)| timed.event == lost.event && crash.loss.get(&position) != Some(&WHOLE));
    match (&lost.change, violation.symptom) {
        (Change::Names(_), _) => UNSYNCED_NAME,
        (Change::Resize(inode, size), _) => {
            let old_size = session.timeline.until(lost.event).size_of(*inode);
            if *size < old_size { UNSYNCED_TRUNCATION } else { UNSYNCED_SIZE }
        }
        _ if is_renamed => EARLY_RENAME,
        _ if was_promised => MISSING_SYNC,
        (_, Symptom::EntriesLost | Symptom::VoteLost | Symptom::SnapshotLost) => {
            if replaces_data(session, crash.point) { DAMAGED_SYNCED_DATA } else { DISCARDED_SYNCED_DATA }
        }
        (_, Symptom::WrongAfterWrites | Symptom::RejectsWrites | Symptom::FilesPileUp) => LEFTOVER_DATA,
        _ if !is_torn => UNORDERED_WRITE,
        (_, Symptom::DoesNotOpen | Symptom::RequestFails | Symptom::WrongOpen) => REJECTED_TORN_WRITE,
        (
            _,
            Symptom::NotAtomic
            | Symptom::LogGap
            | Symptom::DeletedEntriesReturn
            | Symptom::EntryCorrupt
            | Symptom::SnapshotCorrupt
            | Symptom::VoteCorrupt,
        ) => ACCEPTED_TORN_WRITE,
    }
}
