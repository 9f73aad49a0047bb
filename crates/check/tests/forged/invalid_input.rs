//! Arbitrary values from the system under test must not crash the checks or exhaust memory.

use crate::harness::{
    FakeNode, Harness, append, append_ack, entries, entry, fact_texts, granted, request_vote,
};
use whitewater_check::checks::State;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Progress, Role};
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;
use whitewater_check::types::{At, Entry, Index, NodeId, Term};

#[test]
fn implausible_last_index_is_reported_without_reading_the_log() {
    for last_index in [1 << 23, 1 << 60, Index::MAX] {
        for changed in [None, Some(0), Some(1), Some(last_index)] {
            let mut harness = Harness::new(3);
            (harness.node(1).claimed_last, harness.node(1).changed_from) = (Some(last_index), changed);
            harness.step(1);
            let finding = harness.assert_violated(Property::Monotonicity);
            assert_eq!(
                fact_texts(finding)[1],
                format!("n1 reports an implausibly high last log index, {last_index}")
            );
            harness.audit();
        }
    }
}

#[test]
fn log_tracking_resumes_when_last_index_is_plausible_again() {
    let mut harness = Harness::new(3);
    harness.node(1).claimed_last = Some(1 << 60);
    harness.step(1);
    harness.node(1).claimed_last = None;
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
    harness.assert_only(Property::Monotonicity);
    harness.commit(2, 1);
    harness.elect(2, 5, &[3]);
    harness.audit();
    harness.assert_only(Property::Monotonicity);
}

#[test]
fn applying_or_acknowledging_nonexistent_index_is_a_violation() {
    for index in [0, 2, 1 << 60, Index::MAX] {
        let mut harness = Harness::new(3);
        harness.apply(1, index, 1, 1);
        harness.apply(1, index, 1, 1);
        harness.apply(2, 1, 1, 1);
        harness.assert_only(Property::StateMachineSafety);
    }
    let mut harness = Harness::new(3);
    harness.persist_term(1, 1, None);
    harness.send(1, 2, append_ack(1, Index::MAX));
    harness.step(1);
    harness.assert_only(Property::PersistBeforeSend);
}

#[test]
fn disk_write_at_invalid_index_is_ignored() {
    let mut harness = Harness::new(1);
    for from in [0, 2, Index::MAX] {
        harness.persist_log(1, from, &entries(&[(1, 1)]));
    }
    harness.set_log(1, 1, &[(1, 1)]);
    harness.commit(1, 1);
    harness.assert_only(Property::CommitDurability);
}

#[test]
fn checks_handle_terms_near_u64_max() {
    let mut harness = Harness::new(3);
    harness.elect(1, Term::MAX, &[2]);
    harness.elect(2, 1 << 63, &[3]);
    harness.set_log(1, 1, &[(Term::MAX, 1)]);
    harness.set_log(1, 2, &[(0, 2)]);
    harness.commit(1, 1);
    for term in (0..500).map(|i| Term::MAX - i * 7) {
        harness.send(3, 1, request_vote(term));
        harness.send(3, 1, granted(term, true));
        harness.set_role(3, Role::Leader, term);
    }
    harness.audit();
    harness.assert_violated(Property::TermsGoUp);
}

#[test]
fn checks_handle_messages_to_and_from_unknown_nodes() {
    let mut harness = Harness::new(3);
    for unknown_node in [4, 64, 65, 200, 255] {
        harness.persist_term(1, 7, Some(unknown_node));
        harness.send(1, unknown_node, granted(7, true));
        harness.send(1, unknown_node, granted(7, false));
        harness.send(1, unknown_node, append(7, Index::MAX, u32::MAX));
        harness.receive(1, unknown_node, append_ack(7, 1));
    }
    harness.set_role(1, Role::Leader, 7);
    harness.assert_violated(Property::OneVoteATerm);
}

/// A non-member with implausible log and commit indexes repeatedly starts elections.
#[test]
fn non_member_candidate_is_reported_despite_implausible_indexes() {
    for huge_index in [1 << 60, Index::MAX] {
        let mut harness = Harness::unstarted(3);
        harness.checks.set_initial_members(Membership::of_first(2));
        harness.node(3).members = Some(Membership::default());
        harness.start(3);
        (harness.node(3).claimed_last, harness.node(3).commit) = (Some(huge_index), huge_index);
        (1..4).for_each(|term| harness.set_role(3, Role::Candidate, term));
        harness.assert_violated(Property::OnlyVotersLead);
    }
}

/// A node that reports pseudo-random values, biased towards edge cases.
struct RandomNode(u64);

impl RandomNode {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        let bits = self.0 >> 33 ^ self.0;
        match bits % 5 {
            0 => u64::MAX - bits % 3,
            1 => 1 << (bits % 64),
            _ => bits % 4,
        }
    }

    fn members(&mut self) -> Membership {
        Membership { voters: self.next(), outgoing: self.next(), learners: self.next() }
    }
}

impl Observe for RandomNode {
    fn look(&self) -> Observation {
        let mut random = Self(self.0);
        Observation {
            role: [Role::Follower, Role::Candidate, Role::Leader][(random.next() % 3) as usize],
            term: random.next(),
            commit_index: random.next(),
            last_applied: random.next(),
            last_index: random.next() & !(0xffff << 8),
            changed_from: Some(random.next()).filter(|from| from % 2 == 0),
        }
    }

