//! Names the likely cause of a state machine's failure.
//!
//! In a shrunk script every step is needed, so the most unusual one points at the bug. If all steps are
//! ordinary, experiments remove the remaining differences between replicas one at a time.

use crate::machine::cause::differences_of;
use crate::machine::shrink::{affordable_runs, reproduce, vary};
use whitewater_machine::internal::{
    CallKind, Conditions, DEADLOCK_TEXT, EventKind, Failure, Hazard, Hosts, Outcome, REFERENCE_NODE, Step,
    Symptom, differences, is_rejection, run,
};

/// An experiment has as many runs as it takes to see this many failures under normal conditions. It is
/// then unlikely to pass by chance.
const BASELINE_FAILURES: u32 = 10;

/// A failure that needs more runs than this is too rare for experiments.
const MAX_EXPERIMENT_RUNS: u32 = 400;

/// The runs of an experiment that starts processes, which is slow.
const PROCESS_EXPERIMENT_RUNS: u32 = 4;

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

/// Names the cause of a failure. `hosts` is `None` if the script was not shrunk, so that its steps prove
/// nothing.
pub(super) fn diagnose(
    outcome: &Outcome,
    failure: &Failure,
    hosts: Option<&mut Hosts<'_>>,
) -> Option<Diagnosis> {
    if let Some(diagnosis) = from_symptom(outcome, failure) {
        return Some(diagnosis);
    }
    let hosts = hosts?;
    if failure.follows_upgrade {
        return Some(from_upgrade(outcome, failure, hosts));
    }
    if let Some(diagnosis) = from_processes(outcome, failure, hosts) {
        return Some(diagnosis);
    }
    let (cause, remedy) = from_crash(outcome, failure)
        .or_else(|| from_steps(outcome, failure))
        .unwrap_or_else(|| from_experiments(outcome, failure, hosts));
    Some((cause, scale_hint(outcome).unwrap_or(remedy)))
}

fn has_event(outcome: &Outcome, is_wanted: fn(&EventKind) -> bool) -> bool {
    outcome.events.iter().any(|event| is_wanted(&event.kind))
}

/// The causes that need no shrinking.
fn from_symptom(outcome: &Outcome, failure: &Failure) -> Option<Diagnosis> {
    let is_reference = failure.node == REFERENCE_NODE && !failure.follows_upgrade;
    let has_waited = has_event(outcome, |kind| matches!(kind, EventKind::Waited { .. }));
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
            ("a command leads to a state that cannot be saved", "The log then grows without limit.")
        }
        (Symptom::Error(message), _) if message.contains(DEADLOCK_TEXT) => ("a deadlock", ""),
        (Symptom::Hang(_), _) => ("an endless loop or a deadlock", ""),
        _ if failure.hazard.is_some() => {
            return failure.hazard.map(|hazard| from_hazard(hazard, outcome, failure));
        }
        (Symptom::Retry { .. }, _) if has_waited => ("a retry takes effect again after some time", ""),
        (Symptom::Retry { .. }, _) => (
            "a retry takes effect again",
            "If only your applied index changes, leave it out of the compared state.",
        ),
        (Symptom::AppliedIndex { .. }, _) => ("the stored index is not that of the last applied entry", ""),
        (Symptom::Invariant(_), CallKind::Start) if is_reference => {
            ("a new replica violates the invariant", "")
        }
        (Symptom::Invariant(_), _) if is_reference => ("a command breaks the invariant", ""),
        (_, CallKind::Start) if is_reference => ("a new replica cannot start, or report its state", ""),
        (_, CallKind::Apply) if is_reference => (
            "apply fails on a command, which would stop every replica",
            "If your service never logs such a command, do not generate it.",
        ),
        (_, CallKind::Snapshot | CallKind::Persist) => ("a snapshot cannot be written", ""),
        (_, CallKind::Stop) => ("the machine cannot shut down", ""),
        (_, CallKind::Start | CallKind::Apply | CallKind::Restore | CallKind::Lead) => return None,
    })
}

