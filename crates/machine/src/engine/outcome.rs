//! The result of one run.

use crate::engine::evidence::Evidence;
use crate::engine::hazards::Hazard;
use crate::engine::script::Script;
use crate::protocol::CallKind;
use serde::{Deserialize, Serialize};

/// The result of one run, and what happened in it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Outcome {
    /// Whether the run passed.
    pub verdict: Verdict,
    /// The script with its generated commands, up to the step that failed.
    pub script: Script,
    /// What the replicas did. Unlike the script, this omits steps that were impossible.
    pub events: Vec<Event>,
    /// What the run exercised.
    pub evidence: Evidence,
}

impl Outcome {
    /// The failure of the build under test, if there is one.
    #[must_use]
    pub fn failure(&self) -> Option<&Failure> {
        if let Verdict::Failed(failure) = &self.verdict { Some(failure) } else { None }
    }
}

/// How a run ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Verdict {
    /// Every comparison succeeded.
    Passed,
    /// The build under test failed.
    Failed(Failure),
    /// The old build failed on its own, so the run says nothing about the new one.
    OldBuildFailed(Failure),
    /// This kind of run is not possible with this machine, or on this host. The text says what is not tested, and why.
    Skipped(String),
    /// The run could not be completed, for this reason.
    Aborted(String),
}

/// The first thing that went wrong in a run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Failure {
    /// What was observed.
    pub symptom: Symptom,
    /// The replica on which it was observed.
    pub node: u8,
    /// The index that the replica had reached, or was applying.
    pub index: u64,
    /// The replica's last call.
    pub call: CallKind,
    /// Whether the replica has state from the other build, or was compared with it.
    pub follows_upgrade: bool,
    /// Whether the replica runs the old build.
    pub is_on_old_build: bool,
    /// The kind of event without which the run passes.
    pub hazard: Option<Hazard>,
    /// The reference's state before its first entry. It tells the fields of a state from its data.
    pub initial_state: String,
}

/// How a failure shows.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Symptom {
    /// The replica's state differs from the reference's at the same index.
    State { expected: String, found: String },
    /// An entry's result differs from the reference's, or the reference's from the old build's.
    Result { expected: String, found: String },
    /// A retried command changed the state.
    Retry { before: String, after: String },
    /// The machine's invariant does not hold.
    Invariant(String),
    /// After a restart, the machine reports an applied index above the last that it was given.
    AppliedIndex { reported: u64, last_given: u64 },
    /// After restoring a snapshot, the machine reported a lower applied index than it had stored.
    StaleIndex { reported: u64, stored: u64 },
    /// The machine reports a snapshot as persisted, although a write to its stream has failed.
    IgnoredStreamError,
    /// The machine has taken a snapshot, but now declines every one, with this reason.
    Declines(String),
    /// The call panicked or returned an error.
    Error(String),
    /// The call did not return.
    Hang(String),
    /// The process exited.
    Exit(String),
    /// The response breaks the protocol.
    Protocol(String),
}

/// Something that a replica did.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Event {
    /// The replica.
    pub node: u8,
    /// Whether it ran the old build.
    pub is_old: bool,
    /// The position in the script of the step that caused it.
    pub step: usize,
    /// What it did.
    pub kind: EventKind,
    /// A message or a file operation, for the kinds that have one.
    pub detail: String,
    /// When tracing: the state afterwards, if the machine reported it.
    pub state: Option<String>,
    /// When tracing: the results of the entries.
    pub results: Vec<String>,
    /// When tracing: what the machine printed.
    pub output: String,
}

/// The kinds of [`Event`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum EventKind {
    /// The first start.
    Started,
    /// The reference applies an entry. It is a repeat if the other build's reference has applied it.
    Committed { index: u64, retry_of: Option<u64>, is_repeat: bool },
    /// Applies `count` entries in one call.
    Applied { first: u64, last: u64, count: usize },
    /// Begins a snapshot.
    BeganSnapshot { index: u64 },
    /// Completes a snapshot. It is late if the replica has moved on since it began.
    Persisted { index: u64, is_late: bool },
    /// Restores a snapshot of the node `source`, perhaps over existing state.
    Restored { index: u64, source: u8, is_from_old_build: bool, is_over_state: bool },
    /// The previous call, which would have reached `index`, was cut short at this crash point.
    Crashed { call: CallKind, index: u64, point: u32 },
    /// Starts again, and perhaps reports the index from which it continues. It `is_killed` if it has files, and no
    /// earlier event has ended its process.
    Restarted { is_clean: bool, is_killed: bool, changes_build: bool, applied: Option<u64> },
    /// The library discards the snapshot that has begun.
    AbandonedSnapshot,
    /// The restore has returned an error, and the library continues with entries.
    GaveUpRestore,
    /// Continues after its snapshot of this index, without restoring it.
    SkippedRestore { index: u64 },
    /// A clean shutdown began at this point of the previous call.
    Interrupted { call: CallKind, point: u32 },
    /// The snapshot stream of the previous call failed after this many bytes.
    StreamFailed { offset: u64 },
    /// The disk will be full from the write with this number.
    DiskFills { write: u32 },
    /// A file operation of the process that has ended: the one that met the full disk, or a later one.
    MetFullDisk { has_failed: bool },
    /// The previous call failed after an injected error, which ends the process.
    Halted,
    /// A recorded replica is killed or loses power, perhaps inside the previous call.
    Cut { call: Option<CallKind>, loses_power: bool },
    /// The power failure has undone a file operation.
    Lost,
    /// Applies `count` entries, and declines a snapshot after each.
    KeptDeclining { count: usize },
    /// Gains or loses the leadership.
    ChangedLeadership { is_leader: bool },
    /// The replica runs in another process than the reference.
    Moved { has_other_zone: bool },
    /// The simulated clock advances.
    Waited { ms: u64 },
    /// A real second passes.
    Slept,
}
