//! Checks that client load does not starve a lagging follower, as when each new snapshot restarts the
//! transfer of the previous one.
//!
//! A slow system is not a stalled one. The probe fails only if the follower makes no progress at all under
//! load, and then catches up in a fraction of that time once the load stops.

use super::attempt::{Attempts, ProbeStatus};
use crate::queue::event::ScheduledEvent;
use crate::replica::System;
use crate::world::World;
use crate::world::liveness::stall::Stall;
use whitewater_check::observe::Observe;
use whitewater_check::types::{Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::{Action, Target};
use whitewater_scenario::text::format_duration;

/// A follower is suspect after this many maximum election timeouts without progress.
const SUSPECT_AFTER: u32 = 10;
/// The same, for a follower that needs a snapshot.
const SUSPECT_AFTER_COMPACTION: u32 = 3;
/// A follower is starved after this many maximum election timeouts without progress.
const STARVED_AFTER: Nanos = 40;
/// How many times faster a starved follower must catch up without load for the load to be the cause.
const MIN_SPEEDUP: Nanos = 4;

/// A node's last log index and last applied index.
type Position = (Index, Index);

/// Samples the followers once per maximum election timeout while the scenario's clients run.
#[derive(Debug)]
pub(super) struct LagMonitor {
    next_sample: Nanos,
    /// The leader's term and commit index at the last sample.
    leader: (Term, Index),
    /// Each node's position, and for how many samples it has been stuck there.
    nodes: [(Position, u32); NodeId::MAX],
    /// The latest suspect, and how many entries it was behind.
    suspect: Option<(NodeId, Index)>,
}

impl Default for LagMonitor {
    fn default() -> Self {
        Self { next_sample: 0, leader: (0, 0), nodes: [((0, 0), 0); NodeId::MAX], suspect: None }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct CatchUpProbe {
    node: NodeId,
    /// The index that the cluster reaches while the node is down, and that the node must then apply.
    target: Index,
    phase: Phase,
}

#[derive(Clone, Copy, Debug)]
enum Phase {
    Down,
    Loaded(Standstill),
    /// The load stopped at this time, after the cluster had applied this many entries without the node.
    Unloaded(Standstill, Nanos, Index),
}

/// The start of a period in which neither the node's position nor the leader changed.
#[derive(Clone, Copy, Debug)]
struct Standstill {
    since: Nanos,
    position: Position,
    leader: Option<(NodeId, Term)>,
    /// The highest index that any node had applied.
    applied: Index,
}

impl<S: System> World<S> {
    /// Called whenever a client starts a request.
    #[inline]
    pub(crate) fn monitor_lag(&mut self) {
        if self.environment.now >= self.probes.lag.next_sample {
            self.sample_lag();
        }
    }

    #[cold]
    fn sample_lag(&mut self) {
        self.probes.lag.next_sample =
            self.environment.now.saturating_add(self.plan.timing.election_timeout_max);
        let Some((leader, term)) = self.leader_and_term().filter(|_| self.recovery.is_none()) else { return };
        let commit = self.environment.observations[leader.slot()].commit_index;
        let compacted = self.replicas[leader.slot()].as_ref().map_or(0, |replica| replica.snapshot().0);
        let (last_term, last_commit) = std::mem::replace(&mut self.probes.lag.leader, (term, commit));
        for node in self.nodes() {
            let (position, (before, samples)) = (self.log_position(node), self.probes.lag.nodes[node.slot()]);
            // Stuck means no progress while one leader kept committing entries that the node could receive.
            let is_stuck = position == before
                && term == last_term
                && (position.1 + 1..commit).contains(&last_commit)
                && self.required_followers(leader) & node.bit() != 0;
            let samples = if is_stuck { samples + 1 } else { 0 };
            self.probes.lag.nodes[node.slot()] = (position, samples);
            if samples == SUSPECT_AFTER || samples == SUSPECT_AFTER_COMPACTION && position.0 < compacted {
                self.probes.lag.suspect = Some((node, commit - position.1));
            }
        }
    }

    fn log_position(&self, node: NodeId) -> Position {
        let observation = &self.environment.observations[node.slot()];
        (observation.last_index, observation.last_applied)
    }

    /// If there is a suspect, crashes it and restarts the clients, so that it falls as far behind again.
    pub(super) fn catch_up_probe(&mut self) -> Option<CatchUpProbe> {
        let (node, lag) = self.probes.lag.suspect.take()?;
        let is_follower = self.required_followers(self.leader()?) & self.available_nodes() & node.bit() != 0;
        // The probe crashes the node, so the others must be able to commit without it.
        if !is_follower || !self.would_have_quorum(self.available_nodes() & !node.bit()) {
            // A node that has left the cluster need not catch up, so nothing is left unchecked.
            if self.membership.committed.members().all_nodes() & node.bit() != 0 {
                self.probes.omit(Stall::CatchUp);
            }
            return None;
        }
        self.log_action(Action::Crash(Target::node(node)), None);
        self.crash(node);
        self.after_event();
        let environment = &mut self.environment;
        for client in environment.clients.open(&environment.keys) {
            environment.schedule(environment.clients.first_tick(client), ScheduledEvent::ClientTick(client));
        }
        Some(CatchUpProbe { node, target: environment.counters.max_applied + lag, phase: Phase::Down })
    }

    pub(super) fn poll_catch_up(&mut self, probe: &mut CatchUpProbe, attempts: &Attempts) -> ProbeStatus {
        let (node, now, applied) = (probe.node, self.environment.now, self.environment.counters.max_applied);
        let window = self.plan.timing.election_timeout_max.saturating_mul(STARVED_AFTER);
        let elapsed = now - attempts.start.time;
        let current = Standstill {
            since: now,
            position: self.log_position(node),
            leader: self.leader_and_term(),
            applied,
        };
        let has_caught_up = current.position.1 >= probe.target;
        match probe.phase {
            Phase::Down if applied >= probe.target || elapsed >= window => {
                self.log_action(Action::Restart(Target::node(node)), None);
                self.restart(node.bit());
                self.after_event();
                // The window may have ended first, so the target is what the cluster has actually applied.
                (probe.target, probe.phase) = (applied, Phase::Loaded(current));
            }
            Phase::Loaded(_) if has_caught_up || elapsed >= window.saturating_mul(3) => {
                // A node that was never stuck for a whole window is slow at worst, not starved.
                self.environment.clients.close();
                return ProbeStatus::Finished;
            }
            Phase::Loaded(standstill)
                if (standstill.position, standstill.leader) != (current.position, current.leader) =>
            {
                // Progress or a new leader starts the window again.
                probe.phase = Phase::Loaded(current);
            }
            Phase::Loaded(standstill) if now - standstill.since >= window => {
                // Stop the load, to find out whether it is the cause.
                self.environment.clients.close();
                probe.phase = Phase::Unloaded(standstill, now, applied - standstill.applied);
            }
            // The node is slow regardless of load. The stage that follows decides whether it ever catches up.
            Phase::Unloaded(_, stopped, _) if now - stopped > window / MIN_SPEEDUP => {
                return ProbeStatus::Finished;
            }
            Phase::Unloaded(standstill, stopped, entries) if has_caught_up => {
                let is_linked = |(leader, _): &(NodeId, Term)| self.linked_to(*leader) & node.bit() != 0;
                // It is starvation only if a leader that could reach the node kept committing.
                let Some((leader, _)) = standstill.leader.filter(|leader| entries > 0 && is_linked(leader))
                else {
                    return ProbeStatus::Finished;
                };
                let message = format!(
                    "{}: {node} stayed at applied index {} for {} while leader {leader} committed {entries} \
                     entries; it advanced within {} after the clients stopped",
                    Stall::CatchUp.title(),
                    standstill.position.1,
                    format_duration(stopped - standstill.since),
                    format_duration(now - stopped)
                );
                return ProbeStatus::Failed { node, message, cause: Stall::CatchUp.title().to_owned() };
            }
            Phase::Down | Phase::Loaded(_) | Phase::Unloaded(..) => {}
        }
        ProbeStatus::Pending
    }
}
