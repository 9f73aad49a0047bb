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
use whitewater_scenario::predicate::Condition;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::ClusterState;
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_systems::SYSTEMS;

fn load_plan(name: &str, seed: u64, bug: Option<&str>) -> Plan {
    let path = format!("{}/../../scenarios/{name}.json", env!("CARGO_MANIFEST_DIR"));
    let text = fs::read_to_string(&path).expect("the scenario can be read");
    let mut plan = Scenario::parse(&path, &text).expect("it is one").plan(seed);
    plan.system.bug = bug.map(str::to_owned);
    plan
}

fn runner_for(plan: &Plan) -> Box<dyn Runner> {
    let system_entry =
        SYSTEMS.iter().find(|system_entry| system_entry.name == plan.system.name).expect("it is listed");
    (system_entry.runner)()
}

fn new_debugger(plan: &Plan) -> Debugger {
    Debugger::new(runner_for(plan), plan.clone(), false).expect("it runs")
}

fn parse_command(text: &str, node_count: u8) -> Command {
    Command::parse(text, node_count).unwrap_or_else(|error| panic!("{text}: {error}")).expect("it is one")
}

fn execute_command(debugger: &mut Debugger, text: &str) -> Response {
    let node_count = debugger.plan().nodes;
    debugger.dispatch(&parse_command(text, node_count))
}

/// The cluster state at a point where the debugger can stop. The tests compare this state between
/// the debugger and a simple reference implementation.
#[derive(Clone, Debug, PartialEq)]
struct ClusterStateAtStop {
    step: u32,
    time: u64,
    observations: Vec<Observation>,
    in_flight_count: usize,
    is_break_condition_true: bool,
    /// The last step of each node that is running and waits for no fsync.
    finished_steps: Vec<u32>,
}

/// Runs the plan without the debugger. Returns the cluster state at every point where the debugger
/// can stop, and the run's digest (trace hash).
fn expected_stop_states(plan: &Plan) -> (Vec<ClusterStateAtStop>, u64) {
    let collected_states = Rc::new(RefCell::new(Vec::new()));
    let shared_states = Rc::clone(&collected_states);
    let break_condition =
        Condition::parse("count(leaders) > 0 and commit > 3", &[]).expect("it is a predicate");
    let observer = move |cluster: &dyn ClusterState| {
        let observations =
            (0..cluster.nodes()).map(|node_id| cluster.look_mid_step(NodeId(node_id))).collect();
        let state = ClusterStateAtStop {
            step: cluster.step(),
            time: cluster.time(),
            observations,
            in_flight_count: cluster.flights().len(),
            is_break_condition_true: cluster.holds(&break_condition),
            finished_steps: (0..cluster.nodes())
                .map(|node| cluster.server(NodeId(node)))
                .filter(|process| process.up && !process.blocked)
                .map(|process| process.step)
                .collect(),
        };
        shared_states.borrow_mut().push((cluster.noted(), state));
        ControlFlow::Continue(())
    };
    let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
    let verdict = runner_for(plan).watched(plan.clone(), &settings, Box::new(observer)).expect("it runs");
    let mut stop_states: Vec<(usize, ClusterStateAtStop)> = Vec::new();
    for (trace_len, state) in collected_states.take() {
        let is_same_stop_as = |previous_stop: &(usize, ClusterStateAtStop)| {
            previous_stop.1.time == state.time
                && verdict.trace[previous_stop.0..trace_len]
                    .iter()
                    .all(|record| record.what == RecordKind::Act)
        };
        if stop_states.last().is_some_and(is_same_stop_as) {
            stop_states.pop();
        }
        stop_states.push((trace_len, state));
    }
    (stop_states.into_iter().map(|(_, state)| state).collect(), verdict.digest)
}

fn current_cluster_state(debugger: &mut Debugger) -> (u32, u64, Vec<Observation>, usize) {
    let Response::Nodes(paused_cluster) = debugger.dispatch(&Command::Print(None)) else {
        panic!("nodes can be seen")
    };
    let observations = paused_cluster.nodes.iter().map(|node| node.look).collect();
    (paused_cluster.step, paused_cluster.time, observations, paused_cluster.flights.len())
}

