//! Explanations for properties that only some systems guarantee: side-effect-free pre-votes, fresh
//! reads, and stepping down without a quorum.

use crate::why::{load_scenario, render_lines};
use whitewater_campaign::blame_check::{BugFixOptions, check_blame};
use whitewater_campaign::why::run_and_explain_plan;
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

/// The time within which a leader without a quorum must step down.
const STEP_DOWN_LIMIT: Nanos = 100_000_000;
const TICK_INTERVAL: Nanos = 30_000_000;

/// Three faulty nodes without a log. Either n1 stays leader forever, or n2 sends n3 a pre-vote
/// request and n3 adopts its term.
struct FaultySystem {
    stays_leader: bool,
}

#[derive(Default)]
struct FaultyNode {
    role: Role,
    term: Term,
}

impl System for FaultySystem {
    type Replica = FaultyNode;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self { stays_leader: config.options.contains_key("leads") })
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, FaultyNode>) -> FaultyNode {
        match (start_state.node.0, self.stays_leader) {
            (0, true) => {
                effects.set_interval_timer(TICK_INTERVAL);
                return FaultyNode { role: Role::Leader, term: 1 };
            }
            (1, false) => effects.send(NodeId(2), &1),
            _ => {}
        }
        FaultyNode::default()
    }
}

impl Replica for FaultyNode {
    type Message = Term;

    fn handle(&mut self, event: Event<'_, Term>, effects: &mut Effects<'_, Self>) {
        if let Event::Message { message, .. } = event {
            self.term = *message;
        } else {
            effects.set_interval_timer(TICK_INTERVAL);
        }
    }

    fn describe(_: &Term) -> MessageInfo {
        MessageInfo { kind: Kind::Other, ..MessageInfo::default() }
    }

    fn called(_: &Term) -> Option<&'static str> {
        Some("PreVote")
    }
}

impl Observe for FaultyNode {
    fn look(&self) -> Observation {
        Observation { role: self.role, term: self.term, ..Observation::default() }
    }

    fn entry(&self, index: Index) -> Entry {
        panic!("the log is empty and has no {index}")
    }

    fn seen(&mut self) {}

    fn leads_unheard(&self) -> Option<Nanos> {
        Some(STEP_DOWN_LIMIT)
    }
}

/// Runs `FaultySystem` with these options. Returns the violated properties and the explanation lines.
fn run_faulty_system(options_json: &str) -> (Vec<Property>, Vec<String>) {
    let scenario = format!(
        r#"{{ "version": 1, "name": "careless", "about": "Nobody writes.", "nodes": 3, "run_for": "200ms",
              "settle": false, "network": {{ "latency": "5ms" }}, "system": {{ "careless": {{ {options_json} }} }} }}"#
    );
    let plan = Scenario::parse("careless.json", &scenario).expect("it is a scenario").plan(1);
    let result = run_and_explain_plan(&mut Simulation::<FaultySystem>::new(), plan, &Settings::default());
    let (verdict, explanation) = result.expect("the system has its options");
    (verdict.violations().map(|violation| violation.property).collect(), render_lines(&explanation))
}

#[test]
fn node_that_adopts_a_pre_vote_term_is_blamed() {
    let (violated_properties, lines) = run_faulty_system("");
    assert_eq!(violated_properties, [Property::PreVoteChangesNothing]);
    assert_eq!(
        lines,
        [
            "2 n2 sends PreVote (term 0) to n3 at startup",
            "4 n3 moves from term 0 to term 1 on n2's PreVote (term 0) breaks thesis §9.6",
        ]
    );
}

#[test]
fn leader_that_does_not_step_down_without_quorum_is_blamed() {
    let (violated_properties, lines) = run_faulty_system("\"leads\": 1");
    assert_eq!(violated_properties, [Property::StepsDownInTime]);
    assert_eq!(
        lines,
        [
            "1 n1 becomes leader of term 1 §5.2",
            "7 n1 does not step down after hearing from no other node for 120ms \
             (limit 100ms; voters {n1, n2, n3}) breaks thesis §6.2",
        ]
    );
}

/// The explanation of a stale read must point to the step that served the read, even if the client
/// history does not yet show a linearizability violation.
#[test]
fn stale_read_is_blamed_on_the_step_that_served_it() {
    let mut runner = (SYSTEMS[0].runner)();
    let bug_fix_options = BugFixOptions { after: HONEST_AFTER, at: HONEST_IN };
    let mut explained_count = 0;
    for seed in 1..=100 {
        let mut plan = load_scenario("campaign/small").plan(seed);
        plan.system.bug = Some("reads-locally".to_owned());
        let blame_check = check_blame(runner.as_mut(), &plan, bug_fix_options).expect("it runs");
        let first_violated_property = |blame_check: &whitewater_campaign::blame_check::BlameCheck| {
            blame_check.verdict.violations().next().map(|violation| violation.property)
        };
        let Some(blame_check) = blame_check
            .filter(|blame_check| first_violated_property(blame_check) == Some(Property::FreshReads))
        else {
            continue;
        };
        let explanation_text = render_lines(&blame_check.explanation).join("\n");
        assert!(blame_check.false_accusations.is_empty(), "seed {seed}:\n{explanation_text}");
        assert!(
            blame_check.names_it && explanation_text.contains(" serves read "),
            "seed {seed}:\n{explanation_text}"
        );
        explained_count += 1;
    }
    assert!(explained_count > 0, "no run shows it first");
}
