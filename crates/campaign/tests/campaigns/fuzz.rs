//! Tests of fuzzing campaigns, using a mock runner whose result is determined by the seed.

use crate::mock_runner::{MOCK_RUNNER_FACTORY, MOCK_SCENARIO_JSON};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;
use whitewater_campaign::Resumption;
use whitewater_campaign::batch::{Overrides, RunnerFactory};
use whitewater_campaign::fuzz::{Fuzz, FuzzListener, FuzzOptions, Job, Results, ResumeState};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::seeds::SeedRange;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::TraceRetention;
use whitewater_sim::verdict::Verdict;

/// Stores capsules (saved failing runs) in memory. If `is_full` is set, storing fails.
#[derive(Default)]
struct MemoryCapsuleStore {
    is_full: bool,
    capsules: Mutex<BTreeMap<String, String>>,
    failed_seeds: Mutex<BTreeSet<u64>>,
}

impl FuzzListener for MemoryCapsuleStore {
    fn capsule(&self, name: &str, text: &str) -> io::Result<String> {
        if self.is_full {
            return Err(io::Error::other("the shelf is full"));
        }
        self.capsules.lock().expect("no test panics in here").insert(name.to_owned(), text.to_owned());
        Ok(format!("shelf/{name}"))
    }

    fn begins(&self, _: usize, job: &Job, seed: u64) {
        assert!(job.seeds.first() <= seed && seed <= job.seeds.last());
    }

    fn failed(&self, failure: &FailureGroup) {
        self.failed_seeds.lock().expect("no test panics in here").insert(failure.seed);
    }
}

/// A listener that blocks each worker at the start of a run, from run number `first_blocked_run` on, until
/// `is_released` is set.
#[derive(Default)]
struct BlockingListener {
    store: MemoryCapsuleStore,
    first_blocked_run: u64,
    runs_started: AtomicU64,
    is_released: AtomicBool,
}

impl FuzzListener for BlockingListener {
    fn capsule(&self, name: &str, text: &str) -> io::Result<String> {
        self.store.capsule(name, text)
    }

    fn begins(&self, _: usize, _: &Job, _: u64) {
        let run_number = self.runs_started.fetch_add(1, Ordering::SeqCst) + 1;
        while run_number >= self.first_blocked_run && !self.is_released.load(Ordering::SeqCst) {
            thread::yield_now();
        }
    }

    fn failed(&self, failure: &FailureGroup) {
        self.store.failed(failure);
    }
}

fn new_job(seeds: &str, runner: RunnerFactory) -> Job {
    // Saved failing runs are named after their scenario, so give each job a distinct scenario name.
    let text = MOCK_SCENARIO_JSON.replacen("made-up", &format!("made-up-{}", seeds.replace("..", "-")), 1);
    let scenario = Scenario::parse("made-up.json", &text).expect("it is a scenario");
    let file = format!("{seeds}.json");
    let seeds = seeds.parse().expect("it is a range");
    Job {
        scenario,
        file,
        seeds,
        overrides: Overrides::default(),
        runner,
        schema: None,
        estimated_steps: None,
    }
}

fn fuzz_options(threads: usize, shard: &str) -> FuzzOptions {
    let settings = Settings { keep: TraceRetention::Nothing, ..Settings::default() };
    FuzzOptions { settings, threads, shard: shard.parse().expect("it is a shard"), named: 3 }
}

fn wait_for_results(fuzz_campaign: Fuzz) -> Results {
    while !fuzz_campaign.is_finished() {
        thread::park_timeout(Duration::from_secs(60));
    }
    fuzz_campaign.results()
}

fn run_fuzz(seed_ranges: &[&str], threads: usize, shard: &str) -> (Results, Arc<MemoryCapsuleStore>) {
    let store = Arc::new(MemoryCapsuleStore::default());
    let jobs = seed_ranges.iter().map(|range| new_job(range, MOCK_RUNNER_FACTORY)).collect();
    let fuzz_campaign =
        Fuzz::start(jobs, fuzz_options(threads, shard), Arc::clone(&store) as Arc<dyn FuzzListener>);
    (wait_for_results(fuzz_campaign), store)
}

