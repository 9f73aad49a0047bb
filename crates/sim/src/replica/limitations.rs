//! What an unfinished Raft declares that it cannot do, and which plans that rules out.

use whitewater_scenario::plan::{Action, AdminRequest, MEMBERS_OPTION, Plan};

/// A part of basic Raft that a system lacks; see [`System::limitations`](super::System::limitations).
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limitation {
    /// Nodes keep their state only in memory, and need not write or sync. A node that crashes stays down, and random
    /// crashes and disk faults are left out. An entry counts as stored once it is in a node's log.
    NoPersistence,
    /// Nodes cannot start from a disk that the scenario has prepared with `start`.
    NoPreloading,
    /// A cluster needs at least this many voters.
    MinNodes(u8),
    /// A kit hosts the Raft and makes its declarations, so the user cannot add any. Not part of the stable API.
    #[doc(hidden)]
    Kit,
}

impl Limitation {
    /// Why a system with this limitation cannot run `plan`, if it cannot.
    #[doc(hidden)]
    #[must_use]
    pub fn refusal(self, plan: &Plan) -> Option<String> {
        match self {
            Self::NoPersistence => {
                let index = plan.timeline.iter().position(|entry| {
                    needs_disk(&entry.action) || stops_node(&entry.action) && entry.duration.is_some()
                })?;
                let number = index + 1;
                Some(format!("the system declares no persistence, which timeline action {number} needs"))
            }
            Self::NoPreloading => (!plan.stored.is_empty()).then(|| {
                "the system declares that it cannot read the disks that `start` prepares".to_owned()
            }),
            Self::Kit => None,
            Self::MinNodes(min) => {
                let members = plan.system.options.get(MEMBERS_OPTION).copied().filter(|count| *count > 0);
                (members.unwrap_or(plan.nodes.into()) < min.into())
                    .then(|| format!("the system declares that a cluster needs at least {min} voters"))
            }
        }
    }

    /// The smallest cluster that a system with these limitations supports.
    #[doc(hidden)]
    #[must_use]
    pub fn min_nodes(limitations: &[Self]) -> u8 {
        let minimums = limitations.iter().filter_map(|limitation| match limitation {
            Self::MinNodes(min) => Some(*min),
            Self::NoPersistence | Self::NoPreloading | Self::Kit => None,
        });
        minimums.fold(1, u8::max)
    }
}

pub(crate) fn stops_node(action: &Action) -> bool {
    matches!(action, Action::Crash(_) | Action::CrashAfterEffects(..) | Action::Stop(_) | Action::Kill(_))
}

/// Returns true if the action restarts a node, or acts on its disk.
pub(crate) fn needs_disk(action: &Action) -> bool {
    matches!(
        action,
        Action::Restart(_)
            | Action::StallDisk(_)
            | Action::FailDisk(_)
            | Action::FillDisk(_)
            | Action::Damage(_)
            | Action::Wipe(..)
            | Action::SlowDisk(..)
            | Action::Backup(_)
            | Action::Restore(..)
            | Action::RestartWith(..)
            | Action::Upgrade(..)
            | Action::Administer(_, AdminRequest::ReplaceDisk | AdminRequest::SwapDisk)
    )
}
