//! Tests that recording, rendering and debugging a run cost in proportion to its length, and that the shortcuts
//! for that change no result. Cost is counted in allocated bytes, which do not depend on the machine's load.

#![expect(clippy::unwrap_used, reason = "whatever goes wrong here fails a test")]

use allocation_counter::measure;
use std::ops::ControlFlow;
use whitewater_campaign::debug::{Debugger, Input};
use whitewater_campaign::internal::{RecordedDetail, record_lean};
use whitewater_campaign::recording::record;
use whitewater_campaign::seeds::SeedRange;
use whitewater_check::types::NodeId;
use whitewater_report::debugger::response;
use whitewater_report::html::recorded::RecordedRun;
use whitewater_report::html::run_page;
use whitewater_report::internal::{LeanRun, RunOutput};
use whitewater_report::subject::{CommandOptions, Subject};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::scene::ClusterState;
use whitewater_systems::SYSTEMS;

const NO_FAULTS: &str = "";
const RESTARTS_WITH_SNAPSHOTS: &str = r#""system": { "whitewater": { "snapshot_every": 20 } },
    "chaos": [{ "every": "50ms", "pick": [{ "do": { "crash": { "node": "follower" } }, "for": "10ms" }] }],"#;
const OVERWRITES: &str = r#""chaos": [{ "every": "500ms", "pick": [
    { "do": { "isolate": { "node": "leader" } }, "for": "400ms" },
    { "do": { "crash": { "node": "random", "after_effects": 2 } }, "for": "10ms" }] }],"#;

fn scenario(faults: &str, seconds: u32) -> Scenario {
    let text = format!(
        r#"{{ "version": 1, "name": "long", "about": "A.", "nodes": 3, "run_for": "{seconds}s", {faults}
            "clients": [{{ "count": 4, "every": "20ms" }}] }}"#
    );
    Scenario::parse("long.json", &text).unwrap()
}

fn subject(scenario: Scenario) -> Subject {
    let (name, file) = ("long".to_owned(), "long.json".to_owned());
    Subject {
        name,
        file,
        scenario,
        seeds: SeedRange::single(1),
        fixed: false,
        asked: CommandOptions::default(),
    }
}

fn lean_run(subject: Subject) -> LeanRun {
    LeanRun::new(subject, SYSTEMS[0].runner, RunOutput::Diagram).unwrap()
}

fn execute(debugger: &mut Debugger, line: &str) -> String {
    let input = Input::parse(line, debugger.plan().nodes).unwrap().unwrap();
    let reply = debugger.execute(&input);
    response(debugger, &input, &reply).to_string()
}

#[test]
fn page_allocates_in_proportion_to_the_run() {
    for faults in [NO_FAULTS, RESTARTS_WITH_SNAPSHOTS] {
        let [short, long] = [8, 32]
            .map(|seconds| measure(|| drop(run_page(&lean_run(subject(scenario(faults, seconds))).view()))));
        assert!(
            long.bytes_total < 5 * short.bytes_total && long.bytes_max < 5 * short.bytes_max,
            "{short:?}, and four times as long {long:?}: {faults}"
        );
    }
}

#[test]
fn page_of_a_failing_run_is_the_same_from_a_lean_recording() {
    let text = include_str!("../../../scenarios/paper/figure-8.json");
    let mut subject = subject(Scenario::parse("figure-8.json", text).unwrap());
    subject.asked.overrides.bug = Some("commits-older-term".to_owned());
    let (lean, full) = (lean_run(subject.clone()), RecordedRun::new(subject, SYSTEMS[0].runner).unwrap());
    assert!(lean.view().verdict.violation.is_some() && lean.view().verdict.trace.is_empty());
    assert!(run_page(&lean.view()) == run_page(&full.view_past_violation()));
}

#[test]
fn lean_recording_has_the_logs_of_every_step() {
    for faults in [RESTARTS_WITH_SNAPSHOTS, OVERWRITES] {
        let (mut runner, plan, settings) =
            ((SYSTEMS[0].runner)(), scenario(faults, 4).plan(1), Settings::default());
        let (_, full) = record(runner.as_mut(), plan.clone(), &settings).unwrap();
        let (_, lean) =
            record_lean(runner.as_mut(), plan.clone(), &settings, u32::MAX, RecordedDetail::States).unwrap();
        let is_leaner = (0..3).map(NodeId).any(|node| lean.history(node) != full.history(node));
        assert_eq!(is_leaner, faults == RESTARTS_WITH_SNAPSHOTS);
        let mut moment = 0;
        let observer = move |cluster: &dyn ClusterState| {
            for node in (0..3).map(NodeId) {
                let durable_log = Vec::from_iter((1..).map_while(|index| cluster.stored_entry(node, index)));
                assert_eq!(lean.history(node).disk.entries_at(moment), durable_log, "{node} at {moment}");
                if cluster.server(node).up {
                    let [lean_log, full_log] =
                        [&lean, &full].map(|recording| recording.history(node).memory.entries_at(moment));
                    assert_eq!(lean_log, full_log, "{node} at {moment}");
                } else {
                    assert_eq!(lean.entry(node, 1, moment), None, "{node} at {moment}");
                }
            }
            moment += 1;
            ControlFlow::Continue(())
        };
        // The simulator reports a panic during a run as a violation.
        assert_eq!(runner.watched(plan, &settings, Box::new(observer)).unwrap().violation, None);
    }
}

#[test]
fn debugger_commands_allocate_less_than_a_copy_of_the_trace() {
    let mut debugger = Debugger::new((SYSTEMS[0].runner)(), scenario(NO_FAULTS, 20).plan(1), false).unwrap();
    let trace_bytes = size_of_val(debugger.stop_table().verdict.trace.as_slice()) as u64;
    for line in
        ["goto end", "back", "trace", "print", "step", "log n1", "net", "clients", "watch leader", "rc"]
    {
        let bytes = measure(|| drop(execute(&mut debugger, line))).bytes_total;
        assert!(bytes < trace_bytes, "`{line}` allocates {bytes} bytes, and the trace has {trace_bytes}");
    }
}

#[test]
fn last_trace_lines_are_those_of_the_whole_trace() {
    let mut debugger = Debugger::new((SYSTEMS[0].runner)(), scenario(OVERWRITES, 2).plan(1), false).unwrap();
    for _ in 0..60 {
        execute(&mut debugger, "step 37");
        let whole_trace = execute(&mut debugger, "trace 1000000");
        for count in [1, 2, 5, 20] {
            let tail = execute(&mut debugger, &format!("trace {count}"));
            assert!(tail.lines().rev().take(count).eq(whole_trace.lines().rev().take(count)), "{tail}");
        }
    }
}
