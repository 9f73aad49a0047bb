//! Tests each measure on a scripted sequence of events.

use super::*;
use whitewater_check::observe::Kind;
use whitewater_check::observe::MessageName;
use whitewater_scenario::scenario::Scenario;

/// The measures of five nodes, with times in milliseconds.
struct Script {
    metrics: RunMetrics,
    plan: Plan,
    roles: [Role; 5],
    terms: [Term; 5],
}

const MS: Nanos = 1_000_000;

impl Script {
    fn new() -> Self {
        let text = r#"{ version: 1, name: "a", nodes: 5, run_for: "1s", clients: [{ count: 1, every: "1s" }, { count: 1, every: "1s" }],
            measure: ["downtime", "longest_outage",
            "leader_changes", "election_time", "failover_time", "replacement_time", "commit_latency", "unavailability", "throughput"] }"#;
        let plan = Scenario::parse("a.json", text).expect("the scenario is valid").plan(1);
        let mut metrics = RunMetrics::default();
        metrics.reset(&plan);
        Self { metrics, plan, roles: [Role::Follower; 5], terms: [0; 5] }
    }

    /// n5 leads term 3 from time 0, and all nodes follow it.
    fn with_leader() -> Self {
        let mut script = Self::new();
        script.terms = [3; 5];
        script.becomes(4, Role::Leader, 3, 0);
        script
    }

    fn becomes(&mut self, node: u8, role: Role, term: Term, time: u64) {
        let old_role = std::mem::replace(&mut self.roles[usize::from(node)], role);
        self.terms[usize::from(node)] = term;
        self.metrics.on_role_change(
            At { time: time * MS, step: time as u32, node: NodeId(node) },
            old_role,
            role,
            term,
        );
    }

    /// Delivers a message at once, while n1 to n4 are running.
    fn deliver(&mut self, from: u8, to: u8, kind: Kind, time: u64) {
        let sender_term = self.terms[usize::from(from)];
        let message =
            Delivery { from: NodeId(from), to: NodeId(to), kind, sent_step: time as u32, sender_term };
        self.metrics.on_message(message, time * MS, || 0b1111);
    }

    fn heartbeat(&mut self, leader: u8, followers: &[u8], time: u64) {
        for &follower in followers {
            self.deliver(leader, follower, Kind::AppendEntries, time);
            self.deliver(follower, leader, Kind::AppendEntriesReply, time);
        }
    }

    fn asks(&mut self, session: u32, is_read: bool, time: u64) {
        self.metrics.on_request(session, is_read, Some(0), time * MS);
    }

    fn stop(&mut self, time: u64) {
        self.metrics.stop(time * MS, &Network::default(), &AdminRequestLog::default());
    }

    /// The number of samples and their max.
    fn result(&self, name: &str) -> (u64, Option<u64>) {
        let (results, measure) = (self.metrics.results(&self.plan, true), Measure::from_name(name).unwrap());
        let histogram = &results.histograms[&measure];
        let unit = if matches!(name, "leader_changes" | "throughput") { 1 } else { MS };
        (histogram.count(), histogram.max().map(|max| max / unit))
    }
}

#[test]
fn election_time_spans_first_candidacy_to_elected_leader() {
    let mut script = Script::new();
    script.becomes(0, Role::Candidate, 1, 10);
    script.becomes(1, Role::Candidate, 2, 25);
    script.becomes(1, Role::Leader, 2, 40);
    script.becomes(2, Role::Leader, 3, 90);
    assert_eq!(script.result("election_time"), (1, Some(30)));
}

#[test]
fn isolated_candidate_is_not_an_election() {
    let mut script = Script::with_leader();
    script.becomes(0, Role::Candidate, 4, 200);
    script.heartbeat(4, &[1, 2], 950);
    script.becomes(0, Role::Candidate, 5, 990);
    script.stop(1_000);
    assert_eq!([script.result("election_time"), script.result("failover_time")], [(0, None); 2]);
}

#[test]
fn failover_time_ends_at_first_message_of_the_next_leader() {
    let mut script = Script::with_leader();
    script.metrics.on_crash(NodeId(4), 100 * MS);
    script.deliver(4, 1, Kind::AppendEntries, 110);
    script.becomes(0, Role::Leader, 4, 115);
    script.deliver(0, 1, Kind::RequestVote, 120);
    script.heartbeat(0, &[1], 130);
    script.heartbeat(0, &[1], 140);
    assert_eq!(script.result("failover_time"), (1, Some(30)));
}

#[test]
fn stale_leader_crash_does_not_restart_failover_time() {
    let mut script = Script::with_leader();
    script.becomes(3, Role::Leader, 2, 50);
    script.metrics.on_crash(NodeId(4), 100 * MS);
    script.metrics.on_crash(NodeId(3), 110 * MS);
    script.becomes(0, Role::Leader, 4, 140);
    script.heartbeat(0, &[1], 150);
    assert_eq!(
        [script.result("failover_time"), script.result("leader_changes")],
        [(1, Some(50)), (1, Some(1))]
    );
}

#[test]
fn leader_is_lost_when_it_stops_or_else_at_its_last_contact_with_a_quorum() {
    let failover_after = |event: fn(&mut Script)| {
        let mut script = Script::with_leader();
        script.heartbeat(4, &[0, 1], 100);
        script.heartbeat(4, &[0], 110);
        event(&mut script);
        script.becomes(1, Role::Leader, 4, 490);
        script.heartbeat(1, &[2], 500);
        script.result("failover_time").1
    };
    assert_eq!(failover_after(|_| {}), Some(400));
    assert_eq!(failover_after(|script| script.metrics.on_pause(NodeId(4), 120 * MS)), Some(380));
    assert_eq!(failover_after(|script| script.becomes(4, Role::Follower, 4, 130)), Some(370));
    assert_eq!(failover_after(|script| script.becomes(4, Role::Follower, 3, 450)), Some(400), "CheckQuorum");
}