#[test]
fn fuzz_results_do_not_depend_on_thread_count() {
    let seed_ranges = ["1..19", "21..95", "0..0", "18446744073709551600..18446744073709551615", "100..450"];
    let (single_threaded_results, store) = run_fuzz(&seed_ranges, 1, "1/1");
    for threads in [2, 3, 8] {
        let (multi_threaded_results, other_store) = run_fuzz(&seed_ranges, threads, "1/1");
        assert!(
            format!("{multi_threaded_results:?}") == format!("{single_threaded_results:?}"),
            "{threads} threads come to something else"
        );
        assert_eq!(*other_store.capsules.lock().unwrap(), *store.capsules.lock().unwrap());
    }
}

#[test]
fn merged_shards_equal_unsharded_campaign() {
    let seed_ranges = ["21..95", "100..300", "7..7"];
    let (expected, _) = run_fuzz(&seed_ranges, 2, "1/1");
    let mut merged_results: Option<Results> = None;
    for shard in ["3/3", "1/3", "2/3"] {
        let (shard_results, _) = run_fuzz(&seed_ranges, 2, shard);
        assert!(shard_results.summaries.iter().any(|summary| !summary.is_complete()), "a shard is not all");
        match &mut merged_results {
            None => merged_results = Some(shard_results),
            Some(merged_results) => {
                merged_results
                    .summaries
                    .iter_mut()
                    .zip(&shard_results.summaries)
                    .for_each(|(total_summary, summary)| total_summary.merge(summary, 3));
            }
        }
    }
    let is_equal = format!("{:?}", merged_results.unwrap().summaries) == format!("{:?}", expected.summaries);
    assert!(is_equal, "the sum of the shards differs from the whole");
    assert!(expected.summaries.iter().all(|summary| summary.is_complete()));
}

/// Stops a campaign at a given run, then resumes it in two ways: by restarting its workers, and from
/// saved state, as a new process would.
#[test]
fn resumed_campaign_equals_uninterrupted_campaign() {
    let seed_ranges = ["1..19", "21..95", "100..450"];
    let (expected, store) = run_fuzz(&seed_ranges, 1, "1/1");
    for stop_at_run in [1, 2, 18, 20, 60, 94, 200, 443] {
        let jobs: Vec<Job> = seed_ranges.iter().map(|range| new_job(range, MOCK_RUNNER_FACTORY)).collect();
        let blocking_listener =
            Arc::new(BlockingListener { first_blocked_run: stop_at_run, ..BlockingListener::default() });
        let listener = Arc::clone(&blocking_listener) as Arc<dyn FuzzListener>;
        let mut fuzz_campaign = Fuzz::start(jobs.clone(), fuzz_options(3, "1/1"), listener);
        while blocking_listener.runs_started.load(Ordering::SeqCst) < stop_at_run {
            thread::yield_now();
        }
        fuzz_campaign.stop();
        blocking_listener.is_released.store(true, Ordering::SeqCst);
        while !fuzz_campaign.is_finished() {
            thread::park_timeout(Duration::from_secs(60));
        }
        let Results { summaries, groups, .. } = fuzz_campaign.partial_results();
        let runs_done = fuzz_campaign.progress().done;
        assert!(
            (stop_at_run.into()..u128::from(stop_at_run) + 3).contains(&runs_done),
            "{runs_done} runs, not {stop_at_run} and up to 2 more"
        );
        fuzz_campaign.restart_workers();
        assert!(
            format!("{:?}", wait_for_results(fuzz_campaign)) == format!("{expected:?}"),
            "the same process, after {runs_done}"
        );
        assert!(
            *blocking_listener.store.capsules.lock().unwrap() == *store.capsules.lock().unwrap(),
            "its capsules, after {runs_done}"
        );
        let new_store = Arc::new(MemoryCapsuleStore::default());
        let listener = Arc::clone(&new_store) as Arc<dyn FuzzListener>;
        let results = wait_for_results(Fuzz::resume(
            jobs,
            fuzz_options(2, "1/1"),
            listener,
            ResumeState { summaries, groups },
        ));
        assert!(format!("{results:?}") == format!("{expected:?}"), "another process, after {runs_done}");
        assert!(
            *new_store.capsules.lock().unwrap() == *store.capsules.lock().unwrap(),
            "other capsules, after {runs_done}"
        );
    }
}

