//! Checks that client load does not starve a lagging follower, as when each new snapshot restarts the
//! transfer of the previous one.
//!
//! A slow system is not a stalled one. The probe fails only if the follower makes no progress at all under
//! load, and then catches up in a fraction of that time once the load stops.

use super::attempt::{Attempts, Status};
use crate::queue::event::Scheduled;
use crate::replica::System;
use crate::world::World;
use crate::world::liveness::stall::Stall;
use whitewater_check::observe::Observe;
use whitewater_check::types::{Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::{Act, Target};
use whitewater_scenario::text::span;

/// A follower is suspect after this many maximum election timeouts without progress.
const SUSPECT_AFTER: u32 = 10;
/// The same, for a follower that needs a snapshot.
const SUSPECT_AFTER_COMPACTION: u32 = 3;
/// A follower is starved after this many maximum election timeouts without progress.
const STARVED_AFTER: Nanos = 40;
/// How many times faster a starved follower must catch up without load for the load to be the cause.
const SPEEDUP: Nanos = 4;

/// A node's last log index and last applied index.
type Position = (Index, Index);

/// Samples the followers once per maximum election timeout while the scenario's clients run.
#[derive(Debug)]
pub(super) struct LagWatch {
    next_sample: Nanos,
    /// The leader's term and commit index at the last sample.
    leader: (Term, Index),
    /// Each node's position, and for how many samples it has been stuck there.
    nodes: [(Position, u32); NodeId::MAX],
    /// The latest suspect, and how many entries it was behind.
    suspect: Option<(NodeId, Index)>,
}

impl Default for LagWatch {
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
    pub(crate) fn watch_lag(&mut self) {
        if self.environment.now >= self.probes.lag.next_sample {
            self.sample_lag();
        }
    }

    #[cold]
    fn sample_lag(&mut self) {
        self.probes.lag.next_sample =
            self.environment.now.saturating_add(self.plan.timing.election_timeout_max);
        let Some((leader, term)) = self.leader_and_term().filter(|_| self.settle.is_none()) else { return };
        let commit = self.environment.looks[leader.slot()].commit_index;
        let compacted = self.replicas[leader.slot()].as_ref().map_or(0, |replica| replica.snapshot().0);
        let (last_term, last_commit) = std::mem::replace(&mut self.probes.lag.leader, (term, commit));
        for node in self.nodes() {
            let (position, (before, samples)) = (self.position(node), self.probes.lag.nodes[node.slot()]);
            let is_stuck = position == before
                && term == last_term
                && (position.1 + 1..commit).contains(&last_commit)
                && self.must_follow(leader) & node.bit() != 0;
            let samples = if is_stuck { samples + 1 } else { 0 };
            self.probes.lag.nodes[node.slot()] = (position, samples);
            if samples == SUSPECT_AFTER || samples == SUSPECT_AFTER_COMPACTION && position.0 < compacted {
                self.probes.lag.suspect = Some((node, commit - position.1));
            }
        }
    }

    fn position(&self, node: NodeId) -> Position {
        let look = &self.environment.looks[node.slot()];
        (look.last_index, look.last_applied)
    }

    /// If there is a suspect, crashes it and restarts the clients, so that it falls as far behind again.
    pub(super) fn catch_up_probe(&mut self) -> Option<CatchUpProbe> {
        let (node, lag) = self.probes.lag.suspect.take()?;
        let is_follower = self.must_follow(self.leader()?) & self.available() & node.bit() != 0;
        if !is_follower || !self.would_have_quorum(self.available() & !node.bit()) {
            if self.roster.committed.members().everybody() & node.bit() != 0 {
                self.probes.omit(Stall::CatchUp);
            }
            return None;
        }
        self.tell(Act::Crash(Target::node(node)), None);
        self.crash(node);
        self.watch();
        let environment = &mut self.environment;
        for client in environment.clients.open(&environment.keys) {
            environment.schedule(environment.clients.first_tick(client), Scheduled::Tick(client));
        }
        Some(CatchUpProbe { node, target: environment.tally.applied + lag, phase: Phase::Down })
    }

    pub(super) fn poll_catch_up(&mut self, probe: &mut CatchUpProbe, attempts: &Attempts) -> Status {
        let (node, now, applied) = (probe.node, self.environment.now, self.environment.tally.applied);
        let window = self.plan.timing.election_timeout_max.saturating_mul(STARVED_AFTER);
        let elapsed = now - attempts.began.time;
        let current =
            Standstill { since: now, position: self.position(node), leader: self.leader_and_term(), applied };
        let has_caught_up = current.position.1 >= probe.target;
        match probe.phase {
            Phase::Down if applied >= probe.target || elapsed >= window => {
                self.tell(Act::Restart(Target::node(node)), None);
                self.restart(node.bit());
                self.watch();
                (probe.target, probe.phase) = (applied, Phase::Loaded(current));
            }
            Phase::Loaded(_) if has_caught_up || elapsed >= window.saturating_mul(3) => {
                self.environment.clients.close();
                return Status::Finished;
            }
            Phase::Loaded(still) if (still.position, still.leader) != (current.position, current.leader) => {
                probe.phase = Phase::Loaded(current);
            }
            Phase::Loaded(still) if now - still.since >= window => {
                self.environment.clients.close();
                probe.phase = Phase::Unloaded(still, now, applied - still.applied);
            }
            // The node is slow regardless of load. The stage that follows decides whether it ever catches up.
            Phase::Unloaded(_, stopped, _) if now - stopped > window / SPEEDUP => return Status::Finished,
            Phase::Unloaded(still, stopped, entries) if has_caught_up => {
                let is_linked = |(leader, _): &(NodeId, Term)| self.linked_to(*leader) & node.bit() != 0;
                let Some((leader, _)) = still.leader.filter(|leader| entries > 0 && is_linked(leader)) else {
                    return Status::Finished;
                };
                let message = format!(
                    "{}: {node} stayed at applied index {} for {} while leader {leader} committed {entries} \
                     entries; it advanced within {} after the clients stopped",
                    Stall::CatchUp.title(),
                    still.position.1,
                    span(stopped - still.since),
                    span(now - stopped)
                );
                return Status::Failed { node, message, cause: Stall::CatchUp.title().to_owned() };
            }
            Phase::Down | Phase::Loaded(_) | Phase::Unloaded(..) => {}
        }
        Status::Pending
    }
}