    fn entry(&self, index: Index) -> Entry {
        let mut random = Self(self.0 ^ index);
        let entry = entry(random.next(), 1 + index % 3);
        Entry { command: random.members().to_command().or(entry.command), ..entry }
    }

    fn snapshot(&self) -> (Index, Term) {
        let mut random = Self(self.0 ^ 1);
        (random.next(), random.next())
    }

    fn seen(&mut self) {
        self.next();
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let mut random = Self(self.0 ^ u64::from(peer.0));
        Some(Progress { match_index: random.next(), next_index: random.next() })
    }

    fn membership(&self) -> Option<Membership> {
        Some(Self(self.0 ^ 2).members()).filter(|members| members.learners != 3)
    }
}

const KINDS: [Kind; 5] = [
    Kind::RequestVote,
    Kind::RequestVoteReply,
    Kind::AppendEntries,
    Kind::AppendEntriesReply,
    Kind::InstallSnapshot,
];

#[test]
fn checks_do_not_panic_on_random_events() {
    feed_random_events(Harness::unstarted(5));
    let mut harness = Harness::unstarted(5);
    harness.checks.set_initial_members(Membership::of_first(3));
    feed_random_events(harness);
}

fn feed_random_events(mut harness: Harness) {
    let mut random = RandomNode(1);
    for _ in 0..20_000 {
        let n = (random.next() % 5) as u8 + 1;
        let at = harness.next_step(n);
        let peer = NodeId(random.next() as u8);
        let message = MessageInfo {
            kind: KINDS[(random.next() % 5) as usize],
            term: random.next(),
            granted: Some(random.next().is_multiple_of(2)),
            acknowledged: Some(random.next()),
            commit_index: Some(random.next()),
            prev_log_index: random.next(),
            entries: random.next() as u32,
        };
        let suffix = [random.entry(1), random.entry(2)];
        match random.next() % 18 {
            0 => harness.checks.started(at, &random),
            1 => harness.checks.crashed(at),
            2 => {
                harness.checks.durable(at, Some((random.next(), Some(peer))), Some((random.next(), &suffix)))
            }
            3 => harness.checks.applied(at, random.next(), suffix[0].command, random.next(), random.next()),
            5 => harness.checks.answered(
                at,
                suffix[1].command.expect("it has one"),
                random.next(),
                Some(random.next()),
            ),
            6 => harness.checks.wiped(at),
            7 => {
                harness.invoke(1, Operation::Append { key: random.next() as u32, value: random.next() });
            }
            4 => harness.checks.audit(at, &[(NodeId(0), &random), (NodeId(1), &random)]),
            8..11 => harness.checks.sent(at, peer, &message),
            11 => harness.checks.received(at, peer, &message),
            12 => {
                let written = random.next().is_multiple_of(2).then(|| (random.next(), &suffix[..]));
                harness.checks.durable_snapshot(at, (random.next(), random.next()), written, &suffix);
            }
            13 => harness.checks.restored(
                at,
                random.next(),
                State { applied: random.next(), hash: random.next() },
            ),
            _ => harness.checks.stepped(at, &random),
        }
        random.next();
    }
    assert!(harness.checks.findings().outcome().is_some());
    for invariant in harness.checks.findings().early() {
        assert!((1..=2).contains(&invariant.finding.facts.len()), "{invariant:?}");
    }
}

#[test]
fn reset_clears_all_state_of_previous_run() {
    let mut harness = Harness::new(5);
    harness.elect(1, 3, &[2]);
    harness.set_log(1, 1, &[(3, 1), (3, 2)]);
    harness.commit(1, 2);
    harness.send(1, 2, append_ack(9, 9));
    harness.apply(1, 1, 1, 1);
    assert!(!harness.checks.findings().is_empty());
    let mut checks = std::mem::take(&mut harness.checks);
    checks.reset(3);
    let mut next_run = Harness::unstarted(3);
    next_run.checks = checks;
    (1..=3).for_each(|n| next_run.start(n));
    assert_eq!(next_run.checks.markers().iter().map(|(_, count)| count).sum::<u64>(), 0);
    assert!(!next_run.checks.observed(Property::ElectionSafety));
    next_run.elect(2, 3, &[3]);
    for n in [2, 3] {
        next_run.set_durable_log(n, 1, &[(3, 7)]);
    }
    next_run.commit(2, 1);
    next_run.apply(2, 1, 7, 7);
    next_run.audit();
    next_run.assert_no_violation();
}

#[test]
fn simulator_can_report_its_own_violations() {
    let mut harness = Harness::new(1);
    let at = At { time: 5, step: 1, node: NodeId(0) };
    let facts = vec![Fact::new(at, "n1 panicked: index out of bounds")];
    harness.checks.report(Finding { property: Property::Panicked, at, facts });
    harness.assert_only(Property::Panicked);
}

#[test]
#[should_panic(expected = "64 voters")]
fn cluster_of_64_voters_panics() {
    Harness::unstarted(64);
}

#[test]
fn checks_support_cluster_of_63_voters() {
    let mut harness = Harness::new(63);
    let voters: Vec<u8> = (2..=63).collect();
    harness.elect(1, 1, &voters);
    harness.set_role(1, Role::Leader, 1);
    *harness.node(63) = FakeNode { term: 1, ..FakeNode::default() };
    harness.step(63);
    harness.audit();
    harness.assert_no_violation();
}
