//! The time limits of the recovery stages.
//!
//! Each stage may take twenty maximum election timeouts, plus time for the backlog: two mean round
//! trips, sync included, for every entry of the longest log and every event in an inbox. That is
//! enough for a system that sends and syncs entries one by one. For a faster system, the generous
//! limit only delays the detection of a stall. A scenario can set another limit, for example if its
//! election timeouts do not guarantee a leader within the default limit.

use crate::active_faults::NodeFault;
use crate::recovery::Recovery;
use crate::recovery::controls::Controls;
use crate::recovery::stage::RecoveryStage;
use crate::view::ClusterView;
use whitewater_check::types::Nanos;
use whitewater_scenario::text::nodes_in_mask;

/// The base time limit of a recovery stage, in maximum election timeouts.
pub(super) const STAGE_LIMIT_ELECTION_TIMEOUTS: Nanos = 20;

/// The factor by which a stage's time limit grows in runs with membership changes. Elections take
/// longer there: a node that missed a change starts elections in terms that the other nodes never
/// see, yet they may need its vote.
const MEMBERSHIP_CHANGE_TIME_FACTOR: Nanos = 4;

/// The time limit of a recovery stage, in maximum election timeouts, if the range of election
/// timeouts is narrow. Randomization then needs many rounds to break a split vote (§5.2, §9.3).
const SPLIT_VOTE_LIMIT_ELECTION_TIMEOUTS: Nanos = 400;

impl Recovery {
    /// The time limit of a recovery stage.
    pub(super) fn stage_timeout(&self, view: &ClusterView<'_>, stage: RecoveryStage) -> Nanos {
        let counters = &view.environment.counters;
        // The `UnderLoad` stage needs only one commit, so count only the entries up to the first one
        // in the leader's term, not the whole backlog.
        let backlog_size = if self.has_timed_out_on_slow_links(view) {
            // Each of the many elections has added an entry, which would make every stage several times as long as the last.
            0
        } else if stage == RecoveryStage::UnderLoad {
            // What only followers apply in this stage must not extend it, or a stuck leader would never time out.
            let leader_applied_index =
                view.leader().map_or(0, |leader| view.environment.observations[leader.slot()].last_applied);
            self.passive_stages
                .load
                .initial_applied_index
                .max(leader_applied_index)
                .max(counters.longest_log_at_election)
        } else {
            view.environment.backlog_size()
        };
        view.plan.settle_within.unwrap_or_else(|| default_stage_timeout(view, backlog_size))
    }

    /// Returns true if a delayed message has blocked an ordered connection for a good part of this stage, and the
    /// cluster has not had a stage's time since.
    pub(super) fn was_held_up_by_delayed_message(&self, view: &ClusterView<'_>) -> bool {
        let limit = view.plan.settle_within.unwrap_or_else(|| default_stage_timeout(view, 0));
        self.connections_clear_at > self.stage_start.time.saturating_add(view.election_timeouts_to_nanos(1))
            && view.environment.now < self.connections_clear_at.saturating_add(limit)
    }

    /// Counts the time limit of the current stage from `start`, until which the cluster is held up.
    pub(super) fn restart_time_limit(&mut self, cluster: &mut dyn Controls, start: Nanos) {
        let view = &cluster.view();
        self.deadline = start.saturating_add(self.stage_timeout(view, self.stage));
        assert!(self.deadline > view.environment.now, "the stage has had its time");
        let (time_left, poll_interval) =
            (self.deadline - view.environment.now, view.election_timeouts_to_nanos(1));
        match self.test_write {
            Some(_) => cluster.set_timer(time_left),
            None => self.poll_stage_after(cluster, poll_interval),
        }
    }

    /// Returns true if an earlier stage was excused, and a round trip still outlasts a timeout. A control run then decides.
    fn has_timed_out_on_slow_links(&self, view: &ClusterView<'_>) -> bool {
        (self.control.needed.is_some() || self.control.has_changed_something())
            && view.round_trip() >= view.plan.timing.election_timeout_min
    }
}

/// The default time limit of a stage, given a backlog of entries and events.
pub(super) fn default_stage_timeout(view: &ClusterView<'_>, backlog_size: u64) -> Nanos {
    let (timing, round_trip) = (&view.plan.timing, view.round_trip());
    // A follower may have to finish an outdated snapshot before it gets the latest.
    let backlog_size = backlog_size.saturating_add(2 * view.environment.capacity.chunks_after_limits());
    let backlog_time = backlog_size.saturating_mul(2).saturating_mul(round_trip);
    let timeout_range = timing.election_timeout_max.saturating_sub(timing.election_timeout_min);
    let has_membership_changes = view.membership.initial_members.is_some();
    // With membership changes, a candidate may have to time out a whole election ahead of a voter whose
    // configuration omits the candidate, so the range of timeouts must be wider.
    let min_timeout_range =
        round_trip.max(if has_membership_changes { timing.election_timeout_max / 2 } else { 0 });
    // A range of election timeouts narrower than a round trip makes repeated split votes likely (§5.2). A round trip
    // above the min election timeout defeats many elections too.
    let limit_in_election_timeouts = if (1..min_timeout_range).contains(&timeout_range)
        || timeout_range > 0 && round_trip >= timing.election_timeout_min
    {
        SPLIT_VOTE_LIMIT_ELECTION_TIMEOUTS
    } else if has_membership_changes {
        STAGE_LIMIT_ELECTION_TIMEOUTS * MEMBERSHIP_CHANGE_TIME_FACTOR
    } else {
        STAGE_LIMIT_ELECTION_TIMEOUTS
    };
    let limit = timing.election_timeout_max.saturating_mul(limit_in_election_timeouts);
    // The only node that can win may be one whose clock stays slow.
    nodes_in_mask(view.faults.standing(NodeFault::DRIFT))
        .map(|node| view.on_clock_of(node, limit))
        .fold(limit, Nanos::max)
        .saturating_add(backlog_time)
}
