//! Gauges collect a run's metrics, such as election time and commit latency.
//!
//! They only observe. They stop when recovery begins, so metrics cover only the fault phase.

use whitewater_check::observe::{Kind, MessageInfo, Role};
use whitewater_check::types::{Nanos, NodeId, Term};
use whitewater_scenario::measure::{Histogram, Measure};

/// The gauges of one run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Gauges {
    values: [Histogram; Measure::COUNT],
    stopped: bool,
    /// When a node first became a candidate since the last leader was elected.
    election_started_at: Option<Nanos>,
    /// The time and term of the last leader crash, until a node hears from a later leader.
    leader_crash: Option<(Nanos, Term)>,
    /// Tracks which nodes have heard from the new leader, until all live nodes have.
    failover: Option<Failover>,
    /// Since when clients have waited without any answer.
    waiting_since: Option<Nanos>,
    /// Client waits longer than this count as unavailability.
    unavailability_threshold: Nanos,
}

/// The change from a crashed leader to the next one.
#[derive(Clone, Copy, Debug)]
struct Failover {
    /// When the old leader crashed.
    since: Nanos,
    /// The term of the new leader.
    term: Term,
    /// Bitmask of the new leader and the nodes that have heard from it.
    informed_nodes: u64,
}

impl Gauges {
    /// Clears all values but keeps their allocations. Client waits longer than `unavailability_threshold` count as
    /// unavailability.
    pub(crate) fn reset(&mut self, unavailability_threshold: Nanos) {
        let mut values = std::mem::take(&mut self.values);
        values.iter_mut().for_each(Histogram::clear);
        *self = Self { values, unavailability_threshold, ..Self::default() };
    }

    /// The values of a measure.
    pub(crate) fn histogram(&self, measure: Measure) -> &Histogram {
        &self.values[measure as usize]
    }

    /// Stops measuring at the end of the fault phase. `answers` is the number of responses so far.
    pub(crate) fn stop(&mut self, now: Nanos, answers: u64) {
        self.record_unavailability(now);
        let per_second = (u128::from(answers) * 1_000_000_000).checked_div(u128::from(now));
        self.add(Measure::Throughput, per_second.unwrap_or(0) as u64);
        self.stopped = true;
    }

    pub(crate) fn on_role_change(&mut self, role: Role, now: Nanos) {
        match role {
            Role::Follower => {}
            Role::Candidate => {
                // After a split vote, keep measuring from the first candidacy.
                self.election_started_at.get_or_insert(now);
            }
            Role::Leader => {
                if let Some(since) = self.election_started_at.take() {
                    self.add(Measure::ElectionTime, now - since);
                }
            }
        }
    }

    /// Notes that the leader of `term` has crashed.
    pub(crate) fn on_leader_crash(&mut self, term: Term, now: Nanos) {
        // The crash of a stale leader must not restart the measurement.
        if self.leader_crash.is_none_or(|(_, crashed_term)| term > crashed_term) {
            self.leader_crash = Some((now, term));
        }
    }

    /// Notes that a node has received a message. `live` returns the nodes that are up, as bits.
    #[inline]
    pub(crate) fn on_message(
        &mut self,
        info: &MessageInfo,
        (from, to): (NodeId, NodeId),
        now: Nanos,
        live: impl FnOnce() -> u64,
    ) {
        // Only AppendEntries counts as hearing from a leader.
        if info.kind != Kind::AppendEntries {
            return;
        }
        if let Some((since, term)) = self.leader_crash.filter(|(_, term)| info.term > *term) {
            self.leader_crash = None;
            self.add(Measure::FailoverTime, now - since);
            // If a new leader crashed before all nodes knew it, keep measuring from the first crash.
            let since = self.failover.map_or(since, |failover| failover.since);
            self.failover = Some(Failover { since, term, informed_nodes: 0 });
        }
        if self.failover.is_some() {
            self.mark_informed(info.term, from.bit() | to.bit(), now, live);
        }
    }

    /// Records that `nodes`, which include the leader of `term`, know that leader.
    fn mark_informed(&mut self, term: Term, nodes: u64, now: Nanos, live: impl FnOnce() -> u64) {
        let Some(failover) = self.failover.as_mut().filter(|failover| term >= failover.term) else { return };
        // The new leader was itself replaced, so every node must hear from its successor.
        if term > failover.term {
            (failover.term, failover.informed_nodes) = (term, 0);
        }
        failover.informed_nodes |= nodes;
        let (since, informed_nodes) = (failover.since, failover.informed_nodes);
        if live() & !informed_nodes == 0 {
            self.failover = None;
            self.add(Measure::ReplacementTime, now - since);
        }
    }

    /// Records that a client starts an operation.
    #[inline]
    pub(crate) fn on_request(&mut self, now: Nanos) {
        self.waiting_since.get_or_insert(now);
    }

    /// Records the response to an operation started at `invoked_at`. `pending` others are still pending.
    pub(crate) fn on_response(&mut self, invoked_at: Nanos, pending: u32, now: Nanos) {
        self.add(Measure::CommitLatency, now - invoked_at);
        self.record_unavailability(now);
        // Any response shows that the cluster is available, so the wait of the others starts again.
        self.waiting_since = (pending > 0).then_some(now);
    }

