//! Collects a run's metrics, such as election time and commit latency.
//!
//! Collecting metrics does not affect the run. Collection stops when the recovery phase begins, so
//! metrics cover only the fault phase.

use whitewater_check::observe::{Kind, MessageInfo, Role};
use whitewater_check::types::{Nanos, NodeId, Term};
use whitewater_scenario::measure::{Histogram, Measure};

/// The metric histograms of one run, and the state of the measurements in progress.
#[derive(Clone, Debug, Default)]
pub(crate) struct RunMetrics {
    histograms: [Histogram; Measure::COUNT],
    is_stopped: bool,
    /// When a node first became a candidate since the last leader was elected.
    election_started_at: Option<Nanos>,
    /// The time and term of the last leader crash. Cleared when a node hears from a leader of a later
    /// term.
    last_leader_crash: Option<(Nanos, Term)>,
    /// Tracks which nodes have heard from the new leader. Cleared once every live node has heard from
    /// the new leader.
    failover: Option<FailoverProgress>,
    /// The time since which clients have been waiting without receiving any response.
    clients_waiting_since: Option<Nanos>,
    /// Client waits longer than this count as unavailability.
    unavailability_threshold: Nanos,
}

/// A failover in progress, from a crashed leader to its successor.
#[derive(Clone, Copy, Debug)]
struct FailoverProgress {
    /// When the old leader crashed.
    crashed_at: Nanos,
    /// The term of the new leader.
    term: Term,
    /// Bitmask of the new leader and the nodes that have received AppendEntries from the new leader.
    nodes_aware_of_leader: u64,
}

impl RunMetrics {
    /// Clears all values but keeps their allocations. Client waits longer than `unavailability_threshold` count as
    /// unavailability.
    pub(crate) fn reset(&mut self, unavailability_threshold: Nanos) {
        let mut histograms = std::mem::take(&mut self.histograms);
        histograms.iter_mut().for_each(Histogram::clear);
        *self = Self { histograms, unavailability_threshold, ..Self::default() };
    }

    /// The histogram of the samples recorded for `measure`.
    pub(crate) fn histogram(&self, measure: Measure) -> &Histogram {
        &self.histograms[measure as usize]
    }

    /// Stops measuring at the end of the fault phase. `response_count` is the number of responses so far.
    pub(crate) fn stop(&mut self, now: Nanos, response_count: u64) {
        self.record_unavailability(now);
        let responses_per_second = (u128::from(response_count) * 1_000_000_000).checked_div(u128::from(now));
        self.add_sample(Measure::Throughput, responses_per_second.unwrap_or(0) as u64);
        self.is_stopped = true;
    }

    pub(crate) fn on_role_change(&mut self, role: Role, now: Nanos) {
        match role {
            Role::Follower => {}
            Role::Candidate => {
                // After a split vote, keep measuring from the first candidacy.
                self.election_started_at.get_or_insert(now);
            }
            Role::Leader => {
                if let Some(election_started_at) = self.election_started_at.take() {
                    self.add_sample(Measure::ElectionTime, now - election_started_at);
                }
            }
        }
    }

    /// Records that the leader of `term` has crashed.
    pub(crate) fn on_leader_crash(&mut self, term: Term, now: Nanos) {
        // If a stale leader from an older term crashes, keep measuring failover time from the newer
        // leader's crash.
        if self.last_leader_crash.is_none_or(|(_, crashed_term)| term > crashed_term) {
            self.last_leader_crash = Some((now, term));
        }
    }

