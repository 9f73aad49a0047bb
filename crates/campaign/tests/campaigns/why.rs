//! Tests of failure explanations (for every planted bug, and verbatim for the paper's figure 8) and
//! of the per-step node states that are recorded to build them.

use crate::planted_bugs::{
    BUGS_WITHOUT_FAULTY_STEP, CITED_SECTION_OVERRIDES, EXPECTED_CAUSE_TEXTS, FAILING_SEED_BY_BUG,
    PERFORMANCE_BUGS,
};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::recording::record;
use whitewater_campaign::run::{RunOptions, run};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::why::{Explanation, Line, MAX_LINES, explain, run_and_explain};
use whitewater_check::property::Property;
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::run::Settings;
use whitewater_sim::scene::ClusterState;
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::{Outcome, Verdict};
use whitewater_systems::SYSTEMS;
use whitewater_systems::bugs::{BUGS, find};
use whitewater_systems::whitewater::HONEST_AFTER;

/// The expected explanation of the Raft paper's figure 8, from panel (c) on. Nodes n1 to n5 are the
/// paper's servers S1 to S5.
const FIGURE_8_EXPLANATION: &[&str] = &[
    "2 n2 starts in term 3 with entry 2 (term 2, no-op)",
    "5 n5 starts in term 3 with entry 2 (term 3, no-op)",
    "5 n5 crashes",
    "6 forced election timeouts: n1 at 3ms, n5 at 55ms and 1 other",
    "11 n1 becomes leader of term 4 (votes: n1, n2, n3) §5.2",
    "18 n3 appends entry 2 (term 2, no-op) from n1 §5.3",
    "19 n1 commits entry 2 (term 2) in term 4 by counting replicas (n1, n2, n3) breaks §5.4.2",
    "19 n1 crashes",
    "20 n5 restarts in term 3 with entry 2 (term 3, no-op)",
    "34 n5 becomes leader of term 5 (votes: n3, n4, n5) without committed entry 2 (term 2) §5.4.1",
];

