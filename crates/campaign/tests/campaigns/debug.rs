//! Tests of the debugger, including a comparison with a simple reference implementation.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::cell::RefCell;
use std::fs;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_campaign::debug::breakpoints::Breakpoint;
use whitewater_campaign::debug::causes::InFlightMessage;
use whitewater_campaign::debug::command::{COMMANDS, Command, GotoTarget, MessageEdit};
use whitewater_campaign::debug::{Debugger, Response, StopReason};
use whitewater_campaign::why::Line;
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Action, Plan, Target};
use whitewater_scenario::predicate::Predicate;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::ClusterState;
use whitewater_sim::trace::{Keep, RecordKind};
use whitewater_systems::SYSTEMS;

fn load_plan(name: &str, seed: u64, bug: Option<&str>) -> Plan {
    let path = format!("{}/../../scenarios/{name}.json", env!("CARGO_MANIFEST_DIR"));
    let text = fs::read_to_string(&path).expect("the scenario can be read");
    let mut plan = Scenario::parse(&path, &text).expect("it is one").plan(seed);
    plan.system.bug = bug.map(str::to_owned);
    plan
}

fn runner_for(plan: &Plan) -> Box<dyn Runner> {
    let entry = SYSTEMS.iter().find(|entry| entry.name == plan.system.name).expect("it is listed");
    (entry.runner)()
}

fn new_debugger(plan: &Plan) -> Debugger {
    Debugger::new(runner_for(plan), plan.clone(), false).expect("it runs")
}

fn parse_command(text: &str, nodes: u8) -> Command {
    Command::parse(text, nodes).unwrap_or_else(|error| panic!("{text}: {error}")).expect("it is one")
}

fn execute(debugger: &mut Debugger, text: &str) -> Response {
    let nodes = debugger.plan().nodes;
    debugger.dispatch(&parse_command(text, nodes))
}

/// The cluster state at one stop, as compared between the debugger and the reference.
#[derive(Clone, Debug, PartialEq)]
struct StopState {
    step: u32,
    time: u64,
    observations: Vec<Observation>,
    in_flight: usize,
    condition_holds: bool,
}

/// Runs the plan and returns the state at every point where the debugger can stop, and the digest.
fn reference_stops(plan: &Plan) -> (Vec<StopState>, u64) {
    let collected = Rc::new(RefCell::new(Vec::new()));
    let sink = Rc::clone(&collected);
    let condition = Predicate::parse("count(leaders) > 0 and commit > 3", &[]).expect("it is a predicate");
    let observer = move |cluster: &dyn ClusterState| {
        let observations = (0..cluster.nodes()).map(|slot| cluster.look(NodeId(slot))).collect();
        let state = StopState {
            step: cluster.step(),
            time: cluster.time(),
            observations,
            in_flight: cluster.flights().len(),
            condition_holds: cluster.holds(&condition),
        };
        sink.borrow_mut().push((cluster.noted(), state));
        ControlFlow::Continue(())
    };
    let settings = Settings { keep: Keep::All, ..Settings::default() };
    let verdict = runner_for(plan).watched(plan.clone(), &settings, Box::new(observer)).expect("it runs");
    let mut stops: Vec<(usize, StopState)> = Vec::new();
    for (trace_len, state) in collected.take() {
        let only_actions_since = |previous: &(usize, StopState)| {
            previous.1.time == state.time
                && verdict.trace[previous.0..trace_len].iter().all(|record| record.what == RecordKind::Act)
        };
        if stops.last().is_some_and(only_actions_since) {
            stops.pop();
        }
        stops.push((trace_len, state));
    }
    (stops.into_iter().map(|(_, state)| state).collect(), verdict.digest)
}

fn current_state(debugger: &mut Debugger) -> (u32, u64, Vec<Observation>, usize) {
    let Response::Nodes(paused) = debugger.dispatch(&Command::Print(None)) else {
        panic!("nodes can be seen")
    };
    let observations = paused.nodes.iter().map(|node| node.look).collect();
    (paused.step, paused.time, observations, paused.flights.len())
}

