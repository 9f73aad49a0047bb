//! Names the likely cause of a shrunk failure, from what its crash lost.

use crate::disk::Model;
use crate::disk::image::Change;
use crate::disk::timeline::TimedChange;
use crate::engine::expectation::State;
use crate::engine::failure::Failure;
use crate::engine::host::Fault;
use crate::engine::session::{Crash, Session};
use crate::engine::violation::Symptom;
use crate::protocol::{ORDINARY_BYTES, Request};

/// A cause, and how to fix it.
type Diagnosis = (&'static str, &'static str);

const UNDETECTED_CORRUPTION: Diagnosis = (
    "corruption is not detected, or is taken for a torn write",
    "Checksum everything, and refuse to open if synced data is damaged.",
);
const IGNORED_SYNC_ERROR: Diagnosis =
    ("a failed fsync is ignored or retried", "Return the error: no later fsync makes up for it.");
const IGNORED_WRITE_ERROR: Diagnosis =
    ("a failed or short write is ignored", "Check the result of every write, flush and close.");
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
    "recovery does not handle what a failed write leaves",
    "Treat it like a crash in the middle of that write.",
);
const UNSYNCED_LOAD: Diagnosis =
    ("what is loaded after a kill is not synced", "Fsync the files and the folder when the store opens.");
const WRONG_RECOVERY: Diagnosis =
    ("the store does not read back what it wrote", "It fails even after a clean close.");
const HELD_LOCK: Diagnosis = (
    "`close` keeps a lock for which the next `open` waits",
    "Close every file. A wrapper must close the store that it wraps.",
);
const DAMAGED_BINARY: Diagnosis =
    ("the store does not read back binary data", "If it is only for text, declare that in its `limits`.");
const DAMAGED_LARGE_VALUE: Diagnosis = (
    "the store accepts a large value, but does not read it back",
    "Check its lengths and buffers, or declare its `limits`.",
);
const BUFFERED_WRITE: Diagnosis =
    ("the data is not yet in the files", "Flush every buffer before `sync` returns.");
