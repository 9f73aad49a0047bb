//! Names the likely cause of a state machine's failure.
//!
//! A cause either restates what the run shows, or names something without which the script passes. If there is
//! neither, the failure has no cause.

use crate::machine::cause::differences_of;
use crate::machine::experiments::{
    Experiments, with_clean_shutdowns, with_kills_between_calls, with_new_replica, with_only_entries,
    with_prompt_persists, without_abandoned_snapshots, without_batches, without_restores,
};
use crate::machine::shrink::reproduce;
use crate::machine::simplify::{renumbered, without_upgrade};
use whitewater_machine::internal::{
    Action, CallKind, Conditions, DEADLOCK_TEXT, Event, EventKind, Failure, Hazard, Hosts, Outcome,
    REFERENCE_NODE, Step, Symptom, differences, is_rejection,
};

/// A shrunk script with this many entries, or with such an index or term, probably needs them.
const MIN_LARGE_NUMBER: u64 = 64;

/// A failure that needs more large values than this does not depend on the size of one.
const MAX_LARGE_VALUES: usize = 3;

/// A likely cause, and a remedy that is empty if the cause implies it. Each fits one line of a report.
pub(super) type Diagnosis = (&'static str, &'static str);

const GLOBAL_VARIABLE: Diagnosis = (
    "state in a global variable leaks from one replica to the next",
    "Reset it when a replica starts, or declare the machine isolated.",
);

const RETRY: Diagnosis =
    ("a retry takes effect again", "If only your applied index changes, leave it out of the compared state.");

/// Names the cause of a failure. `hosts` is `None` if the script was not shrunk, so that it may have several.
pub(super) fn diagnose(
    outcome: &Outcome,
    failure: &Failure,
    hosts: Option<&mut Hosts<'_>>,
) -> Option<Diagnosis> {
    let diagnosis = from_symptom(outcome, failure);
    // A hang may be a loop, a deadlock or a slow call, and each experiment would cost a timeout.
    let is_settled = diagnosis.is_some_and(|diagnosis| diagnosis != RETRY)
        || failure.hazard.is_some()
        || matches!(failure.symptom, Symptom::Hang(_));
    let Some(hosts) = hosts.filter(|_| !is_settled) else { return diagnosis };
    let experiments = &mut Experiments::new(hosts, outcome, failure);
    if diagnosis.is_some() {
        let needs_time = experiments.passes_without(|step| matches!(step.action, Action::Wait { .. }));
        return Some(if needs_time { ("a retry takes effect again after some time", "") } else { RETRY });
    }
    if failure.follows_upgrade
        && (failure.node == REFERENCE_NODE || experiments.passes(&without_upgrade(&outcome.script)))
    {
        return from_upgrade(experiments);
    }
    if let Some(diagnosis) = from_processes(experiments) {
        return Some(diagnosis);
    }
    let (cause, remedy) = [from_crash, from_snapshot_timing, from_surroundings, from_path, from_apply]
        .into_iter()
        .find_map(|diagnose| diagnose(experiments))?;
    Some((cause, scale_hint(experiments).unwrap_or(remedy)))
}

/// The events of the replica that has failed.
fn own_events<'a>(outcome: &'a Outcome, failure: &Failure) -> &'a [Event] {
    let start =
        outcome.events.iter().rposition(|event| event.node != failure.node).map_or(0, |last| last + 1);
    &outcome.events[start..]
}

fn has_event(events: &[Event], is_wanted: fn(&EventKind) -> bool) -> bool {
    events.iter().any(|event| is_wanted(&event.kind))
}

fn is_restore(kind: &EventKind) -> bool {
    matches!(kind, EventKind::Restored { .. })
}

fn is_restart(kind: &EventKind) -> bool {
    matches!(kind, EventKind::Restarted { .. })
}

fn is_error(failure: &Failure) -> bool {
    matches!(failure.symptom, Symptom::Error(_) | Symptom::Exit(_))
}

