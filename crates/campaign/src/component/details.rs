//! The part of the results that only one component has.

use crate::component::kind::ComponentKind;
use serde::{Deserialize, Serialize};
use whitewater_machine::internal as machine;
use whitewater_store::internal as store;

/// What a component declares, and what its runs exercised.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum ComponentDetails {
    /// Of the state machine.
    Machine(MachineDetails),
    /// Of the log store.
    Store(StoreDetails),
}

/// The details of a state machine's results.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachineDetails {
    /// What the machine declares, including its name.
    pub declared: machine::Declarations,
    /// Whether an old build was given.
    pub has_old_build: bool,
    /// What the runs exercised.
    pub evidence: machine::Evidence,
    /// How the old build failed in a run that was skipped for that reason.
    pub old_build_failure: Option<String>,
}

/// The details of a log store's results.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreDetails {
    /// What the store declares, including its name.
    pub declared: store::Declarations,
    /// What the runs exercised.
    pub evidence: store::Evidence,
    /// The disk with which the same command tested a Raft, if it did.
    pub cluster_disk: Option<ClusterDisk>,
}

/// What the crashes of a simulated cluster can leave, beyond a prefix of whole writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterDisk {
    /// Part of a write.
    pub partial_writes: bool,
    /// A write without an earlier one.
    pub reordered_writes: bool,
}

impl ComponentDetails {
    /// Which component this is.
    #[must_use]
    pub fn kind(&self) -> ComponentKind {
        match self {
            Self::Machine(_) => ComponentKind::Machine,
            Self::Store(_) => ComponentKind::Store,
        }
    }

    /// The name that the component declares.
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            Self::Machine(details) => &details.declared.name,
            Self::Store(details) => &details.declared.name,
        }
    }

    pub(super) fn has_same_settings(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Machine(a), Self::Machine(b)) => {
                (&a.declared, a.has_old_build) == (&b.declared, b.has_old_build)
            }
            (Self::Store(a), Self::Store(b)) => {
                (&a.declared, a.cluster_disk) == (&b.declared, b.cluster_disk)
            }
            (Self::Machine(_) | Self::Store(_), _) => false,
        }
    }

    /// Adds the evidence of other runs of the same component.
    pub fn merge(&mut self, other: Self) {
        match (self, other) {
            (Self::Machine(details), Self::Machine(other)) => {
                details.evidence.merge(other.evidence);
                details.old_build_failure =
                    details.old_build_failure.take().into_iter().chain(other.old_build_failure).min();
            }
            (Self::Store(details), Self::Store(other)) => details.evidence.merge(other.evidence),
            (Self::Machine(_) | Self::Store(_), _) => {}
        }
    }
}
