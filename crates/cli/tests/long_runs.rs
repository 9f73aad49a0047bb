//! Tests that recording, rendering and debugging a run cost in proportion to its length, and that the shortcuts
//! for that change no result. Cost is counted in allocated bytes, which do not depend on the machine's load.

#![expect(clippy::unwrap_used, reason = "whatever goes wrong here fails a test")]
#![expect(clippy::disallowed_methods, reason = "tests compare the commands with plain runs")]

use allocation_counter::measure;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::RunOutput;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::debug::Debugger;
use whitewater_campaign::debug::command::Command;
use whitewater_campaign::recording::record;
use whitewater_campaign::run::{RunEvent, RunOptions, run_in_rounds};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::why::{Explanation, explain};
use whitewater_campaign::{RecordedDetail, record_lean, record_window};
use whitewater_check::types::NodeId;
use whitewater_report::debugger::format_response;
use whitewater_report::html::recorded::RecordedRun;
use whitewater_report::html::run_page;
use whitewater_report::record_for;
use whitewater_report::subject::{CommandOptions, Subject};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::TraceWindow;
use whitewater_sim::run::Settings;
use whitewater_sim::scene::ClusterState;
use whitewater_systems::SYSTEMS;
use whitewater_systems::whitewater::bugs::BUGS;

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
        variant: None,
        is_required: false,
        fixed: false,
        asked: CommandOptions::default(),
    }
}

fn lean_run(subject: Subject) -> RecordedRun {
    record_for(subject, SYSTEMS[0].runner, RunOutput::Diagram).unwrap()
}

fn execute(debugger: &mut Debugger, line: &str) -> String {
    let input = Command::parse(line, debugger.plan().nodes).unwrap().unwrap();
    let reply = debugger.dispatch(&input);
    format_response(debugger, &reply).to_string()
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
fn snapshots_of_a_follower_that_serves_requests_copy_no_state() {
    let peak_bytes = |snapshot_every: u32| {
        let text = format!(
            r#"{{ "version": 1, "name": "a", "preset": "etcd", "nodes": 3, "run_for": "9s", "snapshot_every": {snapshot_every},
                "clients": [{{ "count": 2, "every": "2ms", "keys": 1000 }}] }}"#
        );
        let plan = Scenario::parse("a.json", &text).unwrap().plan(1);
        measure(|| drop((SYSTEMS[0].runner)().run(plan, &Settings::default()).unwrap())).bytes_max
    };
    let [rare, frequent] = [1_000, 5].map(peak_bytes);
    assert!(frequent < 2 * rare, "{frequent} against {rare}");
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
        let mut frame = 0;
        let observer = move |cluster: &dyn ClusterState| {
            for node in (0..3).map(NodeId) {
                let durable_log = Vec::from_iter((1..).map_while(|index| cluster.stored_entry(node, index)));
                assert_eq!(lean.history(node).disk.entries_at(frame), durable_log, "{node} at {frame}");
                if cluster.server(node).up {
                    let [lean_log, full_log] =
                        [&lean, &full].map(|recording| recording.history(node).memory.entries_at(frame));
                    assert_eq!(lean_log, full_log, "{node} at {frame}");
                } else {
                    assert_eq!(lean.entry(node, 1, frame), None, "{node} at {frame}");
                }
            }
            frame += 1;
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

/// Windows of a few hundred steps cut off the causes of most violations, which a window of the usual size rarely does.
#[test]
fn window_has_the_states_of_the_whole_run_and_blames_no_other_step() {
    let scenario =
        Scenario::parse("combined.json", include_str!("../../../scenarios/campaign/combined.json")).unwrap();
    let (mut runner, settings) =
        ((SYSTEMS[0].runner)(), Settings { history: true, outline: true, ..Settings::default() });
    let (mut window_count, mut blame_count, mut false_blames) = (0, 0, Vec::new());
    for (bug, seed) in BUGS.iter().flat_map(|bug| (1..=2).map(move |seed| (bug.name, seed))) {
        let mut plan = scenario.plan(seed);
        plan.system.bug = Some(bug.to_owned());
        let Ok(mut verdict) = runner.run(plan.clone(), &settings) else { continue };
        let Some(at) = verdict.violations().next().map(|violation| violation.at).filter(|at| at.step > 400)
        else {
            continue;
        };
        let first_step = at.step - 300;
        let window = TraceWindow {
            first_step,
            first_time: u64::MAX,
            focus: at.time,
            steps_after_focus: 60,
            last_time: u64::MAX,
            forgets: true,
        };
        let part = record_window(runner.as_mut(), &plan, &settings, &mut verdict, window).unwrap();
        let (_, whole) = record(runner.as_mut(), plan, &settings).unwrap();
        for (frame, info) in part.frames().iter().enumerate().skip(1) {
            let Some((step, node)) = info.ended else { continue };
            let same_frame = whole.step_end(step, node);
            assert_eq!(
                part.state(node, frame),
                whole.state(node, same_frame),
                "{bug}, seed {seed}, step {step}"
            );
            assert_eq!(
                part.last_log_id(node, frame),
                whole.last_log_id(node, same_frame),
                "{bug}, seed {seed}, step {step}"
            );
        }
        let blamed = |explanation: Explanation| {
            Vec::from_iter(explanation.lines.into_iter().filter(|line| line.broken))
        };
        let true_blames = blamed(explain(&whole, &verdict));
        for line in blamed(explain(&part, &verdict)) {
            blame_count += 1;
            if true_blames.iter().all(|other| other.at.step != line.at.step) {
                false_blames.push(format!("{bug}, seed {seed}: {}", line.text));
            }
        }
        window_count += 1;
        if window_count >= 20 && blame_count >= 10 && std::env::var_os("LARGE_SAMPLES").is_none() {
            break;
        }
    }
    assert!(false_blames.is_empty(), "{false_blames:#?}");
    assert!(window_count >= 20 && blame_count >= 10, "{blame_count} blamed steps in {window_count} windows");
}

#[test]
fn interrupted_comparison_has_the_same_seeds_for_every_variant() {
    let (scenarios, overrides) = ([1, 3].map(|seconds| scenario(NO_FAULTS, seconds)), Overrides::default());
    let seeds = SeedRange::new(1, 1_000).unwrap();
    let batches = scenarios.each_ref().map(|scenario| Batch {
        scenario,
        seeds,
        overrides: &overrides,
        runner: SYSTEMS[0].runner,
    });
    let options = RunOptions { settings: Settings::default(), twice: false, tells_why: false, threads: 3 };
    let (abort, mut counted_seeds) = (AtomicBool::new(false), [Vec::new(), Vec::new()]);
    let mut on_event = |event: RunEvent<'_>| {
        abort.store(matches!(event, RunEvent::Run { done: 5.., .. }), Ordering::Relaxed)
    };
    run_in_rounds(
        &batches,
        &options,
        &abort,
        &mut on_event,
        &mut |batch, run| counted_seeds[batch].push(run.seed),
        &mut |_, _| {},
    );
    assert!((3..1_000).contains(&counted_seeds[0].len()));
    assert!(
        counted_seeds.iter().all(|seeds| seeds.iter().copied().eq(1..=counted_seeds[0].len() as u64)),
        "{counted_seeds:?}"
    );
}