    /// Records that a node has received a message. `running_nodes` returns the bitmask of the running nodes.
    #[inline]
    pub(crate) fn on_message(
        &mut self,
        info: &MessageInfo,
        (from, to): (NodeId, NodeId),
        now: Nanos,
        running_nodes: impl FnOnce() -> u64,
    ) {
        // Only AppendEntries counts as hearing from a leader.
        if info.kind != Kind::AppendEntries {
            return;
        }
        if let Some((crashed_at, term)) = self.last_leader_crash.filter(|(_, term)| info.term > *term) {
            self.last_leader_crash = None;
            self.add_sample(Measure::FailoverTime, now - crashed_at);
            // If the previous failover is unfinished because the new leader crashed too, keep measuring from
            // the first crash.
            let crashed_at = self.failover.map_or(crashed_at, |failover| failover.crashed_at);
            self.failover = Some(FailoverProgress { crashed_at, term, nodes_aware_of_leader: 0 });
        }
        if self.failover.is_some() {
            self.record_nodes_know_leader(info.term, from.bit() | to.bit(), now, running_nodes);
        }
    }

    /// Records that the nodes in bitmask `nodes` know the leader of `term`. The bitmask includes that
    /// leader.
    fn record_nodes_know_leader(
        &mut self,
        term: Term,
        nodes: u64,
        now: Nanos,
        running_nodes: impl FnOnce() -> u64,
    ) {
        let Some(failover) = self.failover.as_mut().filter(|failover| term >= failover.term) else { return };
        // A leader of an even later term has taken over, so start over: no node has heard from it yet.
        if term > failover.term {
            (failover.term, failover.nodes_aware_of_leader) = (term, 0);
        }
        failover.nodes_aware_of_leader |= nodes;
        let (crashed_at, nodes_aware_of_leader) = (failover.crashed_at, failover.nodes_aware_of_leader);
        if running_nodes() & !nodes_aware_of_leader == 0 {
            self.failover = None;
            self.add_sample(Measure::ReplacementTime, now - crashed_at);
        }
    }

    /// Records that a client starts an operation.
    #[inline]
    pub(crate) fn on_request(&mut self, now: Nanos) {
        self.clients_waiting_since.get_or_insert(now);
    }

    /// Records the response to an operation that started at `invoked_at`. `pending_count` is the number of
    /// operations still waiting for a response.
    pub(crate) fn on_response(&mut self, invoked_at: Nanos, pending_count: u32, now: Nanos) {
        self.add_sample(Measure::CommitLatency, now - invoked_at);
        self.record_unavailability(now);
        // Any response shows that the cluster is available, so restart the unavailability timer for the
        // operations that are still pending.
        self.clients_waiting_since = (pending_count > 0).then_some(now);
    }

    fn record_unavailability(&mut self, now: Nanos) {
        if let Some(wait_started_at) = self
            .clients_waiting_since
            .filter(|wait_started_at| now - wait_started_at > self.unavailability_threshold)
        {
            self.add_sample(Measure::Unavailability, now - wait_started_at);
        }
    }

