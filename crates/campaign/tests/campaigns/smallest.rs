//! Tests of the smallest failing run of a planted bug: its size, its independence of the thread
//! count, and when there is none.

use std::path::Path;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::blame_check::BugFixOptions;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shrink::ShrinkOptions;
use whitewater_campaign::smallest::{SmallestRun, shrink_first_failure};
use whitewater_campaign::zoo::{
    CampaignResult, DetectionGoal, DetectionOptions, count_untriggered, measure_detection,
};
use whitewater_check::property::Property;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Simulation};
use whitewater_systems::bugs::find;
use whitewater_systems::whitewater::{HONEST_AFTER, HONEST_IN, Whitewater};

/// The number of seeds per campaign.
const SEEDS: u64 = 20;

fn runner() -> Box<dyn Runner> {
    Box::new(Simulation::<Whitewater>::new())
}

/// Runs two small campaigns with the bug, and shrinks the failing run that detects it.
fn smallest_run(bug: &str, threads: usize, abort: &AtomicBool) -> Option<SmallestRun> {
    smallest_run_for(
        bug,
        DetectionGoal::Violation(find(bug).expect("it is planted").properties),
        threads,
        abort,
    )
}

fn smallest_run_for(
    bug: &str,
    goal: DetectionGoal<'_>,
    threads: usize,
    abort: &AtomicBool,
) -> Option<SmallestRun> {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/campaign/small.json");
    let text = std::fs::read_to_string(file).expect("the campaign is there");
    let scenario = Scenario::parse("small.json", &text).expect("it can be read");
    let overrides = Overrides { system: None, bug: Some(bug.to_owned()) };
    let batch = Batch { scenario: &scenario, seeds: SeedRange::single(1), overrides: &overrides, runner };
    let options = DetectionOptions { campaigns: 2, seeds: SEEDS, threads };
    let results = measure_detection(&batch, goal, &options, &AtomicBool::new(false));
    shrink_first_failure(&batch, &results, SEEDS, &ShrinkOptions { budget: 1_500_000, threads }, abort)
}

#[test]
fn bug_shrinks_to_same_short_run_for_any_thread_count() {
    let with_threads = |threads| smallest_run("votes-without-log-check", threads, &AtomicBool::new(false));
    let shrunk = with_threads(1).expect("it is found soon");
    assert_eq!((shrunk.seed, shrunk.property), (1, Property::LeaderCompleteness));
    assert!(shrunk.to.steps <= 60 && shrunk.to.faults <= 3, "{:?}", shrunk.to);
    assert!(shrunk.from.steps > 3 * shrunk.to.steps, "{shrunk:?}");
    assert_eq!(with_threads(2), Some(shrunk));
}

/// `takes-any-term` cannot trigger in a single-node cluster, which never receives a term.
#[test]
fn bug_that_affects_no_run_counts_as_untriggered() {
    let untriggered_count = |nodes: u8, bug: &str| {
        let text = format!(
            r#"{{ "version": 1, "name": "a", "about": "b", "nodes": {nodes}, "run_for": "1s",
                "clients": [{{ "count": 1, "every": "100ms" }}] }}"#
        );
        let scenario = Scenario::parse("a.json", &text).expect("it can be read");
        let overrides = Overrides { system: None, bug: Some(bug.to_owned()) };
        let batch = Batch { scenario: &scenario, seeds: SeedRange::single(1), overrides: &overrides, runner };
        let options = DetectionOptions { campaigns: 3, seeds: 2, threads: 2 };
        let abort = AtomicBool::new(false);
        let results =
            measure_detection(&batch, DetectionGoal::Violation(&[Property::Monotonicity]), &options, &abort);
        assert_eq!(results.missed(CampaignResult::first), 3, "there are no faults");
        count_untriggered(
            &batch,
            &results,
            BugFixOptions { after: HONEST_AFTER, at: HONEST_IN },
            &options,
            &abort,
        )
    };
    assert_eq!([untriggered_count(1, "takes-any-term"), untriggered_count(3, "waits-for-everybody")], [3, 0]);
}

#[test]
fn bug_without_safety_violation_shrinks_on_its_invariant() {
    let shrunk = smallest_run("commit-goes-back", 2, &AtomicBool::new(false)).expect("it is found soon");
    assert_eq!(shrunk.property, Property::Monotonicity);
    assert!(shrunk.to.steps < shrunk.from.steps, "{shrunk:?}");
}

#[test]
fn aborted_shrink_returns_no_smallest_run() {
    assert_eq!(smallest_run("half-is-a-majority-of-copies", 2, &AtomicBool::new(true)), None);
}

/// A campaign-wide liveness failure names no run, so the lowest seed that stalls is shrunk.
#[test]
fn stalling_campaign_shrinks_its_first_stalled_run() {
    let shrunk = smallest_run_for("gives-up-on-followers", DetectionGoal::Delay, 2, &AtomicBool::new(false))
        .expect("runs stall");
    assert_eq!((shrunk.seed, shrunk.property), (5, Property::Progress));
    assert!(shrunk.to.steps <= 60 && shrunk.to.faults <= 2, "{shrunk:?}");
}
