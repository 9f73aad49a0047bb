//! Follows what keeps nodes and links from working, and that the states of the nodes do not show.
//!
//! Faults come from their periods, which are complete even if the recording is only a window. Where a fault may or may not hit
//! a message, the messages that arrived decide.

use crate::recording::Recording;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::observe::Kind;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{Direction, Interference};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::decoded::LinkState;
use whitewater_sim::trace::{DiskState, Record, RecordKind};
use whitewater_sim::{FaultEffect, FaultPeriod, FaultedLinks, FaultedMessages};

/// A sender and a receiver.
pub(super) type Link = (NodeId, NodeId);

/// Why a link does not work, from the most certain reason to the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Obstacle {
    Cut,
    Dropped,
    Held,
    /// The link is back, but TCP has not yet sent again what it lost.
    Retransmission,
    /// Nothing has arrived since a message was lost, or for an election timeout since one was delayed.
    Loss,
}

#[derive(Default)]
pub(super) struct Obstacles {
    pub(super) paused_nodes: u64,
    pub(super) stalled_disks: u64,
    partitions: LinkState,
    /// The links that a fault blocks for every message.
    blocked: BTreeMap<Link, Obstacle>,
    /// The nodes at either end of the links on which a fault delays messages.
    delayed_nodes: u64,
    /// For each fault that slows replication, the nodes on its two sides.
    slowed_sides: Vec<(u64, u64)>,
    awaiting_retransmission: BTreeSet<Link>,
    /// From when and until when each link counts as lossy, unless a message arrives.
    lossy: BTreeMap<Link, (Nanos, Nanos)>,
    now: Nanos,
    next_change_at: Nanos,
}

impl Obstacles {
    pub(super) fn on(&self, link: Link) -> Option<Obstacle> {
        let is_lossy =
            || self.lossy.get(&link).is_some_and(|(from, until)| (*from..*until).contains(&self.now));
        let obstacle = self.blocked.get(&link).copied();
        obstacle
            .or_else(|| self.awaiting_retransmission.contains(&link).then_some(Obstacle::Retransmission))
            .or_else(|| is_lossy().then_some(Obstacle::Loss))
    }

    /// Returns false if no link has this obstacle.
    pub(super) fn may_have(&self, obstacle: Obstacle) -> bool {
        match obstacle {
            Obstacle::Cut => true,
            Obstacle::Dropped | Obstacle::Held => self.blocked.values().any(|other| *other == obstacle),
            Obstacle::Retransmission => !self.awaiting_retransmission.is_empty(),
            Obstacle::Loss => !self.lossy.is_empty(),
        }
    }

    /// The nodes to which a fault lengthens the round trip from `node`.
    pub(super) fn slowed_peers(&self, node: NodeId) -> u64 {
        let sides = self.slowed_sides.iter().flat_map(|&(left, right)| [(left, right), (right, left)]);
        sides.filter(|(own, _)| own & node.bit() != 0).fold(0, |peers, (_, other)| peers | other)
            & !node.bit()
    }

    /// When a fault next begins or ends.
    pub(super) fn next_change_at(&self) -> Nanos {
        self.next_change_at
    }