#[derive(Clone, Copy, Debug)]
enum MoveCommand {
    Step(usize),
    Back(usize),
    Continue,
    ReverseContinue,
    ToStep(u32),
    ToTime(u64),
}

fn arbitrary_navigations() -> impl Strategy<Value = Vec<MoveCommand>> {
    let move_command = prop_oneof![
        (0..400_usize).prop_map(MoveCommand::Step),
        (0..400_usize).prop_map(MoveCommand::Back),
        Just(MoveCommand::Continue),
        Just(MoveCommand::ReverseContinue),
        (0..1_500_u32).prop_map(MoveCommand::ToStep),
        (0..9_000_000_000_u64).prop_map(MoveCommand::ToTime),
    ];
    proptest::collection::vec(move_command, 1..12)
}

/// The reference implementation of debugger navigation. Returns the position in the list of stop
/// points that a navigation command reaches, found by a linear scan.
fn expected_stop_after(
    stop_states: &[ClusterStateAtStop],
    stop_position: usize,
    move_command: MoveCommand,
) -> usize {
    let last_stop = stop_states.len() - 1;
    let hits_breakpoint = |index: usize| {
        stop_states[index].is_break_condition_true
            && (index == 0 || !stop_states[index - 1].is_break_condition_true)
    };
    let mut stop_position = stop_position;
    match move_command {
        MoveCommand::Step(count) => stop_position = (stop_position + count).min(last_stop),
        MoveCommand::Back(count) => stop_position = stop_position.saturating_sub(count),
        MoveCommand::Continue => loop {
            stop_position += 1;
            if stop_position >= last_stop || hits_breakpoint(stop_position) {
                return stop_position.min(last_stop);
            }
        },
        MoveCommand::ReverseContinue => loop {
            stop_position = stop_position.saturating_sub(1);
            if stop_position == 0 || hits_breakpoint(stop_position) {
                return stop_position;
            }
        },
        MoveCommand::ToStep(step) => {
            let begun = stop_states.iter().position(|state| state.step >= step);
            let ended = stop_states.iter().position(|state| state.finished_steps.contains(&step));
            stop_position = ended.or(begun).unwrap_or(last_stop)
        }
        MoveCommand::ToTime(time) => {
            stop_position = stop_states.iter().rposition(|state| state.time <= time).unwrap_or(0)
        }
    }
    stop_position
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 12, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    #[test]
    fn random_navigation_matches_reference_debugger(seed in 1..40_u64, navigations in arbitrary_navigations()) {
        let plan = load_plan("campaign/small", seed, None);
        let (stop_states, digest) = expected_stop_states(&plan);
        let mut debugger = new_debugger(&plan);
        prop_assert_eq!(debugger.stop_table().verdict.digest, digest);
        prop_assert_eq!(debugger.stop_table().stops.len(), stop_states.len());
        execute_command(&mut debugger, "break count(leaders) > 0 and commit > 3");
        let mut stop_position = 0;
        for move_command in navigations {
            stop_position = expected_stop_after(&stop_states, stop_position, move_command);
            let command = match move_command {
                MoveCommand::Step(count) => Command::Step(count),
                MoveCommand::Back(count) => Command::Back(count),
                MoveCommand::Continue => Command::Continue,
                MoveCommand::ReverseContinue => Command::ReverseContinue,
                MoveCommand::ToStep(step) => Command::Go(GotoTarget::Step(step)),
                MoveCommand::ToTime(time) => Command::Go(GotoTarget::Time(time)),
            };
            debugger.dispatch(&command);
            let ClusterStateAtStop { step, time, observations, in_flight_count, .. } = stop_states[stop_position].clone();
            prop_assert_eq!(current_cluster_state(&mut debugger), (step, time, observations, in_flight_count), "after {:?} at {}", move_command, stop_position);
        }
    }

    #[test]
    fn undoing_faults_injected_in_debugger_restores_original_run(seed in 1..40_u64, step_count in 20..300_usize, node in 0..3_u8) {
        let plan = load_plan("campaign/small", seed, None);
        let mut debugger = new_debugger(&plan);
        let original_run = debugger.stop_table().clone();
        debugger.dispatch(&Command::Step(step_count));
        let (cursor, state_before) = (debugger.cursor(), current_cluster_state(&mut debugger));
        let mut edit_count = 0;
        for action in [Action::Crash(Target::node(NodeId(node))), Action::Heal, Action::Restart(Target::Crashed)] {
            let response = debugger.dispatch(&Command::Act(action, None));
            prop_assert!(matches!(response, Response::Left | Response::Cannot(_)), "{:?}", response);
            edit_count += u32::from(response == Response::Left);
            prop_assert_eq!(&debugger.stop_table().stops[..=cursor], &original_run.stops[..=cursor]);
        }
        prop_assert_eq!(debugger.first_edit_step().is_some(), edit_count > 0);
        (0..edit_count).for_each(|_| assert_eq!(debugger.dispatch(&Command::Undo), Response::Undone));
        prop_assert_eq!(debugger.stop_table().verdict.digest, original_run.verdict.digest);
        prop_assert_eq!((debugger.cursor(), current_cluster_state(&mut debugger)), (cursor, state_before));
        prop_assert!(matches!(debugger.dispatch(&Command::Undo), Response::Cannot(_)));
    }
}

