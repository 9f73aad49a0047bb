//! Tests of campaign summaries, using a mock runner whose result is determined by the seed.

use crate::mock_runner::{MOCK_RUNNER_FACTORY, MOCK_SCENARIO_JSON, histogram_of};
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::run::{RunEvent, RunOptions, run};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::summary::{PerRunHistograms, ScenarioStatus, Summary};
use whitewater_check::markers::Marker;
use whitewater_check::property::Property;
use whitewater_scenario::family::Family;
use whitewater_scenario::measure::{Measure, MeasureBound};
use whitewater_scenario::plan::{Bound, Claim, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::ExpectationResult;

fn run_campaign(seed_ranges: &[&str], threads: usize, run_twice: bool) -> Vec<Summary> {
    let scenario = Scenario::parse("made-up.json", MOCK_SCENARIO_JSON).expect("it is a scenario");
    let overrides = Overrides::default();
    let batch_for_range = |range: &&str| Batch {
        scenario: &scenario,
        seeds: range.parse().expect("it is a range"),
        overrides: &overrides,
        runner: MOCK_RUNNER_FACTORY,
    };
    let batches: Vec<Batch<'_>> = seed_ranges.iter().map(batch_for_range).collect();
    let options = RunOptions { settings: Settings::default(), twice: run_twice, tells_why: true, threads };
    run(&batches, &options, &AtomicBool::new(false), &mut |_| {})
}

#[test]
fn summary_reports_run_count_and_lowest_seed_per_outcome() {
    let [summary] = &run_campaign(&["1..30"], 1, false)[..] else { panic!("one batch, one summary") };
    assert_eq!((summary.totals.runs, summary.held, summary.violated, summary.unmet), (30, 24, 3, 3));
    assert_eq!((summary.totals.steps, summary.totals.commits, summary.nodes), (90, 60, (3, 5)));
    assert_eq!(summary.totals.markers.count(Marker::Crashes), 30);
    assert_eq!(summary.violation.as_ref().map(|verdict| verdict.seed), Some(3));
    assert_eq!(summary.missed.as_ref().map(|verdict| verdict.seed), Some(7));
    let run_count_and_first_seed = |property| {
        summary.found.get(&property).map(|property_failures| (property_failures.runs, property_failures.seed))
    };
    assert_eq!(run_count_and_first_seed(Property::LogMatching), Some((3, 3)));
    assert_eq!(run_count_and_first_seed(Property::Monotonicity), Some((3, 3)));
    assert_eq!(run_count_and_first_seed(Property::Audit), None);
    let (_, expectation_counts) = summary.expectations.first_key_value().unwrap();
    assert_eq!(
        (expectation_counts.met, expectation_counts.first_met, expectation_counts.unmet),
        (3, Some(5), 27)
    );
    assert_eq!(summary.status(), ScenarioStatus::Violated);
}

#[test]
fn only_failed_runs_keep_their_trace() {
    let summary = &run_campaign(&["1..30"], 2, false)[0];
    assert_eq!(summary.violation.as_ref().map(|verdict| verdict.trace.len()), Some(1));
    assert_eq!(summary.missed.as_ref().map(|verdict| verdict.trace.len()), Some(1));
    let passing_summary = &run_campaign(&["1..1"], 1, false)[0];
    assert_eq!(passing_summary.only.as_ref().map(|verdict| verdict.trace.len()), Some(0));
}

#[test]
fn summaries_do_not_depend_on_thread_count() {
    let seed_ranges = ["1..19", "21..40", "0..0", "18446744073709551600..18446744073709551615", "100..150"];
    let single_threaded_output = format!("{:?}", run_campaign(&seed_ranges, 1, true));
    for threads in [2, 3, 8] {
        assert_eq!(format!("{:?}", run_campaign(&seed_ranges, threads, true)), single_threaded_output);
    }
}

#[test]
fn unreached_condition_fails_campaign_only_if_it_has_multiple_seeds() {
    let status_for_seeds = |range| run_campaign(&[range], 2, false)[0].status();
    assert_eq!(status_for_seeds("4..6"), ScenarioStatus::Held);
    assert_eq!(status_for_seeds("8..9"), ScenarioStatus::Unmet);
    assert_eq!(status_for_seeds("8..8"), ScenarioStatus::Held);
    let unmet_summary = &run_campaign(&["8..9"], 1, false)[0];
    assert_eq!(unmet_summary.never_met().map(|key| key.as_str()).collect::<Vec<_>>(), ["sometimes five"]);
}

#[test]
fn summary_aggregates_faults_stalls_and_measurements() {
    let summary = &run_campaign(&["1..30"], 2, false)[0];
    let faults: Vec<_> = summary.totals.faults_by_kind().collect();
    assert_eq!(faults, [(Family::Crash, 30), (Family::Ring, 30)]);
    assert_eq!((summary.totals.stalled, summary.totals.impossible), (4, 3));
    assert_eq!(
        summary.measures.histograms[&Measure::ElectionTime],
        histogram_of((1..=30).chain([1_000; 30]))
    );
    assert_eq!(summary.measures.histograms.len(), 1);
    assert_eq!(
        summary.per_run,
        PerRunHistograms { steps: histogram_of([3; 30]), commits: histogram_of([2; 30]) }
    );
}

/// Summarises the given runs of a three-seed campaign that expects a bound on the median election
/// time. Returns the campaign's status and, for each evaluated bound, its position among the
/// expectations and whether it was met.
fn check_median_bound(
    allows_any_seed: bool,
    bound: Bound,
    seeds: &[u64],
) -> (ScenarioStatus, Vec<(usize, bool)>) {
    let scenario = Scenario::parse("made-up.json", MOCK_SCENARIO_JSON).expect("it is a scenario");
    let mut plan = Plan { free: allows_any_seed, ..scenario.plan(1) };
    plan.expect = vec![
        Claim::LeaderWithin(5),
        Claim::Bound(MeasureBound { measure: Measure::ElectionTime, percent: 50, bound }),
    ];
    let mut summary = Summary::for_plan(SeedRange::new(1, 3).expect("there are such seeds"), &plan);
    for &seed in seeds {
        let overrides = Overrides::default();
        let batch = Batch {
            scenario: &scenario,
            seeds: SeedRange::single(seed),
            overrides: &overrides,
            runner: MOCK_RUNNER_FACTORY,
        };
        let mut verdict =
            (batch.runner)().run(batch.plan(seed), &Settings::default()).expect("it has the bug");
        let unmet_result =
            ExpectationResult { held: false, over_seeds: allows_any_seed, ..verdict.expected[0].clone() };
        verdict.expected =
            vec![ExpectationResult { held: true, over_seeds: false, ..unmet_result.clone() }, unmet_result];
        summary.add(verdict);
    }
    (
        summary.status(),
        summary.bound_results().map(|(index, bound_result)| (index, bound_result.held)).collect(),
    )
}

#[test]
fn percentile_bound_covers_all_runs_unless_scenario_fixes_the_seed() {
    let all_seeds = [2, 3, 1];
    assert_eq!(check_median_bound(true, Bound::AtMost(3), &[2, 1]), (ScenarioStatus::Unfinished, vec![]));
    let (status, bound_results) = check_median_bound(true, Bound::AtMost(2), &all_seeds);
    assert_eq!(bound_results, [(1, false)], "the median of 1, 2, 3 and three times 1,000 is 3");
    assert_eq!(status, ScenarioStatus::Violated, "seed 3 violates, which is graver");
    assert_eq!(check_median_bound(true, Bound::AtMost(3), &all_seeds).1, [(1, true)]);
    assert_eq!(check_median_bound(true, Bound::AtLeast(4), &all_seeds).1, [(1, false)]);
    assert_eq!(check_median_bound(false, Bound::AtMost(2), &all_seeds).1, [], "a story is judged run by run");
}

#[test]
fn exceeded_percentile_bound_counts_as_unmet_expectation() {
    let check_bound = |bound| check_median_bound(true, bound, &[1, 2, 2]);
    assert_eq!(
        check_bound(Bound::AtMost(2)),
        (ScenarioStatus::Held, vec![(1, true)]),
        "no run met it by itself"
    );
    assert_eq!(check_bound(Bound::AtMost(1)), (ScenarioStatus::Unmet, vec![(1, false)]));
}

#[test]
fn nondeterministic_seed_is_reported_with_divergence_step() {
    // Use one thread. The mock's digest for seed 20 depends on how many runs its runner has already
    // done, so the test needs a fixed assignment of seeds to runners.
    let summary = &run_campaign(&["4..25"], 1, true)[0];
    let divergence = summary.difference.unwrap();
    assert_eq!((summary.differing, divergence.seed, divergence.step), (1, 20, Some(2)));
    assert_eq!(summary.status(), ScenarioStatus::Differs);
    assert_eq!(run_campaign(&["4..25"], 1, false)[0].differing, 0);
}

#[test]
fn single_run_campaign_keeps_its_verdict_and_digest() {
    let summary = &run_campaign(&["8..8"], 1, false)[0];
    assert_eq!(summary.digest, 56);
    assert_eq!(summary.only.as_ref().map(|verdict| verdict.seed), Some(8));
    assert!(run_campaign(&["8..9"], 1, false)[0].only.is_none());
}

#[test]
fn abort_flag_stops_campaign_with_partial_results() {
    let scenario = Scenario::parse("made-up.json", MOCK_SCENARIO_JSON).unwrap();
    let seeds = SeedRange::new(100, u64::MAX).unwrap();
    let batch =
        Batch { scenario: &scenario, seeds, overrides: &Overrides::default(), runner: MOCK_RUNNER_FACTORY };
    let abort_flag = AtomicBool::new(false);
    let options = RunOptions { settings: Settings::default(), twice: false, tells_why: true, threads: 2 };
    let mut runs_done = 0;
    let summaries = run(&[batch], &options, &abort_flag, &mut |event| match event {
        RunEvent::Run { done, .. } => {
            runs_done = done;
            abort_flag.store(done >= 10, Ordering::Relaxed);
        }
        RunEvent::Leg(..) => panic!("the leg cannot be through"),
    });
    assert!(runs_done >= 10);
    assert_eq!(u128::from(summaries[0].totals.runs), runs_done);
    assert!(!summaries[0].is_complete());
}

#[test]
fn finished_batches_are_reported_in_input_order() {
    let scenario = Scenario::parse("made-up.json", MOCK_SCENARIO_JSON).unwrap();
    let overrides = Overrides::default();
    let batch_with_seeds = |seed_count| Batch {
        scenario: &scenario,
        seeds: SeedRange::new(1, seed_count).unwrap(),
        overrides: &overrides,
        runner: MOCK_RUNNER_FACTORY,
    };
    let batches = [batch_with_seeds(50), batch_with_seeds(1), batch_with_seeds(1), batch_with_seeds(9)];
    let options = RunOptions { settings: Settings::default(), twice: false, tells_why: true, threads: 4 };
    let mut finished_batches = Vec::new();
    run(&batches, &options, &AtomicBool::new(false), &mut |event| {
        if let RunEvent::Leg(index, summary) = event {
            finished_batches.push((index, summary.totals.runs));
        }
    });
    assert_eq!(finished_batches, [(0, 50), (1, 1), (2, 1), (3, 9)]);
}

#[test]
fn runner_panic_propagates_to_caller() {
    let campaign_result = std::panic::catch_unwind(|| run_campaign(&["90..200"], 2, false));
    assert!(campaign_result.is_err(), "seed 99 must panic");
}

#[test]
fn overriding_the_system_under_test_resets_options_but_not_planted_bug() {
    let scenario = Scenario::parse("made-up.json", MOCK_SCENARIO_JSON).unwrap();
    let plan_with_overrides = |system: Option<&str>, bug: Option<&str>| {
        let overrides = Overrides { system: system.map(str::to_owned), bug: bug.map(str::to_owned) };
        Batch {
            scenario: &scenario,
            seeds: SeedRange::single(1),
            overrides: &overrides,
            runner: MOCK_RUNNER_FACTORY,
        }
        .plan(1)
    };
    let default_plan = plan_with_overrides(None, None);
    assert_eq!(
        (default_plan.system.name.as_str(), default_plan.system.options.len(), default_plan.drawn.len()),
        ("whitewater", 1, 1)
    );
    assert_eq!(default_plan.system.bug.as_deref(), Some("a-bug"));
    let other_plan = plan_with_overrides(Some("other"), None);
    assert_eq!(
        (other_plan.system.name.as_str(), other_plan.system.options.len(), other_plan.drawn.len()),
        ("other", 0, 0)
    );
    assert_eq!(other_plan.system.bug.as_deref(), Some("a-bug"));
    assert_eq!(plan_with_overrides(Some("other"), Some("b-bug")).system.bug.as_deref(), Some("b-bug"));
}

#[test]
fn unsupported_bug_is_rejected_before_campaign_starts() {
    let scenario = Scenario::parse("made-up.json", MOCK_SCENARIO_JSON).unwrap();
    let unsupported_reason_for = |bug: Option<&str>| {
        let overrides = Overrides { system: None, bug: bug.map(str::to_owned) };
        Batch {
            scenario: &scenario,
            seeds: SeedRange::single(1),
            overrides: &overrides,
            runner: MOCK_RUNNER_FACTORY,
        }
        .unsupported_reason()
    };
    assert_eq!(unsupported_reason_for(Some("unknown")), Some(Unsupported("no such bug".to_owned())));
    assert_eq!(unsupported_reason_for(None), None);
}

#[test]
fn summary_lists_property_as_unchecked_only_if_no_run_checked_it() {
    use Property::{Audit, ExactlyOnce, FreshReads};
    let plan = Scenario::parse("made-up.json", MOCK_SCENARIO_JSON).unwrap().plan(1);
    let verdict = MOCK_RUNNER_FACTORY().run(plan, &Settings::default()).unwrap();
    let summarize = |unchecked_per_run: &[[Property; 2]]| {
        let mut summary = Summary::new("1..2".parse().unwrap());
        for unchecked_properties in unchecked_per_run {
            summary.add(whitewater_sim::verdict::Verdict {
                not_observed: unchecked_properties.to_vec(),
                ..verdict.clone()
            });
        }
        summary
    };
    let (first_unchecked, second_unchecked) = ([ExactlyOnce, FreshReads], [Audit, FreshReads]);
    assert_eq!(summarize(&[first_unchecked, second_unchecked]).not_observed, [FreshReads]);
    // Merging an empty summary (a thread or shard without runs) must not change the result.
    let mut merged_summary = summarize(&[]);
    [&[first_unchecked][..], &[], &[second_unchecked]]
        .into_iter()
        .for_each(|unchecked_per_run| merged_summary.merge(&summarize(unchecked_per_run), 0));
    assert_eq!(merged_summary.not_observed, [FreshReads]);
}
