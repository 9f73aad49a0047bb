//! Soundness tests of the search. Each toy system has a bug that the search would miss if it
//! wrongly dropped, merged or cached a step or state.

use crate::explore::{SEARCH_LIMITS, new_search};
use std::io::Cursor;
use whitewater_campaign::capsule::explored_capsule;
use whitewater_campaign::explore::{
    CheckpointRejection, Outcome, Search, SearchCheckpoint, SearchIdentity, explore, explore_with,
};
use whitewater_check::exemptions::Exemptions;
use whitewater_check::observe::{MessageInfo, Observation, Observe, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_scenario::plan::SystemConfig;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::contract_types::NotLeader;
use whitewater_sim::effects::Effects;
use whitewater_sim::explore::{Granularity, fingerprint};
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::{Settings, Simulation};

/// A toy node: n1 becomes leader at its timeout and sends messages 1 and 2 to n2. `bug` selects
/// the faulty behaviour.
#[derive(Clone, Default)]
struct ToyNode {
    bug: String,
    id: u8,
    is_leader: bool,
    /// The last message that this node received.
    last_message: u64,
    /// The number of messages received. The hash by which the search recognises visited states
    /// deliberately omits it.
    received_count: u64,
}

impl System for ToyNode {
    type Replica = Self;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self { bug: config.bug.clone().unwrap_or_default(), ..Self::default() })
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Self>) -> Self {
        if start_state.node.0 == 0 {
            effects.set_election_timer();
        }
        if start_state.node.0 == 2 && self.bug == "needs-greetings-in-order" {
            [3, 4].iter().for_each(|message| effects.send(NodeId(1), message));
        }
        Self { id: start_state.node.0, ..self.clone() }
    }
}

impl ToyNode {
    fn receive(&mut self, message: u64, effects: &mut Effects<'_, Self>) {
        self.received_count += 1;
        match (self.bug.as_str(), self.id, message) {
            ("applies-again", _, 1) => effects.apply(1, None),
            ("panics-on-duplicate", ..) => assert_ne!(self.last_message, message),
            ("needs-greetings-in-order", _, 4) => assert_ne!(self.last_message, 0),
            ("omits-state", ..) => self.is_leader = self.received_count > 9,
            ("forwards", 1, _) => return effects.send(NodeId(2), &message),
            ("forwards", 2, 2) => self.is_leader = true,
            _ => {}
        }
        self.last_message = message;
    }
}

impl Replica for ToyNode {
    type Message = u64;

    fn handle(&mut self, event: Event<'_, u64>, effects: &mut Effects<'_, Self>) {
        match (event, self.bug.as_str()) {
            (Event::Timer(_), "spins") => effects.set_interval_timer(0),
            (Event::Timer(_), bug) => {
                self.is_leader = bug != "never-leads";
                [1, 2].iter().for_each(|message| effects.send(NodeId(1), message));
            }
            (Event::Message { message, .. }, _) => self.receive(*message, effects),
            (Event::Request { command, .. }, "discards-writes") => effects.reply(command, 0),
            (Event::Request { command, .. }, _) => {
                effects.send(NodeId(2), &5);
                effects.refuse(command, NotLeader { hint: Some(NodeId(1)) });
            }
            (Event::Durable(_) | Event::DiskFailed, _) => {}
        }
    }

    fn describe(_: &u64) -> MessageInfo {
        MessageInfo { term: 1, ..MessageInfo::default() }
    }

    fn fingerprint(&self) -> Option<u64> {
        (self.bug != "no-fingerprints").then(|| fingerprint(&self.last_message))
    }
}

impl Observe for ToyNode {
    fn look(&self) -> Observation {
        let role = if self.is_leader { Role::Leader } else { Role::Follower };
        Observation { role, term: 1, ..Observation::default() }
    }

    fn entry(&self, index: Index) -> Entry {
        panic!("the log is empty, and has no entry {index}")
    }

    fn seen(&mut self) {}
}

/// A cluster of `ToyNode`s for which the check that client responses follow log order is disabled.
struct LogOrderExemptSystem(ToyNode);

impl System for LogOrderExemptSystem {
    type Replica = ToyNode;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        ToyNode::configure(config).map(Self)
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, ToyNode>) -> ToyNode {
        self.0.start(start_state, effects)
    }

    fn waives() -> &'static [Property] {
        &[Property::LogOrder]
    }
}

fn toy_search(bug: &str, bounds: [u8; 4]) -> Search {
    Search {
        runner: || Box::new(Simulation::<ToyNode>::new()),
        ..new_search(Some(bug), bounds, Granularity::Changes)
    }
}

