//! The events of a script that many machines are not written for, such as a power failure.
//!
//! A failure that needs a hazard has a cause of its own, so that accepting it as known hides no other.

use crate::engine::script::{Action, Commit, Script, Step};
use serde::{Deserialize, Serialize};

/// A kind of event that a failure may need.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Hazard {
    /// An upgraded replica returns to the old build.
    Rollback,
    /// The old build gets entries or snapshots from the new one.
    RollingUpgrade,
    /// Unsynced changes are lost.
    PowerFailure,
    /// Writes to files fail.
    FullDisk,
    /// A snapshot's stream fails.
    StreamError,
    /// A clean shutdown begins inside a call.
    Interrupt,
}

impl Hazard {
    pub(super) const ALL: [Self; 6] = [
        Self::Rollback,
        Self::RollingUpgrade,
        Self::PowerFailure,
        Self::FullDisk,
        Self::StreamError,
        Self::Interrupt,
    ];

    /// The start of the cause of a failure that needs it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Rollback => "rollback",
            Self::RollingUpgrade => "rolling upgrade",
            Self::PowerFailure => "power failure",
            Self::FullDisk => "full disk",
            Self::StreamError => "stream error",
            Self::Interrupt => "shutdown",
        }
    }

    /// Returns the script without this hazard, or `None` if it has none. An ordinary restart follows each of the
    /// `stopping_steps`, because the failure may need no more than that.
    pub(super) fn remove_from(self, script: &Script, stopping_steps: &[usize]) -> Option<Script> {
        let (mut steps, mut has_hazard) = (Vec::new(), false);
        for (position, Step { node, action }) in script.steps.iter().enumerate() {
            let mut actions = Vec::from_iter(self.milder_action(action));
            has_hazard |= actions.first() != Some(action);
            if stopping_steps.contains(&position) {
                actions
                    .extend((*action == Action::Snapshot).then_some(Action::Persist { snapshot: u32::MAX }));
                actions.push(Action::Restart { clean: self == Self::Interrupt, upgrade: false, crash_at: 0 });
            }
            steps.extend(actions.into_iter().map(|action| Step { node: *node, action }));
        }
        has_hazard.then_some(Script { steps, ..*script })
    }

    fn milder_action(self, action: &Action) -> Option<Action> {
        Some(match (self, action.clone()) {
            (Self::FullDisk, Action::FullDisk { .. })
            | (Self::StreamError, Action::StreamError { .. })
            | (Self::Interrupt, Action::Interrupt { .. }) => return None,
            (Self::Rollback, Action::Rollback { clean }) => {
                Action::Restart { clean, upgrade: false, crash_at: 0 }
            }
            (Self::RollingUpgrade, Action::Commit(commit)) => {
                Action::Commit(Commit { mixed: false, ..commit })
            }
            (Self::PowerFailure, Action::PowerFailure { point, .. }) => {
                Action::PowerFailure { point, loss: 0 }
            }
            (_, action) => action,
        })
    }
}