/// The scenario of the paper's figure 8, with the bug that the figure illustrates.
fn figure_8_plan() -> Plan {
    load_plan("paper/figure-8", 8, Some("commits-older-term"))
}

#[test]
fn debugger_stops_at_violations_and_breakpoints() {
    let mut debugger = new_debugger(&figure_8_plan());
    let current_step = |debugger: &Debugger| debugger.current_stop().step;
    assert!(
        matches!(execute_command(&mut debugger, "g violation"), Response::Here(stop_reasons) if stop_reasons.contains(&StopReason::End))
    );
    assert_eq!(current_step(&debugger), 34);
    let Response::Here(stop_reasons) = execute_command(&mut debugger, "rc") else {
        panic!("one goes somewhere")
    };
    assert!(
        matches!(&stop_reasons[..], [StopReason::Finding(finding)] if finding.at.step == 19),
        "{stop_reasons:?}"
    );
    execute_command(&mut debugger, "break n3.role changes");
    execute_command(&mut debugger, "break leader changes");
    let Response::Here(stop_reasons) = execute_command(&mut debugger, "c") else {
        panic!("one goes somewhere")
    };
    assert!(
        matches!(&stop_reasons[..], [StopReason::Trap(2, Breakpoint::Changes(_), value_change)] if value_change.before == Some(0) && value_change.after.is_none())
    );
    assert_eq!(execute_command(&mut debugger, "delete"), Response::Deleted(2));
    assert!(matches!(execute_command(&mut debugger, "delete 1"), Response::Cannot(_)));
}

#[test]
fn cause_command_lists_events_from_violation_back_to_node_start() {
    let mut debugger = new_debugger(&figure_8_plan());
    execute_command(&mut debugger, "g violation");
    let Response::Causes(causal_links) = execute_command(&mut debugger, "cause") else {
        panic!("there are causes")
    };
    let trace = &debugger.stop_table().verdict.trace;
    let steps: Vec<u32> = causal_links.iter().map(|causal_link| trace[causal_link.place].step).collect();
    assert_eq!(
        steps,
        [34, 31, 28, 21, 20],
        "a vote, the request for it, two timers that an act let run out, a start"
    );
}