fn with_option(mut search: Search, name: &str, value: u64) -> Search {
    search.plan.system.options.insert(name.to_owned(), value);
    search
}

fn run_search(search: &Search) -> Result<Outcome, Unsupported> {
    explore_with(search, &Exemptions::default(), SEARCH_LIMITS, None, &|| false, &mut |_, _| true)
}

/// Asserts that the search finds a violation of the property, and that the violation's capsule (saved
/// failing run) reproduces it.
fn assert_finds_violation(search: &Search, property: Property) {
    let (violations, system_config) =
        (run_search(search).expect("it can be explored").explored.violations, &search.plan.system);
    let matching_violation = violations.iter().find(|violation| violation.finding.property == property);
    let matching_violation =
        matching_violation.unwrap_or_else(|| panic!("{system_config:?}: {violations:?}"));
    let failure_capsule =
        explored_capsule(&matching_violation.plan, property, search.runner, "Found.", &Exemptions::default());
    let (text, _) = failure_capsule.unwrap_or_else(|| panic!("{system_config:?}: not reproduced"));
    let plan = Scenario::parse("capsule", &text).expect("it is a scenario").plan(1);
    let verdict = (search.runner)().run(plan, &Settings::default()).expect("it runs");
    assert!(verdict.failure_of(property).is_some(), "{text}");
}

#[test]
fn search_finds_bugs_that_need_duplicate_reordered_or_forwarded_messages() {
    for (bug, property) in [
        ("applies-again", Property::StateMachineSafety),
        ("panics-on-duplicate", Property::Panicked),
        ("needs-greetings-in-order", Property::Panicked),
        ("forwards", Property::ElectionSafety),
    ] {
        for granularity in [Granularity::Changes, Granularity::Events] {
            assert_finds_violation(&Search { grain: granularity, ..toy_search(bug, [1, 0, 0, 0]) }, property);
        }
    }
}

#[test]
fn search_finds_bug_that_counts_duplicate_votes() {
    let mut search = new_search(Some("counts-duplicate-votes"), [2, 0, 0, 0], Granularity::Changes);
    (search.plan.nodes, search.most) = (6, Some(10));
    assert_finds_violation(&search, Property::ElectionSafety);
}

#[test]
fn search_finds_bugs_with_time_based_raft_features_enabled() {
    for (name, value) in [("lease_reads", 1), ("check_quorum", 1), ("pre_vote", 1), ("members", 3)] {
        for (bug, crashes, property) in [
            ("votes-twice", 0, Property::ElectionSafety),
            ("forgets-vote", 1, Property::ElectionSafety),
            ("votes-without-log-check", 0, Property::LeaderCompleteness),
        ] {
            let search = new_search(Some(bug), [2, 0, 0, crashes], Granularity::Changes);
            assert_finds_violation(&with_option(search, name, value), property);
        }
    }
}

#[test]
fn search_checks_durability_of_acknowledged_write_without_a_crash() {
    let search = new_search(Some("half-is-a-majority-of-copies"), [1, 0, 1, 0], Granularity::Changes);
    assert_finds_violation(&search, Property::AcknowledgedMeansKept);
}

#[test]
fn search_fails_if_acknowledged_write_was_never_applied() {
    let lost_write_search = toy_search("discards-writes", [1, 0, 1, 0]);
    assert_finds_violation(&lost_write_search, Property::LogOrder);
    let early_reply_search = new_search(Some("answers-before-commit"), [1, 0, 1, 0], Granularity::Events);
    assert_finds_violation(&early_reply_search, Property::AcknowledgedMeansKept);
    let no_log_order_search =
        Search { runner: || Box::new(Simulation::<LogOrderExemptSystem>::new()), ..lost_write_search };
    let Unsupported(error) = run_search(&no_log_order_search).unwrap_err();
    assert!(error.contains("acknowledged a write that no node had applied"), "{error}");
}

#[test]
fn correct_systems_pass_with_requests_crashes_redirects_and_snapshots() {
    for bug_name in ["no-fingerprints", "correct"] {
        assert!(run_search(&toy_search(bug_name, [1, 0, 2, 1])).unwrap().passed(), "{bug_name}");
    }
    for option in ["snapshot_every", "lease_reads"] {
        let outcome =
            run_search(&with_option(new_search(None, [1, 1, 1, 0], Granularity::Changes), option, 1))
                .unwrap();
        let reached_counts =
            (outcome.reached.elections, outcome.reached.commits, outcome.reached.acknowledged);
        assert_eq!((outcome.passed(), reached_counts), (true, (1, 2, 1)), "{option}");
    }
}

