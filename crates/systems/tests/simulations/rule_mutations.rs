//! Mutation tests for the built-in scenarios. Each scenario demonstrates one Raft rule, and must fail
//! when that rule is removed from the implementation.

use std::fs;
use std::path::Path;
use whitewater_check::property::Property;
use whitewater_check::types::{Command, NodeId};
use whitewater_raft::message::Body;
use whitewater_raft::rules::{self, Rules, Splice, View};
use whitewater_raft::types::Role;
use whitewater_scenario::plan::SystemConfig;
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::{Outcome, Verdict};
use whitewater_systems::whitewater::{Server, Whitewater};

/// A function that replaces one of the Raft protocol rules in `Rules` with an incorrect version.
type RuleMutation = fn(&mut Rules<Command>);

/// Each rule mutation, with the name of the rule that it removes. A test selects a mutation by setting
/// the plan's bug to that name.
const RULE_MUTATIONS: &[(&str, RuleMutation)] = &[
    ("nothing", |_| {}),
    ("comparing logs", |rules| rules.log_up_to_date = |_| true),
    ("comparing terms", |rules| rules.log_up_to_date = up_to_date_by_length),
    ("checking the previous entry", |rules| rules.previous_matches = |_| true),
    ("deleting what follows a conflict", |rules| rules.splice = append_keeping_conflicting_tail),
    ("committing only its own term", |rules| rules.commits_by_counting = |_, _| true),
    ("stepping down", |rules| rules.adopt_term = adopt_term_unless_leader),
    ("keeping what matches", |rules| rules.splice = append_always_truncating),
    ("counting voters", |rules| rules.election_quorum = |voter_count| voter_count / 2),
];

/// Treats a log as up to date if it is at least as long, ignoring terms.
fn up_to_date_by_length(rule_input: &View<'_, Command>) -> bool {
    let last_index = rule_input.state.log.last_index();
    matches!(rule_input.message.body, Body::RequestVote { last_log_index, .. } if last_log_index >= last_index)
}

fn append_keeping_conflicting_tail(rule_input: &View<'_, Command>) -> Option<Splice> {
    rules::splice(rule_input).map(|log_update| Splice { keep_tail: true, ..log_update })
}

fn adopt_term_unless_leader(rule_input: &View<'_, Command>) -> bool {
    rule_input.state.role != Role::Leader && rules::adopt_term(rule_input)
}

fn append_always_truncating(rule_input: &View<'_, Command>) -> Option<Splice> {
    let Body::AppendEntries { prev_log_index, .. } = rule_input.message.body else { return None };
    Some(Splice { from: prev_log_index + 1, skip: 0, keep_tail: false })
}

/// The built-in Raft implementation with one protocol rule replaced by an incorrect version.
struct MutatedRaft(Whitewater);

impl System for MutatedRaft {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let system = Whitewater::configure(&SystemConfig { bug: None, ..config.clone() })?;
        let mutation = RULE_MUTATIONS.iter().find(|(name, _)| config.bug.as_deref() == Some(name));
        let mut rules = Rules::PAPER;
        mutation.ok_or_else(|| Unsupported(format!("without {:?}?", config.bug)))?.1(&mut rules);
        Ok(Self(system.with_rules(rules)))
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        self.0.start(start_state, effects)
    }
}

fn run_without_rule(scenario_path: &str, removed_rule: &str) -> Verdict {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios").join(scenario_path);
    let text = fs::read_to_string(path).expect("the story can be read");
    let scenario = Scenario::parse(scenario_path, &text).unwrap_or_else(|errors| panic!("{}", errors[0]));
    let seed = match scenario.seeds() {
        Seeds::Fixed(seed) | Seeds::Free(Some(seed)) => seed,
        Seeds::Free(None) => 1,
    };
    let mut plan = scenario.plan(seed);
    plan.system.bug = Some(removed_rule.into());
    Simulation::<MutatedRaft>::new().run(plan, &Settings::default()).expect("it is our node")
}

#[track_caller]
fn assert_fails_without_rule(scenario_path: &str, removed_rule: &str) {
    assert_eq!(
        run_without_rule(scenario_path, "nothing").outcome(),
        Outcome::Held,
        "{scenario_path} holds with every rule in place"
    );
    let verdict = run_without_rule(scenario_path, removed_rule);
    assert_ne!(verdict.outcome(), Outcome::Held, "{scenario_path} tells nothing: {:#?}", verdict.expected);
}

#[test]
fn stale_log_scenario_fails_without_the_up_to_date_check() {
    assert_fails_without_rule("election/stale-log.json", "comparing logs");
}

#[test]
fn stale_log_scenario_fails_if_voters_ignore_the_last_term() {
    assert_fails_without_rule("election/stale-log.json", "comparing terms");
}

#[test]
fn figure_7_scenario_fails_without_the_prev_log_check() {
    assert_fails_without_rule("paper/figure-7.json", "checking the previous entry");
}

#[test]
fn figure_7_scenario_fails_if_conflicting_entries_are_not_truncated() {
    assert_fails_without_rule("paper/figure-7.json", "deleting what follows a conflict");
}

#[test]
fn figure_8_scenario_fails_if_leader_commits_entries_from_earlier_terms() {
    assert_fails_without_rule("paper/figure-8.json", "committing only its own term");
    let verdict = run_without_rule("paper/figure-8.json", "committing only its own term");
    let violation = verdict.violation.expect("the entry is committed and then lost");
    assert_eq!((violation.property, violation.at.node), (Property::LeaderCompleteness, NodeId(4)));
}

#[test]
fn one_way_partition_scenario_fails_if_leader_never_steps_down() {
    assert_fails_without_rule("partition/one-way.json", "stepping down");
}

#[test]
fn leader_pause_scenario_fails_if_leader_never_steps_down() {
    assert_fails_without_rule("process/leader-pause.json", "stepping down");
}

#[test]
fn late_message_scenario_fails_if_matching_entries_are_truncated() {
    assert_fails_without_rule("network/late-message.json", "keeping what matches");
}

#[test]
fn split_vote_scenario_fails_if_a_minority_can_elect_a_leader() {
    assert_fails_without_rule("election/split-vote.json", "counting voters");
}
