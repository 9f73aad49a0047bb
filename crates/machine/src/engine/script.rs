//! A script: a log, and the path of each replica through it. A script stays valid if any step is
//! removed, because a step that has become impossible does nothing.

use crate::protocol::{Bytes, decimal};
use serde::{Deserialize, Serialize};
use std::ops::Not;

/// The replica with which the others are compared. It commits the log, and never snapshots or restarts.
pub const REFERENCE_NODE: u8 = 1;

/// The highest node ID.
pub(crate) const LAST_NODE: u8 = 3;

/// In a log of up to this many entries, the reference reports its state after each.
pub(super) const MAX_DENSE_LOG: u64 = 200;

/// The largest value that a generator is asked for. It is just above a common limit.
pub(super) const MAX_VALUE_SIZE: u32 = (1 << 20) + 1;

/// Values of this size are small, but all different. Used as keys, they make collections grow.
pub(super) const KEY_SIZE: u32 = 8;

/// Libraries limit their batches too, and a longer one might not finish within the time limit of a call.
pub const MAX_BATCH: usize = 256;

/// The longest single wait: about 30 years.
const MAX_WAIT_MS: u64 = 1_000_000_000_000;

/// The highest index or term. Larger numbers would be rounded by JSON readers in other languages.
const MAX_INDEX: u64 = 1 << 53;

/// Everything that happens in one run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Script {
    /// The seed from which commands are generated.
    #[serde(with = "decimal")]
    pub seed: u64,
    /// Selects other random numbers and map orders for the replicas, with the same steps and commands.
    pub variation: u32,
    /// The steps, ordered by node.
    pub steps: Vec<Step>,
}

/// One thing that happens to one replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// The ID of the replica's node.
    pub node: u8,
    /// What happens.
    #[serde(flatten)]
    pub action: Action,
}

/// What a step does. A `crash_at` above 0 kills the replica at that crash point of the call, if the call
/// has that many.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "snake_case", deny_unknown_fields)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Action {
    /// The reference applies a new entry.
    Commit(Commit),
    /// The replica's simulated clock advances.
    Wait { ms: u64 },
    /// A real second passes.
    Sleep,
    /// Among a replica's first steps: it runs the old build until it is upgraded.
    RunOldBuild,
    /// Among a replica's first steps: its time zone is not the reference's.
    OtherTimeZone,
    /// Among a replica's first steps: it is killed at this crash point of its first start.
    CrashInFirstStart { at: u32 },
    /// The replica is killed at this crash point of the next step, if that begins or persists a snapshot.
    Crash { at: u32 },
    /// A clean shutdown begins at this point of the next step. Point 1 is just before the call.
    Interrupt { at: u32 },
    /// If the next step persists or installs a snapshot, its stream fails after this many bytes.
    StreamError { at: u64 },
    /// The disk is full for a few writes, from the one with this number. The next write has number 1.
    /// With `brief`, only one fails.
    FullDisk {
        at: u32,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        brief: bool,
    },
    /// The replica loses power and restarts. `Ending::Crash` explains the numbers.
    PowerFailure { point: u32, loss: u32 },
    /// The replica becomes the leader, or stops being it.
    ChangeLeadership,
    /// Restarts with the old build, unless the upgrade is complete.
    Rollback { clean: bool },
    /// Applies the entries up to an index, either in one call or in one call each.
    Apply {
        up_to: u64,
        #[serde(default, skip_serializing_if = "Not::not")]
        batch: bool,
        #[serde(default, skip_serializing_if = "is_zero")]
        crash_at: u32,
    },
    /// Begins a snapshot.
    Snapshot,
    /// Completes the snapshot, and gives it a number.
    Persist { snapshot: u32 },
    /// Restores another replica's snapshot, if that is ahead.
    Install {
        snapshot: u32,
        #[serde(default, skip_serializing_if = "is_zero")]
        crash_at: u32,
    },
    /// Shuts the replica down cleanly or kills it, and starts it again, perhaps with the new build.
    Restart {
        #[serde(default, skip_serializing_if = "Not::not")]
        clean: bool,
        #[serde(default, skip_serializing_if = "Not::not")]
        upgrade: bool,
        #[serde(default, skip_serializing_if = "is_zero")]
        crash_at: u32,
    },
}

