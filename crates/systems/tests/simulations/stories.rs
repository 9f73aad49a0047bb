//! A story that nothing can break tells nothing: without the rule that it is about, each of these fails.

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

/// Takes a rule out of the table.
type Break = fn(&mut Rules<Command>);

/// Rules that can be left out, by the name that stands for the bug in the plan, and what the node does instead.
const WITHOUT: &[(&str, Break)] = &[
    ("nothing", |_| {}),
    ("comparing logs", |rules| rules.log_up_to_date = |_| true),
    ("comparing terms", |rules| rules.log_up_to_date = longest_log),
    ("checking the previous entry", |rules| rules.previous_matches = |_| true),
    ("deleting what follows a conflict", |rules| rules.splice = keep_the_tail),
    ("committing only its own term", |rules| rules.commits_by_counting = |_, _| true),
    ("stepping down", |rules| rules.adopt_term = never_while_leading),
    ("keeping what matches", |rules| rules.splice = replace_all),
    ("counting voters", |rules| rules.election_quorum = |voters| voters / 2),
];

/// A log is up to date if it is as long, whatever the terms in it.
fn longest_log(view: &View<'_, Command>) -> bool {
    let length = view.state.log.last_index();
    matches!(view.message.body, Body::RequestVote { last_log_index, .. } if last_log_index >= length)
}

fn keep_the_tail(view: &View<'_, Command>) -> Option<Splice> {
    rules::splice(view).map(|splice| Splice { keep_tail: true, ..splice })
}

fn never_while_leading(view: &View<'_, Command>) -> bool {
    view.state.role != Role::Leader && rules::adopt_term(view)
}

fn replace_all(view: &View<'_, Command>) -> Option<Splice> {
    let Body::AppendEntries { prev_log_index, .. } = view.message.body else { return None };
    Some(Splice { from: prev_log_index + 1, skip: 0, keep_tail: false })
}

/// Our node without one of its rules.
struct Without(Whitewater);

impl System for Without {
    type Replica = Server;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        let ours = Whitewater::configure(&SystemConfig { bug: None, ..choice.clone() })?;
        let known = WITHOUT.iter().find(|(name, _)| choice.bug.as_deref() == Some(name));
        let mut rules = Rules::PAPER;
        known.ok_or_else(|| Unsupported(format!("without {:?}?", choice.bug)))?.1(&mut rules);
        Ok(Self(ours.with_rules(rules)))
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        self.0.start(boot, effects)
    }
}

fn tell(story: &str, without: &str) -> Verdict {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios").join(story);
    let text = fs::read_to_string(path).expect("the story can be read");
    let scenario = Scenario::parse(story, &text).unwrap_or_else(|mistakes| panic!("{}", mistakes[0]));
    let seed = match scenario.seeds() {
        Seeds::Fixed(seed) | Seeds::Free(Some(seed)) => seed,
        Seeds::Free(None) => 1,
    };
    let mut plan = scenario.plan(seed);
    plan.system.bug = Some(without.into());
    Simulation::<Without>::new().run(plan, &Settings::default()).expect("it is our node")
}

#[track_caller]
fn assert_needs(story: &str, rule: &str) {
    assert_eq!(tell(story, "nothing").outcome(), Outcome::Held, "{story} holds with every rule in place");
    let verdict = tell(story, rule);
    assert_ne!(verdict.outcome(), Outcome::Held, "{story} tells nothing: {:#?}", verdict.expected);
}

#[test]
fn stale_log_needs_the_comparison_of_logs() {
    assert_needs("election/stale-log.json", "comparing logs");
}

#[test]
fn stale_log_needs_the_term_of_the_last_entry_before_its_index() {
    assert_needs("election/stale-log.json", "comparing terms");
}

#[test]
fn figure_7_needs_the_check_of_the_previous_entry() {
    assert_needs("paper/figure-7.json", "checking the previous entry");
}

#[test]
fn figure_7_needs_the_deletion_of_what_follows_a_conflict() {
    assert_needs("paper/figure-7.json", "deleting what follows a conflict");
}

#[test]
fn figure_8_needs_the_rule_about_earlier_terms() {
    assert_needs("paper/figure-8.json", "committing only its own term");
    let verdict = tell("paper/figure-8.json", "committing only its own term");
    let lost = verdict.violation.expect("the entry is committed and then lost");
    assert_eq!((lost.property, lost.at.node), (Property::LeaderCompleteness, NodeId(4)));
}

#[test]
fn one_way_needs_a_leader_that_steps_down_at_a_higher_term() {
    assert_needs("partition/one-way.json", "stepping down");
}

#[test]
fn leader_pause_needs_it_too() {
    assert_needs("process/leader-pause.json", "stepping down");
}

#[test]
fn late_message_needs_matching_entries_to_be_kept() {
    assert_needs("network/late-message.json", "keeping what matches");
}

#[test]
fn split_vote_needs_a_majority_of_votes() {
    assert_needs("election/split-vote.json", "counting voters");
}
