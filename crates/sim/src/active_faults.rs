//! The faults that are in effect.
//!
//! A node is down, paused or stalled while any fault in this list says so, and a fault's end removes only that fault.
//! The per-event path never reads the list. It reads the flags of processes, disks and links, which
//! `world::faults::lifetime` updates whenever the list changes.

use crate::action_reports::{ActionReports, IdleAction, Origin};
use crate::node::disk::DiskCondition;
use std::mem::discriminant;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::Interference;

/// What a fault does to a node while it lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeFault {
    Down,
    Pause,
    DiskStall,
    DiskErrors(DiskCondition),
    Drift(u32),
}

impl NodeFault {
    /// These two stand for any value where faults are looked up.
    pub(crate) const DISK_ERRORS: Self = Self::DiskErrors(DiskCondition::Failing);
    pub(crate) const DRIFT: Self = Self::Drift(0);
}

/// The network, the interceptor, the slowdowns and the capacity model keep the details of their faults under the ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FaultKind {
    Node(NodeFault),
    Partition,
    LinkCut,
    Clog,
    Filter(Interference),
    Straggle,
    SlowLinks,
    SlowDisk,
    Throttle,
}

impl FaultKind {
    /// Returns true if the start of the recovery check ends such a fault, unless it is standing.
    pub(crate) fn ends_with_run_for(self) -> bool {
        !matches!(self, Self::Node(_) | Self::Throttle)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Fault {
    pub id: u32,
    pub kind: FaultKind,
    /// A bitmask of its targets; 0 if only its links define it.
    pub nodes: u64,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct ActiveFault {
    pub fault: Fault,
    /// The targets that no explicit repair has freed.
    pub held_nodes: u64,
    /// When its `for` is over.
    pub end: Option<Nanos>,
    pub is_standing: bool,
    /// Whether it began without an effect only because its nodes were down.
    pub awaits_start: bool,
    /// Whether it is a `kill` or a `stop`.
    pub is_exit: bool,
    pub origin: Origin,
    /// Its action, until the fault has had an effect.
    pub idle_action: Option<IdleAction>,
}

impl ActiveFault {
    /// Records that the fault has an effect, and counts it the first time.
    pub(crate) fn report_effect(&mut self, reports: &mut ActionReports) {
        if let Some(action) = self.idle_action.take() {
            reports.record_late_effect(action);
        }
    }

    /// Records that the fault ends on `nodes`, if the scenario has asked for more.
    pub(crate) fn report_end(&self, reports: &mut ActionReports, nodes: u64, now: Nanos) {
        if let Origin::Timeline(index) = self.origin
            && self.end.map_or(self.is_standing, |end| end > now)
        {
            reports.timeline[index].cut_short.push((now, if nodes == self.fault.nodes { 0 } else { nodes }));
        }
    }

    /// A fault that reports nothing about an action.
    pub(crate) fn part(fault: Fault, end: Option<Nanos>) -> Self {
        Self {
            fault,
            held_nodes: fault.nodes,
            end,
            is_standing: false,
            awaits_start: false,
            is_exit: false,
            origin: Origin::OtherAction,
            idle_action: None,
        }
    }

    pub(crate) fn outlasts(&self, time: Nanos) -> bool {
        self.end.is_none_or(|end| end > time)
    }

    pub(crate) fn is_filter(&self) -> bool {
        matches!(self.fault.kind, FaultKind::Filter(_))
    }

    pub(crate) fn loses_messages(&self) -> bool {
        matches!(
            self.fault.kind,
            FaultKind::Filter(Interference::Drop | Interference::Hold) | FaultKind::Straggle
        )
    }

    pub(crate) fn is_like(&self, condition: NodeFault) -> bool {
        matches!(self.fault.kind, FaultKind::Node(own) if discriminant(&own) == discriminant(&condition))
    }
}

#[derive(Debug, Default)]
pub(crate) struct ActiveFaults {
    /// Oldest first.
    list: Vec<ActiveFault>,
    node_fault_count: u32,
    other_fault_count: u32,
    /// Whether the run has `"compose_faults": false`: the end of a fault then frees its nodes from all similar faults.
    pub ends_together: bool,
    /// The nodes that have crashed in a system without persistence, and so cannot return.
    pub gone_nodes: u64,
    /// Whether the list has changed since a debug build compared it with the flags.
    pub has_changed: bool,
}

impl ActiveFaults {
    pub(crate) fn new(ends_together: bool) -> Self {
        Self { ends_together, ..Self::default() }
    }

    /// Gives a fault its ID. It is in effect once it is added.
    pub(crate) fn create(&mut self, kind: FaultKind, nodes: u64) -> Fault {
        // Digests include the IDs of the other faults, so those of nodes are numbered apart.
        let id = if matches!(kind, FaultKind::Node(_)) {
            self.node_fault_count += 1;
            u32::MAX - self.node_fault_count
        } else {
            self.other_fault_count += 1;
            self.other_fault_count
        };
        Fault { id, kind, nodes }
    }

    pub(crate) fn add(&mut self, fault: ActiveFault) {
        self.has_changed = true;
        self.list.push(fault);
    }

    pub(crate) fn remove(&mut self, has_ended: impl Fn(&ActiveFault) -> bool) -> Vec<ActiveFault> {
        self.has_changed = true;
        self.list.extract_if(.., |fault| has_ended(fault)).collect()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &ActiveFault> {
        self.list.iter()
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut ActiveFault> {
        self.list.iter_mut()
    }

    /// Frees `nodes` from all faults like `condition`, and reports each such fault with the nodes that it loses.
    pub(crate) fn free(
        &mut self,
        condition: NodeFault,
        nodes: u64,
        mut report: impl FnMut(&ActiveFault, u64),
    ) {
        self.has_changed = true;
        self.list.retain_mut(|fault| {
            if !fault.is_like(condition) || fault.held_nodes & nodes == 0 {
                return true;
            }
            report(fault, fault.held_nodes & nodes);
            fault.held_nodes &= !nodes;
            fault.held_nodes != 0 || fault.is_standing
        });
    }

    /// The faults like `condition` that are in effect on `node`, latest first.
    pub(crate) fn on_node(
        &mut self,
        condition: NodeFault,
        node: NodeId,
    ) -> impl Iterator<Item = &mut ActiveFault> {
        self.list
            .iter_mut()
            .rev()
            .filter(move |fault| fault.is_like(condition) && fault.held_nodes & node.bit() != 0)
    }

    /// The fault that decides this condition of `node`: the latest one, unless that only repeats an earlier one.
    pub(crate) fn deciding(&mut self, condition: NodeFault, node: NodeId) -> Option<&mut ActiveFault> {
        let kind = self.on_node(condition, node).next()?.fault.kind;
        self.on_node(condition, node).take_while(|fault| fault.fault.kind == kind).last()
    }

    /// A bitmask of the nodes that have this condition.
    pub(crate) fn held(&self, condition: NodeFault) -> u64 {
        self.list
            .iter()
            .filter(|fault| fault.is_like(condition))
            .fold(0, |nodes, fault| nodes | fault.held_nodes)
    }

    /// A bitmask of the nodes that keep this condition during the recovery check.
    pub(crate) fn standing(&self, condition: NodeFault) -> u64 {
        let faults = self.list.iter().filter(|fault| fault.is_standing && fault.is_like(condition));
        faults.fold(0, |nodes, fault| {
            nodes | if self.ends_together { fault.fault.nodes } else { fault.held_nodes }
        })
    }

    pub(crate) fn has_standing_link_fault(&self) -> bool {
        let is_of_links = |kind| !matches!(kind, FaultKind::Node(_) | FaultKind::Throttle);
        self.list.iter().any(|fault| fault.is_standing && is_of_links(fault.fault.kind))
    }
}
