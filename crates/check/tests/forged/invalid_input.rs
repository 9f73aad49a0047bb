//! Tests that arbitrary values from the system under test neither crash the checker nor exhaust
//! memory.

use crate::harness::{
    FakeNode, Harness, append_ack, append_entries, entries, entry, request_vote, violation_lines, vote_reply,
};
use whitewater_check::checks::StateMachineState;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Progress, Role};
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;
use whitewater_check::types::{At, Entry, Index, NodeId, Term};

#[test]
fn implausible_last_index_is_reported_without_reading_the_log() {
    for last_index in [1 << 23, 1 << 60, Index::MAX] {
        for first_changed_index in [None, Some(0), Some(1), Some(last_index)] {
            let mut harness = Harness::new(3);
            (harness.node(1).last_index_override, harness.node(1).first_changed_index) =
                (Some(last_index), first_changed_index);
            harness.finish_step(1);
            let finding = harness.assert_violated(Property::Monotonicity);
            assert_eq!(
                violation_lines(finding)[1],
                format!("n1 reports an implausibly high last log index, {last_index}")
            );
            harness.recheck_full_logs();
        }
    }
}

#[test]
fn log_checking_resumes_after_node_stops_reporting_huge_last_index() {
    let mut harness = Harness::new(3);
    harness.node(1).last_index_override = Some(1 << 60);
    harness.finish_step(1);
    harness.node(1).last_index_override = None;
    harness.set_log(1, 1, &[(1, 1), (1, 2)]);
    harness.set_log(2, 1, &[(1, 1), (1, 3)]);
    harness.assert_violated(Property::LogMatching);
}

#[test]
fn commit_index_past_log_end_is_reported_and_ignored() {
    let mut harness = Harness::new(3);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(1, 1)]);
    }
    harness.commit(1, Index::MAX);
    harness.assert_only_violation(Property::Monotonicity);
    harness.commit(2, 1);
    harness.elect(2, 5, &[3]);
    harness.recheck_full_logs();
    harness.assert_only_violation(Property::Monotonicity);
}

#[test]
fn applying_or_acknowledging_nonexistent_index_is_a_violation() {
    for index in [0, 2, 1 << 60, Index::MAX] {
        let mut harness = Harness::new(3);
        harness.apply(1, index, 1, 1);
        harness.apply(1, index, 1, 1);
        harness.apply(2, 1, 1, 1);
        harness.assert_only_violation(Property::StateMachineSafety);
    }
    let mut harness = Harness::new(3);
    harness.persist_term(1, 1, None);
    harness.send(1, 2, append_ack(1, Index::MAX));
    harness.finish_step(1);
    harness.assert_only_violation(Property::PersistBeforeSend);
}

#[test]
fn disk_write_at_invalid_index_is_ignored() {
    let mut harness = Harness::new(1);
    for first_index in [0, 2, Index::MAX] {
        harness.persist_log(1, first_index, &entries(&[(1, 1)]));
    }
    harness.set_log(1, 1, &[(1, 1)]);
    harness.commit(1, 1);
    harness.assert_only_violation(Property::CommitDurability);
}

#[test]
fn terms_near_u64_max_do_not_crash_the_checker() {
    let mut harness = Harness::new(3);
    harness.elect(1, Term::MAX, &[2]);
    harness.elect(2, 1 << 63, &[3]);
    harness.set_log(1, 1, &[(Term::MAX, 1)]);
    harness.set_log(1, 2, &[(0, 2)]);
    harness.commit(1, 1);
    for term in (0..500).map(|i| Term::MAX - i * 7) {
        harness.send(3, 1, request_vote(term));
        harness.send(3, 1, vote_reply(term, true));
        harness.set_role(3, Role::Leader, term);
    }
    harness.recheck_full_logs();
    harness.assert_violated(Property::TermsGoUp);
}

#[test]
fn messages_to_and_from_unknown_nodes_do_not_crash_the_checker() {
    let mut harness = Harness::new(3);
    for unknown_node in [4, 64, 65, 200, 255] {
        harness.persist_term(1, 7, Some(unknown_node));
        harness.send(1, unknown_node, vote_reply(7, true));
        harness.send(1, unknown_node, vote_reply(7, false));
        harness.send(1, unknown_node, append_entries(7, Index::MAX, u32::MAX));
        harness.receive(1, unknown_node, append_ack(7, 1));
    }
    harness.set_role(1, Role::Leader, 7);
    harness.assert_violated(Property::OneVoteATerm);
}

