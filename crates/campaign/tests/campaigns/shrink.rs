//! Tests that failures from planted bugs shrink to short scripted scenarios with no unneeded fault.

use std::path::Path;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::capsule::shrunk_capsule;
use whitewater_campaign::shrink::{FailingCase, ShrinkOptions, ShrinkResult, needed_faults, shrink};
use whitewater_campaign::why::{Line, run_and_explain_plan};
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Action, Plan, SystemConfig};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::ShrunkFrom;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{DrawnOption, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::Verdict;
use whitewater_systems::whitewater::Whitewater;

/// Planted bugs that fail within a few seeds of the `campaign/small` scenario, each with a safety
/// property that it violates.
const SAFETY_BUGS: [(&str, Property); 4] = [
    ("half-is-a-majority-of-copies", Property::LeaderCompleteness),
    ("restamps-entries", Property::LogMatching),
    ("commits-past-new-entries", Property::StateMachineSafety),
    ("reads-locally", Property::Linearizability),
];

/// A limit on the simulation work that the shrinker may do, high enough for these tests.
const SHRINK_BUDGET: u64 = 1_500_000;

fn new_runner() -> Box<dyn Runner> {
    Box::new(Simulation::<Whitewater>::new())
}

fn run_plan(plan: Plan) -> Verdict {
    new_runner().run(plan, &Settings::default()).expect("the system knows its bugs")
}

fn violates(plan: &Plan, property: Property) -> bool {
    run_plan(plan.clone()).failure_of(property).is_some()
}

/// Returns the plan of the first seed of `campaign/small` in which this bug violates the property.
fn failing_plan(bug: &str, property: Property) -> Plan {
    failing_plan_from_seed(1, bug, property)
}

/// Like `failing_plan`, but starts at the given seed.
fn failing_plan_from_seed(first_seed: u64, bug: &str, property: Property) -> Plan {
    failing_plan_in_campaign("small", first_seed, bug, property)
}

/// Like `failing_plan_from_seed`, but in the given campaign.
fn failing_plan_in_campaign(campaign: &str, first_seed: u64, bug: &str, property: Property) -> Plan {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/campaign");
    let text = std::fs::read_to_string(folder.join(campaign).with_extension("json"));
    let scenario = Scenario::parse(campaign, &text.expect("the campaign is there")).expect("it can be read");
    let plan_for_seed = |seed| {
        let mut plan = scenario.plan(seed);
        plan.system.bug = Some(bug.to_owned());
        plan
    };
    (first_seed..first_seed + 100)
        .map(plan_for_seed)
        .find(|plan| violates(plan, property))
        .expect("the bug shows soon")
}

fn shrink_plan(plan: Plan, property: Property, threads: usize) -> ShrinkResult {
    let failing_case = FailingCase { plan, property, runner: new_runner };
    let options = ShrinkOptions { budget: SHRINK_BUDGET, threads };
    shrink(&failing_case, &options, &AtomicBool::new(false), &mut |_| ()).expect("the run fails")
}

#[test]
fn shrinking_yields_short_run_with_no_removable_fault() {
    for (bug, property) in SAFETY_BUGS {
        let shrink_result = shrink_plan(failing_plan(bug, property), property, 2);
        assert!(violates(&shrink_result.plan, property), "{bug}");
        assert!(
            shrink_result.to.steps <= 60 && shrink_result.to.faults <= 3,
            "{bug}: {:?}",
            shrink_result.to
        );
        assert!(shrink_result.plan.chaos.is_empty() && shrink_result.plan.clients.is_empty(), "{bug}");
        let is_fault = |action: &Action| action.is_fault() && !matches!(action, Action::Timeout(_));
        let fault_positions = (0..shrink_result.plan.timeline.len())
            .filter(|&i| is_fault(&shrink_result.plan.timeline[i].action));
        assert_eq!(shrink_result.needs, fault_positions.collect::<Vec<_>>(), "{bug}");
        for &timeline_position in &shrink_result.needs {
            let mut reduced_plan = shrink_result.plan.clone();
            reduced_plan.timeline.remove(timeline_position);
            assert!(!violates(&reduced_plan, property), "{bug} does not need act {}", timeline_position + 1);
        }
    }
}

#[test]
fn initial_disk_state_is_kept_only_if_the_failure_needs_it() {
    for (bug, needs_disk_state) in
        [("half-is-a-majority-of-copies", false), ("compares-terms-by-a-byte", true)]
    {
        let property = Property::LeaderCompleteness;
        let plan = failing_plan_in_campaign("aged", 1, bug, property);
        assert!(!plan.stored.is_empty());
        let shrink_result = shrink_plan(plan, property, 2);
        assert_eq!(
            !shrink_result.plan.stored.is_empty(),
            needs_disk_state,
            "{bug}: {:?}",
            shrink_result.plan.stored
        );
    }
}

/// The built-in Raft, as a system whose options the suite draws.
struct DrawingRaft(Whitewater);

impl System for DrawingRaft {
    type Replica = <Whitewater as System>::Replica;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        // Without this option, the bug is not planted.
        let mut config = config.clone();
        config.bug = config.options.remove("careless").map(|_| "reads-locally".to_owned());
        config.options.remove("idle");
        Whitewater::configure(&config).map(Self)
    }

    fn drawn_options() -> &'static [DrawnOption] {
        const { &[DrawnOption::new("careless", &[0, 1]), DrawnOption::new("idle", &[0, 1])] }
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Self::Replica>) -> Self::Replica {
        self.0.start(start_state, effects)
    }
}

