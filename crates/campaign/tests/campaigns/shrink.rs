//! Tests that failures from planted bugs shrink to short scripted scenarios with no unneeded fault.

use std::path::Path;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::capsule::shrunk_capsule;
use whitewater_campaign::shrink::{FailingCase, ShrinkOptions, ShrinkResult, needed_faults, shrink};
use whitewater_campaign::why::{Line, run_and_explain_plan};
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Action, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::ShrunkFrom;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::Verdict;
use whitewater_systems::whitewater::Whitewater;

/// Bugs that fail early in the small campaign, each with a safety property that it violates.
const BUGS: [(&str, Property); 4] = [
    ("half-is-a-majority-of-copies", Property::LeaderCompleteness),
    ("restamps-entries", Property::LogMatching),
    ("commits-past-new-entries", Property::StateMachineSafety),
    ("reads-locally", Property::Linearizability),
];

/// A shrink budget that suffices for these tests.
const BUDGET: u64 = 1_500_000;

fn runner() -> Box<dyn Runner> {
    Box::new(Simulation::<Whitewater>::new())
}

fn run(plan: Plan) -> Verdict {
    runner().run(plan, &Settings::default()).expect("the system knows its bugs")
}

fn violates(plan: &Plan, property: Property) -> bool {
    run(plan.clone()).failure_of(property).is_some()
}

/// The first run of the small campaign with this bug that violates the property.
fn failing_plan(bug: &str, property: Property) -> Plan {
    failing_plan_from(1, bug, property)
}

/// Like `failing_plan`, but starts at the given seed.
fn failing_plan_from(first_seed: u64, bug: &str, property: Property) -> Plan {
    failing_plan_in("small", first_seed, bug, property)
}

/// Like `failing_plan_from`, but in the given campaign.
fn failing_plan_in(campaign: &str, first_seed: u64, bug: &str, property: Property) -> Plan {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/campaign");
    let text = std::fs::read_to_string(folder.join(campaign).with_extension("json"));
    let scenario = Scenario::parse(campaign, &text.expect("the campaign is there")).expect("it can be read");
    let plan = |seed| {
        let mut plan = scenario.plan(seed);
        plan.system.bug = Some(bug.to_owned());
        plan
    };
    (first_seed..first_seed + 100)
        .map(plan)
        .find(|plan| violates(plan, property))
        .expect("the bug shows soon")
}

fn shrink_plan(plan: Plan, property: Property, threads: usize) -> ShrinkResult {
    let case = FailingCase { plan, property, runner };
    let options = ShrinkOptions { budget: BUDGET, threads };
    shrink(&case, &options, &AtomicBool::new(false), &mut |_| ()).expect("the run fails")
}

#[test]
fn shrunk_plan_is_short_and_needs_every_fault() {
    for (bug, property) in BUGS {
        let shrunk = shrink_plan(failing_plan(bug, property), property, 2);
        assert!(violates(&shrunk.plan, property), "{bug}");
        assert!(shrunk.to.steps <= 60 && shrunk.to.faults <= 3, "{bug}: {:?}", shrunk.to);
        assert!(shrunk.plan.chaos.is_empty() && shrunk.plan.clients.is_empty(), "{bug}");
        let is_fault = |action: &Action| action.is_fault() && !matches!(action, Action::Timeout(_));
        let faults = (0..shrunk.plan.timeline.len()).filter(|&i| is_fault(&shrunk.plan.timeline[i].act));
        assert_eq!(shrunk.needs, faults.collect::<Vec<_>>(), "{bug}");
        for &index in &shrunk.needs {
            let mut without = shrunk.plan.clone();
            without.timeline.remove(index);
            assert!(!violates(&without, property), "{bug} does not need act {}", index + 1);
        }
    }
}