/// The causes that need no shrinking.
fn from_symptom(outcome: &Outcome, failure: &Failure) -> Option<Diagnosis> {
    let is_reference = failure.node == REFERENCE_NODE && !failure.follows_upgrade;
    Some(match (&failure.symptom, failure.call) {
        (Symptom::Protocol(_), _) => {
            ("the program breaks the protocol", "`whitewater schema machine` describes it.")
        }
        (_, CallKind::Generate) => ("the command generator fails", ""),
        (Symptom::IgnoredStreamError, _) => (
            "an error from the snapshot's sink is dropped",
            "Return the error of every write, flush and close.",
        ),
        (Symptom::Declines(_), _) => {
            ("from some point on, the machine declines every snapshot", "The log then grows without limit.")
        }
        (Symptom::Error(message), _) if message.contains(DEADLOCK_TEXT) => ("a deadlock", ""),
        (Symptom::Hang(_), _) => return None,
        _ if failure.hazard.is_some() => {
            return from_hazard(failure.hazard?, own_events(outcome, failure), failure);
        }
        (Symptom::Retry { .. }, _) => RETRY,
        (Symptom::StaleIndex { .. }, _) => (
            "restore does not update the applied index in memory",
            "Update it there. If only a start needs it, have your test report the index that was loaded then.",
        ),
        (Symptom::AppliedIndex { .. }, _) => ("the stored index is not that of the last applied entry", ""),
        (Symptom::Invariant(_), CallKind::Start) if is_reference => {
            ("a new replica violates the invariant", "")
        }
        (Symptom::Invariant(_), _) if is_reference => ("a command breaks the invariant", ""),
        (_, CallKind::Start) if is_reference => ("a new replica cannot start, or report its state", ""),
        (_, CallKind::Apply) if is_reference => (
            "apply fails on a command, without any restart or snapshot",
            "If your service never logs such a command, do not generate it.",
        ),
        (_, CallKind::Snapshot | CallKind::Persist) => ("a snapshot cannot be written", ""),
        (_, CallKind::Stop) => ("the machine cannot shut down", ""),
        (_, CallKind::Start | CallKind::Apply | CallKind::Restore | CallKind::Lead) => return None,
    })
}

fn from_hazard(hazard: Hazard, events: &[Event], failure: &Failure) -> Option<Diagnosis> {
    Some(match hazard {
        Hazard::Rollback => (
            "the old build cannot use what the new build has stored",
            "Keep the old format until the upgrade is complete.",
        ),
        Hazard::RollingUpgrade if failure.call == CallKind::Restore && failure.is_on_old_build => (
            "the old build misreads the new build's snapshot",
            "Write the old format until a command says that all nodes are upgraded.",
        ),
        // The snapshot or a later entry may be at fault.
        Hazard::RollingUpgrade if has_event(events, is_restore) => return None,
        Hazard::RollingUpgrade => (
            "the builds disagree about an entry of the new leader",
            "Hold such commands back until all nodes are upgraded.",
        ),
        Hazard::PowerFailure => (
            "an fsync is missing, or recovery trusts unsynced data",
            "Sync data before whatever refers to it: a rename, an index or a snapshot.",
        ),
        Hazard::FullDisk if has_event(events, |kind| *kind == EventKind::Halted) => {
            ("a failed write leaves damaged or outdated files", "")
        }
        Hazard::FullDisk => (
            "the replica continues after a failed write",
            "Stop the process, or retry: the other replicas have applied the entry.",
        ),
        Hazard::StreamError if has_event(events, |kind| *kind == EventKind::GaveUpRestore) => (
            "a failed restore leaves a partial state",
            "Replace the state only once the whole snapshot is read, or stop the process.",
        ),
        Hazard::StreamError => ("an error in a snapshot's stream is ignored, or does damage", ""),
        Hazard::Interrupt => ("a shutdown inside a call leaves its work half done", ""),
    })
}

/// Names a size or a number that shrinking could not reduce.
fn scale_hint(experiments: &mut Experiments<'_, '_>) -> Option<&'static str> {
    let script = &experiments.outcome.script;
    let commits = Vec::from_iter(script.steps.iter().filter_map(Step::commit));
    let (count, last) = (commits.len() as u64, commits.last()?);
    let large_values = commits.iter().filter(|commit| commit.has_large_value()).count();
    if count >= MIN_LARGE_NUMBER {
        Some("The shrunk log is still long: look for limits, eviction and chunking.")
    } else if last.index.max(last.term) >= MIN_LARGE_NUMBER
        && experiments.passes(&renumbered(script, true, true))
    {
        Some("It passes with small indexes and terms: look at how they are encoded.")
    } else if large_values > MAX_LARGE_VALUES {
        Some("Many values are large: look for limits and chunking.")
    } else {
        (large_values > 0).then_some("A value is large: look for length fields and fixed buffers.")
    }
}