#[derive(Clone, Copy, Debug)]
enum Motion {
    Step(usize),
    Back(usize),
    Continue,
    ReverseContinue,
    ToStep(u32),
    ToTime(u64),
}

fn motions() -> impl Strategy<Value = Vec<Motion>> {
    let motion = prop_oneof![
        (0..400_usize).prop_map(Motion::Step),
        (0..400_usize).prop_map(Motion::Back),
        Just(Motion::Continue),
        Just(Motion::ReverseContinue),
        (0..1_500_u32).prop_map(Motion::ToStep),
        (0..9_000_000_000_u64).prop_map(Motion::ToTime),
    ];
    proptest::collection::vec(motion, 1..12)
}

/// Returns the stop that the reference reaches from stop `position`, by scanning one stop at a time.
fn reference_position(stops: &[StopState], position: usize, motion: Motion) -> usize {
    let last = stops.len() - 1;
    let hits_breakpoint =
        |index: usize| stops[index].condition_holds && (index == 0 || !stops[index - 1].condition_holds);
    let mut position = position;
    match motion {
        Motion::Step(count) => position = (position + count).min(last),
        Motion::Back(count) => position = position.saturating_sub(count),
        Motion::Continue => loop {
            position += 1;
            if position >= last || hits_breakpoint(position) {
                return position.min(last);
            }
        },
        Motion::ReverseContinue => loop {
            position = position.saturating_sub(1);
            if position == 0 || hits_breakpoint(position) {
                return position;
            }
        },
        Motion::ToStep(step) => position = stops.iter().position(|state| state.step >= step).unwrap_or(last),
        Motion::ToTime(time) => position = stops.iter().rposition(|state| state.time <= time).unwrap_or(0),
    }
    position
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 12, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    #[test]
    fn random_navigation_matches_reference_debugger(seed in 1..40_u64, motions in motions()) {
        let plan = load_plan("campaign/small", seed, None);
        let (stops, digest) = reference_stops(&plan);
        let mut debugger = new_debugger(&plan);
        prop_assert_eq!(debugger.stop_index().verdict.digest, digest);
        prop_assert_eq!(debugger.stop_index().moments.len(), stops.len());
        execute(&mut debugger, "break count(leaders) > 0 and commit > 3");
        let mut position = 0;
        for motion in motions {
            position = reference_position(&stops, position, motion);
            let command = match motion {
                Motion::Step(count) => Command::Step(count),
                Motion::Back(count) => Command::Back(count),
                Motion::Continue => Command::Continue,
                Motion::ReverseContinue => Command::ReverseContinue,
                Motion::ToStep(step) => Command::Go(GotoTarget::Step(step)),
                Motion::ToTime(time) => Command::Go(GotoTarget::Time(time)),
            };
            debugger.dispatch(&command);
            let StopState { step, time, observations, in_flight, .. } = stops[position].clone();
            prop_assert_eq!(current_state(&mut debugger), (step, time, observations, in_flight), "after {:?} at {}", motion, position);
        }
    }

    #[test]
    fn edits_preserve_earlier_stops_and_undo_restores_recorded_run(seed in 1..40_u64, at in 20..300_usize, node in 0..3_u8) {
        let plan = load_plan("campaign/small", seed, None);
        let mut debugger = new_debugger(&plan);
        let recorded = debugger.stop_index().clone();
        debugger.dispatch(&Command::Step(at));
        let (cursor, before) = (debugger.cursor(), current_state(&mut debugger));
        let mut edit_count = 0;
        for action in [Action::Crash(Target::node(NodeId(node))), Action::Heal, Action::Restart(Target::Crashed)] {
            let response = debugger.dispatch(&Command::Act(action, None));
            prop_assert!(matches!(response, Response::Left | Response::Cannot(_)), "{:?}", response);
            edit_count += u32::from(response == Response::Left);
            prop_assert_eq!(&debugger.stop_index().moments[..=cursor], &recorded.moments[..=cursor]);
        }
        prop_assert_eq!(debugger.first_edit_step().is_some(), edit_count > 0);
        (0..edit_count).for_each(|_| assert_eq!(debugger.dispatch(&Command::Undo), Response::Undone));
        prop_assert_eq!(debugger.stop_index().verdict.digest, recorded.verdict.digest);
        prop_assert_eq!((debugger.cursor(), current_state(&mut debugger)), (cursor, before));
        prop_assert!(matches!(debugger.dispatch(&Command::Undo), Response::Cannot(_)));
    }
}