#[test]
fn saved_scenario_reproduces_run_modified_in_debugger() {
    let mut debugger = new_debugger(&figure_8_plan());
    let original_verdict = debugger.stop_table().verdict.clone();
    execute_command(&mut debugger, "g 19");
    assert_eq!(execute_command(&mut debugger, "timeout n2"), Response::Left);
    assert_eq!(debugger.first_edit_step(), Some(19));
    let trace = &debugger.stop_table().verdict.trace;
    let record_range = debugger.stop_table().records_of(debugger.cursor());
    assert!(trace[record_range].iter().any(|record| record.what == RecordKind::Act));
    let Response::Save(file_name, text) = execute_command(&mut debugger, "save a path.json") else {
        panic!("it can be saved")
    };
    assert_eq!(file_name, "a path.json");
    let saved_scenario =
        Scenario::parse(&file_name, &text).unwrap_or_else(|errors| panic!("{}\n{text}", errors[0]));
    let saved_plan = saved_scenario.plan(8);
    let verdict = runner_for(&saved_plan).run(saved_plan.clone(), &Settings::default()).expect("it runs");
    assert_eq!(verdict.digest, debugger.stop_table().verdict.digest);
    assert_ne!(verdict.digest, original_verdict.digest);
    assert_eq!(saved_scenario.recorded_failure().is_some(), verdict.violations().next().is_some());
}

#[test]
fn in_flight_message_can_be_dropped_or_held_by_number() {
    let plan = load_plan("election/first-leader", 1, None);
    let mut debugger = new_debugger(&plan);
    execute_command(&mut debugger, "break count(candidates) > 0");
    execute_command(&mut debugger, "c");
    execute_command(&mut debugger, "s");
    let Response::Net(in_flight_messages) = execute_command(&mut debugger, "net") else {
        panic!("there is a net")
    };
    let message = in_flight_messages[0];
    for (message_edit, is_dropped) in [(MessageEdit::Drop, true), (MessageEdit::Hold, false)] {
        let step_before = debugger.current_stop().step;
        assert_eq!(
            debugger.dispatch(&Command::Message(message_edit, message.number)),
            Response::Left,
            "{message_edit:?}"
        );
        assert_eq!(debugger.current_stop().step, step_before);
        let Response::Net(messages_after_edit) = execute_command(&mut debugger, "net") else {
            panic!("there is a net")
        };
        let remaining_message =
            messages_after_edit.iter().find(|other_message| other_message.number == message.number);
        assert_eq!(remaining_message.is_none(), is_dropped);
        assert!(remaining_message.is_none_or(|held_message| held_message.flight.due.is_none()));
        assert_eq!(
            messages_after_edit.len(),
            in_flight_messages.len() - usize::from(is_dropped),
            "all others fly on"
        );
        assert_eq!(execute_command(&mut debugger, "undo"), Response::Undone);
    }
    assert!(matches!(execute_command(&mut debugger, "drop 999999"), Response::Cannot(_)));
}

#[test]
fn deliver_command_delivers_message_immediately() {
    let plan = load_plan("election/first-leader", 1, None);
    let mut debugger = new_debugger(&plan);
    let original_digest = debugger.stop_table().verdict.digest;
    execute_command(&mut debugger, "break count(candidates) > 0");
    execute_command(&mut debugger, "c");
    execute_command(&mut debugger, "s");
    let Response::Net(in_flight_messages) = execute_command(&mut debugger, "net") else {
        panic!("there is a net")
    };
    let now = debugger.current_stop().time + 1;
    let is_due_later =
        |message: &&InFlightMessage| message.flight.due.is_some_and(|due_time| due_time > now + 1);
    let message = *in_flight_messages.iter().rfind(is_due_later).expect("one takes its time");
    let stops_before_edit = debugger.stop_table().stops[..=debugger.cursor()].to_vec();
    assert_eq!(execute_command(&mut debugger, &format!("deliver {}", message.number)), Response::Left);
    let record_range = debugger.stop_table().records_of(debugger.cursor());
    let record = debugger.stop_table().verdict.trace[record_range][0];
    assert_eq!((record.time, record.node, record.peer), (now, message.flight.to, message.flight.from));
    assert!(matches!(record.what, RecordKind::Received(_)), "{record:?}");
    let stops = debugger.stop_table().stops[..stops_before_edit.len()].iter();
    assert!(
        stops
            .zip(&stops_before_edit)
            .all(|(new_stop, old_stop)| (new_stop.step, new_stop.time) == (old_stop.step, old_stop.time))
    );
    let Response::Net(in_flight_messages) = execute_command(&mut debugger, "net") else {
        panic!("there is a net")
    };
    assert!(
        in_flight_messages.iter().all(|other_message| other_message.number != message.number),
        "it flies no more"
    );
    assert_ne!(debugger.stop_table().verdict.digest, original_digest);
    assert_eq!(execute_command(&mut debugger, "undo"), Response::Undone);
    assert_eq!(debugger.stop_table().verdict.digest, original_digest);
}