pub(crate) fn load_scenario(name: &str) -> Scenario {
    let path = format!("{}/../../scenarios/{name}.json", env!("CARGO_MANIFEST_DIR"));
    let text = fs::read_to_string(&path).expect("the scenario can be read");
    Scenario::parse(&path, &text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

pub(crate) fn explain_seed(scenario: &Scenario, bug: Option<&str>, seed: u64) -> (Verdict, Explanation) {
    let overrides = Overrides { system: None, bug: bug.map(str::to_owned) };
    let system_name = scenario.plan(seed).system.name;
    let system_entry =
        SYSTEMS.iter().find(|system_entry| system_entry.name == system_name).expect("it is listed");
    let batch = Batch {
        scenario,
        seeds: SeedRange::single(seed),
        overrides: &overrides,
        runner: system_entry.runner,
    };
    run_and_explain(&batch, seed, &Settings::default()).expect("it runs")
}

/// Finds the first failing run of the bug's campaign from `seed` on. Returns the run's verdict, its
/// explanation, and the steps in which the bug changed a node's behaviour.
fn first_failure(bug: &str, seed: u64) -> (Verdict, Explanation, Vec<At>) {
    let campaign = load_scenario(&format!("campaign/{}", find(bug).expect("it is planted").campaign()));
    let mut runner = (SYSTEMS[0].runner)();
    let mut plans = (seed..seed + 50).map(|seed| {
        let mut plan = campaign.plan(seed);
        plan.system.bug = Some(bug.to_owned());
        plan
    });
    // Recording every node's state after each step is slow, so find the failing seed without it first.
    let no_trace_settings = Settings { keep: TraceRetention::Nothing, ..Settings::default() };
    let failing_plan = plans.find(|plan| {
        runner.run(plan.clone(), &no_trace_settings).expect("it runs").outcome() != Outcome::Held
    });
    let mut plan = failing_plan.unwrap_or_else(|| panic!("{bug} is not found"));
    plan.system.options.insert(HONEST_AFTER.to_owned(), u32::MAX.into());
    let settings = Settings { history: true, ..Settings::default() };
    let (verdict, recording) = record(runner.as_mut(), plan, &settings).expect("it runs");
    let explanation = explain(&recording, &verdict);
    (verdict, explanation, recording.bug_steps().to_vec())
}

/// Renders the lines of an explanation, without times.
pub(crate) fn render_lines(explanation: &Explanation) -> Vec<String> {
    let render_line = |line: &Line| {
        let blame_suffix = if line.broken { " breaks" } else { "" };
        let section = &line.section;
        format!("{} {}{blame_suffix} {section}", line.at.step, line.text).trim_end().to_owned()
    };
    explanation.lines.iter().map(render_line).collect()
}

/// Returns true if the explanation marks a step as violating this section of the Raft paper or thesis.
fn blames_section(explanation: &Explanation, section: &str) -> bool {
    explanation.lines.iter().any(|line| line.broken && line.section == section)
}

/// Asserts that every line of the explanation agrees with the trace, and that no line repeats another
/// or merely concatenates the violation's details. Returns the number of statements verified.
pub(crate) fn assert_consistent_with_trace(
    name: &str,
    verdict: &Verdict,
    explanation: &Explanation,
) -> usize {
    let failure_context = format!("{name}, seed {}:\n{}", verdict.seed, render_lines(explanation).join("\n"));
    let verified_count = crate::why_trace_check::verify_against_trace(&verdict.trace, explanation)
        .unwrap_or_else(|error| panic!("{error}: {failure_context}"));
    for (row, line) in explanation.lines.iter().enumerate() {
        let is_step_in_trace =
            verdict.trace.iter().any(|record| record.step == line.at.step && record.time <= line.at.time);
        assert!(is_step_in_trace, "row {row} is not in the trace: {failure_context}");
        for earlier_line in explanation.lines[..row].iter().filter(|earlier_line| earlier_line.at == line.at)
        {
            // Lines that start with the same four words (node, verb and object) describe the same event.
            let is_duplicate = earlier_line.text.split(' ').take(4).eq(line.text.split(' ').take(4));
            assert!(!is_duplicate, "row {row} restates `{}`: {failure_context}", earlier_line.text);
        }
        for violation in verdict.violations().filter(|violation| violation.facts.len() > 1) {
            let only_repeats_violation_details =
                violation.facts.iter().all(|violation_detail| line.text.contains(&violation_detail.text));
            assert!(!only_repeats_violation_details, "row {row} only joins the facts: {failure_context}");
        }
    }
    verified_count
}

#[test]
fn failure_explanations_are_consistent_with_their_traces() {
    let small_campaign = load_scenario("campaign/small");
    let mut failure_count = 0;
    for bug in BUGS.iter().filter(|bug| bug.campaign() == "small") {
        for seed in 1..=6 {
            let (verdict, explanation) = explain_seed(&small_campaign, Some(bug.name), seed);
            assert_consistent_with_trace(bug.name, &verdict, &explanation);
            failure_count += usize::from(!explanation.lines.is_empty());
        }
    }
    assert!(failure_count >= 50, "only {failure_count} failures");
}

#[test]
fn explanation_lists_only_relevant_faults() {
    let scenario = parse_scenario(
        r#"{ "version": 1, "name": "faults", "about": "One partition matters.", "nodes": 5, "seed": 1,
             "run_for": "300ms", "network": { "latency": "1ms" }, "timeline": [
             { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
             { "at": "20ms", "do": { "isolate": { "node": "n4" } }, "for": "5ms" },
             { "at": "30ms", "do": { "crash": { "node": "n4" } } },
             { "at": "40ms", "do": { "isolate": { "node": "n5" } }, "for": "50ms" },
             { "at": "50ms", "do": { "request": { "node": "n1" } } },
             { "at": "91ms", "do": { "timeout": { "node": "n5" } } } ] }"#,
    );
    let text = render_lines(&explain_seed(&scenario, Some("votes-without-log-check"), 1).1).join("\n");
    assert!(text.contains("a partition isolates n5"), "{text}");
    assert!(!text.contains("isolates n4") && !text.contains("n4 crashes"), "{text}");
}

#[test]
fn explanation_of_every_planted_bug_cites_the_violated_paper_section() {
    let names: Vec<&str> = FAILING_SEED_BY_BUG.iter().map(|(name, _)| *name).collect();
    assert_eq!(names, BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>());
    let check_bug = |(name, seed): &(&str, u64)| {
        let (verdict, explanation, faulty_steps) = first_failure(name, *seed);
        let explanation_text = render_lines(&explanation).join("\n");
        for Line { at, .. } in explanation.lines.iter().filter(|line| line.broken) {
            let is_faulty = faulty_steps.iter().any(|step| (step.step, step.node) == (at.step, at.node));
            assert!(is_faulty, "{name}: step {} is correct\n{explanation_text}", at.step);
        }
        for (_, cause) in EXPECTED_CAUSE_TEXTS.iter().filter(|(bug, _)| bug == name) {
            assert!(explanation_text.contains(cause), "{name}: no `{cause}`\n{explanation_text}");
        }
        let line_count = explanation.lines.len();
        assert!(
            (2..=MAX_LINES).contains(&line_count),
            "{name}, seed {}: {line_count} lines\n{explanation_text}",
            verdict.seed
        );
        let is_in_run = |line: &Line| line.at.step <= verdict.steps && line.at.node.0 < verdict.nodes;
        assert!(explanation.lines.iter().all(is_in_run), "{name}: {explanation_text}");
        assert_consistent_with_trace(name, &verdict, &explanation);
        let violation = verdict.violations().next();
        // The explanation must mention each node that the violation's details name. A node where the
        // violation was merely detected may be omitted.
        for violation_detail in violation.into_iter().flat_map(|violation| &violation.facts) {
            let node = violation_detail.at.node.to_string();
            assert!(
                explanation_text.contains(&node) || !violation_detail.text.contains(&node),
                "{name}: nothing of {node}\n{explanation_text}"
            );
        }
        let section = find(name).expect("it is planted").section;
        let section_override = CITED_SECTION_OVERRIDES
            .iter()
            .find(|(bug_name, _)| bug_name == name)
            .map(|(_, section)| *section);
        assert!(
            blames_section(&explanation, section_override.unwrap_or(section))
                || BUGS_WITHOUT_FAULTY_STEP.contains(name),
            "{name}, {section}:\n{explanation_text}"
        );
    };
    // A change to the Raft implementation can invalidate many seeds at once, so check all bugs before
    // failing.
    let bugs = FAILING_SEED_BY_BUG.iter().filter(|(name, _)| !PERFORMANCE_BUGS.contains(name));
    let failed_bugs: Vec<_> =
        bugs.filter(|bug| std::panic::catch_unwind(|| check_bug(bug)).is_err()).collect();
    assert!(failed_bugs.is_empty(), "{failed_bugs:?}");
}

/// With this seed, the node appends more entries after the faulty log truncation, so the explanation
/// must look further back than the last log change before the crash.
#[test]
fn entry_reappearing_after_crash_is_blamed_on_unpersisted_truncation() {
    let (_, explanation) = explain_seed(&load_scenario("campaign/small"), Some("resurrects-truncated"), 16);
    let truncation_line =
        explanation.lines.iter().find(|line| line.text.contains("in memory but leaves it on disk"));
    assert!(
        truncation_line.is_some_and(|line| line.broken && line.section == "§5.3"),
        "{:#?}",
        render_lines(&explanation)
    );
}

#[test]
fn explanation_of_lowered_commit_index_shows_the_earlier_commit() {
    let text = render_lines(&explain_seed(&load_scenario("campaign/small"), Some("commit-goes-back"), 1).1);
    let find_line = |needle: &str| text.iter().position(|line| line.contains(needle));
    let (commit_line, follower_commit_line) =
        (find_line("n3 commits entry 14"), find_line("n2 learns from n3"));
    let regression_line = find_line("n2 lowers commitIndex from 14 to 0");
    assert!(
        commit_line.is_some() && commit_line < follower_commit_line && follower_commit_line < regression_line,
        "{text:#?}"
    );
}

/// A node that restarts from a snapshot may treat the snapshot's entries as committed.
#[test]
fn node_restarting_from_snapshot_is_not_blamed_for_its_commits() {
    let campaign = load_scenario("campaign/snapshots");
    for (bug, seed) in [("commit-goes-back", 7), ("restores-nothing-at-start", 86)] {
        let text = render_lines(&explain_seed(&campaign, Some(bug), seed).1).join("\n");
        assert!(
            text.lines().any(|line| line.contains("restarts in term") && line.contains("snapshot at index")),
            "{bug}:\n{text}"
        );
        assert!(
            text.contains("takes a snapshot at index") && !text.contains("without hearing from a leader"),
            "{bug}:\n{text}"
        );
    }
}

#[test]
fn node_with_failing_pre_votes_is_not_reported_as_idle() {
    let scenario = parse_scenario(
        r#"{ "version": 1, "name": "pre-vote", "about": "Only n1 can win, but its term is behind.", "nodes": 3,
             "run_for": "500ms", "network": { "latency": "1ms" }, "system": { "whitewater": { "pre_vote": 1 } },
             "start": [{ "node": "n1", "term": 2, "log": [1, 2] }, { "node": "n2", "term": 5, "log": [1] }],
             "timeline": [{ "at": "0s", "do": { "crash": { "node": "n3" } }, "standing": true }] }"#,
    );
    let (_, explanation) = explain_seed(&scenario, Some("refused-pre-vote-teaches-no-term"), 1);
    let text = render_lines(&explanation).join("\n");
    assert!(
        text.contains("n1 starts its 27th pre-vote") && !text.contains("has started no election"),
        "{text}"
    );
}

/// For each scenario in `scenarios/teaching`, the explanation must cite the section of the paper that
/// the scenario's planted bug violates.
#[test]
fn explanation_of_each_tutorial_cites_the_rule_that_its_bug_breaks() {
    let folder = format!("{}/../../scenarios/teaching", env!("CARGO_MANIFEST_DIR"));
    let mut scenario_names: Vec<String> = fs::read_dir(folder)
        .expect("there are stories")
        .map(|file| file.expect("it is listed").file_name().to_string_lossy().replace(".json", ""))
        .collect();
    scenario_names.sort();
    assert!(scenario_names.len() >= 20);
    for scenario_name in scenario_names {
        let scenario = load_scenario(&format!("teaching/{scenario_name}"));
        let (Seeds::Fixed(seed) | Seeds::Free(Some(seed))) = scenario.seeds() else {
            panic!("{scenario_name} has no seed of its own")
        };
        let (verdict, explanation) = explain_seed(&scenario, None, seed);
        let text = render_lines(&explanation).join("\n");
        match verdict.bug.as_deref().and_then(find) {
            Some(bug) => {
                assert!(
                    blames_section(&explanation, bug.section),
                    "{scenario_name}, {}:\n{text}",
                    bug.section
                )
            }
            None => assert!(explanation.lines.is_empty(), "{scenario_name} holds:\n{text}"),
        }
    }
}

#[test]
fn figure_8_explanation_matches_the_paper() {
    let (verdict, explanation) =
        explain_seed(&load_scenario("paper/figure-8"), Some("commits-older-term"), 8);
    assert_eq!(verdict.violation.map(|violation| violation.property), Some(Property::LeaderCompleteness));
    assert_eq!(render_lines(&explanation), FIGURE_8_EXPLANATION, "{}", render_lines(&explanation).join("\n"));
}

/// Compares the disk contents in a recording with those seen during the run. The planted bug is a hard
/// case: it replaces earlier entries without changing the log's length or last entry.
#[test]
fn recorded_disk_contents_match_those_seen_during_the_run() {
    for seed in 1..=60 {
        let mut plan = load_scenario("campaign/small").plan(seed);
        plan.system.bug = Some("resurrects-truncated".to_owned());
        let new_runner = || (SYSTEMS[0].runner)();
        let (_, recording) =
            record(new_runner().as_mut(), plan.clone(), &Settings::default()).expect("it runs");
        let recorded_state_count = recording.frames().len();
        let mut state_number = 0;
        let observer = move |cluster: &dyn ClusterState| {
            for node in (0..cluster.nodes()).map(NodeId) {
                let recorded_log = recording.history(node).disk.entries_at(state_number);
                assert_eq!(
                    recorded_log,
                    cluster.stored(node).log,
                    "seed {seed}, the disk of {node} at {state_number}"
                );
            }
            state_number += 1;
            ControlFlow::Continue(())
        };
        let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
        new_runner().watched(plan, &settings, Box::new(observer)).expect("it runs");
        assert!(recorded_state_count > 10, "seed {seed}: {recorded_state_count} moments");
    }
}

/// Entries that a snapshot covers, in memory or on disk, must be recorded as they were before
/// compaction.
#[test]
fn recorded_logs_keep_entries_after_compaction() {
    let mut total_compacted_entries = 0;
    for seed in 1..=40 {
        let mut plan = load_scenario("campaign/small").plan(seed);
        plan.system.options.insert("snapshot_every".to_owned(), 3);
        let new_runner = || (SYSTEMS[0].runner)();
        let (_, recording) =
            record(new_runner().as_mut(), plan.clone(), &Settings::default()).expect("it runs");
        let (mut state_number, mut seen_entries) = (0, BTreeSet::new());
        let compacted_count = Arc::new(AtomicU64::new(0));
        let shared_compacted_count = Arc::clone(&compacted_count);
        let observer = move |cluster: &dyn ClusterState| {
            for node in (0..cluster.nodes()).map(NodeId) {
                let (snapshot_index, disk_state) = (cluster.covered(node), cluster.stored(node));
                let history = recording.history(node);
                let logs = [(&history.memory, snapshot_index), (&history.disk, disk_state.covered)];
                assert_eq!(
                    history.disk.entries_at(state_number)[disk_state.covered as usize..],
                    *disk_state.log
                );
                for (log, snapshot_index) in logs.into_iter().filter(|_| cluster.server(node).up) {
                    let full_log = (1_u64..).zip(log.entries_at(state_number));
                    let full_log = full_log.map(|(index, entry)| (index, entry.term, entry.command));
                    let (compacted_entries, retained_entries): (Vec<_>, Vec<_>) =
                        full_log.partition(|(index, ..)| *index <= snapshot_index);
                    seen_entries.extend(retained_entries);
                    assert!(
                        compacted_entries.iter().all(|entry| seen_entries.contains(entry)),
                        "seed {seed}, {node} at {state_number}"
                    );
                    shared_compacted_count.fetch_add(compacted_entries.len() as u64, Ordering::Relaxed);
                }
            }
            state_number += 1;
            ControlFlow::Continue(())
        };
        let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
        new_runner().watched(plan, &settings, Box::new(observer)).expect("it runs");
        total_compacted_entries += compacted_count.load(Ordering::Relaxed);
    }
    assert!(total_compacted_entries > 100_000, "snapshots stood for {total_compacted_entries} entries");
}

#[test]
fn recording_a_passing_run_does_not_change_its_digest() {
    let small_campaign = load_scenario("campaign/small");
    for seed in 1..=10 {
        let (verdict, explanation) = explain_seed(&small_campaign, None, seed);
        let plain_run_verdict =
            (SYSTEMS[0].runner)().run(small_campaign.plan(seed), &Settings::default()).expect("it runs");
        assert_eq!((verdict.digest, verdict.history.is_none()), (plain_run_verdict.digest, true));
        assert_eq!(explanation, Explanation::default(), "seed {seed}");
    }
}

/// The node states recorded after each step must show the same roles, commits and messages as the
/// run's event trace.
#[test]
#[expect(clippy::wildcard_enum_match_arm, reason = "of many kinds of record, these show in a frame")]
fn recording_agrees_with_trace() {
    for seed in 1..=5 {
        let (verdict, recording) = record(
            (SYSTEMS[0].runner)().as_mut(),
            load_scenario("campaign/small").plan(seed),
            &Settings::default(),
        )
        .expect("it runs");
        let mut checked_records = 0;
        for (trace_position, record) in verdict.trace.iter().enumerate() {
            let node_state = recording.state(record.node, recording.frame_after(trace_position));
            match record.what {
                RecordKind::Became(role) => {
                    assert_eq!((node_state.role, node_state.term), (role, u64::from(record.term)))
                }
                RecordKind::Committed => assert_eq!(node_state.commit_index, u64::from(record.b)),
                RecordKind::Crashed => {
                    assert!(
                        !node_state.up
                            && recording
                                .entry(record.node, 1, recording.frame_after(trace_position))
                                .is_none()
                    )
                }
                RecordKind::Received(_) => {
                    assert!(
                        recording
                            .trace()
                            .send_pos(trace_position)
                            .is_some_and(|send_position| send_position < trace_position)
                    )
                }
                _ => continue,
            }
            checked_records += 1;
        }
        assert!(checked_records > 100, "seed {seed}: {checked_records} records checked");
        let last_state_number = recording.frames().len() - 1;
        for node in (0..recording.nodes()).map(NodeId) {
            let full_log = recording.history(node).memory.entries_at(last_state_number);
            let entries =
                (1..=full_log.len() as u64).map(|index| recording.entry(node, index, last_state_number));
            assert!(entries.eq(full_log.iter().map(|entry| Some(*entry))));
            assert_eq!(full_log.len() as u64, recording.state(node, last_state_number).last_index);
        }
        let arrived_count =
            recording.trace().message_paths().iter().filter(|path| path.arrived.is_some()).count();
        let received_count =
            verdict.trace.iter().filter(|record| matches!(record.what, RecordKind::Received(_))).count();
        assert_eq!(arrived_count, received_count, "seed {seed}");
    }
}

/// `step_start` searches the trace for the event that starts a simulation step. It must return the
/// step's first trace record, regardless of disk activity.
#[test]
fn step_lookup_returns_first_trace_record_of_each_step() {
    for seed in 1..=5 {
        let plan = load_scenario("campaign/default").plan(seed);
        let (verdict, recording) =
            record((SYSTEMS[0].runner)().as_mut(), plan, &Settings::default()).expect("it runs");
        let mut first_position_by_step = BTreeMap::new();
        for (trace_position, record) in verdict.trace.iter().enumerate().filter(|(_, record)| record.step > 0)
        {
            first_position_by_step.entry(record.step).or_insert(trace_position);
        }
        assert_eq!(first_position_by_step.len(), verdict.steps as usize, "seed {seed}");
        for (step, trace_position) in first_position_by_step {
            assert_eq!(
                recording.trace().step_start(step).map(|(event_position, _)| event_position),
                Some(trace_position),
                "step {step}"
            );
        }
    }
}

pub(crate) fn parse_scenario(text: &str) -> Scenario {
    Scenario::parse("made-up.json", text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

/// Scenarios in which no leader is ever elected, each with its minimum number of steps. They are long
/// enough to expose explanation code that scans the whole trace per step. The first has no
/// acknowledgements to find. In the second, each refused vote needs a look-up of the granted vote.
const LEADERLESS_RUNS: [(&str, u32); 2] = [
    (
        r#"{ "version": 1, "name": "slow", "about": "Votes are durable too late.", "nodes": 5, "seed": 1,
             "run_for": "20s", "disk": { "sync": "700ms" },
             "clients": [{ "count": 1, "every": "2ms", "timeout": "1ms" }] }"#,
        100_000,
    ),
    (
        r#"{ "version": 1, "name": "split", "about": "Messages take longer than elections.", "nodes": 21, "seed": 1,
             "run_for": "10s", "election_timeout": ["5ms", "10ms"], "heartbeat": "2ms" }"#,
        300_000,
    ),
];

#[test]
fn long_leaderless_run_is_explained() {
    for (scenario, min_steps) in LEADERLESS_RUNS {
        // Bad timing would excuse the correct Raft.
        let (verdict, explanation) =
            explain_seed(&parse_scenario(scenario), Some("votes-once-and-for-all"), 1);
        assert!(verdict.steps > min_steps && verdict.outcome() == Outcome::Unmet, "{} steps", verdict.steps);
        let text = render_lines(&explanation);
        assert!(text.iter().any(|line| line.contains("still no leader")), "{text:#?}");
    }
}

/// Recording a failing run of 20 simulated minutes takes a gigabyte of memory, so a campaign does not
/// record and explain such a run automatically.
#[test]
fn campaign_explains_a_very_long_run_from_a_window() {
    let long_scenario = parse_scenario(
        r#"{ "version": 1, "name": "long", "about": "More is asked than can be.", "nodes": 5, "seed": 1,
             "run_for": "20m", "clients": [{ "count": 5, "every": "10ms" }],
             "expect": [{ "committed_at_least": 100000000 }] }"#,
    );
    let overrides = Overrides::default();
    let seeds = SeedRange::single(1);
    let batch = Batch { scenario: &long_scenario, seeds, overrides: &overrides, runner: SYSTEMS[0].runner };
    let options = RunOptions { settings: Settings::default(), twice: false, tells_why: true, threads: 1 };
    let summaries = run(&[batch], &options, &AtomicBool::new(false), &mut |_| {});
    let explanation_text = render_lines(&summaries[0].explanations[&1]);
    assert!(
        explanation_text[0].contains("only the time from here to")
            && explanation_text[1].contains("is leader of term 1"),
        "{explanation_text:#?}"
    );
}