/// The scenario of the paper's figure 8, with the bug that the figure illustrates.
fn figure_8() -> Plan {
    load_plan("paper/figure-8", 8, Some("commits-older-term"))
}

#[test]
fn debugger_stops_at_violations_and_breakpoints() {
    let mut debugger = new_debugger(&figure_8());
    let current_step = |debugger: &Debugger| debugger.current_stop().step;
    assert!(
        matches!(execute(&mut debugger, "g violation"), Response::Here(reasons) if reasons.contains(&StopReason::End))
    );
    assert_eq!(current_step(&debugger), 34);
    let Response::Here(reasons) = execute(&mut debugger, "rc") else { panic!("one goes somewhere") };
    assert!(matches!(&reasons[..], [StopReason::Finding(finding)] if finding.at.step == 19), "{reasons:?}");
    execute(&mut debugger, "break n3.role changes");
    execute(&mut debugger, "break leader changes");
    let Response::Here(reasons) = execute(&mut debugger, "c") else { panic!("one goes somewhere") };
    assert!(
        matches!(&reasons[..], [StopReason::Trap(2, Breakpoint::Changes(_), hit)] if hit.before == Some(0) && hit.after.is_none())
    );
    assert_eq!(execute(&mut debugger, "delete"), Response::Deleted(2));
    assert!(matches!(execute(&mut debugger, "delete 1"), Response::Cannot(_)));
}

#[test]
fn cause_command_traces_a_step_back_to_node_start() {
    let mut debugger = new_debugger(&figure_8());
    execute(&mut debugger, "g violation");
    let Response::Causes(links) = execute(&mut debugger, "cause") else { panic!("there are causes") };
    let trace = &debugger.stop_index().verdict.trace;
    let steps: Vec<u32> = links.iter().map(|link| trace[link.place].step).collect();
    assert_eq!(
        steps,
        [34, 31, 28, 21, 20],
        "a vote, the request for it, two timers that an act let run out, a start"
    );
}

#[test]
fn saved_scenario_reproduces_edited_run() {
    let mut debugger = new_debugger(&figure_8());
    let recorded = debugger.stop_index().verdict.clone();
    execute(&mut debugger, "g 19");
    assert_eq!(execute(&mut debugger, "timeout n2"), Response::Left);
    assert_eq!(debugger.first_edit_step(), Some(19));
    let trace = &debugger.stop_index().verdict.trace;
    let records = debugger.stop_index().records_of(debugger.cursor());
    assert!(trace[records].iter().any(|record| record.what == RecordKind::Act));
    let Response::Save(file, text) = execute(&mut debugger, "save a path.json") else {
        panic!("it can be saved")
    };
    assert_eq!(file, "a path.json");
    let saved = Scenario::parse(&file, &text).unwrap_or_else(|errors| panic!("{}\n{text}", errors[0]));
    let saved_plan = saved.plan(8);
    let verdict = runner_for(&saved_plan).run(saved_plan.clone(), &Settings::default()).expect("it runs");
    assert_eq!(verdict.digest, debugger.stop_index().verdict.digest);
    assert_ne!(verdict.digest, recorded.digest);
    assert_eq!(saved.recorded_failure().is_some(), verdict.violations().next().is_some());
}