    pub(crate) fn add_sample(&mut self, measure: Measure, value: u64) {
        if !self.is_stopped {
            self.histograms[measure as usize].add(value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn new_metrics() -> RunMetrics {
        let mut metrics = RunMetrics::default();
        metrics.reset(150);
        metrics
    }

    /// Delivers a message from n1, the leader of `term`, while n1 to n4 are up.
    fn receive_from_leader(metrics: &mut RunMetrics, kind: Kind, term: Term, to: u8, now: Nanos) {
        let info = MessageInfo { kind, term, ..MessageInfo::default() };
        metrics.on_message(&info, (NodeId(0), NodeId(to)), now, || 0b1111);
    }

    fn count_and_max(metrics: &RunMetrics, measure: Measure) -> (u64, Option<u64>) {
        (metrics.histogram(measure).count(), metrics.histogram(measure).max())
    }

    #[test]
    fn election_time_spans_first_candidacy_to_elected_leader() {
        let mut metrics = new_metrics();
        metrics.on_role_change(Role::Candidate, 10);
        metrics.on_role_change(Role::Candidate, 25);
        metrics.on_role_change(Role::Leader, 40);
        metrics.on_role_change(Role::Leader, 90);
        assert_eq!(count_and_max(&metrics, Measure::ElectionTime), (1, Some(30)));
    }

    #[test]
    fn failover_time_ends_at_first_append_entries_from_a_later_term() {
        let mut metrics = new_metrics();
        metrics.on_leader_crash(3, 100);
        for (kind, term, now) in [
            (Kind::AppendEntries, 3, 110),
            (Kind::RequestVote, 4, 120),
            (Kind::AppendEntries, 4, 130),
            (Kind::AppendEntries, 4, 140),
        ] {
            receive_from_leader(&mut metrics, kind, term, 1, now);
        }
        assert_eq!(count_and_max(&metrics, Measure::FailoverTime), (1, Some(30)));
    }

    #[test]
    fn stale_leader_crash_does_not_restart_failover_time() {
        let mut metrics = new_metrics();
        metrics.on_leader_crash(3, 100);
        metrics.on_leader_crash(2, 110);
        receive_from_leader(&mut metrics, Kind::AppendEntries, 4, 1, 150);
        assert_eq!(count_and_max(&metrics, Measure::FailoverTime), (1, Some(50)));
    }

    #[test]
    fn leader_replacement_time_ends_when_all_live_nodes_know_the_new_leader() {
        let mut metrics = new_metrics();
        metrics.on_leader_crash(3, 100);
        for (kind, term, to, now) in [
            (Kind::AppendEntries, 3, 1, 110),
            (Kind::AppendEntries, 4, 1, 120),
            (Kind::RequestVote, 5, 2, 130),
            (Kind::AppendEntries, 5, 2, 140),
            (Kind::AppendEntries, 4, 3, 150),
            (Kind::AppendEntries, 5, 3, 160),
        ] {
            receive_from_leader(&mut metrics, kind, term, to, now);
            assert_eq!(count_and_max(&metrics, Measure::ReplacementTime), (0, None), "at {now}");
        }
        receive_from_leader(&mut metrics, Kind::AppendEntries, 5, 1, 170);
        receive_from_leader(&mut metrics, Kind::AppendEntries, 5, 1, 180);
        assert_eq!(count_and_max(&metrics, Measure::ReplacementTime), (1, Some(70)));
    }

    #[test]
    fn leader_replacement_time_counts_from_first_crash_if_new_leader_crashes() {
        let mut metrics = new_metrics();
        metrics.on_leader_crash(3, 100);
        receive_from_leader(&mut metrics, Kind::AppendEntries, 4, 1, 120);
        metrics.on_leader_crash(4, 130);
        for (to, now) in [(1, 210), (2, 220), (3, 230)] {
            receive_from_leader(&mut metrics, Kind::AppendEntries, 5, to, now);
        }
        assert_eq!(count_and_max(&metrics, Measure::ReplacementTime), (1, Some(130)));
        assert_eq!(count_and_max(&metrics, Measure::FailoverTime), (2, Some(80)));
    }

    #[test]
    fn only_client_waits_above_threshold_count_as_unavailability() {
        let mut metrics = new_metrics();
        metrics.on_request(0);
        metrics.on_response(0, 1, 100);
        metrics.on_response(0, 0, 400);
        metrics.on_request(1_000);
        metrics.on_response(1_000, 0, 1_010);
        assert_eq!(count_and_max(&metrics, Measure::Unavailability), (1, Some(300)));
        assert_eq!(count_and_max(&metrics, Measure::CommitLatency), (3, Some(400)));
    }

    #[test]
    fn metrics_record_no_samples_after_the_fault_phase_ends() {
        let mut metrics = new_metrics();
        metrics.on_request(500_000_000);
        metrics.stop(2_000_000_000, 7);
        metrics.on_response(500_000_000, 0, 3_000_000_000);
        assert_eq!(count_and_max(&metrics, Measure::Unavailability), (1, Some(1_500_000_000)));
        assert_eq!(count_and_max(&metrics, Measure::CommitLatency), (0, None));
        assert_eq!(count_and_max(&metrics, Measure::Throughput), (1, Some(3)));
    }
}
