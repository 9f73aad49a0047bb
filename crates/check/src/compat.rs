//! The names that this crate had in earlier releases. They keep working, but are hidden from the documentation.
//!
//! Each module here belongs to the public module of the same name, which re-exports its contents.

use crate::checks::Checks;
use crate::exemptions::Cause;
use crate::exemptions::Exemptions;
use crate::history::OperationRecord;
use crate::linearize::HistoryVerdict;
use crate::markers::Marker;
use crate::membership::Membership;
use crate::observe::MessageName;
use crate::observe::Observation;
use crate::property::Property;
use crate::types::Command;
use crate::types::Index;
use crate::types::Nanos;
use crate::types::NodeId;

pub(crate) mod root {
    pub use crate::linearize as judge;
}

pub(crate) mod finding {
    pub use crate::finding::InvariantViolation as Early;
}

pub(crate) mod history {
    pub use crate::history::{OperationRecord as Recorded, Response as Answer};
}

pub(crate) mod linearize {
    pub use crate::linearize::{HistoryVerdict as Judgement, check_history as judge};
}

pub(crate) mod operation {
    pub use crate::operation::DisplayValue as Shown;
}

#[doc(hidden)]
impl Cause {
    pub fn of_panic(message: &str) -> Self {
        Self::from_panic(message)
    }
}

#[doc(hidden)]
impl Checks {
    pub fn begin_with(&mut self, members: Membership) {
        self.set_initial_members(members)
    }

    pub fn election_timer_ran_out(&mut self, node: NodeId) {
        self.on_election_timeout(node)
    }

    pub fn followed(&self, node: NodeId) -> Index {
        self.tracked_last_index(node)
    }

    pub fn hears_leaders_for(&mut self, node: NodeId, time: Nanos) {
        self.set_min_election_timeout(node, time)
    }

    pub fn judge(&self, budget: u64) -> HistoryVerdict {
        self.check_history(budget)
    }

    pub fn judged(&mut self, property: Property) {
        self.mark_checked(property)
    }

    pub fn stays_with_leaders(&mut self, node: NodeId, survives_restart: bool) {
        self.enable_leader_stickiness(node, survives_restart)
    }
}

#[doc(hidden)]
impl Exemptions {
    pub fn knows(&self, cause: &Cause) -> bool {
        self.is_known(cause)
    }

    pub fn with(&self, other: &Self) -> Self {
        self.union(other)
    }
}

#[doc(hidden)]
impl Marker {
    pub fn about(self) -> &'static str {
        self.description()
    }
}

#[doc(hidden)]
impl Membership {
    pub fn everybody(self) -> u64 {
        self.all_nodes()
    }

    pub fn of(command: Command) -> Option<Self> {
        Self::from_command(command)
    }

    pub fn of_bytes(bytes: &[u8]) -> Option<Self> {
        Self::from_bytes(bytes)
    }

    pub fn weaker_half(self, nodes: u64) -> u64 {
        self.set_without_majority(nodes)
    }
}

#[doc(hidden)]
impl MessageName {
    pub const OF_THE_PAPER: [&str; 5] = Self::STANDARD_NAMES;
}

#[doc(hidden)]
impl Observation {
    pub fn is_news(&self, before: &Self) -> bool {
        self.has_changed(before)
    }
}

#[doc(hidden)]
impl OperationRecord {
    pub fn completed(&self) -> Option<Index> {
        self.completed_index()
    }
}

#[doc(hidden)]
impl Property {
    pub fn about(self) -> &'static str {
        self.description()
    }
}