const INCOMPLETE_UPDATE: Diagnosis = (
    "recovery does not handle an update that is half done",
    "Make the update atomic, or finish or undo it at startup.",
);
const INCOMPLETE_CREATION: Diagnosis = (
    "a crash during creation leaves an invalid file",
    "Create it under another name, fsync it, and rename it.",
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
const DAMAGED_SYNCED_DATA: Diagnosis = (
    "a write that is not yet durable replaces synced data",
    "Fsync the new data before overwriting or removing the old.",
);
const LATE_COMPACTION: Diagnosis = (
    "a compaction below the start of the log is not ignored",
    "Declare `late_compactions` as true if your node sends one, or else as false.",
);
const DECLARED_LATE_COMPACTION: Diagnosis =
    (LATE_COMPACTION.0, "Return at once, and leave the first index as it is.");
const NO_CLEANUP: Diagnosis = (
    "old snapshots or segments are not deleted",
    "That is harmless if a timer or a limit on their number deletes them later.",
);
const BLOCKED_CLEANUP: Diagnosis = (
    "what a crash has left stops the deletion of old files",
    "Delete incomplete files too, and continue after one that is missing.",
);

/// Returns `None` if the failure needs no fault, so that only the store's message explains it.
pub(super) fn diagnose(failure: &Failure) -> Option<Diagnosis> {
    let Failure { session, crash, violation, .. } = failure;
    let has_continued = |event| session.answered(crash.point) > session.answered(event);
    let renames_after = |event| {
        session.operations(crash.point).any(|(later, operation)| later > event && operation.call == "rename")
    };
    let hangs_in_open = violation.facts.first().is_some_and(|fact| fact.contains("open hangs"));
    Some(match (session.fault.zip(session.fault_event()), &session.restart) {
        _ if failure.flip.is_some() => UNDETECTED_CORRUPTION,
        (_, None) if violation.symptom == Symptom::FilesPileUp => NO_CLEANUP,
        (_, Some(_)) if violation.symptom == Symptom::FilesPileUp => BLOCKED_CLEANUP,
        _ if failure.follows_late_compaction() && failure.is_warning() => LATE_COMPACTION,
        _ if failure.follows_late_compaction() => DECLARED_LATE_COMPACTION,
        _ if failure.loses_only_loaded_data => UNSYNCED_LOAD,
        (Some(_), _) | (None, None) if violation.symptom == Symptom::RequestFails => return None,
        (None, _) if violation.symptom == Symptom::WrongOpen => return None,
        _ if failure.needs_no_fault() && hangs_in_open => HELD_LOCK,
        _ if failure.needs_no_fault() && failure.script.binary => DAMAGED_BINARY,
        _ if failure.needs_no_fault() && session.history.largest_value() > ORDINARY_BYTES => {
            DAMAGED_LARGE_VALUE
        }
        _ if failure.needs_no_fault() => WRONG_RECOVERY,
        (Some(_), _) if !session.recording.retried.is_empty() => UNSAFE_RETRY,
        (Some((Fault::FailedSync(_), event)), _) if has_continued(event) => IGNORED_SYNC_ERROR,
        (Some((Fault::FullDisk(_) | Fault::BriefFullDisk(_), event)), _)
            if has_continued(event) || renames_after(event) =>
        {
            IGNORED_WRITE_ERROR
        }
        (Some((Fault::FailedRename(_), event)), _) if has_continued(event) => IGNORED_RENAME_ERROR,
        // An adapter's own retry does not show in the responses.
        (Some((Fault::FailedSync(_), event)), _) if writes_after(session, event, crash) => UNSAFE_RETRY,
        (Some((_, event)), _)
            if violation.symptom == Symptom::LogGap && writes_after(session, event, crash) =>
        {
            SKIPPED_ENTRIES
        }
        (Some(_), _) => PARTIAL_WRITE,
        (None, Some(restart))
            if first_loss(session, crash).is_some_and(|lost| lost.event < restart.crash.point) =>
        {
            UNSYNCED_LOAD
        }
        (None, _) if failure.is_during_creation() => INCOMPLETE_CREATION,
        (None, Some(_)) if session.answered(crash.point) == 0 => INTERRUPTED_RECOVERY,
        (None, Some(restart)) if restart.crash.model != Model::Kill => LEFTOVER_DATA,
        (None, Some(_)) if crash.loss.is_empty() => LEFTOVER_DATA,
        (None, _) => match first_loss(session, crash) {
            Some(lost) => diagnose_loss(failure, lost),
            None if violation.symptom == Symptom::WrongAfterWrites => LEFTOVER_DATA,
            None if session.is_after_response(crash.point) && violation.error.is_none() => BUFFERED_WRITE,
            None => INCOMPLETE_UPDATE,
        },
    })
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

fn diagnose_loss(failure: &Failure, lost: &TimedChange) -> Diagnosis {
    let Failure { session, crash, violation, .. } = failure;
    let requests_since =
        &session.history.requests[session.answered(lost.event)..session.answered(crash.point)];
    let was_promised = requests_since.contains(&Request::Sync);
    let is_renamed = (session.operations(crash.point))
        .any(|(event, later)| event > lost.event && later.call == "rename" && later.inode == lost.file());
    match (&lost.change, violation.symptom) {
        (Change::Names(_), _) => UNSYNCED_NAME,
        (Change::Resize(inode, size), _) => {
            let old_size = session.timeline.until(lost.event).size_of(*inode);
            if *size < old_size { UNSYNCED_TRUNCATION } else { UNSYNCED_SIZE }
        }
        _ if is_renamed => EARLY_RENAME,
        _ if was_promised => MISSING_SYNC,
        (_, Symptom::WrongAfterWrites | Symptom::RejectsWrites | Symptom::FilesPileUp) => LEFTOVER_DATA,
        (_, Symptom::DoesNotOpen | Symptom::RequestFails | Symptom::WrongOpen) => REJECTED_TORN_WRITE,
        (_, Symptom::EntriesLost | Symptom::VoteLost | Symptom::SnapshotLost) => DAMAGED_SYNCED_DATA,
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
