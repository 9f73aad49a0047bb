//! A script: a log, and the path of each replica through it. A script stays valid if any step is
//! removed, because a step that has become impossible does nothing.

use crate::protocol::{Bytes, decimal};
use serde::{Deserialize, Serialize};
use std::ops::Not;

/// The replica with which the others are compared. It commits the log, and never snapshots or restarts.
pub const REFERENCE_NODE: u8 = 1;

/// The highest node ID.
pub(super) const LAST_NODE: u8 = 3;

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
    /// As a replica's first step: it runs the old build until it is upgraded.
    RunOldBuild,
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
            step.action == Action::RunOldBuild || step.commit().is_some_and(|commit| commit.old)
        };
        self.steps.iter().any(uses_old_build)
    }

    /// Checks a script that was read from a file.
    ///
    /// # Errors
    ///
    /// Names the first step that a generated script could not contain.
    pub fn validate(&self) -> Result<(), String> {
        let (mut last_node, mut last_commit) = (REFERENCE_NODE, &Commit { old: true, ..Commit::default() });
        for (number, step) in (1..).zip(&self.steps) {
            let problem = match &step.action {
                _ if !(last_node..=LAST_NODE).contains(&step.node) => {
                    "steps must be ordered by node, from 1 to 3"
                }
                Action::Wait { ms } if *ms > MAX_WAIT_MS => "the wait is longer than 30 years",
                Action::Commit(_) if step.node != REFERENCE_NODE => "only node 1 commits entries",
                Action::Commit(commit) if commit.index <= last_commit.index => "indexes must increase from 1",
                Action::Commit(commit) if commit.index.max(commit.term) > MAX_INDEX => {
                    "the index or term exceeds 2^53"
                }
                Action::Commit(commit) if commit.old && !last_commit.old => {
                    "the old build's entries must come first"
                }
                Action::Commit(_) | Action::Wait { .. } | Action::Sleep => "",
                _ if step.node == REFERENCE_NODE => "node 1 can only commit and wait",
                Action::RunOldBuild
                | Action::Apply { .. }
                | Action::Snapshot
                | Action::Persist { .. }
                | Action::Install { .. }
                | Action::Restart { .. } => "",
            };
            if !problem.is_empty() {
                return Err(format!("step {number}: {problem}"));
            }
            (last_node, last_commit) = (step.node, step.commit().unwrap_or(last_commit));
        }
        Ok(())
    }
}