fn from_upgrade(experiments: &mut Experiments<'_, '_>) -> Option<Diagnosis> {
    let (outcome, failure) = (experiments.outcome, experiments.failure);
    let is_old_snapshot =
        |kind: &EventKind| matches!(kind, EventKind::Restored { is_from_old_build: true, .. });
    Some(if failure.node == REFERENCE_NODE && is_error(failure) {
        ("the new build fails on an old entry", "")
    } else if failure.node == REFERENCE_NODE
        && matches!(&failure.symptom, Symptom::Result { expected, found } if is_rejection(expected) == is_rejection(found))
    {
        (
            "the new build applies an old entry differently",
            "If only the form of the result has changed, select the part that must not.",
        )
    } else if failure.node == REFERENCE_NODE || has_old_builds_values(outcome, failure, experiments.hosts) {
        (
            "the new build applies an old entry differently",
            "Give the changed rule a new command, and keep the old one for old entries.",
        )
    } else if experiments.passes(&with_kills_between_calls(&outcome.script)) {
        ("the new build cannot recover from a crash during the upgrade", "")
    } else if has_event(&outcome.events, is_old_snapshot) {
        ("the new build misreads the old build's snapshot", "")
    } else if outcome.evidence.restarts_with_files > 0 {
        ("the new build misreads the old build's files", "")
    } else {
        return None;
    })
}

/// Returns true if the upgraded replica has exactly the old build's values where it differs from the new
/// reference. It then read the old state correctly, and the builds disagree about the log.
fn has_old_builds_values(outcome: &Outcome, failure: &Failure, hosts: &mut Hosts<'_>) -> bool {
    let Symptom::State { expected, .. } = &failure.symptom else { return false };
    let (traced, _) =
        reproduce(hosts, &outcome.script, Conditions { is_traced: true, ..Conditions::default() });
    let old_state = traced.events.iter().rev().find_map(|event| {
        let is_reached = matches!(event.kind, EventKind::Committed { index, .. } if index <= failure.index);
        event.state.as_ref().filter(|_| event.is_old && is_reached)
    });
    let old_differences = old_state.map(|old_state| differences(expected, old_state, &failure.initial_state));
    old_differences
        .is_some_and(|old| differences_of(failure).iter().all(|difference| old.contains(difference)))
}

/// The causes that depend on which replicas share a process.
fn from_processes(experiments: &mut Experiments<'_, '_>) -> Option<Diagnosis> {
    let (evidence, failure) = (&experiments.outcome.evidence, experiments.failure);
    let starts_with_state = failure.call == CallKind::Start
        && matches!(failure.symptom, Symptom::State { .. })
        && evidence.restarts_with_files == 0;
    if starts_with_state && passes_in_isolation(experiments) {
        Some(GLOBAL_VARIABLE)
    } else if evidence.other_zones > 0
        && experiments.passes_with(Conditions { same_zone: true, ..Conditions::default() })
    {
        Some((
            "the state or a result depends on the local time zone",
            "Use UTC, or put the zone in the command.",
        ))
    } else {
        experiments.passes_without(|step| step.action == Action::OtherTimeZone).then_some((
            "the state or a result differs from one process to the next",
            "Look for a global variable that is set once, such as a salt or a hash seed.",
        ))
    }
}

/// Starting processes is slow, so this experiment is made only if few runs are enough.
fn passes_in_isolation(experiments: &mut Experiments<'_, '_>) -> bool {
    experiments.is_reliable()
        && experiments.passes_with(Conditions { is_isolated: true, ..Conditions::default() })
}