#[test]
fn in_flight_message_can_be_dropped_or_held_by_number() {
    let plan = load_plan("election/first-leader", 1, None);
    let mut debugger = new_debugger(&plan);
    execute(&mut debugger, "break count(candidates) > 0");
    execute(&mut debugger, "c");
    execute(&mut debugger, "s");
    let Response::Net(in_flight) = execute(&mut debugger, "net") else { panic!("there is a net") };
    let message = in_flight[0];
    for (edit, is_dropped) in [(MessageEdit::Drop, true), (MessageEdit::Hold, false)] {
        let step_before = debugger.current_stop().step;
        assert_eq!(debugger.dispatch(&Command::Message(edit, message.number)), Response::Left, "{edit:?}");
        assert_eq!(debugger.current_stop().step, step_before);
        let Response::Net(in_flight_after) = execute(&mut debugger, "net") else { panic!("there is a net") };
        let remaining = in_flight_after.iter().find(|other| other.number == message.number);
        assert_eq!(remaining.is_none(), is_dropped);
        assert!(remaining.is_none_or(|held| held.flight.due.is_none()));
        assert_eq!(in_flight_after.len(), in_flight.len() - usize::from(is_dropped), "all others fly on");
        assert_eq!(execute(&mut debugger, "undo"), Response::Undone);
    }
    assert!(matches!(execute(&mut debugger, "drop 999999"), Response::Cannot(_)));
}

#[test]
fn deliver_command_delivers_message_immediately() {
    let plan = load_plan("election/first-leader", 1, None);
    let mut debugger = new_debugger(&plan);
    let recorded_digest = debugger.stop_index().verdict.digest;
    execute(&mut debugger, "break count(candidates) > 0");
    execute(&mut debugger, "c");
    execute(&mut debugger, "s");
    let Response::Net(in_flight) = execute(&mut debugger, "net") else { panic!("there is a net") };
    let now = debugger.current_stop().time + 1;
    let is_due_later = |message: &&InFlightMessage| message.flight.due.is_some_and(|due| due > now + 1);
    let message = *in_flight.iter().rfind(is_due_later).expect("one takes its time");
    let past_stops = debugger.stop_index().moments[..=debugger.cursor()].to_vec();
    assert_eq!(execute(&mut debugger, &format!("deliver {}", message.number)), Response::Left);
    let records = debugger.stop_index().records_of(debugger.cursor());
    let record = debugger.stop_index().verdict.trace[records][0];
    assert_eq!((record.time, record.node, record.peer), (now, message.flight.to, message.flight.from));
    assert!(matches!(record.what, RecordKind::Received(_)), "{record:?}");
    let stops = debugger.stop_index().moments[..past_stops.len()].iter();
    assert!(stops.zip(&past_stops).all(|(new, old)| (new.step, new.time) == (old.step, old.time)));
    let Response::Net(in_flight) = execute(&mut debugger, "net") else { panic!("there is a net") };
    assert!(in_flight.iter().all(|other| other.number != message.number), "it flies no more");
    assert_ne!(debugger.stop_index().verdict.digest, recorded_digest);
    assert_eq!(execute(&mut debugger, "undo"), Response::Undone);
    assert_eq!(debugger.stop_index().verdict.digest, recorded_digest);
}

#[test]
fn why_command_explains_the_edited_run() {
    let mut debugger = new_debugger(&figure_8());
    execute(&mut debugger, "g 5");
    let Response::Why(explanation) = execute(&mut debugger, "why") else { panic!("there is a story") };
    let broken_sections: Vec<&str> =
        explanation.lines.iter().filter(|line| line.broken).map(|line| &*line.section).collect();
    assert_eq!(broken_sections, ["§5.4.2"]);
    execute(&mut debugger, "g 12");
    assert_eq!(execute(&mut debugger, "crash n1"), Response::Left);
    let Response::Why(explanation) = execute(&mut debugger, "why") else { panic!("there is a story") };
    let blamed = |line: &Line| line.broken.then(|| (line.at.node, line.section.to_string()));
    let blamed: Vec<(NodeId, String)> = explanation.lines.iter().filter_map(blamed).collect();
    let n5 = (NodeId(4), "§5.4.2".to_owned());
    assert_eq!(
        blamed,
        [n5],
        "n1 is down before it counts, and n5 comes to make the mistake: {explanation:#?}"
    );
}

