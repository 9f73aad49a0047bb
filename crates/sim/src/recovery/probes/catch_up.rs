//! A liveness probe that checks that client load does not starve a lagging follower. For example,
//! each new snapshot might restart the transfer of the previous snapshot.
//!
//! Slowness alone is not a violation. The probe fails only if the follower makes no progress at all
//! under load, and then catches up in a fraction of that time once the load stops.

use super::attempt::{ProbeRetryState, ProbeStatus};
use crate::monitors::lag::{LogProgress, log_progress_of};
use crate::recovery::Recovery;
use crate::recovery::controls::Controls;
use whitewater_check::finding::Stall;
use whitewater_check::types::{Index, Nanos, NodeId, Term};
use whitewater_scenario::text::format_duration;

/// A follower is starved after this many maximum election timeouts without progress.
const STARVATION_ELECTION_TIMEOUTS: Nanos = 40;
/// Client load counts as the cause of starvation only if, once the load stops, the follower catches
/// up this many times faster than the starvation limit.
const MIN_SPEEDUP_WITHOUT_LOAD: Nanos = 4;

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

impl Recovery {
    /// Starts the probe if a follower was found stuck earlier in the run. Crashes the follower and
    /// restarts the clients, so that the follower falls as far behind as it was then.
    pub(super) fn start_catch_up_probe(&mut self, cluster: &mut dyn Controls) -> Option<CatchUpProbe> {
        let (node, lag_entries) = self.probes.suspects.follower.take()?;
        let view = &cluster.view();
        let is_required_follower =
            view.required_followers(view.leader()?) & view.available_nodes() & node.bit() != 0;
        // The probe crashes and restarts the node, so the others must be able to commit without it.
        if !is_required_follower
            || view.declarations.lacks_persistence()
            || !view.has_quorum_despite_interceptions(view.available_nodes() & !node.bit())
        {
            // Report the starvation test as skipped only for a member. A removed node need not catch up.
            if view.membership.committed_configs.members().all_nodes() & node.bit() != 0 {
                self.probes.record_skipped_probe(Stall::CatchUp);
            }
            return None;
        }
        cluster.crash_nodes(node.bit());
        cluster.start_clients();
        Some(CatchUpProbe {
            node,
            target_index: cluster.view().environment.counters.max_applied_index + lag_entries,
            phase: CatchUpPhase::FollowerDown,
        })
    }
}

pub(super) fn poll_catch_up(
    cluster: &mut dyn Controls,
    probe: &mut CatchUpProbe,
    attempts: &ProbeRetryState,
) -> ProbeStatus {
    let view = &cluster.view();
    let (node, now, max_applied) =
        (probe.node, view.environment.now, view.environment.counters.max_applied_index);
    let starvation_window =
        view.plan.timing.election_timeout_max.saturating_mul(STARVATION_ELECTION_TIMEOUTS);
    let elapsed = now - attempts.start.time;
    let (last_index, last_applied) = log_progress_of(view, node);
    let new_stuck_period = StuckPeriod {
        started_at: now,
        // Entries beyond the target bring the follower no closer to applying it, unless a queue holds up the commit.
        log_progress: (
            if view.has_queued_work() { last_index } else { last_index.min(probe.target_index) },
            last_applied,
        ),
        leader: view.leader_and_term(),
        max_applied,
    };
    let has_caught_up = new_stuck_period.log_progress.1 >= probe.target_index;
    match probe.phase {
        CatchUpPhase::FollowerDown if max_applied >= probe.target_index || elapsed >= starvation_window => {
            cluster.restart_nodes(node.bit());
            // The time limit may have expired before the cluster reached the target index, so use the
            // index that the cluster has actually applied.
            (probe.target_index, probe.phase) = (max_applied, CatchUpPhase::UnderLoad(new_stuck_period));
        }
        CatchUpPhase::UnderLoad(_) if has_caught_up || elapsed >= starvation_window.saturating_mul(3) => {
            // The follower was never stuck for a whole starvation window, so it is at worst slow.
            cluster.stop_clients();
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
            cluster.stop_clients();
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
                |(leader, _): &(NodeId, Term)| view.nodes_connected_to_leader(*leader) & node.bit() != 0;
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
            return ProbeStatus::Failed {
                kind: Stall::CatchUp,
                request: None,
                node,
                message,
                cause: Stall::CatchUp.title().to_owned(),
            };
        }
        CatchUpPhase::FollowerDown | CatchUpPhase::UnderLoad(_) | CatchUpPhase::LoadStopped(..) => {}
    }
    ProbeStatus::Pending
}
