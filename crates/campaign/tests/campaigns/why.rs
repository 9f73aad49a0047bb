//! Why: for every planted bug the story of a run that shows it, and the paper's own stories word for word.

use crate::mistakes::{CAUSES, ELSEWHERE, SEEDS, SILENT, SLOW};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::film::film;
use whitewater_campaign::run::{How, run};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::why::{LONGEST, Line, Story, filmed, why};
use whitewater_check::property::Property;
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::run::Settings;
use whitewater_sim::scene::Scene;
use whitewater_sim::trace::{Keep, What};
use whitewater_sim::verdict::{Outcome, Verdict};
use whitewater_systems::SYSTEMS;
use whitewater_systems::bugs::{BUGS, find};
use whitewater_systems::whitewater::HONEST_AFTER;

/// The story of the paper's figure 8, from (c) on; n1 to n5 are S1 to S5.
const FIGURE_8: &[&str] = &[
    "2 n2 starts in term 3 with entry 2 (term 2, no-op)",
    "5 n5 starts in term 3 with entry 2 (term 3, no-op)",
    "5 n5 crashes",
    "11 n1 becomes leader of term 4 (votes: n1, n2, n3) §5.2",
    "18 n3 appends entry 2 (term 2, no-op) from n1 §5.3",
    "19 n1 commits entry 2 (term 2) in term 4 by counting replicas (n1, n2, n3) breaks §5.4.2",
    "19 n1 crashes",
    "20 n5 restarts in term 3 with entry 2 (term 3, no-op)",
    "34 n5 becomes leader of term 5 (votes: n3, n4, n5) without committed entry 2 (term 2) §5.4.1",
];

pub(crate) fn scenario(name: &str) -> Scenario {
    let path = format!("{}/../../scenarios/{name}.json", env!("CARGO_MANIFEST_DIR"));
    let text = fs::read_to_string(&path).expect("the scenario can be read");
    Scenario::parse(&path, &text).unwrap_or_else(|mistakes| panic!("{}", mistakes[0]))
}

pub(crate) fn told(scenario: &Scenario, bug: Option<&str>, seed: u64) -> (Verdict, Story) {
    let overrides = Overrides { system: None, bug: bug.map(str::to_owned) };
    let system = scenario.plan(seed).system.name;
    let listed = SYSTEMS.iter().find(|listed| listed.name == system).expect("it is listed");
    let batch = Batch { scenario, seeds: SeedRange::one(seed), overrides: &overrides, runner: listed.runner };
    filmed(&batch, seed, &Settings::default()).expect("it runs")
}

/// The first failing run of a bug's campaign from its seed on, and the steps that the bug changed.
fn first(bug: &str, seed: u64) -> (Verdict, Story, Vec<At>) {
    let campaign = scenario(&format!("campaign/{}", find(bug).expect("it is planted").campaign()));
    let mut runner = (SYSTEMS[0].runner)();
    let mut plans = (seed..seed + 50).map(|seed| {
        let mut plan = campaign.plan(seed);
        plan.system.bug = Some(bug.to_owned());
        plan
    });
    // Recording is much slower than running, so only the failing run is recorded.
    let quick = Settings { keep: Keep::Nothing, ..Settings::default() };
    let failing =
        plans.find(|plan| runner.run(plan.clone(), &quick).expect("it runs").outcome() != Outcome::Held);
    let mut plan = failing.unwrap_or_else(|| panic!("{bug} is not found"));
    plan.system.options.insert(HONEST_AFTER.to_owned(), u32::MAX.into());
    let settings = Settings { history: true, ..Settings::default() };
    let (verdict, film) = film(runner.as_mut(), plan, &settings).expect("it runs");
    let story = why(&film, &verdict);
    (verdict, story, film.mistakes().to_vec())
}

/// What a reader sees of a story, without times.
pub(crate) fn text(story: &Story) -> Vec<String> {
    let line = |line: &Line| {
        let breaks = if line.broken { " breaks" } else { "" };
        let section = &line.section;
        format!("{} {}{breaks} {section}", line.at.step, line.text).trim_end().to_owned()
    };
    story.lines.iter().map(line).collect()
}

/// Whether the rule of a bug is told to be broken.
fn breaks(story: &Story, section: &str) -> bool {
    story.lines.iter().any(|line| line.broken && line.section == section)
}