/// A cluster of a third-party Raft that ends without a leader, because two of three nodes crash.
const THIRD_PARTY_SCENARIO: &str = r#"{
    "version": 1, "name": "others", "about": "Two of three crash.", "nodes": 3, "seed": 4, "run_for": "600ms",
    "system": "noraft", "network": { "latency": "5ms" }, "clients": [{ "count": 2, "every": "40ms" }],
    "timeline": [{ "at": "400ms", "do": { "crash": { "node": ["n1", "n2"] } } }],
    "settle": false, "expect": [{ "committed_at_least": 1000 }]
}"#;

#[test]
fn third_party_system_can_be_inspected_and_edited() {
    let plan = Scenario::parse("others.json", THIRD_PARTY_SCENARIO)
        .unwrap_or_else(|errors| panic!("{}", errors[0]))
        .plan(4);
    let mut debugger = new_debugger(&plan);
    execute(&mut debugger, "break commit > 2");
    execute(&mut debugger, "c");
    let (cursor, step) = (debugger.cursor(), debugger.current_stop().step);
    let Response::Nodes(paused) = execute(&mut debugger, "p") else { panic!("there are nodes") };
    assert_eq!(paused.nodes.iter().map(|node| node.look.commit_index).max(), Some(3));
    let leader = paused.nodes.iter().position(|node| node.look.role == Role::Leader).expect("it leads") + 1;
    let Response::Node(paused_again, node) = execute(&mut debugger, &format!("p n{leader}")) else {
        panic!("it is there")
    };
    assert_eq!((paused_again.step, node.slot() + 1), (step, leader));
    let Response::Log(node_state, _) = execute(&mut debugger, &format!("log n{leader}")) else {
        panic!("it has a log")
    };
    assert_eq!(node_state.log.len() as u64, node_state.look.last_index);
    assert!(
        node_state.log.len() > 2 && node_state.log.iter().all(|entry| entry.term == node_state.look.term),
        "{:?}",
        node_state.log
    );
    let state_before = current_state(&mut debugger);
    execute(&mut debugger, "s 7");
    assert_ne!(current_state(&mut debugger), state_before);
    execute(&mut debugger, "rs 7");
    assert_eq!(
        (debugger.cursor(), current_state(&mut debugger)),
        (cursor, state_before),
        "back where one was"
    );
    let Response::Net(in_flight) = execute(&mut debugger, "net") else { panic!("there is a net") };
    assert_eq!(in_flight.len(), paused.flights.len());
    let recorded_digest = debugger.stop_index().verdict.digest;
    assert_eq!(execute(&mut debugger, &format!("crash n{leader}")), Response::Left);
    assert_ne!(debugger.stop_index().verdict.digest, recorded_digest);
    assert_eq!(execute(&mut debugger, "undo"), Response::Undone);
    assert_eq!(debugger.stop_index().verdict.digest, recorded_digest);
    let Response::Why(explanation) = execute(&mut debugger, "why") else { panic!("there is a story") };
    let text: Vec<&str> = explanation.lines.iter().map(|line| line.text.as_str()).collect();
    for expected in ["n1 crashes and never restarts", "n2 crashes and never restarts"] {
        assert!(text.contains(&expected), "{text:#?}");
    }
}

#[test]
fn pending_client_requests_grow_after_leader_crash() {
    let mut debugger = new_debugger(&load_plan("election/leader-crash", 5, None));
    let pending_count = |debugger: &mut Debugger| {
        let Response::Clients(pending) = execute(debugger, "clients") else { panic!("there are clients") };
        pending.len()
    };
    assert_eq!(pending_count(&mut debugger), 0);
    let counts: Vec<usize> = (0..40)
        .map(|_| {
            execute(&mut debugger, "s 25");
            pending_count(&mut debugger)
        })
        .collect();
    let (min, max) = (counts.iter().min(), counts.iter().max());
    assert!(min < max && max > Some(&30), "after the crash of the leader more wait: {counts:?}");
}