fn from_crash(experiments: &mut Experiments<'_, '_>) -> Option<Diagnosis> {
    let crashed_call = |kind: &EventKind| {
        if let EventKind::Crashed { call, .. } | EventKind::Cut { call: Some(call), .. } = kind {
            Some(*call)
        } else {
            None
        }
    };
    let calls =
        Vec::from_iter(experiments.outcome.events.iter().filter_map(|event| crashed_call(&event.kind)));
    let call = *calls.last()?;
    if !experiments.passes(&with_kills_between_calls(&experiments.outcome.script)) {
        return None;
    }
    Some(if experiments.failure.call == CallKind::Start && is_error(experiments.failure) {
        (
            "a crash leaves files from which the machine cannot start",
            "Write a new file and rename it, or use a transaction.",
        )
    } else if calls.iter().any(|other| *other != call) {
        ("a crash inside one of these calls damages the stored state", "")
    } else if call == CallKind::Restore {
        ("a crash inside restore leaves a partial state", "")
    } else if call == CallKind::Start {
        ("a crash during a start damages the stored state", "")
    } else if matches!(call, CallKind::Snapshot | CallKind::Persist) {
        ("a crash during a snapshot damages the stored state", "")
    } else {
        ("the state and its applied index are not stored atomically", "")
    })
}

/// The causes that depend on what happens between the start of a snapshot and its end.
fn from_snapshot_timing(experiments: &mut Experiments<'_, '_>) -> Option<Diagnosis> {
    let events = &experiments.outcome.events;
    let late =
        events.iter().rposition(|event| matches!(event.kind, EventKind::Persisted { is_late: true, .. }));
    if let Some(late) =
        late.filter(|_| experiments.passes(&with_prompt_persists(&experiments.outcome.script)))
    {
        let begun =
            events[..late].iter().rposition(|event| matches!(event.kind, EventKind::BeganSnapshot { .. }))?;
        let remedy = "Copy the state, including nested values, when the snapshot begins.";
        Some(if !has_event(&events[late..], is_restore) {
            ("a snapshot that is persisted late damages the replica", "")
        } else if has_event(&events[begun..late], is_restore) {
            ("the snapshot changes before it is persisted", remedy)
        } else {
            ("the snapshot changes while later entries are applied", remedy)
        })
    } else {
        experiments
            .passes(&without_abandoned_snapshots(experiments.outcome))
            .then_some(("the machine relies on a snapshot that was never stored", ""))
    }
}

/// The causes that depend on the leadership or the clock.
fn from_surroundings(experiments: &mut Experiments<'_, '_>) -> Option<Diagnosis> {
    if experiments.passes_without(|step| step.action == Action::ChangeLeadership) {
        return Some((
            "the state or a result depends on which node leads",
            "Let a leader change the state only through the log.",
        ));
    }
    // Removing a wait would also change the times in the log. Equal clocks keep those, but split batches.
    let needs_clock = experiments.passes_without(|step| step.action == Action::Sleep)
        || has_event(&experiments.outcome.events, |kind| matches!(kind, EventKind::Waited { .. }))
            && experiments.passes_with(Conditions { same_clock: true, ..Conditions::default() })
            && !experiments.passes(&without_batches(&experiments.outcome.script));
    needs_clock.then_some((
        "the state or a result depends on the local clock",
        "Let the leader put the time in the command.",
    ))
}

/// The causes in the way by which the failing replica has reached its state.
fn from_path(experiments: &mut Experiments<'_, '_>) -> Option<Diagnosis> {
    let (script, failure) = (&experiments.outcome.script, experiments.failure);
    let events = own_events(experiments.outcome, failure);
    let is_own_snapshot = |step: &Step| {
        step.node == failure.node && matches!(step.action, Action::Snapshot | Action::Persist { .. })
    };
    if !has_event(events, is_restart) && experiments.passes_without(is_own_snapshot) {
        let cause = if is_error(failure) {
            "taking a snapshot makes a later call fail"
        } else {
            "taking a snapshot changes the state"
        };
        return Some((cause, ""));
    }
    let last_load = events.iter().rposition(|event| is_restore(&event.kind) || is_restart(&event.kind));
    last_load
        .and_then(|position| {
            from_restore(experiments, &events[position])
                .or_else(|| from_restart(experiments, events, position))
        })
        .or_else(|| {
            experiments.passes(&without_batches(script)).then_some((
                "a batch is not applied like its entries one by one",
                "If you have no code for batches, look for work that outlasts apply.",
            ))
        })
}