/// A non-member with implausible log and commit indexes repeatedly starts elections.
#[test]
fn non_member_candidate_is_reported_despite_implausible_indexes() {
    for huge_index in [1 << 60, Index::MAX] {
        let mut harness = Harness::with_unstarted_nodes(3);
        harness.checks.set_initial_members(Membership::with_first_voters(2));
        harness.node(3).members = Some(Membership::default());
        harness.start(3);
        (harness.node(3).last_index_override, harness.node(3).commit_index) = (Some(huge_index), huge_index);
        (1..4).for_each(|term| harness.set_role(3, Role::Candidate, term));
        harness.assert_violated(Property::OnlyVotersLead);
    }
}

/// A node that reports pseudo-random values, biased towards edge cases.
struct RandomNode(u64);

impl RandomNode {
    fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        let random_bits = self.0 >> 33 ^ self.0;
        match random_bits % 5 {
            0 => u64::MAX - random_bits % 3,
            1 => 1 << (random_bits % 64),
            _ => random_bits % 4,
        }
    }

    fn next_membership(&mut self) -> Membership {
        Membership { voters: self.next_u64(), outgoing: self.next_u64(), learners: self.next_u64() }
    }
}

impl Observe for RandomNode {
    fn look(&self) -> Observation {
        let mut random = Self(self.0);
        Observation {
            role: [Role::Follower, Role::Candidate, Role::Leader][(random.next_u64() % 3) as usize],
            term: random.next_u64(),
            commit_index: random.next_u64(),
            last_applied: random.next_u64(),
            last_index: random.next_u64() & !(0xffff << 8),
            changed_from: Some(random.next_u64()).filter(|first_index| first_index % 2 == 0),
        }
    }

    fn entry(&self, index: Index) -> Entry {
        let mut random = Self(self.0 ^ index);
        let entry = entry(random.next_u64(), 1 + index % 3);
        Entry { command: random.next_membership().to_command().or(entry.command), ..entry }
    }

    fn snapshot(&self) -> (Index, Term) {
        let mut random = Self(self.0 ^ 1);
        (random.next_u64(), random.next_u64())
    }

    fn seen(&mut self) {
        self.next_u64();
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let mut random = Self(self.0 ^ u64::from(peer.0));
        Some(Progress { match_index: random.next_u64(), next_index: random.next_u64() })
    }

    fn membership(&self) -> Option<Membership> {
        Some(Self(self.0 ^ 2).next_membership()).filter(|members| members.learners != 3)
    }
}

const MESSAGE_KINDS: [Kind; 5] = [
    Kind::RequestVote,
    Kind::RequestVoteReply,
    Kind::AppendEntries,
    Kind::AppendEntriesReply,
    Kind::InstallSnapshot,
];

#[test]
fn checker_does_not_panic_on_random_events() {
    feed_random_events(Harness::with_unstarted_nodes(5));
    let mut harness = Harness::with_unstarted_nodes(5);
    harness.checks.set_initial_members(Membership::with_first_voters(3));
    feed_random_events(harness);
}