    pub(super) fn advance_to(&mut self, recording: &Recording, now: Nanos) {
        self.now = now;
        if now >= self.next_change_at {
            self.read_faults(recording);
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "other records say nothing about links")]
    pub(super) fn apply(&mut self, recording: &Recording, pos: usize, record: &Record) {
        let outbound = (record.node, record.peer);
        let lossy_from = match record.what {
            RecordKind::Partitioned(_) | RecordKind::Healed | RecordKind::Settling => {
                self.partitions.apply(pos, record);
                self.next_change_at = 0;
                return;
            }
            RecordKind::Received(_) | RecordKind::Severed(_) | RecordKind::Missed(_) => {
                self.awaiting_retransmission.remove(&(record.peer, record.node));
                self.lossy.remove(&(record.peer, record.node));
                return;
            }
            RecordKind::Held(_) | RecordKind::Lost(_) | RecordKind::Dropped(_) => record.time,
            RecordKind::Sent(_) => record.time.saturating_add(recording.election_timeout_min()),
            _ => return,
        };
        self.advance_to(recording, record.time);
        let ends = record.node.bit() | record.peer.bit();
        match (self.blocked.get(&outbound), record.what) {
            (Some(Obstacle::Cut), RecordKind::Held(_)) => _ = self.awaiting_retransmission.insert(outbound),
            (Some(_), _) => {}
            (None, RecordKind::Sent(_))
                if self.delayed_nodes & ends == 0 && self.on(outbound).is_none()
                    || record.event().message().is_none() => {}
            // A link that nobody uses shows nothing, so the evidence expires.
            (None, _) => {
                let earlier = self.lossy.get(&outbound).filter(|(_, until)| *until >= record.time);
                let from = earlier.map_or(lossy_from, |(from, _)| lossy_from.min(*from));
                self.lossy
                    .insert(outbound, (from, lossy_from.saturating_add(recording.election_timeout_max)));
            }
        }
    }

    fn read_faults(&mut self, recording: &Recording) {
        let periods = &recording.periods;
        let now = self.now;
        let cuts = self.partitions.cut_links().into_iter().chain(periods.chosen_cuts_at(now));
        self.blocked = cuts.map(|link| (link, Obstacle::Cut)).collect();
        self.paused_nodes = 0;
        self.stalled_disks = 0;
        self.delayed_nodes = 0;
        self.slowed_sides.clear();
        for fault in periods.faults.iter().filter(|fault| (fault.start..fault.end).contains(&now)) {
            self.add_fault(fault, (1 << recording.nodes()) - 1);
        }
        let edges = periods.faults.iter().flat_map(|fault| [fault.start, fault.end]);
        self.next_change_at = edges.filter(|edge| *edge > now).min().unwrap_or(Nanos::MAX);
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "the other faults block nothing, or show in states and partitions"
    )]
    fn add_fault(&mut self, fault: &FaultPeriod, all_nodes: u64) {
        match fault.effect {
            FaultEffect::Pause => self.paused_nodes |= fault.nodes,
            FaultEffect::Disk(DiskState::Stalled) => self.stalled_disks |= fault.nodes,
            FaultEffect::Clog(direction) => {
                if direction != Direction::In {
                    self.block(fault.nodes, all_nodes, Obstacle::Held);
                }
                if direction != Direction::Out {
                    self.block(all_nodes, fault.nodes, Obstacle::Held);
                }
            }
            FaultEffect::Intercept(
                FaultedMessages { from, to, kind: None, term: None, .. },
                interference @ (Interference::Drop | Interference::Hold),
            ) => {
                let obstacle =
                    if interference == Interference::Drop { Obstacle::Dropped } else { Obstacle::Held };
                self.block(from & all_nodes, to & all_nodes, obstacle);
            }
            FaultEffect::Intercept(
                FaultedMessages {
                    from,
                    to,
                    kind: None | Some(Kind::AppendEntries | Kind::AppendEntriesReply),
                    term: None,
                    is_single: false,
                },
                Interference::Delay(_),
            )
            | FaultEffect::SlowLinks(FaultedLinks { nodes: from, peers: to, .. }) => {
                self.delayed_nodes |= fault.nodes;
                self.slowed_sides.push((from, to));
            }
            FaultEffect::Intercept(_, Interference::Delay(_)) | FaultEffect::Straggle(..) => {
                self.delayed_nodes |= fault.nodes
            }
            FaultEffect::Throttle(throttle) if throttle.link_rate.is_some() => {
                self.delayed_nodes |= fault.nodes
            }
            _ => {}
        }
    }

    fn block(&mut self, senders: u64, receivers: u64, obstacle: Obstacle) {
        for sender in nodes_in_mask(senders) {
            for receiver in nodes_in_mask(receivers & !sender.bit()) {
                self.blocked.entry((sender, receiver)).or_insert(obstacle);
            }
        }
    }
}