/// Every line agrees with the trace, and none repeats another or joins the facts. Returns the number of
/// verified claims.
pub(crate) fn assert_consistent(name: &str, verdict: &Verdict, story: &Story) -> usize {
    let context = format!("{name}, seed {}:\n{}", verdict.seed, text(story).join("\n"));
    let claims =
        crate::why_facts::verify(&verdict.trace, story).unwrap_or_else(|error| panic!("{error}: {context}"));
    for (row, line) in story.lines.iter().enumerate() {
        let is_traced =
            verdict.trace.iter().any(|record| record.step == line.at.step && record.time <= line.at.time);
        assert!(is_traced, "row {row} is not in the trace: {context}");
        for other in story.lines[..row].iter().filter(|other| other.at == line.at) {
            // The node, the verb and its object identify an event.
            let same = other.text.split(' ').take(4).eq(line.text.split(' ').take(4));
            assert!(!same, "row {row} restates `{}`: {context}", other.text);
        }
        for finding in verdict.found().filter(|finding| finding.facts.len() > 1) {
            let joins = finding.facts.iter().all(|fact| line.text.contains(&fact.text));
            assert!(!joins, "row {row} only joins the facts: {context}");
        }
    }
    claims
}

#[test]
fn explanations_of_many_failures_are_ordered_and_say_each_thing_once() {
    let small = scenario("campaign/small");
    let mut failures = 0;
    for bug in BUGS.iter().filter(|bug| bug.campaign() == "small") {
        for seed in 1..=6 {
            let (verdict, story) = told(&small, Some(bug.name), seed);
            assert_consistent(bug.name, &verdict, &story);
            failures += usize::from(!story.lines.is_empty());
        }
    }
    assert!(failures >= 50, "only {failures} failures");
}

#[test]
fn only_the_faults_that_mattered_are_listed() {
    let scenario = made_up(
        r#"{ "version": 1, "name": "faults", "about": "One partition matters.", "nodes": 5, "seed": 1,
             "run_for": "300ms", "network": { "latency": "1ms" }, "timeline": [
             { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
             { "at": "20ms", "do": { "isolate": { "node": "n4" } }, "for": "5ms" },
             { "at": "30ms", "do": { "crash": { "node": "n4" } } },
             { "at": "40ms", "do": { "isolate": { "node": "n5" } }, "for": "50ms" },
             { "at": "50ms", "do": { "request": { "node": "n1" } } },
             { "at": "91ms", "do": { "timeout": { "node": "n5" } } } ] }"#,
    );
    let text = text(&told(&scenario, Some("votes-without-log-check"), 1).1).join("\n");
    assert!(text.contains("a partition isolates n5"), "{text}");
    assert!(!text.contains("isolates n4") && !text.contains("n4 crashes"), "{text}");
}

#[test]
fn every_bug_has_a_story_of_the_rule_that_it_breaks() {
    let names: Vec<&str> = SEEDS.iter().map(|(name, _)| *name).collect();
    assert_eq!(names, BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>());
    let check = |(name, seed): &(&str, u64)| {
        let (verdict, story, faulty) = first(name, *seed);
        let told = text(&story).join("\n");
        for Line { at, .. } in story.lines.iter().filter(|line| line.broken) {
            let is_faulty = faulty.iter().any(|it| (it.step, it.node) == (at.step, at.node));
            assert!(is_faulty, "{name}: step {} is correct\n{told}", at.step);
        }
        for (_, cause) in CAUSES.iter().filter(|(bug, _)| bug == name) {
            assert!(told.contains(cause), "{name}: no `{cause}`\n{told}");
        }
        let lines = story.lines.len();
        assert!((2..=LONGEST).contains(&lines), "{name}, seed {}: {lines} lines\n{told}", verdict.seed);
        let exists = |line: &Line| line.at.step <= verdict.steps && line.at.node.0 < verdict.nodes;
        assert!(story.lines.iter().all(exists), "{name}: {told}");
        assert_consistent(name, &verdict, &story);
        let finding = verdict.found().next();
        // A node that a fact does not name is where it showed, and need not have to do with it.
        for fact in finding.into_iter().flat_map(|finding| &finding.facts) {
            let node = fact.at.node.to_string();
            assert!(told.contains(&node) || !fact.text.contains(&node), "{name}: nothing of {node}\n{told}");
        }
        let section = find(name).expect("it is planted").section;
        let elsewhere = ELSEWHERE.iter().find(|(other, _)| other == name).map(|(_, section)| *section);
        assert!(
            breaks(&story, elsewhere.unwrap_or(section)) || SILENT.contains(name),
            "{name}, {section}:\n{told}"
        );
    };
    // A change to the node can move many seeds, so all failures are reported in one run.
    let bugs = SEEDS.iter().filter(|(name, _)| !SLOW.contains(name));
    let failed: Vec<_> = bugs.filter(|bug| std::panic::catch_unwind(|| check(bug)).is_err()).collect();
    assert!(failed.is_empty(), "{failed:?}");
}

