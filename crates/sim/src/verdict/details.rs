//! The results of a run that do not decide its outcome.

use crate::record::admin_requests::AdminCounts;
use crate::record::periods::Periods;
use crate::record::trace::Record;
use crate::record::uncaught_errors::UncaughtErrors;
use crate::releases::Releases;
use whitewater_check::departures::Departures;
use whitewater_check::exemptions::Cause;
use whitewater_check::exercised::ExercisedChecks;
use whitewater_check::types::{Nanos, NodeId};

/// What a run adds to its campaign's counts and to its overview. A saved report restores none of it.
#[derive(Clone, Debug, Default)]
pub struct RunDetails {
    /// The distinct causes of the failures, including known failures.
    pub causes: Vec<Cause>,
    /// The optional checks that could run; `None` if that is unknown.
    pub exercised_checks: Option<ExercisedChecks>,
    /// The departures from figure 2 that fail nothing.
    pub departures: Departures,
    /// The exceptions that the nodes survived.
    pub uncaught_errors: Option<UncaughtErrors>,
    /// How many administrative requests the run made.
    pub admin_counts: AdminCounts,
    /// The trace records of faults, elections and commits, if the runner keeps outlines.
    pub outline: Vec<Record>,
    /// What the actions did and, if the runner keeps outlines, the outages and faults.
    pub periods: Periods,
    /// The options to which the system gave another value than the scenario, each with that value.
    pub overridden_options: Vec<(String, u64)>,
    /// When a `never` or `always` expectation was first missed.
    pub first_miss: Option<Nanos>,
    /// Why the first excused stage of the recovery check could not pass, even if a later stage has stalled.
    pub excuse: Option<String>,
    /// In an upgrade test, the release of each node.
    pub releases: Option<Releases>,
    /// The leader that has stalled the cluster, if any.
    pub useless_leader: Option<UselessLeader>,
}

/// A leader that cannot commit, and that a stalled cluster has not replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UselessLeader {
    /// It gets no acknowledgements from a quorum, but wins the elections again.
    KeepsWinning(NodeId),
    /// It is not connected to a quorum, and the nodes in this bitmask ignore vote requests.
    Protected(NodeId, u64),
    /// It is not connected to a quorum, and no node challenges it successfully.
    Isolated(NodeId),
}