#[test]
fn rejected_command_leaves_run_unchanged() {
    let mut debugger = new_debugger(&figure_8());
    let digest = debugger.stop_index().verdict.digest;
    execute(&mut debugger, "g 7");
    for text in ["crash n5", "restart n1", "resume n2"] {
        assert!(matches!(execute(&mut debugger, text), Response::Cannot(_)), "{text}");
    }
    execute(&mut debugger, "g end");
    assert!(
        matches!(execute(&mut debugger, "crash n2"), Response::Cannot(reason) if reason.contains("over"))
    );
    assert_eq!((debugger.stop_index().verdict.digest, debugger.first_edit_step()), (digest, None));
}

#[test]
fn print_command_shows_role_log_and_disk_state() {
    let mut debugger = new_debugger(&figure_8());
    execute(&mut debugger, "g 19");
    let Response::Node(paused, node) = execute(&mut debugger, "p n1") else { panic!("there is a node") };
    let n1 = &paused.nodes[node.slot()];
    assert_eq!((n1.look.role, n1.look.term, n1.log.len()), (Role::Leader, 4, 3));
    assert_eq!(n1.progress.len(), 4);
    let n5 = &paused.nodes[4];
    assert!(!n5.server.up && n5.log == n5.stored && n5.log.len() == 2);
}

#[test]
fn invalid_command_reports_column_and_suggestion() {
    let table = [
        ("stpe", 0, "unknown command `stpe`", "did you mean `step`?"),
        ("reverse", 0, "unknown command `reverse`", "did you mean `reverse-step`?"),
        ("help brek", 5, "unknown command `brek`", "did you mean `break`?"),
        ("p n99", 2, "from n1 to n5, found `n99`", ""),
        ("p n0", 2, "from n1 to n5", ""),
        ("log", 3, "expected a node", ""),
        ("g violatoin", 2, "`violation`, `start` or `end`, found", "did you mean `violation`?"),
        ("break count(leders) > 1", 12, "a group of nodes", "did you mean `leaders`?"),
        ("break n3.comit changes", 9, "a value to watch", "did you mean `commit`?"),
        ("break n9.term > 1", 6, "from n1 to n5, found `n9`", ""),
        ("watch leadr", 6, "a value to watch", "did you mean `leader`?"),
        ("s many", 2, "expected a count, found `many`", ""),
        ("net now", 4, "unexpected argument `now` for `net`", "usage: net"),
        ("restart n1 for 5s", 11, "`for` applies only to crash", ""),
        ("crash n1 for ages", 13, "expected a duration such as 500ms", ""),
        ("partition n1 | n1", 15, "n1 is already in a group", ""),
        ("partition", 9, "expected a node", ""),
        ("drop it", 5, "a message number", ""),
        ("save", 4, "expected a file name", ""),
        ("help me", 5, "unknown command `me`", ""),
    ];
    for (text, column, message, help) in table {
        let error = Command::parse(text, 5).expect_err(text);
        assert_eq!(error.at, column, "{text}: {error}");
        assert!(error.message.contains(message), "{text}: {error}");
        assert_eq!(error.help.as_deref().unwrap_or(""), help, "{text}");
    }
    assert_eq!(Command::parse("   ", 5), Ok(None));
    for malformed in [
        "x".repeat(100_000),
        format!("save {}", "y".repeat(100_000)),
        "g ".repeat(50_000),
        "\u{0}\u{1b}[31m".into(),
    ] {
        let error = Command::parse(&malformed, 5).expect_err("it is no command");
        assert!(error.message.len() < 200);
    }
}

#[test]
fn every_command_has_unique_names_and_help() {
    let names: Vec<&str> = COMMANDS.iter().flat_map(|spec| spec.names.iter().copied()).collect();
    for (index, name) in names.iter().enumerate() {
        assert!(!names[..index].contains(name), "{name}");
        assert!(matches!(Command::parse(&format!("help {name}"), 3), Ok(Some(Command::Help(Some(_))))));
    }
}