fn from_hazard(hazard: Hazard, outcome: &Outcome, failure: &Failure) -> Diagnosis {
    match hazard {
        Hazard::Rollback => (
            "the old build cannot use what the new build has stored",
            "Keep the old format until the upgrade is complete.",
        ),
        Hazard::RollingUpgrade if failure.call == CallKind::Restore && failure.is_on_old_build => (
            "the old build misreads the new build's snapshot",
            "Write the old format until a command says that all nodes are upgraded.",
        ),
        Hazard::RollingUpgrade => (
            "the builds disagree about an entry of the new leader",
            "Hold such commands back until all nodes are upgraded.",
        ),
        Hazard::PowerFailure => (
            "an fsync is missing, or recovery trusts unsynced data",
            "Sync data before whatever refers to it: a rename, an index or a snapshot.",
        ),
        Hazard::FullDisk if has_event(outcome, |kind| *kind == EventKind::Halted) => {
            ("a failed write leaves damaged or outdated files", "")
        }
        Hazard::FullDisk => (
            "the replica continues after a failed write",
            "Stop the process, or retry: the other replicas have applied the entry.",
        ),
        Hazard::StreamError if has_event(outcome, |kind| *kind == EventKind::GaveUpRestore) => (
            "a failed restore leaves a partial state",
            "Replace the state only once the whole snapshot is read, or stop the process.",
        ),
        Hazard::StreamError => ("an error in a snapshot's stream is ignored, or does damage", ""),
        Hazard::Interrupt => ("a shutdown inside a call leaves its work half done", ""),
    }
}

/// Names a size or a number that shrinking could not reduce.
fn scale_hint(outcome: &Outcome) -> Option<&'static str> {
    let commits = Vec::from_iter(outcome.script.steps.iter().filter_map(Step::commit));
    let (count, last) = (commits.len() as u64, commits.last()?);
    let large_values = commits.iter().filter(|commit| commit.has_large_value()).count();
    if count >= MIN_LARGE_NUMBER {
        Some("It needs a long log: look for limits, eviction and chunking.")
    } else if last.index >= MIN_LARGE_NUMBER || last.term >= MIN_LARGE_NUMBER {
        Some("It passes with small indexes and terms: look at how they are encoded.")
    } else if large_values > MAX_LARGE_VALUES {
        Some("It needs many distinct or large values: look for limits and chunking.")
    } else {
        (large_values > 0).then_some("A value is large: look for length fields and fixed buffers.")
    }
}