#[test]
fn shrunk_run_keeps_only_the_drawn_options_that_it_needs() {
    let property = Property::Linearizability;
    let mut plan = failing_plan("reads-locally", property);
    plan.system.bug = None;
    plan.system.options.extend(["careless", "idle"].map(|name| (name.to_owned(), 1)));
    let failing_case = FailingCase { plan, property, runner: || Box::new(Simulation::<DrawingRaft>::new()) };
    let options = ShrinkOptions { budget: 25_000, threads: 1 };
    let shrunk = shrink(&failing_case, &options, &AtomicBool::new(false), &mut |_| ()).unwrap().plan;
    assert_eq!(["careless", "idle"].map(|name| shrunk.system.options.contains_key(name)), [true, false]);
}

/// The shrink budget is deliberately small, so that unnecessary faults survive the main passes and
/// the final minimality check has to remove them.
#[test]
fn removing_one_two_or_all_faults_from_shrunk_run_avoids_the_violation() {
    let property = Property::LogMatching;
    let failing_case = FailingCase {
        plan: failing_plan_from_seed(33, "keeps-conflicting-entries", property),
        property,
        runner: new_runner,
    };
    let options = ShrinkOptions { budget: 25_000, threads: 2 };
    let shrink_result =
        shrink(&failing_case, &options, &AtomicBool::new(false), &mut |_| ()).expect("the run fails");
    assert!(shrink_result.needs_every_fault() && shrink_result.needs.len() > 2, "{:?}", shrink_result.needs);
    let is_removable = |timeline_positions: &[usize]| {
        let mut reduced_plan = shrink_result.plan.clone();
        timeline_positions
            .iter()
            .rev()
            .for_each(|&timeline_position| _ = reduced_plan.timeline.remove(timeline_position));
        violates(&reduced_plan, property)
    };
    assert!(!is_removable(&shrink_result.needs));
    for (next_position, &first_fault) in (1..).zip(&shrink_result.needs) {
        assert!(!is_removable(&[first_fault]), "act {}", first_fault + 1);
        for &second_fault in &shrink_result.needs[next_position..] {
            assert!(
                !is_removable(&[first_fault, second_fault]),
                "acts {} and {}",
                first_fault + 1,
                second_fault + 1
            );
        }
    }
}

/// The seeds are chosen so that their failing runs are still long after the first shrinking pass.
#[test]
fn run_that_stays_long_after_first_pass_is_shrunk_again() {
    let (bug, property) = ("heartbeats-skip-the-check", Property::StateMachineSafety);
    for seed in [48, 123] {
        let shrink_result = shrink_plan(failing_plan_from_seed(seed, bug, property), property, 2);
        let is_small = shrink_result.to.steps <= 60 && shrink_result.to.faults <= 1;
        assert!(
            is_small && shrink_result.from.steps > 200,
            "seed {seed}: {:?} {:?}",
            shrink_result.from,
            shrink_result.to
        );
        assert_eq!(shrink_result.needs.len(), shrink_result.to.faults, "seed {seed}");
    }
}

/// With this seed, the failure disappears when the run's random choices are converted to a fixed
/// script, so the shrinker has no scripted schedule to reduce.
#[test]
fn failure_that_only_reproduces_with_random_faults_still_shrinks() {
    let property = Property::Monotonicity;
    let failing_case = FailingCase {
        plan: failing_plan_from_seed(53, "next-index-sinks", property),
        property,
        runner: new_runner,
    };
    let options = ShrinkOptions { budget: 4 * SHRINK_BUDGET, threads: 2 };
    let ShrinkResult { from: original_size, to: shrunk_size, .. } =
        shrink(&failing_case, &options, &AtomicBool::new(false), &mut |_| ()).expect("the run fails");
    assert!(shrunk_size.steps <= 60 && shrunk_size.faults <= 6, "{original_size:?} {shrunk_size:?}");
}