fn feed_random_events(mut harness: Harness) {
    let mut random_node = RandomNode(1);
    for _ in 0..20_000 {
        let n = (random_node.next_u64() % 5) as u8 + 1;
        let at = harness.next_event_at(n);
        let peer = NodeId(random_node.next_u64() as u8);
        let message = MessageInfo {
            kind: MESSAGE_KINDS[(random_node.next_u64() % 5) as usize],
            term: random_node.next_u64(),
            granted: Some(random_node.next_u64().is_multiple_of(2)),
            acknowledged: Some(random_node.next_u64()),
            commit_index: Some(random_node.next_u64()),
            prev_log_index: random_node.next_u64(),
            entries: random_node.next_u64() as u32,
        };
        let log_suffix = [random_node.entry(1), random_node.entry(2)];
        match random_node.next_u64() % 18 {
            0 => harness.checks.on_start(at, &random_node),
            1 => harness.checks.on_crash(at),
            2 => harness.checks.on_durable(
                at,
                Some((random_node.next_u64(), Some(peer))),
                Some((random_node.next_u64(), &log_suffix)),
            ),
            3 => harness.checks.on_apply(
                at,
                random_node.next_u64(),
                log_suffix[0].command,
                random_node.next_u64(),
                random_node.next_u64(),
            ),
            5 => harness.checks.on_response(
                at,
                log_suffix[1].command.expect("it has one"),
                random_node.next_u64(),
                Some(random_node.next_u64()),
            ),
            6 => harness.checks.on_wipe(at),
            7 => {
                let (key, value) = (random_node.next_u64() as u32, random_node.next_u64());
                harness.invoke(1, Operation::Append { key, value });
            }
            4 => harness.checks.audit(at, &[(NodeId(0), &random_node), (NodeId(1), &random_node)]),
            8..11 => harness.checks.on_send(at, peer, &message),
            11 => harness.checks.on_receive(at, peer, &message),
            12 => {
                let log_write = random_node
                    .next_u64()
                    .is_multiple_of(2)
                    .then(|| (random_node.next_u64(), &log_suffix[..]));
                harness.checks.on_durable_snapshot(
                    at,
                    (random_node.next_u64(), random_node.next_u64()),
                    log_write,
                    &log_suffix,
                );
            }
            13 => harness.checks.on_snapshot_restore(
                at,
                random_node.next_u64(),
                StateMachineState { applied: random_node.next_u64(), hash: random_node.next_u64() },
            ),
            _ => harness.checks.on_step(at, &random_node),
        }
        random_node.next_u64();
    }
    assert!(harness.checks.findings().safety_violation().is_some());
    for violation in harness.checks.findings().invariant_violations() {
        assert!((1..=2).contains(&violation.finding.facts.len()), "{violation:?}");
    }
}

#[test]
fn checker_reset_clears_all_state_of_previous_run() {
    let mut harness = Harness::new(5);
    harness.elect(1, 3, &[2]);
    harness.set_log(1, 1, &[(3, 1), (3, 2)]);
    harness.commit(1, 2);
    harness.send(1, 2, append_ack(9, 9));
    harness.apply(1, 1, 1, 1);
    assert!(!harness.checks.findings().is_empty());
    let mut checks = std::mem::take(&mut harness.checks);
    checks.reset(3);
    let mut next_run = Harness::with_unstarted_nodes(3);
    next_run.checks = checks;
    (1..=3).for_each(|n| next_run.start(n));
    assert_eq!(next_run.checks.markers().iter().map(|(_, count)| count).sum::<u64>(), 0);
    assert!(!next_run.checks.was_checked(Property::ElectionSafety));
    next_run.elect(2, 3, &[3]);
    for n in [2, 3] {
        next_run.set_durable_log(n, 1, &[(3, 7)]);
    }
    next_run.commit(2, 1);
    next_run.apply(2, 1, 7, 7);
    next_run.recheck_full_logs();
    next_run.assert_no_violation();
}

#[test]
fn node_panic_reported_by_simulator_is_recorded_as_violation() {
    let mut harness = Harness::new(1);
    let at = At { time: 5, step: 1, node: NodeId(0) };
    let facts = vec![Fact::new(at, "n1 panicked: index out of bounds")];
    harness.checks.report(Finding { property: Property::Panicked, at, facts });
    harness.assert_only_violation(Property::Panicked);
}

#[test]
#[should_panic(expected = "64 voters")]
fn checker_panics_if_cluster_has_64_voters() {
    Harness::with_unstarted_nodes(64);
}

#[test]
fn checker_supports_cluster_of_63_voters() {
    let mut harness = Harness::new(63);
    let voters: Vec<u8> = (2..=63).collect();
    harness.elect(1, 1, &voters);
    harness.set_role(1, Role::Leader, 1);
    *harness.node(63) = FakeNode { term: 1, ..FakeNode::default() };
    harness.finish_step(63);
    harness.recheck_full_logs();
    harness.assert_no_violation();
}