#[test]
fn search_rejects_systems_it_cannot_explore_soundly() {
    let buggy_search = new_search(Some("votes-twice"), [2, 0, 0, 0], Granularity::Changes);
    for (search, reason) in [
        (toy_search("omits-state", [1, 0, 0, 0]), "omit some state"),
        (toy_search("spins", [1, 0, 0, 0]), "at the same instant"),
        (with_option(buggy_search, "honest_in", 9), "step numbers"),
    ] {
        let Unsupported(error) = run_search(&search).unwrap_err();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn search_that_elects_no_leader_fails_unless_bounds_prevent_elections() {
    let raft_search = |timeouts| new_search(None, [timeouts, 0, 0, 0], Granularity::Events);
    for (search, max_depth, should_pass) in [
        (toy_search("never-leads", [1, 0, 0, 0]), None, false),
        (toy_search("never-leads", [1, 0, 0, 0]), Some(1), false),
        (raft_search(0), None, true),
        (raft_search(1), Some(2), true),
    ] {
        let search = Search { most: max_depth, ..search };
        let outcome = run_search(&search).unwrap();
        assert_eq!((outcome.reached.elections, outcome.passed()), (0, should_pass), "{max_depth:?}");
        assert_eq!(explore(&search, SEARCH_LIMITS, None, &mut |_| true).is_ok(), should_pass);
    }
}

#[test]
fn paused_and_resumed_searches_report_the_same_violations() {
    let search = new_search(Some("votes-twice"), [2, 0, 0, 0], Granularity::Events);
    let (search_identity, mut last_checkpoint) = (SearchIdentity::of(&search, 0), Vec::new());
    let paused_outcome =
        explore_with(&search, &Exemptions::default(), SEARCH_LIMITS, None, &|| true, &mut |_, checkpoint| {
            if let Some(checkpoint) = checkpoint {
                last_checkpoint.clear();
                checkpoint.write_for(search_identity, &mut last_checkpoint).unwrap();
            }
            true
        });
    let checkpoint =
        SearchCheckpoint::read_for(search_identity, &mut Cursor::new(last_checkpoint)).unwrap().unwrap();
    let resumed_outcome = explore_with(
        &search,
        &Exemptions::default(),
        SEARCH_LIMITS,
        Some(checkpoint),
        &|| false,
        &mut |_, _| true,
    );
    let [uninterrupted_outcome, paused_outcome, resumed_outcome] =
        [run_search(&search), paused_outcome, resumed_outcome]
            .map(|outcome| format!("{:?}", outcome.unwrap()));
    assert_eq!((&paused_outcome, &resumed_outcome), (&uninterrupted_outcome, &uninterrupted_outcome));
}

#[test]
fn checkpoint_is_rejected_if_corrupt_or_code_changed() {
    let search = new_search(None, [2, 0, 0, 0], Granularity::Changes);
    let (search_identity, mut checkpoint_bytes) = (SearchIdentity::of(&search, 7), Vec::new());
    let (_, saved_checkpoint) =
        explore(&search, SEARCH_LIMITS, None, &mut |result| result.depth() < 3).unwrap();
    saved_checkpoint.unwrap().write_for(search_identity, &mut checkpoint_bytes).unwrap();
    let read_checkpoint = |search_identity, bytes: &[u8]| {
        SearchCheckpoint::read_for(search_identity, &mut Cursor::new(bytes)).ok().map(Result::err)
    };
    assert_eq!(read_checkpoint(search_identity, &checkpoint_bytes), Some(None));
    for offset in 0..checkpoint_bytes.len() {
        let mut corrupted_bytes = checkpoint_bytes.clone();
        corrupted_bytes[offset] ^= 1 << (offset % 8);
        assert_ne!(read_checkpoint(search_identity, &corrupted_bytes), Some(None), "byte {offset}");
        assert_ne!(
            read_checkpoint(search_identity, &checkpoint_bytes[..offset]),
            Some(None),
            "{offset} bytes"
        );
    }
    assert_eq!(
        read_checkpoint(SearchIdentity::of(&search, 8), &checkpoint_bytes),
        Some(Some(CheckpointRejection::Code))
    );
    let other_search = Search { runner: || Box::new(Simulation::<ToyNode>::new()), ..search };
    assert_eq!(
        read_checkpoint(SearchIdentity::of(&other_search, 7), &checkpoint_bytes),
        Some(Some(CheckpointRejection::Behaviour))
    );
}