    fn record_unavailability(&mut self, now: Nanos) {
        if let Some(since) = self.waiting_since.filter(|since| now - since > self.unavailability_threshold) {
            self.add(Measure::Unavailability, now - since);
        }
    }

    fn add(&mut self, measure: Measure, value: u64) {
        if !self.stopped {
            self.values[measure as usize].add(value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn new_gauges() -> Gauges {
        let mut gauges = Gauges::default();
        gauges.reset(150);
        gauges
    }

    /// Delivers a message from n1, the leader of `term`, while n1 to n4 are up.
    fn receive(gauges: &mut Gauges, kind: Kind, term: Term, to: u8, now: Nanos) {
        let info = MessageInfo { kind, term, ..MessageInfo::default() };
        gauges.on_message(&info, (NodeId(0), NodeId(to)), now, || 0b1111);
    }

    fn count_and_max(gauges: &Gauges, measure: Measure) -> (u64, Option<u64>) {
        (gauges.histogram(measure).count(), gauges.histogram(measure).max())
    }

    #[test]
    fn election_time_spans_first_candidacy_to_elected_leader() {
        let mut gauges = new_gauges();
        gauges.on_role_change(Role::Candidate, 10);
        gauges.on_role_change(Role::Candidate, 25);
        gauges.on_role_change(Role::Leader, 40);
        gauges.on_role_change(Role::Leader, 90);
        assert_eq!(count_and_max(&gauges, Measure::ElectionTime), (1, Some(30)));
    }

    #[test]
    fn failover_time_ends_at_first_append_from_a_later_term() {
        let mut gauges = new_gauges();
        gauges.on_leader_crash(3, 100);
        for (kind, term, now) in [
            (Kind::AppendEntries, 3, 110),
            (Kind::RequestVote, 4, 120),
            (Kind::AppendEntries, 4, 130),
            (Kind::AppendEntries, 4, 140),
        ] {
            receive(&mut gauges, kind, term, 1, now);
        }
        assert_eq!(count_and_max(&gauges, Measure::FailoverTime), (1, Some(30)));
    }

    #[test]
    fn stale_leader_crash_does_not_restart_failover_time() {
        let mut gauges = new_gauges();
        gauges.on_leader_crash(3, 100);
        gauges.on_leader_crash(2, 110);
        receive(&mut gauges, Kind::AppendEntries, 4, 1, 150);
        assert_eq!(count_and_max(&gauges, Measure::FailoverTime), (1, Some(50)));
    }

    #[test]
    fn replacement_time_ends_when_all_live_nodes_know_the_new_leader() {
        let mut gauges = new_gauges();
        gauges.on_leader_crash(3, 100);
        for (kind, term, to, now) in [
            (Kind::AppendEntries, 3, 1, 110),
            (Kind::AppendEntries, 4, 1, 120),
            (Kind::RequestVote, 5, 2, 130),
            (Kind::AppendEntries, 5, 2, 140),
            (Kind::AppendEntries, 4, 3, 150),
            (Kind::AppendEntries, 5, 3, 160),
        ] {
            receive(&mut gauges, kind, term, to, now);
            assert_eq!(count_and_max(&gauges, Measure::ReplacementTime), (0, None), "at {now}");
        }
        receive(&mut gauges, Kind::AppendEntries, 5, 1, 170);
        receive(&mut gauges, Kind::AppendEntries, 5, 1, 180);
        assert_eq!(count_and_max(&gauges, Measure::ReplacementTime), (1, Some(70)));
    }

    #[test]
    fn replacement_time_continues_if_new_leader_crashes_early() {
        let mut gauges = new_gauges();
        gauges.on_leader_crash(3, 100);
        receive(&mut gauges, Kind::AppendEntries, 4, 1, 120);
        gauges.on_leader_crash(4, 130);
        for (to, now) in [(1, 210), (2, 220), (3, 230)] {
            receive(&mut gauges, Kind::AppendEntries, 5, to, now);
        }
        assert_eq!(count_and_max(&gauges, Measure::ReplacementTime), (1, Some(130)));
        assert_eq!(count_and_max(&gauges, Measure::FailoverTime), (2, Some(80)));
    }

    #[test]
    fn only_waits_above_threshold_count_as_unavailability() {
        let mut gauges = new_gauges();
        gauges.on_request(0);
        gauges.on_response(0, 1, 100);
        gauges.on_response(0, 0, 400);
        gauges.on_request(1_000);
        gauges.on_response(1_000, 0, 1_010);
        assert_eq!(count_and_max(&gauges, Measure::Unavailability), (1, Some(300)));
        assert_eq!(count_and_max(&gauges, Measure::CommitLatency), (3, Some(400)));
    }

    #[test]
    fn gauges_record_nothing_after_the_fault_phase() {
        let mut gauges = new_gauges();
        gauges.on_request(500_000_000);
        gauges.stop(2_000_000_000, 7);
        gauges.on_response(500_000_000, 0, 3_000_000_000);
        assert_eq!(count_and_max(&gauges, Measure::Unavailability), (1, Some(1_500_000_000)));
        assert_eq!(count_and_max(&gauges, Measure::CommitLatency), (0, None));
        assert_eq!(count_and_max(&gauges, Measure::Throughput), (1, Some(3)));
    }
}