#[test]
fn initial_disk_state_is_kept_only_if_the_failure_needs_it() {
    for (bug, needs_disk_state) in
        [("half-is-a-majority-of-copies", false), ("compares-terms-by-a-byte", true)]
    {
        let property = Property::LeaderCompleteness;
        let plan = failing_plan_in("aged", 1, bug, property);
        assert!(!plan.stored.is_empty());
        let shrunk = shrink_plan(plan, property, 2);
        assert_eq!(!shrunk.plan.stored.is_empty(), needs_disk_state, "{bug}: {:?}", shrunk.plan.stored);
    }
}

/// The budget is so small that removable faults remain for the final minimality check to find.
#[test]
fn needed_faults_cannot_be_removed_singly_in_pairs_or_together() {
    let property = Property::LogMatching;
    let case = FailingCase { plan: failing_plan("keeps-conflicting-entries", property), property, runner };
    let options = ShrinkOptions { budget: 25_000, threads: 2 };
    let shrunk = shrink(&case, &options, &AtomicBool::new(false), &mut |_| ()).expect("the run fails");
    assert!(shrunk.needs_every_fault() && shrunk.needs.len() > 2, "{:?}", shrunk.needs);
    let is_removable = |indexes: &[usize]| {
        let mut without = shrunk.plan.clone();
        indexes.iter().rev().for_each(|&index| _ = without.timeline.remove(index));
        violates(&without, property)
    };
    assert!(!is_removable(&shrunk.needs));
    for (next, &a) in (1..).zip(&shrunk.needs) {
        assert!(!is_removable(&[a]), "act {}", a + 1);
        for &b in &shrunk.needs[next..] {
            assert!(!is_removable(&[a, b]), "acts {} and {}", a + 1, b + 1);
        }
    }
}

/// These runs are still long after the first shrinking pass.
#[test]
fn run_that_stays_long_after_first_pass_is_shrunk_again() {
    let (bug, property) = ("heartbeats-skip-the-check", Property::StateMachineSafety);
    for seed in [48, 123] {
        let shrunk = shrink_plan(failing_plan_from(seed, bug, property), property, 2);
        let is_small = shrunk.to.steps <= 60 && shrunk.to.faults <= 1;
        assert!(is_small && shrunk.from.steps > 200, "seed {seed}: {:?} {:?}", shrunk.from, shrunk.to);
        assert_eq!(shrunk.needs.len(), shrunk.to.faults, "seed {seed}");
    }
}

/// This run stops failing when its random choices are converted to a script, so the shrinker has
/// no scripted schedule to reduce.
#[test]
fn run_that_cannot_be_scripted_still_shrinks() {
    let property = Property::Monotonicity;
    let case = FailingCase { plan: failing_plan_from(53, "next-index-sinks", property), property, runner };
    let options = ShrinkOptions { budget: 4 * BUDGET, threads: 2 };
    let ShrinkResult { from, to, .. } =
        shrink(&case, &options, &AtomicBool::new(false), &mut |_| ()).expect("the run fails");
    assert!(to.steps <= 60 && to.faults <= 6, "{from:?} {to:?}");
}

/// Durability of acknowledged writes is checked at crashes and at the end of a run, so the step
/// before the violation is unrelated to its cause.
#[test]
fn violation_detected_at_end_of_run_shrinks_to_few_steps() {
    let property = Property::AcknowledgedMeansKept;
    for (first_seed, bug) in [(1, "truncates-matching"), (148, "ignores-write-errors")] {
        let shrunk = shrink_plan(failing_plan_from(first_seed, bug, property), property, 2);
        let is_small = shrunk.to.steps <= 20 && shrunk.to.faults <= 1;
        assert!(is_small && shrunk.from.steps > 300, "{bug}: {:?} {:?}", shrunk.from, shrunk.to);
    }
}