fn from_upgrade(outcome: &Outcome, failure: &Failure, hosts: &mut Hosts<'_>) -> Diagnosis {
    let is_error = matches!(failure.symptom, Symptom::Error(_) | Symptom::Exit(_));
    if failure.node == REFERENCE_NODE && is_error {
        ("the new build fails on an old entry", "")
    } else if failure.node == REFERENCE_NODE
        && matches!(&failure.symptom, Symptom::Result { expected, found } if is_rejection(expected) == is_rejection(found))
    {
        (
            "the new build applies an old entry differently",
            "If only the form of the result has changed, select the part that must not.",
        )
    } else if failure.node == REFERENCE_NODE || has_old_builds_values(outcome, failure, hosts) {
        (
            "the new build applies an old entry differently",
            "Give the changed rule a new command, and keep the old one for old entries.",
        )
    } else if has_event(outcome, |kind| matches!(kind, EventKind::Crashed { .. })) {
        ("the new build cannot recover from a crash during the upgrade", "")
    } else if has_event(outcome, |kind| matches!(kind, EventKind::Restored { is_from_old_build: true, .. })) {
        ("the new build misreads the old build's snapshot", "")
    } else {
        ("the new build misreads the old build's files", "")
    }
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
fn from_processes(outcome: &Outcome, failure: &Failure, hosts: &mut Hosts<'_>) -> Option<Diagnosis> {
    let mut passes = |conditions| {
        (0..PROCESS_EXPERIMENT_RUNS)
            .all(|attempt| run(hosts, vary(&outcome.script, attempt), conditions).failure().is_none())
    };
    let starts_with_state = failure.call == CallKind::Start
        && matches!(failure.symptom, Symptom::State { .. })
        && outcome.evidence.restarts_with_files == 0;
    if starts_with_state && passes(Conditions { is_isolated: true, ..Conditions::default() }) {
        Some(GLOBAL_VARIABLE)
    } else if outcome.evidence.other_processes == 0 {
        None
    } else if outcome.evidence.other_zones > 0
        && passes(Conditions { same_zone: true, ..Conditions::default() })
    {
        Some((
            "the state or a result depends on the local time zone",
            "Use UTC, or put the zone in the command.",
        ))
    } else {
        Some((
            "the state or a result differs from one process to the next",
            "Look for a global variable that is set once, such as a salt or a hash seed.",
        ))
    }
}

fn from_crash(outcome: &Outcome, failure: &Failure) -> Option<Diagnosis> {
    let crashed_call = |kind: &EventKind| {
        if let EventKind::Crashed { call, .. } | EventKind::Cut { call: Some(call), .. } = kind {
            Some(*call)
        } else {
            None
        }
    };
    let call = outcome.events.iter().rev().find_map(|event| crashed_call(&event.kind))?;
    let cannot_start =
        failure.call == CallKind::Start && matches!(failure.symptom, Symptom::Error(_) | Symptom::Exit(_));
    Some(if cannot_start {
        (
            "a crash leaves files from which the machine cannot start",
            "Write a new file and rename it, or use a transaction.",
        )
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

fn from_steps(outcome: &Outcome, failure: &Failure) -> Option<Diagnosis> {
    let has = |is_wanted| has_event(outcome, is_wanted);
    let has_restarted = has(|kind| matches!(kind, EventKind::Restarted { .. }));
    let is_error = matches!(failure.symptom, Symptom::Error(_) | Symptom::Exit(_));
    let has_restored_over_state = has(|kind| matches!(kind, EventKind::Restored { is_over_state: true, .. }));
    Some(if has(|kind| matches!(kind, EventKind::Persisted { is_late: true, .. })) {
        (
            "the snapshot changes while later entries are applied",
            "Copy the state, including nested values, when the snapshot begins.",
        )
    } else if has(|kind| *kind == EventKind::AbandonedSnapshot) {
        ("a snapshot relies on an earlier one that was never stored", "")
    } else if has(|kind| matches!(kind, EventKind::ChangedLeadership { .. })) {
        (
            "the state or a result depends on which node leads",
            "Let a leader change the state only through the log.",
        )
    } else if has(|kind| matches!(kind, EventKind::SkippedRestore { .. })) {
        ("a restart loses state that the latest snapshot covers", "")
    } else if has(|kind| matches!(kind, EventKind::Waited { .. } | EventKind::Slept)) {
        ("the state or a result depends on the local clock", "Let the leader put the time in the command.")
    } else if is_error && failure.call == CallKind::Restore {
        (
            if has_restored_over_state {
                "restore fails on a replica that has state"
            } else {
                "restore fails on the machine's own snapshot"
            },
            "",
        )
    } else if is_error && failure.call == CallKind::Start && has_restarted {
        ("the machine cannot start from its own files", "")
    } else if has_restored_over_state {
        (
            "restore keeps state that the snapshot does not have",
            "It works on a new replica. Replace everything, including caches.",
        )
    } else if has(|kind| matches!(kind, EventKind::Restored { .. })) {
        (
            "a snapshot and a restore do not preserve the state",
            "If what differs is only a cache, leave it out of the compared state.",
        )
    } else if has(|kind| matches!(kind, EventKind::Restarted { applied: Some(1..), .. })) {
        ("a restart loses state that the applied index covers", "")
    } else if outcome.evidence.restarts_with_files > 0 && failure.call == CallKind::Start {
        ("a restart does not recover the state from the files", "")
    } else if has_restarted && outcome.evidence.restarts_with_files > 0 {
        (
            "after a restart, entries are applied twice or wrongly skipped",
            "Store the applied index with the state, and skip the entries up to it.",
        )
    } else if has(|kind| matches!(kind, EventKind::BeganSnapshot { .. })) {
        ("taking a snapshot changes the state", "")
    } else if has(|kind| matches!(kind, EventKind::Applied { count: 2.., .. })) {
        (
            "a batch is not applied like its entries one by one",
            "If you have no code for batches, look for work that outlasts apply.",
        )
    } else {
        return None;
    })
}

fn from_experiments(outcome: &Outcome, failure: &Failure, hosts: &mut Hosts<'_>) -> Diagnosis {
    let mut fails = |attempt: u32, conditions: Conditions| {
        run(hosts, vary(&outcome.script, attempt), conditions).failure().is_some()
    };
    let normal = Conditions::default();
    let last_attempt = (0..affordable_runs(&outcome.script, MAX_EXPERIMENT_RUNS))
        .filter(|attempt| fails(*attempt, normal))
        .nth(BASELINE_FAILURES as usize - 1);
    let mut passes =
        |conditions| last_attempt.is_some_and(|last| !(0..=last).any(|attempt| fails(attempt, conditions)));
    // Starting processes is slow, so that experiment is made only if few runs are enough.
    if last_attempt == Some(BASELINE_FAILURES - 1) && passes(Conditions { is_isolated: true, ..normal }) {
        GLOBAL_VARIABLE
    } else if failure.index == 0 && matches!(failure.symptom, Symptom::State { .. }) {
        (
            "new replicas start with different states",
            "If these values are local to a node, leave them out of the compared state.",
        )
    } else if passes(Conditions { same_node_id: true, ..normal }) {
        ("apply depends on the node's identity", "")
    } else if passes(Conditions { same_seed: true, ..normal }) {
        ("apply depends on map order or random numbers", "")
    } else {
        (
            "apply depends on something outside the log",
            "Look for hash order, random numbers, the real clock and threads.",
        )
    }
}
