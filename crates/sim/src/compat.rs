//! The names that this crate had in earlier releases. They keep working, but are hidden from the documentation.
//!
//! Each module here belongs to the public module of the same name, which re-exports its contents.

use crate::effects::Effects;
use crate::replica::Replica;
use crate::run::RunMonitor;
use crate::verdict::ExpectationResult;
use crate::verdict::Verdict;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;

pub(crate) mod root {
    pub use crate::{
        actions as story, admin_requests as administered, contract_types as words, draws as chance,
        panic as culprit, per_node as single,
    };
}

pub(crate) mod actions {
    pub use crate::actions::ActionLog as Story;
}

pub(crate) mod admin_requests {
    pub use crate::admin_requests::{
        AdminCounts as Orders, AdminEvent as Administered, AdminOutcomes as Outcomes,
    };
}

pub(crate) mod expectations {
    pub use crate::expectations::{
        check_bound as bounded, format_duration as span, format_measure as amount,
    };
}

pub(crate) mod explore {
    pub use crate::explore::{ExploreEvent as Happens, Granularity as Grain, ScheduleProgress as Reached};
}

pub(crate) mod panic {
    pub use crate::panic::record_panic_location as note_place;
}

pub(crate) mod run {
    pub use crate::run::RunMonitor as Pulse;
}

pub(crate) mod scene {
    pub use crate::scene::{
        ClusterState as Scene, DiskContents as Stored, MessageInFlight as Flight, ProcessState as Server,
        RunObserver as Spectator,
    };
}

pub(crate) mod trace {
    pub use crate::trace::RecordKind as What;
}

pub(crate) mod verdict {
    pub use crate::verdict::{
        ExpectationResult as Measured, RecoveryOutcome as Settling, StepDigest as Rung,
    };
}

#[doc(hidden)]
impl<'w, R: Replica> Effects<'w, R> {
    pub fn mistaken(&mut self) {
        self.mark_bug_triggered()
    }
}

#[doc(hidden)]
impl RunMonitor {
    pub fn is_left(&self) -> bool {
        self.is_cancelled()
    }

    pub fn leave(&self) {
        self.cancel()
    }
}

#[doc(hidden)]
impl Verdict {
    pub fn excuse(&self) -> Option<&str> {
        self.liveness_skip_reason()
    }

    pub fn found(&self) -> impl Iterator<Item = &Finding> {
        self.violations()
    }

    pub fn found_of(&self, property: Property) -> Option<&Finding> {
        self.failure_of(property)
    }

    pub fn unmet_but_stall(&self) -> impl Iterator<Item = &ExpectationResult> {
        self.unmet_except_stall()
    }
}