#[test]
fn figure_8_bug_is_found_shrunk_and_explained() {
    let property = Property::LeaderCompleteness;
    let plan = failing_plan_from(101, "commits-older-term", property);
    let ShrinkResult { plan, needs: needed, .. } = shrink_plan(plan, property, 2);
    let case = FailingCase { plan: plan.clone(), property, runner };
    assert_eq!(needed_faults(&case), needed, "what was proven can be proven again");
    let (verdict, explanation) =
        run_and_explain_plan(runner().as_mut(), plan, &Settings::default()).expect("it runs");
    let text: Vec<&str> = explanation.lines.iter().map(|line| line.text.as_str()).collect();
    let blamed = explanation.lines.iter().find(|line| line.broken).expect("a rule is broken");
    assert!(blamed.section == "§5.4.2" && blamed.text.contains("by counting replicas"), "{text:#?}");
    let is_later_election =
        |line: &&Line| line.at.step > blamed.at.step && line.text.contains("becomes leader");
    let election = explanation
        .lines
        .iter()
        .find(is_later_election)
        .unwrap_or_else(|| panic!("nobody else leads: {text:#?}"));
    assert_ne!(election.at.node, blamed.at.node, "{text:#?}");
    let finding = verdict.violations().find(|finding| finding.property == property).expect("it is violated");
    let ends_at_violation = explanation.lines.last().is_some_and(|line| line.at.step == finding.at.step);
    assert!(
        ends_at_violation && finding.facts.len() == 2,
        "the story ends where it shows: {finding:?} {text:#?}"
    );
}

#[test]
fn shrink_result_does_not_depend_on_thread_count() {
    let (bug, property) = BUGS[2];
    let plan = failing_plan(bug, property);
    let results = [1, 4].map(|threads| shrink_plan(plan.clone(), property, threads));
    assert_eq!(results[0].plan, results[1].plan);
    assert_eq!((results[0].spent, &results[0].needs), (results[1].spent, &results[1].needs));
}

#[test]
fn larger_shrink_budget_never_gives_a_worse_result() {
    for (bug, property) in [BUGS[1], ("truncates-matching", Property::AcknowledgedMeansKept)] {
        let case = FailingCase { plan: failing_plan(bug, property), property, runner };
        let cost = |budget| {
            shrink(&case, &ShrinkOptions { budget, threads: 1 }, &false.into(), &mut |_| ()).unwrap().cost()
        };
        let costs = [0, 16_000, 25_000, 40_000, 60_000, 120_000, 300_000].map(cost);
        assert!(costs.is_sorted_by(|a, b| a >= b) && costs[6] < costs[0], "{bug}: {costs:?}");
    }
}

#[test]
fn shrinker_stops_early_once_result_is_short() {
    let property = Property::Linearizability;
    let shrunk = shrink_plan(failing_plan("answers-before-commit", property), property, 1);
    assert!(shrunk.to.steps <= 6 && shrunk.spent < BUDGET / 10, "{:?} {}", shrunk.to, shrunk.spent);
}

#[test]
fn an_abort_keeps_the_best_plan_so_far() {
    let (bug, property) = BUGS[1];
    let case = FailingCase { plan: failing_plan(bug, property), property, runner };
    let (abort, mut saved_plans) = (AtomicBool::new(false), Vec::new());
    let mut save_plan = |plan: &Plan| {
        saved_plans.push(plan.clone());
        abort.store(true, std::sync::atomic::Ordering::Relaxed);
    };
    let shrunk =
        shrink(&case, &ShrinkOptions { budget: BUDGET, threads: 1 }, &abort, &mut save_plan).unwrap();
    assert!(
        saved_plans.iter().all(|plan| violates(plan, property)) && saved_plans.last() == Some(&shrunk.plan)
    );
    assert!(shrunk.spent < BUDGET / 10 && shrunk.to.steps <= shrunk.from.steps, "{shrunk:?}");
}