#[test]
fn fuzzing_saves_one_failing_run_for_each_distinct_failure() {
    let (results, store) = run_fuzz(&["1..90"], 4, "1/1");
    let summary = &results.summaries[0];
    assert_eq!((summary.violated, summary.unmet, summary.held), (9, 9, 72));
    assert_eq!(summary.failing, [3, 7, 13].into(), "the lowest three are named");
    let [violation_group, unmet_expectation_group] = &results.groups[..] else {
        panic!("two kinds: {:?}", results.groups)
    };
    assert_eq!(
        (
            unmet_expectation_group.is_unmet_expectation(),
            unmet_expectation_group.runs,
            unmet_expectation_group.seed
        ),
        (true, 9, 7)
    );
    assert_eq!(
        (violation_group.property, violation_group.runs, violation_group.seed, violation_group.step),
        (Property::LogMatching, 9, 3, 2)
    );
    assert_eq!(
        (violation_group.scenario.as_str(), violation_group.bug.as_deref()),
        ("1..90.json", Some("a-bug"))
    );
    assert_eq!(violation_group.facts, ["a fact"]);
    assert_eq!(*store.failed_seeds.lock().unwrap(), (3..90).step_by(10).chain((7..90).step_by(10)).collect());
    let capsules = store.capsules.lock().unwrap();
    let [_, (name, text)] = &capsules.iter().collect::<Vec<_>>()[..] else {
        panic!("two capsules: {capsules:?}")
    };
    assert_eq!(violation_group.capsule, Some(format!("shelf/{name}")));
    let capsule_scenario = Scenario::parse(name, text).expect("a capsule is a scenario");
    let recorded_failure = capsule_scenario.recorded_failure().expect("and says what was found");
    assert_eq!(
        (capsule_scenario.seeds(), recorded_failure.property, recorded_failure.step, recorded_failure.digest),
        (Seeds::Fixed(3), Property::LogMatching, 2, 21)
    );
    assert!(recorded_failure.ladder.is_some() && recorded_failure.version.is_some());
}

#[test]
fn error_saving_failing_run_is_reported_without_losing_results() {
    let store = Arc::new(MemoryCapsuleStore { is_full: true, ..MemoryCapsuleStore::default() });
    let results = wait_for_results(Fuzz::start(
        vec![new_job("1..30", MOCK_RUNNER_FACTORY)],
        fuzz_options(2, "1/1"),
        store,
    ));
    assert_eq!(results.trouble.as_deref(), Some("the shelf is full"));
    assert_eq!((results.groups[0].runs, &results.groups[0].capsule), (3, &None));
}

#[test]
fn determinism_check_repeats_first_run_and_one_percent_of_others() {
    let (results, _) = run_fuzz(&["1..1", "20..20"], 1, "1/1");
    assert_eq!(results.summaries[0].repeated, 1);
    let divergence = results.summaries[1].difference.expect("the digest of seed 20 hangs on the runs before");
    assert_eq!((divergence.seed, divergence.step, results.summaries[1].differing), (20, Some(2), 1));
    assert_eq!(results.summaries[1].failing, [20].into());
    let (long_campaign_results, _) = run_fuzz(&["1000..3000"], 2, "1/1");
    let repeated_runs = long_campaign_results.summaries[0].repeated;
    assert!((10..=40).contains(&repeated_runs), "{repeated_runs} of 2,001 is not about one of a hundred");
}

#[test]
fn first_seeds_of_a_budgeted_campaign_are_repeated_after_its_last_run_and_after_a_resumption() {
    let jobs = Vec::from_iter(
        ["20..20", "1..5"]
            .map(|seeds| Job { estimated_steps: Some(10), ..new_job(seeds, MOCK_RUNNER_FACTORY) }),
    );
    let start = |finished| {
        let listener = Arc::new(MemoryCapsuleStore::default());
        let campaign = Fuzz::resume(jobs.clone(), fuzz_options(1, "1/1"), listener, finished);
        while !campaign.is_finished() {
            thread::park_timeout(Duration::from_secs(60));
        }
        campaign
    };
    let counts = |results: Results| {
        Vec::from_iter(results.summaries.iter().map(|summary| (summary.repeated, summary.differing)))
    };
    let campaign = start(ResumeState::default());
    let Results { summaries, groups, .. } = campaign.partial_results();
    assert!(summaries.iter().all(|summary| summary.is_complete() && summary.repeated == 0));
    // The digest of seed 20 depends on the runs before it.
    assert_eq!(counts(campaign.results()), [(1, 1), (1, 0)]);
    assert_eq!(counts(start(ResumeState { summaries, groups }).results()), [(1, 1), (1, 0)]);
}