#[test]
fn leader_replacement_time_ends_when_all_live_nodes_know_the_new_leader() {
    let mut script = Script::with_leader();
    script.metrics.on_crash(NodeId(4), 100 * MS);
    script.becomes(0, Role::Leader, 4, 115);
    script.heartbeat(0, &[1], 120);
    script.becomes(0, Role::Leader, 5, 135);
    script.heartbeat(0, &[2, 3], 140);
    assert_eq!(script.result("replacement_time"), (0, None));
    script.heartbeat(0, &[1], 170);
    script.heartbeat(0, &[1], 180);
    assert_eq!(script.result("replacement_time"), (1, Some(70)));
}

#[test]
fn leader_replacement_time_counts_from_first_crash_if_new_leader_crashes() {
    let mut script = Script::with_leader();
    script.metrics.on_crash(NodeId(4), 100 * MS);
    script.becomes(0, Role::Leader, 4, 115);
    script.heartbeat(0, &[1], 120);
    script.metrics.on_crash(NodeId(0), 130 * MS);
    script.becomes(0, Role::Leader, 5, 205);
    for (follower, time) in [(1, 210), (2, 220), (3, 230)] {
        script.heartbeat(0, &[follower], time);
    }
    assert_eq!(
        [script.result("replacement_time"), script.result("failover_time")],
        [(1, Some(130)), (2, Some(80))]
    );
}

#[test]
fn unfinished_election_and_failover_count_until_the_end() {
    let mut script = Script::with_leader();
    script.metrics.on_crash(NodeId(4), 100 * MS);
    script.becomes(0, Role::Candidate, 4, 300);
    script.stop(1_000);
    let results = ["election_time", "failover_time", "replacement_time"].map(|name| script.result(name));
    assert_eq!(results, [(1, Some(700)), (1, Some(900)), (1, Some(900))]);
}

#[test]
fn only_client_waits_above_threshold_count_as_unavailability() {
    let mut script = Script::with_leader();
    script.asks(0, false, 0);
    script.asks(1, false, 0);
    script.metrics.on_answer(0, false, 100 * MS);
    script.metrics.on_answer(1, false, 400 * MS);
    script.asks(0, false, 1_000);
    script.metrics.on_answer(0, false, 1_010 * MS);
    let results =
        ["unavailability", "downtime", "longest_outage", "commit_latency"].map(|name| script.result(name));
    assert_eq!(results, [(1, Some(300)), (1, Some(300)), (1, Some(300)), (3, Some(400))]);
}

#[test]
fn answered_read_ends_an_outage_only_if_no_write_is_waiting() {
    let longest_outage = |other_is_read| {
        let mut script = Script::with_leader();
        script.asks(0, other_is_read, 0);
        script.asks(1, true, 0);
        script.metrics.on_answer(1, true, 400 * MS);
        script.stop(700);
        script.result("longest_outage").1
    };
    assert_eq!([longest_outage(false), longest_outage(true)], [Some(700), Some(400)]);
}

#[test]
fn start_up_is_left_out_unless_faults_delay_it_or_it_never_ends() {
    let downtime = |event: fn(&mut Script)| {
        let mut script = Script::new();
        script.asks(0, false, 50);
        event(&mut script);
        script.stop(1_000);
        script.result("downtime").1
    };
    assert_eq!(downtime(|_| {}), Some(950));
    fn blocks_then_elects(script: &mut Script, time: u64) {
        script.metrics.on_start_up_blocked(100 * MS);
        script.becomes(0, Role::Leader, 1, time);
        script.metrics.on_retry(0, 620 * MS);
    }
    assert_eq!(downtime(|script| blocks_then_elects(script, 600)), Some(900));
    assert_eq!(downtime(|script| blocks_then_elects(script, 290)), Some(380));
    let elects_then_ignores_the_retry = |script: &mut Script| {
        script.becomes(0, Role::Leader, 1, 600);
        script.metrics.on_retry(0, 620 * MS);
    };
    assert_eq!(downtime(elects_then_ignores_the_retry), Some(380));
}

#[test]
fn metrics_record_no_samples_after_the_fault_phase_ends() {
    let mut script = Script::with_leader();
    for time in 1..=7 {
        script.asks(0, false, time);
        script.metrics.on_answer(0, false, time * MS);
    }
    script.asks(0, false, 500);
    script.stop(2_000);
    script.metrics.on_answer(0, false, 3_000 * MS);
    let results = ["unavailability", "commit_latency", "throughput"].map(|name| script.result(name));
    assert_eq!(results, [(1, Some(1_500)), (8, Some(1_500)), (1, Some(3))]);
}

#[test]
fn abandoned_request_counts_until_its_own_group_is_served() {
    let mut script = Script::with_leader();
    script.asks(0, false, 100);
    script.asks(1, false, 190);
    script.metrics.on_abandoned(0, 200 * MS);
    script.metrics.on_request(2, false, Some(1), 200 * MS);
    script.metrics.on_answer(2, false, 210 * MS);
    script.metrics.on_answer(1, false, 900 * MS);
    assert_eq!(script.result("commit_latency"), (3, Some(800)));
}

#[test]
fn leader_that_hands_over_is_not_lost_before_that() {
    let mut script = Script::with_leader();
    script.heartbeat(4, &[0, 1], 100);
    script.deliver(4, 1, Kind::Named(MessageName::new("TimeoutNow").unwrap()), 140);
    script.becomes(1, Role::Leader, 4, 142);
    script.heartbeat(1, &[2], 143);
    assert_eq!(script.result("failover_time"), (1, Some(3)));
}