/// An entry of the log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Commit {
    /// The log index.
    pub index: u64,
    /// The term.
    pub term: u64,
    /// The number of the client request. An entry that repeats an earlier number is a retry.
    pub request: u32,
    /// Whether the old build committed the entry. Such entries come first.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub old: bool,
    /// Whether the new build committed the entry while some node still ran the old one. Such entries come next.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub mixed: bool,
    /// The size in bytes that the generator is asked to give a value of the command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value_size: Option<u32>,
    /// The new voters, if the entry is a membership change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub voters: Option<Vec<u64>>,
    /// The machine's description of the command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// The command, once it is generated. Saving the bytes lets a script outlive the generator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<Bytes>,
}

fn is_zero(number: &u32) -> bool {
    *number == 0
}

impl Commit {
    /// Returns true if the generator was asked for a large value, and has drawn one.
    #[must_use]
    pub fn has_large_value(&self) -> bool {
        let command_size = self.command.as_ref().map_or(0, |command| command.0.len());
        self.value_size.is_some_and(|size| size > KEY_SIZE && command_size >= size as usize)
    }

    /// Returns why the entry cannot follow `previous`, or an empty text.
    fn problem_after(&self, previous: &Self) -> &'static str {
        if self.index <= previous.index {
            "indexes must increase from 1"
        } else if self.index.max(self.term) > MAX_INDEX {
            "the index or term exceeds 2^53"
        } else if self.old && !previous.old {
            "the old build's entries must come first"
        } else if self.mixed && (self.old || !previous.old && !previous.mixed) {
            "mixed entries must directly follow the old build's"
        } else if self.value_size > Some(MAX_VALUE_SIZE) {
            "value_size is over 1 MiB"
        } else {
            ""
        }
    }
}

impl Action {
    /// Returns true if the action takes effect before the first start, when it is among a replica's first steps.
    pub(super) fn is_setup(&self) -> bool {
        matches!(
            self,
            Self::RunOldBuild | Self::OtherTimeZone | Self::CrashInFirstStart { .. } | Self::FullDisk { .. }
        )
    }

    /// Returns true if the replica's file operations must be recorded for this action.
    #[must_use]
    pub fn needs_recorder(&self) -> bool {
        matches!(self, Self::PowerFailure { .. } | Self::FullDisk { .. })
    }
}

impl Step {
    /// The entry that this step commits, if any.
    #[must_use]
    pub fn commit(&self) -> Option<&Commit> {
        if let Action::Commit(commit) = &self.action { Some(commit) } else { None }
    }
}

impl Script {
    /// Returns true if the script cannot run without an old build.
    #[must_use]
    pub fn needs_old_build(&self) -> bool {
        let uses_old_build = |step: &Step| {
            step.action == Action::RunOldBuild
                || step.commit().is_some_and(|commit| commit.old || commit.mixed)
        };
        self.steps.iter().any(uses_old_build)
    }

    /// Returns true if the log is so long that states are compared only at some of its indexes.
    #[must_use]
    pub fn is_long(&self) -> bool {
        self.steps.iter().filter_map(Step::commit).nth(MAX_DENSE_LOG as usize).is_some()
    }

    /// Removes the commands, so that the next run generates them again.
    pub fn forget_commands(&mut self) {
        for step in &mut self.steps {
            if let Action::Commit(commit) = &mut step.action {
                (commit.command, commit.text) = (None, None);
            }
        }
    }

    /// Checks a script that was read from a file.
    ///
    /// # Errors
    ///
    /// Names the first step that a generated script could not contain.
    pub fn validate(&self) -> Result<(), String> {
        let (mut last_node, mut last_commit) = (REFERENCE_NODE, &Commit { old: true, ..Commit::default() });
        let needs_old_build = self.needs_old_build();
        for (number, step) in (1..).zip(&self.steps) {
            let problem = match (&step.action, step.node == REFERENCE_NODE) {
                _ if !(last_node..=LAST_NODE).contains(&step.node) => {
                    "steps must be ordered by node, from 1 to 3"
                }
                (Action::Wait { ms }, _) if *ms > MAX_WAIT_MS => "the wait is longer than 30 years",
                (Action::Commit(_), false) => "only node 1 commits entries",
                (Action::Commit(commit), true) => commit.problem_after(last_commit),
                (action, false) if action.needs_recorder() && needs_old_build => {
                    "an upgrade cannot have disk faults"
                }
                (Action::Wait { .. } | Action::Sleep, true) | (_, false) => "",
                (_, true) => "node 1 can only commit and wait",
            };
            if !problem.is_empty() {
                return Err(format!("step {number}: {problem}"));
            }
            (last_node, last_commit) = (step.node, step.commit().unwrap_or(last_commit));
        }
        Ok(())
    }
}
