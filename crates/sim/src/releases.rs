//! Which release each node of an upgrade test runs, and what the run's control runs have shown.

use whitewater_check::exemptions::Cause;
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::plan::{Plan, Release};
use whitewater_scenario::text::nodes_in_mask;

/// The release of each node over the course of a run with two releases.
#[derive(Clone, Debug)]
pub struct Releases {
    initial_old_nodes: u64,
    /// Each upgrade or rollback, in order, with the last step before it.
    changes: Vec<(At, Release)>,
    /// Whether nodes of both releases have run at the same time.
    pub has_mixed: bool,
    /// The failures of the run that the old release has alone. They do not fail it.
    pub old_release_causes: Vec<Cause>,
    /// For a run that has other failures, what the control runs have shown.
    pub control: Option<ControlResult>,
}

/// Whether a failing run fails in the same way if all nodes run one release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ControlResult {
    /// The failure needs both releases.
    UpgradeMatters,
    /// This release has it alone.
    FailsAlone(Release),
}

impl Releases {
    /// `None` unless the plan has two releases.
    pub(crate) fn of(plan: &Plan) -> Option<Self> {
        plan.has_two_releases().then(|| Self {
            initial_old_nodes: plan.releases.old_nodes,
            changes: Vec::new(),
            has_mixed: false,
            old_release_causes: Vec::new(),
            control: None,
        })
    }

    pub(crate) fn record_change(&mut self, at: At, release: Release) {
        assert_ne!(self.current(at.node), release, "{} runs that release already", at.node);
        self.changes.push((at, release));
    }

    /// Notes that `node` starts while the nodes in this bitmask run.
    pub(crate) fn record_start(&mut self, node: NodeId, live_nodes: u64) {
        if nodes_in_mask(live_nodes).any(|peer| self.current(peer) != self.current(node)) {
            self.has_mixed = true;
        }
    }

    pub(crate) fn current(&self, node: NodeId) -> Release {
        self.in_step(node, u32::MAX).0
    }

    /// The release that `node` runs in this step, and its last upgrade or rollback before it.
    #[must_use]
    pub fn in_step(&self, node: NodeId, step: u32) -> (Release, Option<At>) {
        match self.changes.iter().rfind(|(at, _)| at.node == node && at.step < step) {
            Some((at, release)) => (*release, Some(*at)),
            None => (Release::of(node, self.initial_old_nodes), None),
        }
    }
}
