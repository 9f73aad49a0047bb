//! A liveness probe that checks that client load does not starve a lagging follower. For example,
//! each new snapshot might restart the transfer of the previous snapshot.
//!
//! Slowness alone is not a violation. The probe fails only if the follower makes no progress at all
//! under load, and then catches up in a fraction of that time once the load stops.

use super::attempt::{ProbeRetryState, ProbeStatus};
use crate::queue::event::ScheduledEvent;
use crate::replica::{System, lacks_persistence};
use crate::world::World;
use crate::world::liveness::stall::Stall;
use whitewater_check::observe::Observe;
use whitewater_check::types::{Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::{Action, Target};
use whitewater_scenario::text::format_duration;

/// The simulator later tests a follower for starvation if, during the run, the follower makes no
/// progress for this many maximum election timeouts.
const STUCK_FOLLOWER_TIMEOUTS: u32 = 10;
/// Replaces `STUCK_FOLLOWER_TIMEOUTS` for a follower that needs a snapshot from the leader, or has committed entries
/// that it does not apply.
const SUSPECT_FOLLOWER_TIMEOUTS: u32 = 3;
/// A follower is starved after this many maximum election timeouts without progress.
const STARVATION_ELECTION_TIMEOUTS: Nanos = 40;
/// Client load counts as the cause of starvation only if, once the load stops, the follower catches
/// up this many times faster than the starvation limit.
const MIN_SPEEDUP_WITHOUT_LOAD: Nanos = 4;

/// A node's last log index and last applied index.
type LogProgress = (Index, Index);

/// Detects stuck followers by sampling their log progress once per maximum election timeout while
/// the scenario's clients run.
#[derive(Debug)]
pub(super) struct LagMonitor {
    next_sample_at: Nanos,
    /// The leader's term and commit index at the last sample.
    last_term_and_commit: (Term, Index),
    /// Each node's log progress, and the number of consecutive samples in which the node was stuck.
    progress_by_node: [(LogProgress, u32); NodeId::MAX],
    /// The follower most recently found stuck, and how many entries it was behind the commit index.
    stuck_follower: Option<(NodeId, Index)>,
}

impl Default for LagMonitor {
    fn default() -> Self {
        Self {
            next_sample_at: 0,
            last_term_and_commit: (0, 0),
            progress_by_node: [((0, 0), 0); NodeId::MAX],
            stuck_follower: None,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct CatchUpProbe {
    node: NodeId,
    /// The log index that the cluster must reach while the follower is down, and that the follower must
    /// apply after its restart.
    target_index: Index,
    phase: CatchUpPhase,
}

#[derive(Clone, Copy, Debug)]
enum CatchUpPhase {
    FollowerDown,
    UnderLoad(StuckPeriod),
    /// The clients have stopped. The fields are the follower's stuck period, the time at which the
    /// clients stopped, and the number of entries that other nodes applied during that period.
    LoadStopped(StuckPeriod, Nanos, Index),
}

/// The state at the start of a period in which the follower made no progress and the leader did not
/// change.
#[derive(Clone, Copy, Debug)]
struct StuckPeriod {
    started_at: Nanos,
    log_progress: LogProgress,
    leader: Option<(NodeId, Term)>,
    /// The highest index that any node had applied when the period began.
    max_applied: Index,
}

impl<S: System> World<S> {
    /// Samples the followers' progress if a sample is due. Called whenever a client starts a request.
    #[inline]
    pub(crate) fn sample_follower_lag_if_due(&mut self) {
        if self.environment.now >= self.probes.lag_monitor.next_sample_at {
            self.sample_follower_lag();
        }
    }

    #[cold]
    fn sample_follower_lag(&mut self) {
        self.probes.lag_monitor.next_sample_at =
            self.environment.now.saturating_add(self.plan.timing.election_timeout_max);
        let Some((leader, term)) = self.leader_and_term().filter(|_| self.recovery.is_none()) else { return };
        let commit_index = self.environment.observations[leader.slot()].commit_index;
        let leader_snapshot_index =
            self.replicas[leader.slot()].as_ref().map_or(0, |replica| replica.snapshot().0);
        let (last_term, last_commit_index) =
            std::mem::replace(&mut self.probes.lag_monitor.last_term_and_commit, (term, commit_index));
        self.sample_unanswered_reads(leader, term == last_term && commit_index > last_commit_index);
        // A large snapshot looks like no progress at all. The capacity check knows how long it may take.
        if self.environment.capacity.is_modelled {
            return;
        }
        // In an overloaded cluster, news of a commit can wait in a queue for as long as the load lasts.
        let is_overloaded = self.has_queued_work();
        for node in self.nodes() {
            let (progress, (last_progress, stuck_samples)) =
                (self.log_progress_of(node), self.probes.lag_monitor.progress_by_node[node.slot()]);
            // A node is stuck if it made no progress while the same leader kept committing entries that
            // the node could have received. More entries are no progress for a node that applies none of those it has.
            let could_apply = progress.0 >= last_commit_index && !is_overloaded;
            let is_stuck = (progress == last_progress || progress.1 == last_progress.1 && could_apply)
                && term == last_term
                && (progress.1 + 1..commit_index).contains(&last_commit_index)
                && self.required_followers(leader) & node.bit() != 0;
            let stuck_samples = if is_stuck { stuck_samples + 1 } else { 0 };
            self.probes.lag_monitor.progress_by_node[node.slot()] = (progress, stuck_samples);
            if stuck_samples == STUCK_FOLLOWER_TIMEOUTS
                || stuck_samples == SUSPECT_FOLLOWER_TIMEOUTS
                    && (could_apply || progress.0 < leader_snapshot_index)
            {
                self.probes.lag_monitor.stuck_follower = Some((node, commit_index - progress.1));
            }
        }
    }

    fn log_progress_of(&self, node: NodeId) -> LogProgress {
        let observation = &self.environment.observations[node.slot()];
        (observation.last_index, observation.last_applied)
    }

    /// Starts the probe if a follower was found stuck earlier in the run. Crashes the follower and
    /// restarts the clients, so that the follower falls as far behind as it was then.
    pub(super) fn start_catch_up_probe(&mut self) -> Option<CatchUpProbe> {
        let (node, lag_entries) = self.probes.lag_monitor.stuck_follower.take()?;
        let is_required_follower =
            self.required_followers(self.leader()?) & self.available_nodes() & node.bit() != 0;
        // The probe crashes and restarts the node, so the others must be able to commit without it.
        if !is_required_follower
            || lacks_persistence::<S>()
            || !self.has_quorum_despite_interceptions(self.available_nodes() & !node.bit())
        {
            // Report the starvation test as skipped only for a member. A removed node need not catch up.
            if self.membership.committed_configs.members().all_nodes() & node.bit() != 0 {
                self.probes.record_skipped_probe(Stall::CatchUp);
            }
            return None;
        }
        self.log_action(Action::Crash(Target::node(node)), None);
        self.crash(node);
        self.after_event();
        self.restart_clients();
        Some(CatchUpProbe {
            node,
            target_index: self.environment.counters.max_applied_index + lag_entries,
            phase: CatchUpPhase::FollowerDown,
        })
    }

    /// Puts the scenario's load on the cluster again.
    pub(super) fn restart_clients(&mut self) {
        let environment = &mut self.environment;
        for client in environment.clients.start_workload_clients(&environment.keys) {
            environment.schedule(
                environment.clients.first_request_delay(client),
                ScheduledEvent::NextClientRequest(client),
            );
        }
    }

    pub(super) fn poll_catch_up(
        &mut self,
        probe: &mut CatchUpProbe,
        attempts: &ProbeRetryState,
    ) -> ProbeStatus {
        let (node, now, max_applied) =
            (probe.node, self.environment.now, self.environment.counters.max_applied_index);
        let starvation_window =
            self.plan.timing.election_timeout_max.saturating_mul(STARVATION_ELECTION_TIMEOUTS);
        let elapsed = now - attempts.start.time;
        let (last_index, last_applied) = self.log_progress_of(node);
        let new_stuck_period = StuckPeriod {
            started_at: now,
            // Entries beyond the target bring the follower no closer to applying it, unless a queue holds up the commit.
            log_progress: (
                if self.has_queued_work() { last_index } else { last_index.min(probe.target_index) },
                last_applied,
            ),
            leader: self.leader_and_term(),
            max_applied,
        };
        let has_caught_up = new_stuck_period.log_progress.1 >= probe.target_index;
        match probe.phase {
            CatchUpPhase::FollowerDown
                if max_applied >= probe.target_index || elapsed >= starvation_window =>
            {
                self.log_action(Action::Restart(Target::node(node)), None);
                self.restart(node.bit());
                self.after_event();
                // The time limit may have expired before the cluster reached the target index, so use the
                // index that the cluster has actually applied.
                (probe.target_index, probe.phase) = (max_applied, CatchUpPhase::UnderLoad(new_stuck_period));
            }
            CatchUpPhase::UnderLoad(_) if has_caught_up || elapsed >= starvation_window.saturating_mul(3) => {
                // The follower was never stuck for a whole starvation window, so it is at worst slow.
                self.environment.clients.stop_requests();
                return ProbeStatus::Finished;
            }
            CatchUpPhase::UnderLoad(stuck_period)
                if (stuck_period.log_progress, stuck_period.leader)
                    != (new_stuck_period.log_progress, new_stuck_period.leader) =>
            {
                // The follower made progress or the leader changed, so restart the starvation window.
                probe.phase = CatchUpPhase::UnderLoad(new_stuck_period);
            }
            CatchUpPhase::UnderLoad(stuck_period) if now - stuck_period.started_at >= starvation_window => {
                // Stop the clients, to find out whether their load keeps the follower from catching up.
                self.environment.clients.stop_requests();
                probe.phase =
                    CatchUpPhase::LoadStopped(stuck_period, now, max_applied - stuck_period.max_applied);
            }
            // The follower is slow even without load, so it was not starved. The next recovery stage checks
            // that the follower eventually catches up.
            CatchUpPhase::LoadStopped(_, load_stopped_at, _)
                if now - load_stopped_at > starvation_window / MIN_SPEEDUP_WITHOUT_LOAD =>
            {
                return ProbeStatus::Finished;
            }
            CatchUpPhase::LoadStopped(stuck_period, load_stopped_at, entries_applied) if has_caught_up => {
                let can_reach_node =
                    |(leader, _): &(NodeId, Term)| self.nodes_connected_to_leader(*leader) & node.bit() != 0;
                // Report starvation only if a leader that could reach the follower kept committing.
                let Some((leader, _)) =
                    stuck_period.leader.filter(|leader| entries_applied > 0 && can_reach_node(leader))
                else {
                    return ProbeStatus::Finished;
                };
                let message = format!(
                    "{}: {node} stayed at applied index {} for {} while leader {leader} committed {entries_applied} \
                     entries; it advanced within {} after the clients stopped",
                    Stall::CatchUp.title(),
                    stuck_period.log_progress.1,
                    format_duration(load_stopped_at - stuck_period.started_at),
                    format_duration(now - load_stopped_at)
                );
                return ProbeStatus::Failed { node, message, cause: Stall::CatchUp.title().to_owned() };
            }
            CatchUpPhase::FollowerDown | CatchUpPhase::UnderLoad(_) | CatchUpPhase::LoadStopped(..) => {}
        }
        ProbeStatus::Pending
    }
}
