//! The names that this crate had in earlier releases. They keep working, but are hidden from the documentation.
//!
//! Each module here belongs to the public module of the same name, which re-exports its contents.

use crate::admin_requests::AdminEvent;
use crate::decoded::LinkState;
use crate::decoded::TraceEvent;
use crate::effects::Effects;
use crate::replica::Replica;
use crate::run::RunMonitor;
use crate::stall::Stall;
use crate::trace::LogLine;
use crate::trace::NodeLog;
use crate::trace::Record;
use crate::verdict::ExpectationResult;
use crate::verdict::Verdict;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::Command;

pub(crate) mod interleave {
    #[doc(hidden)]
    pub use crate::interleave::{RunTask as Task, SessionFailure as Failure};
}

pub(crate) mod contract_types {
    #[doc(hidden)]
    pub use crate::contract_types::LeaseStatus as Leases;
}

pub(crate) mod contents {
    #[doc(hidden)]
    pub use crate::contents::RecordContent as Content;
}

pub(crate) mod root {
    #[doc(hidden)]
    pub use crate::{
        actions as story, admin_requests as administered, contract_types as words, draws as chance,
        panic as culprit, per_node as single,
    };
}

pub(crate) mod actions {
    #[doc(hidden)]
    pub use crate::actions::ActionLog as Story;
}

pub(crate) mod admin_requests {
    #[doc(hidden)]
    pub use crate::admin_requests::{
        AdminCounts as Orders, AdminEvent as Administered, AdminOutcomes as Outcomes,
    };
}

pub(crate) mod expectations {
    #[doc(hidden)]
    pub use crate::expectations::{
        RECOVERY_EXPECTATION_KEY as SETTLES, RECOVERY_SKIPPED_KEY as SETTLES_IF_IT_CAN,
        SEARCH_FINISHES_KEY as JUDGE_DECIDES,
    };
    #[doc(hidden)]
    pub use crate::expectations::{
        check_bound as bounded, format_duration as span, format_measure as amount,
    };
}

pub(crate) mod explore {
    #[doc(hidden)]
    pub use crate::explore::{
        AFTER_LAST_EFFECT as LAST_EFFECT, FingerprintHasher as Fingerprint, FingerprintMap as Table,
    };
    #[doc(hidden)]
    pub use crate::explore::{ExploreEvent as Happens, Granularity as Grain, ScheduleProgress as Reached};
}

pub(crate) mod panic {
    #[doc(hidden)]
    pub use crate::panic::ExternalSystemFailure as Blame;
    #[doc(hidden)]
    pub use crate::panic::record_panic_location as note_place;
}

pub(crate) mod run {
    #[doc(hidden)]
    pub use crate::run::RunMonitor as Pulse;
}

pub(crate) mod scene {
    #[doc(hidden)]
    pub use crate::scene::LeaseStatus as Leases;
    #[doc(hidden)]
    pub use crate::scene::{
        ClusterState as Scene, DiskContents as Stored, MessageInFlight as Flight, ProcessState as Server,
        RunObserver as Spectator,
    };
}

pub(crate) mod trace {
    #[doc(hidden)]
    pub use crate::trace::RecordKind as What;
    #[doc(hidden)]
    pub use crate::trace::{PartitionShape as Shape, TraceRetention as Keep};
}

pub(crate) mod verdict {
    #[doc(hidden)]
    pub use crate::verdict::{
        ExpectationResult as Measured, RecoveryOutcome as Settling, StepDigest as Rung,
    };
    #[doc(hidden)]
    pub use crate::verdict::{
        PROBE_OMITTED_KEY as PROBE_OMITTED, RECOVERY_EXPECTATION_KEY as SETTLES,
        RECOVERY_SKIPPED_KEY as SETTLES_IF_IT_CAN, SEARCH_FINISHES_KEY as JUDGE_DECIDES,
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

#[doc(hidden)]
impl AdminEvent {
    pub fn of(record: &Record) -> Option<Self> {
        Self::from_record(record)
    }
}

#[doc(hidden)]
impl ExpectationResult {
    pub fn title_of(key: &str) -> &str {
        Self::title_for_key(key)
    }
}

#[doc(hidden)]
impl LinkState {
    pub fn after(records: &[Record]) -> Self {
        Self::after_records(records)
    }
}

#[doc(hidden)]
impl NodeLog {
    pub fn after(&self, record_position: usize) -> impl Iterator<Item = &LogLine> {
        self.lines_after_record(record_position)
    }
}

#[doc(hidden)]
impl Stall {
    pub fn of(finding: &Finding) -> Self {
        Self::from_finding(finding)
    }
}

#[doc(hidden)]
impl TraceEvent {
    pub fn is_about(self, command: Command) -> bool {
        self.concerns_command(command)
    }
}