#[test]
fn debugger_explanation_reflects_newly_injected_crash() {
    let mut debugger = new_debugger(&figure_8_plan());
    execute_command(&mut debugger, "g 5");
    let Response::Why(explanation) = execute_command(&mut debugger, "why") else {
        panic!("there is a story")
    };
    let violated_sections: Vec<&str> =
        explanation.lines.iter().filter(|line| line.broken).map(|line| &*line.section).collect();
    assert_eq!(violated_sections, ["§5.4.2"]);
    execute_command(&mut debugger, "g 12");
    assert_eq!(execute_command(&mut debugger, "crash n1"), Response::Left);
    let Response::Why(explanation) = execute_command(&mut debugger, "why") else {
        panic!("there is a story")
    };
    let blamed_node_and_section = |line: &Line| line.broken.then(|| (line.at.node, line.section.to_string()));
    let blamed_steps: Vec<(NodeId, String)> =
        explanation.lines.iter().filter_map(blamed_node_and_section).collect();
    let expected_blame = (NodeId(4), "§5.4.2".to_owned());
    assert_eq!(
        blamed_steps,
        [expected_blame],
        "n1 is down before it counts, and n5 triggers the bug: {explanation:#?}"
    );
}

/// A scenario for a third-party Raft implementation. It ends without a leader, because two of the
/// three nodes crash.
const THIRD_PARTY_SCENARIO: &str = r#"{
    "version": 1, "name": "others", "about": "Two of three crash.", "nodes": 3, "seed": 4, "run_for": "600ms",
    "system": "noraft", "network": { "latency": "5ms" }, "clients": [{ "count": 2, "every": "40ms" }],
    "timeline": [{ "at": "400ms", "do": { "crash": { "node": ["n1", "n2"] } } }],
    "settle": false, "expect": [{ "committed_at_least": 1000 }]
}"#;

#[test]
fn debugger_works_with_third_party_raft_implementation() {
    let plan = Scenario::parse("others.json", THIRD_PARTY_SCENARIO)
        .unwrap_or_else(|errors| panic!("{}", errors[0]))
        .plan(4);
    let mut debugger = new_debugger(&plan);
    execute_command(&mut debugger, "break commit > 2");
    execute_command(&mut debugger, "c");
    let (cursor, step) = (debugger.cursor(), debugger.current_stop().step);
    let Response::Nodes(paused_cluster) = execute_command(&mut debugger, "p") else {
        panic!("there are nodes")
    };
    assert_eq!(paused_cluster.nodes.iter().map(|node| node.look.commit_index).max(), Some(3));
    let leader_number =
        paused_cluster.nodes.iter().position(|node| node.look.role == Role::Leader).expect("it leads") + 1;
    let Response::Node(printed_cluster, node) =
        execute_command(&mut debugger, &format!("p n{leader_number}"))
    else {
        panic!("it is there")
    };
    assert_eq!((printed_cluster.step, node.slot() + 1), (step, leader_number));
    let Response::Log(node_state, _) = execute_command(&mut debugger, &format!("log n{leader_number}"))
    else {
        panic!("it has a log")
    };
    assert_eq!(node_state.log.len() as u64, node_state.look.last_index);
    assert!(
        node_state.log.len() > 2 && node_state.log.iter().all(|entry| entry.term == node_state.look.term),
        "{:?}",
        node_state.log
    );
    let state_before = current_cluster_state(&mut debugger);
    execute_command(&mut debugger, "s 7");
    assert_ne!(current_cluster_state(&mut debugger), state_before);
    execute_command(&mut debugger, "rs 7");
    assert_eq!(
        (debugger.cursor(), current_cluster_state(&mut debugger)),
        (cursor, state_before),
        "back where one was"
    );
    let Response::Net(in_flight_messages) = execute_command(&mut debugger, "net") else {
        panic!("there is a net")
    };
    assert_eq!(in_flight_messages.len(), paused_cluster.flights.len());
    let original_digest = debugger.stop_table().verdict.digest;
    assert_eq!(execute_command(&mut debugger, &format!("crash n{leader_number}")), Response::Left);
    assert_ne!(debugger.stop_table().verdict.digest, original_digest);
    assert_eq!(execute_command(&mut debugger, "undo"), Response::Undone);
    assert_eq!(debugger.stop_table().verdict.digest, original_digest);
    let Response::Why(explanation) = execute_command(&mut debugger, "why") else {
        panic!("there is a story")
    };
    let line_texts: Vec<&str> = explanation.lines.iter().map(|line| line.text.as_str()).collect();
    for expected in ["n1 crashes and never restarts", "n2 crashes and never restarts"] {
        assert!(line_texts.contains(&expected), "{line_texts:#?}");
    }
}

