//! Feeds the [`FaultLog`](crate::record::periods::FaultLog). Each function does nothing unless the run keeps one.

use crate::environment::Environment;
use crate::record::periods::{FaultEffect, FaultKey, FaultedLinks, FaultedMessages, Periods};
use crate::record::trace::PartitionShape;
use whitewater_check::observe::MessageInfo;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Direction, Endpoint, Interference, MessageFilter, Nth};

impl Environment {
    /// The outages and faults so far. Empty unless the run keeps a trace or an outline.
    pub(crate) fn periods(&self) -> Periods {
        let Some(fault_log) = &self.trace.fault_log else { return Periods::default() };
        Periods {
            outages: self.metrics.outage_periods().to_vec(),
            longest: self.metrics.longest_periods(),
            faults: fault_log.periods(self.now),
            configurations: fault_log.configurations.clone(),
            actions: self.action_reports.clone(),
        }
    }

    pub(crate) fn note_fault(&mut self, key: FaultKey, nodes: u64, effect: FaultEffect) {
        if let Some(fault_log) = &mut self.trace.fault_log {
            fault_log.begin(self.now, key, nodes, effect);
        }
    }

    pub(crate) fn note_instant_fault(&mut self, nodes: u64, effect: FaultEffect) {
        if let Some(fault_log) = &mut self.trace.fault_log {
            fault_log.add_instant(self.now, nodes, effect);
        }
    }

    pub(crate) fn note_fault_end(&mut self, key: FaultKey) {
        if let Some(fault_log) = &mut self.trace.fault_log {
            fault_log.end(self.now, key);
        }
    }

    /// Notes a partition. `groups` has the nodes that define its shape.
    pub(crate) fn note_partition(&mut self, id: u32, shape: PartitionShape, groups: &[u64]) {
        if self.trace.fault_log.is_none() {
            return;
        }
        let all_nodes = self.all_nodes();
        let listed_nodes = groups.iter().fold(0, |nodes, group| nodes | group) & all_nodes;
        let (nodes, sides) = match shape {
            PartitionShape::Groups => {
                let sides = groups.iter().map(|group| group & all_nodes).chain([all_nodes & !listed_nodes]);
                (all_nodes, sides.filter(|side| *side != 0).collect())
            }
            PartitionShape::Ring => (all_nodes, Vec::new()),
            PartitionShape::Isolated
            | PartitionShape::Deaf
            | PartitionShape::Mute
            | PartitionShape::Bridge => (listed_nodes, Vec::new()),
        };
        self.note_fault(FaultKey::Id(id), nodes, FaultEffect::Partition(shape, sides));
    }

    /// Notes an interception of the matches of `filter` that `nth` selects.
    pub(crate) fn note_interception(
        &mut self,
        id: u32,
        filter: MessageFilter,
        nth: Nth,
        interference: Interference,
    ) {
        let messages = self.faulted_messages(filter, matches!(nth, Nth::Only(_)));
        if let Some(fault_log) = &mut self.trace.fault_log {
            fault_log.begin_interception(self.now, id, messages, nth, interference);
        }
    }

    /// Notes a fault of the links between two bitmasks of nodes.
    pub(crate) fn note_link_fault(
        &mut self,
        id: u32,
        (nodes, peers, direction): (u64, u64, Direction),
        effect: fn(FaultedLinks) -> FaultEffect,
    ) {
        let peers = peers & self.all_nodes();
        self.note_fault(FaultKey::Id(id), nodes | peers, effect(FaultedLinks { nodes, peers, direction }));
    }

    pub(crate) fn note_straggle(
        &mut self,
        id: u32,
        filter: MessageFilter,
        isolated_endpoint: Option<Endpoint>,
    ) {
        let messages = self.faulted_messages(filter, false);
        if let Some(fault_log) = &mut self.trace.fault_log {
            fault_log.begin_on_match(id, FaultEffect::Straggle(messages, isolated_endpoint));
        }
    }

    fn faulted_messages(&self, filter: MessageFilter, is_single: bool) -> FaultedMessages {
        let MessageFilter { kind, from, to, term, .. } = filter;
        FaultedMessages { from: from & self.all_nodes(), to: to & self.all_nodes(), kind, term, is_single }
    }

    /// Notes which faults have affected the message that was intercepted last.
    pub(super) fn note_intercepted_message(&mut self, from: NodeId, to: NodeId, info: &MessageInfo) {
        if let Some(fault_log) = &mut self.trace.fault_log {
            for id in self.interceptor.faults_affecting_last_message(from, to, info) {
                fault_log.on_match(self.now, id, from, to);
            }
        }
    }

    fn all_nodes(&self) -> u64 {
        (1 << self.processes.len()) - 1
    }
}
