//! Measures `catch_up_time`. A running member is behind while it lacks an entry that some node applied a max election timeout ago.

use crate::view::ClusterView;
use std::collections::VecDeque;
use whitewater_check::types::{Index, Nanos, NodeId};
use whitewater_scenario::measure::Measure;
use whitewater_scenario::plan::Plan;

/// A period in which a node was behind, and that has ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CatchUp {
    pub node: NodeId,
    pub duration: Nanos,
    /// False if the node was removed first.
    pub is_complete: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct NodeLag {
    /// The node's lastApplied at the previous observation, if it was a running member then.
    last_applied: Option<Index>,
    behind_since: Option<Nanos>,
}

#[derive(Debug)]
pub(crate) struct CatchUpMonitor {
    /// Each rise of the highest applied index that is not due yet, with the time at which it will be.
    pending: VecDeque<(Nanos, Index)>,
    /// What every running member should have applied by now.
    due_index: Index,
    nodes: Vec<NodeLag>,
    pub ended: Vec<CatchUp>,
}

impl CatchUpMonitor {
    /// Returns `None` unless the plan has the measure, which costs some work after every event.
    pub(crate) fn new(plan: &Plan) -> Option<Self> {
        plan.measures.contains(&Measure::CatchUpTime).then(|| Self {
            pending: VecDeque::new(),
            due_index: 0,
            nodes: vec![NodeLag::default(); plan.nodes.into()],
            ended: Vec::new(),
        })
    }

    pub(crate) fn behind_since(&self, node: NodeId) -> Option<Nanos> {
        self.nodes[node.slot()].behind_since
    }

    /// Must see every change of a node's state or of the members.
    #[inline(never)]
    pub(crate) fn observe(&mut self, view: &ClusterView<'_>) {
        let now = view.environment.now;
        // A node falls behind by the mere passing of time, and has had its previous state until now.
        while let Some((due_time, index)) = self.pending.pop_front_if(|(due_time, _)| *due_time < now) {
            self.due_index = index;
            for lag in
                self.nodes.iter_mut().filter(|lag| lag.last_applied.is_some_and(|applied| applied < index))
            {
                lag.behind_since.get_or_insert(due_time);
            }
        }
        let applied_index = view.environment.counters.max_applied_index;
        if applied_index > self.pending.back().map_or(self.due_index, |(_, index)| *index) {
            self.pending
                .push_back((now.saturating_add(view.environment.timing.election_timeout_max), applied_index));
        }
        let members = current_members(view);
        let running_members = members & view.live_nodes();
        for (node, lag) in (0..).map(NodeId).zip(&mut self.nodes) {
            let is_running = running_members & node.bit() != 0;
            lag.last_applied = is_running.then(|| view.environment.observations[node.slot()].last_applied);
            // A crash only prolongs a catch-up, but a removal ends it.
            let has_ended =
                lag.last_applied.map_or(members & node.bit() == 0, |applied| applied >= self.due_index);
            if has_ended {
                let period = |since| CatchUp { node, duration: now - since, is_complete: is_running };
                self.ended.extend(lag.behind_since.take().map(period));
            } else if is_running {
                lag.behind_since.get_or_insert(now);
            }
        }
    }
}

/// The nodes in the committed configuration, and in the leader's latest one.
pub(super) fn current_members(view: &ClusterView<'_>) -> u64 {
    view.membership.committed_configs.members().all_nodes()
        | view.leader().map_or(0, |leader| view.membership_of_node(leader).all_nodes())
}