#[test]
fn stopped_campaign_has_run_the_lowest_seeds_without_gaps() {
    let fuzz_campaign = Fuzz::start(
        vec![new_job("100..18446744073709551615", MOCK_RUNNER_FACTORY)],
        fuzz_options(3, "1/1"),
        Arc::new(MemoryCapsuleStore::default()),
    );
    while fuzz_campaign.progress().done < 50 {
        thread::yield_now();
    }
    fuzz_campaign.stop();
    let results = wait_for_results(fuzz_campaign);
    let runs = results.summaries[0].totals.runs;
    assert!(runs >= 50);
    assert_eq!(results.taken, [SeedRange::new(100, 99 + runs)], "all of them, and no other");
}

#[test]
#[should_panic(expected = "a bug in the runner")]
fn runner_panic_propagates_to_caller() {
    run_fuzz(&["90..200"], 2, "1/1");
}

/// A runner that hangs forever on seed 7.
struct HangingRunner(Box<dyn Runner>);

impl Runner for HangingRunner {
    fn run(&mut self, plan: Plan, settings: &Settings) -> Result<Verdict, Unsupported> {
        match plan.seed {
            7 => loop {
                thread::park();
            },
            _ => self.0.run(plan, settings),
        }
    }
}

#[test]
fn hung_run_does_not_block_other_workers() {
    let fuzz_campaign = Fuzz::start(
        vec![new_job("1..60", || Box::new(HangingRunner(MOCK_RUNNER_FACTORY())))],
        fuzz_options(2, "1/1"),
        Arc::new(MemoryCapsuleStore::default()),
    );
    while fuzz_campaign.progress().done < 59 {
        thread::yield_now();
    }
    while fuzz_campaign.worker_statuses().iter().flatten().count() > 1 {
        thread::yield_now();
    }
    let hung_worker = fuzz_campaign.worker_statuses().into_iter().flatten().next().expect("one is under way");
    assert_eq!((hung_worker.job, hung_worker.seed, fuzz_campaign.is_finished()), (0, 7, false));
    let results = fuzz_campaign.results();
    assert_eq!((results.summaries[0].totals.runs, results.summaries[0].is_complete()), (59, false));
}

#[test]
fn progress_counts_each_failing_run_once() {
    let fuzz_campaign = Fuzz::start(
        vec![new_job("1..19", MOCK_RUNNER_FACTORY)],
        fuzz_options(1, "1/1"),
        Arc::new(MemoryCapsuleStore::default()),
    );
    while !fuzz_campaign.is_finished() {
        thread::yield_now();
    }
    let progress = fuzz_campaign.progress();
    assert_eq!((progress.unmet, progress.found), (2, [(Property::LogMatching, 2)].into()));
}

/// Holds up the run of seed 23 while later seeds finish, and then the run of seed 40.
#[derive(Default)]
struct GapListener(BlockingListener);

impl FuzzListener for GapListener {
    fn capsule(&self, name: &str, text: &str) -> io::Result<String> {
        self.0.capsule(name, text)
    }

    fn begins(&self, thread_index: usize, job: &Job, seed: u64) {
        if [23, 40].contains(&seed) {
            self.0.begins(thread_index, job, seed);
        }
    }

    fn failed(&self, _: &FailureGroup) {}
}

#[test]
fn runs_that_were_cancelled_between_finished_ones_are_run_once_on_resuming() {
    let (jobs, listener) = (vec![new_job("21..95", MOCK_RUNNER_FACTORY)], Arc::new(GapListener::default()));
    let campaign = Fuzz::start(jobs.clone(), fuzz_options(2, "1/1"), Arc::clone(&listener) as _);
    while listener.0.runs_started.load(Ordering::SeqCst) < 2 {
        thread::yield_now();
    }
    campaign.cancel();
    listener.0.is_released.store(true, Ordering::SeqCst);
    while !campaign.is_finished() {
        thread::park_timeout(Duration::from_secs(60));
    }
    let resumption = Resumption::of(&campaign);
    assert_eq!(resumption.unfinished_runs, [(0, 23), (0, 40)]);
    let resumed = wait_for_results(resumption.start(jobs, fuzz_options(3, "1/1"), listener, false));
    assert_eq!(format!("{resumed:?}"), format!("{:?}", run_fuzz(&["21..95"], 1, "1/1").0));
}