fn from_restore(experiments: &mut Experiments<'_, '_>, event: &Event) -> Option<Diagnosis> {
    let EventKind::Restored { source, is_over_state, .. } = event.kind else { return None };
    let script = &experiments.outcome.script;
    let has_failed_in_restore =
        is_error(experiments.failure) && experiments.failure.call == CallKind::Restore;
    if !has_failed_in_restore && !experiments.passes(&without_restores(script)) {
        return None;
    }
    let needs_state = is_over_state
        && with_new_replica(script, event.step, source).is_some_and(|script| experiments.passes(&script));
    Some(match (has_failed_in_restore, needs_state) {
        (true, true) => ("restore fails on a replica that has state", ""),
        (true, false) => ("restore fails on the machine's own snapshot", ""),
        (false, true) => (
            "restore keeps state that the snapshot does not have",
            "A new replica is not affected. Replace everything, including caches.",
        ),
        (false, false) => (
            "a snapshot and a restore do not preserve the state",
            "If what differs is only a cache, leave it out of the compared state.",
        ),
    })
}

fn from_restart(
    experiments: &mut Experiments<'_, '_>,
    events: &[Event],
    position: usize,
) -> Option<Diagnosis> {
    let EventKind::Restarted { is_killed, applied, .. } = events[position].kind else { return None };
    let (outcome, failure) = (experiments.outcome, experiments.failure);
    let has_failed_in_start = is_error(failure) && failure.call == CallKind::Start;
    let is_own_restart = |step: &Step| {
        step.node == failure.node
            && matches!(step.action, Action::Restart { .. } | Action::PowerFailure { .. })
    };
    if outcome.evidence.restarts_with_files == 0
        || !has_failed_in_start && !experiments.passes_without(is_own_restart)
    {
        return None;
    }
    let (before, after) = events.split_at(position);
    let reached_index = |event: &Event| {
        let (EventKind::Applied { last: index, .. } | EventKind::Restored { index, .. }) = event.kind else {
            return None;
        };
        Some(index)
    };
    let reached = before.iter().filter_map(reached_index).max();
    let is_repeated =
        |event: &Event| matches!(event.kind, EventKind::Applied { first, .. } if Some(first) <= reached);
    let (cause, remedy) = if has_failed_in_start {
        ("the machine cannot start from its own files", "")
    } else if after.iter().any(is_repeated) {
        (
            "after a restart, entries are applied twice or wrongly skipped",
            "Store the applied index with the state, and skip the entries up to it.",
        )
    } else if has_event(after, |kind| matches!(kind, EventKind::SkippedRestore { .. })) {
        ("a restart loses state that the latest snapshot covers", "")
    } else if applied > Some(0) {
        ("a restart loses state that the applied index covers", "")
    } else {
        ("a restart does not recover the state from the files", "")
    };
    let needs_kill = is_killed
        && remedy.is_empty()
        && experiments.hosts.new.declarations().closes
        && experiments.passes(&with_clean_shutdowns(&outcome.script));
    Some((cause, if needs_kill { "It needs the kill: it passes with a clean shutdown." } else { remedy }))
}

/// The causes that need no step but applying the log.
fn from_apply(experiments: &mut Experiments<'_, '_>) -> Option<Diagnosis> {
    let (outcome, failure, normal) = (experiments.outcome, experiments.failure, Conditions::default());
    let is_plain =
        |event: &Event| matches!(event.kind, EventKind::Started | EventKind::Applied { count: 1, .. });
    if passes_in_isolation(experiments) {
        return Some(GLOBAL_VARIABLE);
    }
    if failure.node == REFERENCE_NODE
        || !own_events(outcome, failure).iter().all(is_plain)
            && !experiments.fails(&with_only_entries(&outcome.script, failure.node))
    {
        return None;
    }
    Some(if failure.index == 0 && matches!(failure.symptom, Symptom::State { .. }) {
        (
            "new replicas start with different states",
            "If these values are local to a node, leave them out of the compared state.",
        )
    } else if failure.index == 0 {
        return None;
    } else if experiments.passes_with(Conditions { same_node_id: true, ..normal }) {
        ("apply depends on the node's identity", "")
    } else if experiments.passes_with(Conditions { same_seed: true, ..normal }) {
        ("apply depends on map order or random numbers", "")
    } else {
        (
            "apply depends on something outside the log",
            "Look for hash order, random numbers, the real clock and threads.",
        )
    })
}
