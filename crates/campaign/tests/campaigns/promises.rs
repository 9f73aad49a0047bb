//! Why a node breaks a promise that only some systems make: about pre-votes, fresh reads and leaders without a majority.

use crate::why::{scenario, text};
use whitewater_campaign::truth::{Honesty, weigh};
use whitewater_campaign::why::told;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::SystemConfig;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::{Settings, Simulation};
use whitewater_systems::SYSTEMS;
use whitewater_systems::whitewater::{HONEST_AFTER, HONEST_IN};

/// The time after which a leader promises to step down, and that between two looks at it.
const PROMISE: Nanos = 100_000_000;
const TICK: Nanos = 30_000_000;

/// Three nodes without a log. n1 leads for ever, or n2 asks n3 for a pre-vote and n3 takes its term.
struct Careless {
    leads: bool,
}

#[derive(Default)]
struct Node {
    role: Role,
    term: Term,
}

impl System for Careless {
    type Replica = Node;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self { leads: choice.options.contains_key("leads") })
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Node>) -> Node {
        match (boot.node.0, self.leads) {
            (0, true) => {
                effects.set_interval_timer(TICK);
                return Node { role: Role::Leader, term: 1 };
            }
            (1, false) => effects.send(NodeId(2), &1),
            _ => {}
        }
        Node::default()
    }
}

impl Replica for Node {
    type Message = Term;

    fn handle(&mut self, event: Event<'_, Term>, effects: &mut Effects<'_, Self>) {
        if let Event::Message { message, .. } = event {
            self.term = *message;
        } else {
            effects.set_interval_timer(TICK);
        }
    }

    fn describe(_: &Term) -> MessageInfo {
        MessageInfo { kind: Kind::Other, ..MessageInfo::default() }
    }

    fn called(_: &Term) -> Option<&'static str> {
        Some("PreVote")
    }
}

impl Observe for Node {
    fn look(&self) -> Observation {
        Observation { role: self.role, term: self.term, ..Observation::default() }
    }

    fn entry(&self, index: Index) -> Entry {
        panic!("the log is empty and has no {index}")
    }

    fn seen(&mut self) {}

    fn leads_unheard(&self) -> Option<Nanos> {
        Some(PROMISE)
    }
}

/// The property that was violated, and the story of it.
fn story(options: &str) -> (Vec<Property>, Vec<String>) {
    let scenario = format!(
        r#"{{ "version": 1, "name": "careless", "about": "Nobody writes.", "nodes": 3, "run_for": "200ms",
              "settle": false, "network": {{ "latency": "5ms" }}, "system": {{ "careless": {{ {options} }} }} }}"#
    );
    let plan = Scenario::parse("careless.json", &scenario).expect("it is a scenario").plan(1);
    let told = told(&mut Simulation::<Careless>::new(), plan, &Settings::default());
    let (verdict, story) = told.expect("the system has its options");
    (verdict.found().map(|finding| finding.property).collect(), text(&story))
}

#[test]
fn a_node_that_changes_for_a_pre_vote_is_named() {
    let (found, story) = story("");
    assert_eq!(found, [Property::PreVoteChangesNothing]);
    assert_eq!(
        story,
        [
            "2 n2 sends PreVote (term 0) to n3 at startup",
            "4 n3 moves from term 0 to term 1 on n2's PreVote (term 0) breaks thesis §9.6",
        ]
    );
}

#[test]
fn a_leader_that_leads_on_without_a_majority_is_named() {
    let (found, story) = story("\"leads\": 1");
    assert_eq!(found, [Property::StepsDownInTime]);
    assert_eq!(
        story,
        [
            "1 n1 becomes leader of term 1 §5.2",
            "7 n1 does not step down after hearing from no other node for 120ms \
             (limit 100ms; voters {n1, n2, n3}) breaks thesis §6.2",
        ]
    );
}

/// A read that misses an entry is explained by how it was answered, before any client can prove it.
#[test]
fn a_read_that_is_not_fresh_is_explained_by_its_answer() {
    let mut runner = (SYSTEMS[0].runner)();
    let honesty = Honesty { after: HONEST_AFTER, at: HONEST_IN };
    let mut explained = 0;
    for seed in 1..=100 {
        let mut plan = scenario("campaign/small").plan(seed);
        plan.system.bug = Some("reads-locally".to_owned());
        let weighed = weigh(runner.as_mut(), &plan, honesty).expect("it runs");
        let first = |weighed: &whitewater_campaign::truth::Weighed| {
            weighed.verdict.found().next().map(|finding| finding.property)
        };
        let Some(weighed) = weighed.filter(|one| first(one) == Some(Property::FreshReads)) else { continue };
        let story = text(&weighed.story).join("\n");
        assert!(weighed.false_accusations.is_empty(), "seed {seed}:\n{story}");
        assert!(weighed.names_it && story.contains(" serves read "), "seed {seed}:\n{story}");
        explained += 1;
    }
    assert!(explained > 0, "no run shows it first");
}
