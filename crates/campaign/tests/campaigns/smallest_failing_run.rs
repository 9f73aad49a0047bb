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

const SEEDS_PER_CAMPAIGN: u64 = 20;

fn new_runner() -> Box<dyn Runner> {
    Box::new(Simulation::<Whitewater>::new())
}

/// Runs two small campaigns with the bug, and shrinks the failing run that detects it.
fn smallest_failing_run(bug: &str, threads: usize, abort_flag: &AtomicBool) -> Option<SmallestRun> {
    smallest_run_detected_by(
        bug,
        DetectionGoal::Violation(find(bug).expect("it is planted").properties),
        threads,
        abort_flag,
    )
}

fn smallest_run_detected_by(
    bug: &str,
    detection_goal: DetectionGoal<'_>,
    threads: usize,
    abort_flag: &AtomicBool,
) -> Option<SmallestRun> {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/campaign/small.json");
    let text = std::fs::read_to_string(file).expect("the campaign is there");
    let scenario = Scenario::parse("small.json", &text).expect("it can be read");
    let overrides = Overrides { system: None, bug: Some(bug.to_owned()) };
    let batch =
        Batch { scenario: &scenario, seeds: SeedRange::single(1), overrides: &overrides, runner: new_runner };
    let options = DetectionOptions { campaigns: 2, seeds: SEEDS_PER_CAMPAIGN, threads };
    let detection_results = measure_detection(&batch, detection_goal, &options, &AtomicBool::new(false));
    shrink_first_failure(
        &batch,
        &detection_results,
        SEEDS_PER_CAMPAIGN,
        &ShrinkOptions { budget: 1_500_000, threads },
        abort_flag,
    )
}

#[test]
fn bug_shrinks_to_same_short_run_for_any_thread_count() {
    let shrink_with_threads =
        |threads| smallest_failing_run("votes-without-log-check", threads, &AtomicBool::new(false));
    let shrunk_run = shrink_with_threads(1).expect("it is found soon");
    assert_eq!((shrunk_run.seed, shrunk_run.property), (1, Property::LeaderCompleteness));
    assert!(shrunk_run.to.steps <= 60 && shrunk_run.to.faults <= 3, "{:?}", shrunk_run.to);
    assert!(shrunk_run.from.steps > 3 * shrunk_run.to.steps, "{shrunk_run:?}");
    assert_eq!(shrink_with_threads(2), Some(shrunk_run));
}

/// The `takes-any-term` bug cannot trigger in a single-node cluster, because the node never receives
/// a message with a term.
#[test]
fn bug_that_affects_no_run_counts_as_untriggered() {
    let count_untriggered = |node_count: u8, bug: &str| {
        let text = format!(
            r#"{{ "version": 1, "name": "a", "about": "b", "nodes": {node_count}, "run_for": "1s",
                "clients": [{{ "count": 1, "every": "100ms" }}] }}"#
        );
        let scenario = Scenario::parse("a.json", &text).expect("it can be read");
        let overrides = Overrides { system: None, bug: Some(bug.to_owned()) };
        let batch = Batch {
            scenario: &scenario,
            seeds: SeedRange::single(1),
            overrides: &overrides,
            runner: new_runner,
        };
        let options = DetectionOptions { campaigns: 3, seeds: 2, threads: 2 };
        let abort_flag = AtomicBool::new(false);
        let detection_results = measure_detection(
            &batch,
            DetectionGoal::Violation(&[Property::Monotonicity]),
            &options,
            &abort_flag,
        );
        assert_eq!(detection_results.missed_campaign_count(CampaignResult::first), 3, "there are no faults");
        count_untriggered(
            &batch,
            &detection_results,
            BugFixOptions { after: HONEST_AFTER, at: HONEST_IN },
            &options,
            &abort_flag,
        )
    };
    assert_eq!([count_untriggered(1, "takes-any-term"), count_untriggered(3, "waits-for-everybody")], [3, 0]);
}

#[test]
fn bug_that_breaks_only_a_protocol_invariant_is_still_shrunk() {
    let shrunk_run =
        smallest_failing_run("commit-goes-back", 2, &AtomicBool::new(false)).expect("it is found soon");
    assert_eq!(shrunk_run.property, Property::Monotonicity);
    assert!(shrunk_run.to.steps < shrunk_run.from.steps, "{shrunk_run:?}");
}

#[test]
fn aborted_shrink_returns_no_smallest_run() {
    assert_eq!(smallest_failing_run("half-is-a-majority-of-copies", 2, &AtomicBool::new(true)), None);
}

/// A liveness failure that is detected from campaign-wide statistics points to no single run, so the
/// shrinker uses the lowest seed that stalls.
#[test]
fn stalling_campaign_shrinks_its_first_stalled_run() {
    let shrunk_run =
        smallest_run_detected_by("gives-up-on-followers", DetectionGoal::Delay, 2, &AtomicBool::new(false))
            .expect("runs stall");
    assert_eq!((shrunk_run.seed, shrunk_run.property), (5, Property::Progress));
    assert!(shrunk_run.to.steps <= 60 && shrunk_run.to.faults <= 2, "{shrunk_run:?}");
}