/// In this run the node takes other entries up to there after it has removed it, so that it is another change of its log
/// that stands last before the crash.
#[test]
fn an_entry_that_comes_back_was_removed_however_long_before() {
    let (_, story) = told(&scenario("campaign/small"), Some("resurrects-truncated"), 16);
    let back = story.lines.iter().find(|line| line.text.contains("in memory but leaves it on disk"));
    assert!(back.is_some_and(|line| line.broken && line.section == "§5.3"), "{:#?}", text(&story));
}

#[test]
fn a_commit_index_that_goes_back_had_come_from_somewhere() {
    let text = text(&told(&scenario("campaign/small"), Some("commit-goes-back"), 1).1);
    let place = |what: &str| text.iter().position(|line| line.contains(what));
    let (commits, learns) = (place("n3 commits entry 5"), place("n2 learns from n3"));
    let falls = place("n2 lowers commitIndex from 5 to 2");
    assert!(commits.is_some() && commits < learns && learns < falls, "{text:#?}");
}

/// What a node finds on its disk when it starts stands there by right: its snapshot says what is committed.
#[test]
fn who_starts_from_a_snapshot_is_not_accused_of_what_it_stands_for() {
    let campaign = scenario("campaign/snapshots");
    for (bug, seed) in [("commit-goes-back", 7), ("restores-nothing-at-start", 86)] {
        let text = text(&told(&campaign, Some(bug), seed).1).join("\n");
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
fn who_asks_for_pre_votes_in_vain_is_not_said_to_wait() {
    let scenario = made_up(
        r#"{ "version": 1, "name": "pre-vote", "about": "Only n1 can win, but its term is behind.", "nodes": 3,
             "run_for": "500ms", "network": { "latency": "1ms" }, "system": { "whitewater": { "pre_vote": 1 } },
             "start": [{ "node": "n1", "term": 2, "log": [1, 2] }, { "node": "n2", "term": 5, "log": [1] }],
             "timeline": [{ "at": "0s", "do": { "crash": { "node": "n3" } }, "standing": true }] }"#,
    );
    let (_, story) = told(&scenario, Some("refused-pre-vote-teaches-no-term"), 1);
    let text = text(&story).join("\n");
    assert!(
        text.contains("n1 starts its 27th pre-vote") && !text.contains("has started no election"),
        "{text}"
    );
}

/// Teaching stories are small, and each of them is told to be about its own mistake.
#[test]
fn a_teaching_story_is_told_to_break_its_own_rule() {
    let folder = format!("{}/../../scenarios/teaching", env!("CARGO_MANIFEST_DIR"));
    let mut files: Vec<String> = fs::read_dir(folder)
        .expect("there are stories")
        .map(|file| file.expect("it is listed").file_name().to_string_lossy().replace(".json", ""))
        .collect();
    files.sort();
    assert!(files.len() >= 20);
    for file in files {
        let scenario = scenario(&format!("teaching/{file}"));
        let (Seeds::Fixed(seed) | Seeds::Free(Some(seed))) = scenario.seeds() else {
            panic!("{file} has no seed of its own")
        };
        let (verdict, story) = told(&scenario, None, seed);
        let text = text(&story).join("\n");
        match verdict.bug.as_deref().and_then(find) {
            Some(bug) => assert!(breaks(&story, bug.section), "{file}, {}:\n{text}", bug.section),
            None => assert!(story.lines.is_empty(), "{file} holds:\n{text}"),
        }
    }
}

#[test]
fn figure_8_reads_as_in_the_paper() {
    let (verdict, story) = told(&scenario("paper/figure-8"), Some("commits-older-term"), 8);
    assert_eq!(verdict.violation.map(|found| found.property), Some(Property::LeaderCompleteness));
    assert_eq!(text(&story), FIGURE_8, "{}", text(&story).join("\n"));
}

/// The disks of a film against those that a spectator sees, with a bug that leaves their length and their end as they
/// were while what stands before is replaced.
#[test]
fn a_film_shows_what_disks_hold() {
    for seed in 1..=60 {
        let mut plan = scenario("campaign/small").plan(seed);
        plan.system.bug = Some("resurrects-truncated".to_owned());
        let runner = || (SYSTEMS[0].runner)();
        let (_, film) = film(runner().as_mut(), plan.clone(), &Settings::default()).expect("it runs");
        let moments = film.moments().len();
        let mut moment = 0;
        let spectator = move |scene: &dyn Scene| {
            for node in (0..scene.nodes()).map(NodeId) {
                let shown = film.reel(node).disk.whole(moment);
                assert_eq!(shown, scene.stored(node).log, "seed {seed}, the disk of {node} at {moment}");
            }
            moment += 1;
            ControlFlow::Continue(())
        };
        let settings = Settings { keep: Keep::All, ..Settings::default() };
        runner().watched(plan, &settings, Box::new(spectator)).expect("it runs");
        assert!(moments > 10, "seed {seed}: {moments} moments");
    }
}

/// What a film shows where snapshots stand for entries, in memory and on disk, against what was there before.
#[test]
fn a_film_shows_the_entries_that_snapshots_stand_for() {
    let mut covered = 0;
    for seed in 1..=40 {
        let mut plan = scenario("campaign/small").plan(seed);
        plan.system.options.insert("snapshot_every".to_owned(), 3);
        let runner = || (SYSTEMS[0].runner)();
        let (_, film) = film(runner().as_mut(), plan.clone(), &Settings::default()).expect("it runs");
        let (mut moment, mut seen) = (0, BTreeSet::new());
        let counted = Arc::new(AtomicU64::new(0));
        let count = Arc::clone(&counted);
        let spectator = move |scene: &dyn Scene| {
            for node in (0..scene.nodes()).map(NodeId) {
                let (begins, stored) = (scene.covered(node), scene.stored(node));
                let reel = film.reel(node);
                let logs = [(&reel.memory, begins), (&reel.disk, stored.covered)];
                assert_eq!(reel.disk.whole(moment)[stored.covered as usize..], *stored.log);
                for (log, begins) in logs.into_iter().filter(|_| scene.server(node).up) {
                    let whole = (1_u64..).zip(log.whole(moment));
                    let whole = whole.map(|(index, entry)| (index, entry.term, entry.command));
                    let (old, new): (Vec<_>, Vec<_>) = whole.partition(|(index, ..)| *index <= begins);
                    seen.extend(new);
                    assert!(old.iter().all(|entry| seen.contains(entry)), "seed {seed}, {node} at {moment}");
                    count.fetch_add(old.len() as u64, Ordering::Relaxed);
                }
            }
            moment += 1;
            ControlFlow::Continue(())
        };
        let settings = Settings { keep: Keep::All, ..Settings::default() };
        runner().watched(plan, &settings, Box::new(spectator)).expect("it runs");
        covered += counted.load(Ordering::Relaxed);
    }
    assert!(covered > 100_000, "snapshots stood for {covered} entries");
}

#[test]
fn a_run_that_holds_has_no_story_and_filming_changes_nothing() {
    let small = scenario("campaign/small");
    for seed in 1..=10 {
        let (verdict, story) = told(&small, None, seed);
        let alone = (SYSTEMS[0].runner)().run(small.plan(seed), &Settings::default()).expect("it runs");
        assert_eq!((verdict.digest, verdict.history.is_none()), (alone.digest, true));
        assert_eq!(story, Story::default(), "seed {seed}");
    }
}

/// The film against the trace that it was made with: roles, commits and messages are the same in both.
#[test]
#[expect(clippy::wildcard_enum_match_arm, reason = "of many kinds of record, these show in a frame")]
fn a_film_shows_what_the_trace_tells() {
    for seed in 1..=5 {
        let (verdict, film) =
            film((SYSTEMS[0].runner)().as_mut(), scenario("campaign/small").plan(seed), &Settings::default())
                .expect("it runs");
        let mut checked = 0;
        for (place, record) in verdict.trace.iter().enumerate() {
            let frame = film.frame(record.node, film.after(place));
            match record.what {
                What::Became(role) => assert_eq!((frame.role, frame.term), (role, u64::from(record.term))),
                What::Committed => assert_eq!(frame.commit_index, u64::from(record.b)),
                What::Crashed => {
                    assert!(!frame.up && film.entry(record.node, 1, film.after(place)).is_none())
                }
                What::Received(_) => assert!(film.tape().sender(place).is_some_and(|sent| sent < place)),
                _ => continue,
            }
            checked += 1;
        }
        assert!(checked > 100, "seed {seed}: {checked} records checked");
        let last = film.moments().len() - 1;
        for node in (0..film.nodes()).map(NodeId) {
            let whole = film.reel(node).memory.whole(last);
            let entries = (1..=whole.len() as u64).map(|index| film.entry(node, index, last));
            assert!(entries.eq(whole.iter().map(|entry| Some(*entry))));
            assert_eq!(whole.len() as u64, film.frame(node, last).last_index);
        }
        let arrived = film.tape().arrows().iter().filter(|arrow| arrow.arrived.is_some()).count();
        let received = verdict.trace.iter().filter(|record| matches!(record.what, What::Received(_))).count();
        assert_eq!(arrived, received, "seed {seed}");
    }
}

/// The tape searches for the event of a step. It must find the first record of that step, whatever the disks do.
#[test]
fn the_event_of_each_step_is_its_first_record() {
    for seed in 1..=5 {
        let plan = scenario("campaign/default").plan(seed);
        let (verdict, film) =
            film((SYSTEMS[0].runner)().as_mut(), plan, &Settings::default()).expect("it runs");
        let mut first = BTreeMap::new();
        for (place, record) in verdict.trace.iter().enumerate().filter(|(_, record)| record.step > 0) {
            first.entry(record.step).or_insert(place);
        }
        assert_eq!(first.len(), verdict.steps as usize, "seed {seed}");
        for (step, place) in first {
            assert_eq!(film.tape().event(step).map(|(event, _)| event), Some(place), "step {step}");
        }
    }
}

pub(crate) fn made_up(text: &str) -> Scenario {
    Scenario::parse("made-up.json", text).unwrap_or_else(|mistakes| panic!("{}", mistakes[0]))
}

/// Runs in which nobody is ever elected, and the fewest steps that they have. In the one nobody acknowledges anything, and
/// to ask for each step whether anybody does took minutes; in the other everybody refuses everybody a vote, and for each
/// refusal the whole run was looked through for the vote that was given instead.
const IN_VAIN: [(&str, u32); 2] = [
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
fn a_long_time_in_vain_is_soon_told() {
    for (scenario, steps) in IN_VAIN {
        let (verdict, story) = told(&made_up(scenario), None, 1);
        assert!(verdict.steps > steps && verdict.outcome() == Outcome::Unmet, "{} steps", verdict.steps);
        let text = text(&story);
        assert!(text.iter().any(|line| line.contains("still no leader")), "{text:#?}");
    }
}

/// Twenty minutes of a failing run take a gigabyte to film, which nobody has asked for.
#[test]
fn a_run_that_is_too_long_is_not_looked_into_by_the_way() {
    let long = made_up(
        r#"{ "version": 1, "name": "long", "about": "More is asked than can be.", "nodes": 5, "seed": 1,
             "run_for": "20m", "clients": [{ "count": 5, "every": "10ms" }],
             "expect": [{ "committed_at_least": 100000000 }] }"#,
    );
    let overrides = Overrides::default();
    let seeds = SeedRange::one(1);
    let batch = Batch { scenario: &long, seeds, overrides: &overrides, runner: SYSTEMS[0].runner };
    let how = How { settings: Settings::default(), twice: false, tells_why: true, threads: 1 };
    let summaries = run(&[batch], &how, &AtomicBool::new(false), &mut |_| {});
    let told = text(&summaries[0].stories[&1]);
    assert!(told.len() == 1 && told[0].contains(" events") && told[0].contains("why`"), "{told:#?}");
}