/// The durability of acknowledged writes is checked only at crashes and at the end of a run, so the
/// step at which the violation is detected is unrelated to the violation's cause.
#[test]
fn violation_detected_at_end_of_run_shrinks_to_few_steps() {
    let property = Property::AcknowledgedMeansKept;
    for (first_seed, bug) in [(1, "truncates-matching"), (148, "ignores-write-errors")] {
        let shrink_result = shrink_plan(failing_plan_from_seed(first_seed, bug, property), property, 2);
        let is_small = shrink_result.to.steps <= 20 && shrink_result.to.faults <= 1;
        assert!(
            is_small && shrink_result.from.steps > 300,
            "{bug}: {:?} {:?}",
            shrink_result.from,
            shrink_result.to
        );
    }
}

#[test]
fn shrunk_figure_8_run_is_blamed_on_committing_entry_of_older_term() {
    let property = Property::LeaderCompleteness;
    let plan = failing_plan_from_seed(101, "commits-older-term", property);
    let ShrinkResult { plan, needs: needed_fault_positions, .. } = shrink_plan(plan, property, 2);
    let failing_case = FailingCase { plan: plan.clone(), property, runner: new_runner };
    assert_eq!(needed_faults(&failing_case), needed_fault_positions, "what was proven can be proven again");
    let (verdict, explanation) =
        run_and_explain_plan(new_runner().as_mut(), plan, &Settings::default()).expect("it runs");
    let line_texts: Vec<&str> = explanation.lines.iter().map(|line| line.text.as_str()).collect();
    let blamed_line = explanation.lines.iter().find(|line| line.broken).expect("a rule is broken");
    assert!(
        blamed_line.section == "§5.4.2" && blamed_line.text.contains("by counting replicas"),
        "{line_texts:#?}"
    );
    let is_later_election =
        |line: &&Line| line.at.step > blamed_line.at.step && line.text.contains("becomes leader");
    let election_line = explanation
        .lines
        .iter()
        .find(is_later_election)
        .unwrap_or_else(|| panic!("no other node leads: {line_texts:#?}"));
    assert_ne!(election_line.at.node, blamed_line.at.node, "{line_texts:#?}");
    let violation =
        verdict.violations().find(|violation| violation.property == property).expect("it is violated");
    let ends_at_violation = explanation.lines.last().is_some_and(|line| line.at.step == violation.at.step);
    assert!(
        ends_at_violation && violation.facts.len() == 2,
        "the story ends where it shows: {violation:?} {line_texts:#?}"
    );
}

#[test]
fn shrink_result_does_not_depend_on_thread_count() {
    let (bug, property) = SAFETY_BUGS[2];
    let plan = failing_plan(bug, property);
    let results = [1, 4].map(|threads| shrink_plan(plan.clone(), property, threads));
    assert_eq!(results[0].plan, results[1].plan);
    assert_eq!((results[0].spent, &results[0].needs), (results[1].spent, &results[1].needs));
}

#[test]
fn larger_shrink_budget_never_gives_a_worse_result() {
    for (bug, property) in [SAFETY_BUGS[1], ("truncates-matching", Property::AcknowledgedMeansKept)] {
        let failing_case = FailingCase { plan: failing_plan(bug, property), property, runner: new_runner };
        let cost_with_budget = |budget| {
            shrink(&failing_case, &ShrinkOptions { budget, threads: 1 }, &false.into(), &mut |_| ())
                .unwrap()
                .cost()
        };
        let costs = [0, 16_000, 25_000, 40_000, 60_000, 120_000, 300_000].map(cost_with_budget);
        assert!(costs.is_sorted_by(|a, b| a >= b) && costs[6] < costs[0], "{bug}: {costs:?}");
    }
}

#[test]
fn shrinker_stops_early_once_result_is_short() {
    let property = Property::Linearizability;
    let shrink_result = shrink_plan(failing_plan("answers-before-commit", property), property, 1);
    assert!(
        shrink_result.to.steps <= 6 && shrink_result.spent < SHRINK_BUDGET / 10,
        "{:?} {}",
        shrink_result.to,
        shrink_result.spent
    );
}

#[test]
fn aborted_shrink_returns_smallest_failing_run_found_so_far() {
    let (bug, property) = SAFETY_BUGS[1];
    let failing_case = FailingCase { plan: failing_plan(bug, property), property, runner: new_runner };
    let (abort_flag, mut saved_plans) = (AtomicBool::new(false), Vec::new());
    let mut save_plan = |plan: &Plan| {
        saved_plans.push(plan.clone());
        abort_flag.store(true, std::sync::atomic::Ordering::Relaxed);
    };
    let shrink_result = shrink(
        &failing_case,
        &ShrinkOptions { budget: SHRINK_BUDGET, threads: 1 },
        &abort_flag,
        &mut save_plan,
    )
    .unwrap();
    assert!(
        saved_plans.iter().all(|plan| violates(plan, property))
            && saved_plans.last() == Some(&shrink_result.plan)
    );
    assert!(
        shrink_result.spent < SHRINK_BUDGET / 10 && shrink_result.to.steps <= shrink_result.from.steps,
        "{shrink_result:?}"
    );
}