#[test]
fn shrunk_capsule_parses_and_reproduces_the_failure() {
    let (bug, property) = BUGS[2];
    let plan = failing_plan(bug, property);
    let seed = plan.seed;
    let shrunk = shrink_plan(plan, property, 2);
    let origin = ShrunkFrom { scenario: "small".to_owned(), seed, steps: 9, faults: 2, nodes: 3 };
    let capsule_text = |shrunk: &ShrinkResult| {
        let text = shrunk_capsule(shrunk, property, runner, &origin, Some("../x/scenario.schema.json"));
        text.expect("it violates the property")
    };
    let unproven = ShrinkResult { needs: Vec::new(), ..shrunk.clone() };
    assert!(
        shrunk.to.faults > 0 && capsule_text(&unproven).contains("some remaining faults may be unnecessary")
    );
    let mut endless = shrunk.clone();
    endless.plan.run_for = 100_000_000_000_000_000;
    assert!(violates(&endless.plan, property));
    assert_eq!(shrunk_capsule(&endless, property, runner, &origin, None), None, "no release could open it");
    let text = capsule_text(&shrunk);
    assert!(text.contains("Every remaining fault is needed."), "{text}");
    let scenario =
        Scenario::parse("small.json", &text).unwrap_or_else(|errors| panic!("{}\n{text}", errors[0]));
    assert_eq!(scenario.plan(shrunk.plan.seed), Plan { drawn: Vec::new(), ..shrunk.plan.clone() }, "{text}");
    let recorded = scenario.recorded_failure().expect("it is a capsule");
    let verdict = run(scenario.plan(shrunk.plan.seed));
    assert_eq!((recorded.property, recorded.digest), (property, verdict.digest));
    assert_eq!((recorded.step, recorded.shrunk_from.as_ref()), (u64::from(shrunk.to.steps), Some(&origin)));
}

#[test]
fn shrinking_a_passing_run_returns_none() {
    let (bug, property) = BUGS[0];
    let mut plan = failing_plan(bug, property);
    plan.system.bug = None;
    let case = FailingCase { plan, property, runner };
    assert!(
        shrink(&case, &ShrinkOptions { budget: BUDGET, threads: 1 }, &AtomicBool::new(false), &mut |_| ())
            .is_none()
    );
}

/// Liveness bugs, each with the maximum steps and faults of its shrunk run.
const LIVENESS_BUGS: [(&str, u32, usize); 3] =
    [("candidate-waits-for-ever", 60, 2), ("gives-up-on-followers", 60, 2), ("next-index-stuck", 60, 2)];

/// Shrinking a liveness failure keeps its cause, and keeps the timeouts, so that a correct cluster
/// still recovers in the shrunk scenario.
#[test]
fn liveness_failure_shrinks_without_changing_timeouts() {
    for (bug, max_steps, max_faults) in LIVENESS_BUGS {
        let plan = failing_plan(bug, Property::Progress);
        let shrunk = shrink_plan(plan.clone(), Property::Progress, 2);
        assert!(shrunk.to.steps <= max_steps && shrunk.to.faults <= max_faults, "{bug}: {:?}", shrunk.to);
        assert!(violates(&shrunk.plan, Property::Progress), "{bug}");
        assert_eq!((shrunk.plan.timing, shrunk.plan.settles), (plan.timing, true), "{bug}");
        assert!(shrunk.plan.chaos.is_empty(), "{bug}");
        let mut fixed = shrunk.plan.clone();
        fixed.system.bug = None;
        let verdict = run(fixed);
        assert_eq!(verdict.stalled, None, "{bug}: it stalls without the bug, too");
    }
}

#[test]
fn a_shrunk_stall_is_the_same_for_any_number_of_threads() {
    let plan = failing_plan("votes-once-and-for-all", Property::Progress);
    let [one_thread, two_threads] =
        [1, 2].map(|threads| shrink_plan(plan.clone(), Property::Progress, threads));
    assert_eq!(
        (one_thread.plan, one_thread.to, one_thread.spent),
        (two_threads.plan, two_threads.to, two_threads.spent)
    );
}