#[test]
fn pending_client_requests_grow_after_leader_crash() {
    let mut debugger = new_debugger(&load_plan("election/leader-crash", 5, None));
    let pending_count = |debugger: &mut Debugger| {
        let Response::Clients(pending_requests) = execute_command(debugger, "clients") else {
            panic!("there are clients")
        };
        pending_requests.len()
    };
    assert_eq!(pending_count(&mut debugger), 0);
    let pending_counts: Vec<usize> = (0..40)
        .map(|_| {
            execute_command(&mut debugger, "s 25");
            pending_count(&mut debugger)
        })
        .collect();
    let (min, max) = (pending_counts.iter().min(), pending_counts.iter().max());
    assert!(min < max && max > Some(&30), "after the crash of the leader more wait: {pending_counts:?}");
}

#[test]
fn rejected_debugger_command_leaves_run_unchanged() {
    let mut debugger = new_debugger(&figure_8_plan());
    let digest = debugger.stop_table().verdict.digest;
    execute_command(&mut debugger, "g 7");
    for text in ["crash n5", "restart n1", "resume n2"] {
        assert!(matches!(execute_command(&mut debugger, text), Response::Cannot(_)), "{text}");
    }
    execute_command(&mut debugger, "g end");
    assert!(
        matches!(execute_command(&mut debugger, "crash n2"), Response::Cannot(reason) if reason.contains("over"))
    );
    assert_eq!((debugger.stop_table().verdict.digest, debugger.first_edit_step()), (digest, None));
}

#[test]
fn print_command_shows_role_log_and_disk_state() {
    let mut debugger = new_debugger(&figure_8_plan());
    execute_command(&mut debugger, "g 19");
    let Response::Node(paused_cluster, node) = execute_command(&mut debugger, "p n1") else {
        panic!("there is a node")
    };
    let n1 = &paused_cluster.nodes[node.slot()];
    assert_eq!((n1.look.role, n1.look.term, n1.log.len()), (Role::Leader, 4, 3));
    assert_eq!(n1.progress.len(), 4);
    let n5 = &paused_cluster.nodes[4];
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
    for malformed_input in [
        "x".repeat(100_000),
        format!("save {}", "y".repeat(100_000)),
        "g ".repeat(50_000),
        "\u{0}\u{1b}[31m".into(),
    ] {
        let error = Command::parse(&malformed_input, 5).expect_err("it is no command");
        assert!(error.message.len() < 200);
    }
}

#[test]
fn debugger_command_names_are_unique_and_have_help() {
    let names: Vec<&str> =
        COMMANDS.iter().flat_map(|command_spec| command_spec.names.iter().copied()).collect();
    for (index, name) in names.iter().enumerate() {
        assert!(!names[..index].contains(name), "{name}");
        assert!(matches!(Command::parse(&format!("help {name}"), 3), Ok(Some(Command::Help(Some(_))))));
    }
}