#[test]
fn scenario_file_saved_from_shrunk_run_reproduces_the_failure() {
    let (bug, property) = SAFETY_BUGS[2];
    let plan = failing_plan(bug, property);
    let seed = plan.seed;
    let shrink_result = shrink_plan(plan, property, 2);
    let original_run = ShrunkFrom { scenario: "small".to_owned(), seed, steps: 9, faults: 2, nodes: 3 };
    let capsule_text = |shrink_result: &ShrinkResult| {
        let text = shrunk_capsule(
            shrink_result,
            property,
            new_runner,
            &original_run,
            Some("../x/scenario.schema.json"),
            &Exemptions::default(),
        );
        text.expect("it violates the property")
    };
    let result_without_required_faults = ShrinkResult { needs: Vec::new(), ..shrink_result.clone() };
    assert!(
        shrink_result.to.faults > 0
            && capsule_text(&result_without_required_faults)
                .contains("some remaining faults may be unnecessary")
    );
    let mut overlong_result = shrink_result.clone();
    overlong_result.plan.run_for = 100_000_000_000_000_000;
    assert!(violates(&overlong_result.plan, property));
    assert_eq!(
        shrunk_capsule(&overlong_result, property, new_runner, &original_run, None, &Exemptions::default()),
        None,
        "no release could open it"
    );
    let text = capsule_text(&shrink_result);
    assert!(text.contains("Every remaining fault is needed."), "{text}");
    let scenario =
        Scenario::parse("small.json", &text).unwrap_or_else(|errors| panic!("{}\n{text}", errors[0]));
    assert_eq!(
        scenario.plan(shrink_result.plan.seed),
        Plan { drawn: Vec::new(), ..shrink_result.plan.clone() },
        "{text}"
    );
    let recorded_failure = scenario.recorded_failure().expect("it is a capsule");
    let verdict = run_plan(scenario.plan(shrink_result.plan.seed));
    assert_eq!((recorded_failure.property, recorded_failure.digest), (property, verdict.digest));
    assert_eq!(
        (recorded_failure.step, recorded_failure.shrunk_from.as_ref()),
        (u64::from(shrink_result.to.steps), Some(&original_run))
    );
}

#[test]
fn shrinking_a_passing_run_returns_none() {
    let (bug, property) = SAFETY_BUGS[0];
    let mut plan = failing_plan(bug, property);
    plan.system.bug = None;
    let failing_case = FailingCase { plan, property, runner: new_runner };
    assert!(
        shrink(
            &failing_case,
            &ShrinkOptions { budget: SHRINK_BUDGET, threads: 1 },
            &AtomicBool::new(false),
            &mut |_| ()
        )
        .is_none()
    );
}

/// Liveness bugs, each with the maximum steps and faults of its shrunk run.
const LIVENESS_BUGS: [(&str, u32, usize); 3] =
    [("candidate-waits-for-ever", 60, 2), ("gives-up-on-followers", 60, 2), ("next-index-stuck", 60, 2)];

/// Shrinking a liveness failure must keep the Raft timeouts unchanged, so that the shrunk scenario
/// stalls only because of the bug and a correct cluster still recovers.
#[test]
fn liveness_failure_shrinks_without_changing_timeouts() {
    for (bug, max_steps, max_faults) in LIVENESS_BUGS {
        let plan = failing_plan(bug, Property::Progress);
        let shrink_result = shrink_plan(plan.clone(), Property::Progress, 2);
        assert!(
            shrink_result.to.steps <= max_steps && shrink_result.to.faults <= max_faults,
            "{bug}: {:?}",
            shrink_result.to
        );
        assert!(violates(&shrink_result.plan, Property::Progress), "{bug}");
        assert_eq!((shrink_result.plan.timing, shrink_result.plan.settles), (plan.timing, true), "{bug}");
        assert!(shrink_result.plan.chaos.is_empty(), "{bug}");
        let mut bug_free_plan = shrink_result.plan.clone();
        bug_free_plan.system.bug = None;
        let verdict = run_plan(bug_free_plan);
        assert_eq!(verdict.stalled, None, "{bug}: it stalls without the bug, too");
    }
}

#[test]
fn shrunk_liveness_failure_does_not_depend_on_thread_count() {
    let plan = failing_plan("votes-once-and-for-all", Property::Progress);
    let [one_thread_result, two_thread_result] =
        [1, 2].map(|threads| shrink_plan(plan.clone(), Property::Progress, threads));
    assert_eq!(
        (one_thread_result.plan, one_thread_result.to, one_thread_result.spent),
        (two_thread_result.plan, two_thread_result.to, two_thread_result.spent)
    );
}
