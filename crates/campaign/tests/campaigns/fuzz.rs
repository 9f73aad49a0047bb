//! Tests of fuzzing campaigns, using a mock runner whose result is determined by the seed.

use crate::mock_runner::{MOCK_RUNNER, SCENARIO};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;
use whitewater_campaign::batch::{Overrides, RunnerFactory};
use whitewater_campaign::fuzz::{Fuzz, FuzzListener, FuzzOptions, Job, Results, ResumeState};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::seeds::SeedRange;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::Verdict;

/// Stores capsules in memory. If `full` is set, storing fails.
#[derive(Default)]
struct MemoryStore {
    is_full: bool,
    capsules: Mutex<BTreeMap<String, String>>,
    failed_seeds: Mutex<BTreeSet<u64>>,
}

impl FuzzListener for MemoryStore {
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

/// Blocks each worker at the start of a run, from the n-th run on, until it is opened.
#[derive(Default)]
struct Gate {
    store: MemoryStore,
    block_from: u64,
    runs_started: AtomicU64,
    is_open: AtomicBool,
}

impl FuzzListener for Gate {
    fn capsule(&self, name: &str, text: &str) -> io::Result<String> {
        self.store.capsule(name, text)
    }

    fn begins(&self, _: usize, _: &Job, _: u64) {
        let nth = self.runs_started.fetch_add(1, Ordering::SeqCst) + 1;
        while nth >= self.block_from && !self.is_open.load(Ordering::SeqCst) {
            thread::yield_now();
        }
    }

    fn failed(&self, failure: &FailureGroup) {
        self.store.failed(failure);
    }
}

fn job(seeds: &str, runner: RunnerFactory) -> Job {
    // Capsules are named after their scenario, so give each job a distinct scenario name.
    let text = SCENARIO.replacen("made-up", &format!("made-up-{}", seeds.replace("..", "-")), 1);
    let scenario = Scenario::parse("made-up.json", &text).expect("it is a scenario");
    let file = format!("{seeds}.json");
    let seeds = seeds.parse().expect("it is a range");
    Job { scenario, file, seeds, overrides: Overrides::default(), runner, schema: None }
}

fn fuzz_options(threads: usize, shard: &str) -> FuzzOptions {
    let settings = Settings { keep: Keep::Nothing, ..Settings::default() };
    FuzzOptions { settings, threads, shard: shard.parse().expect("it is a shard"), named: 3 }
}

fn finish(fuzz: Fuzz) -> Results {
    while !fuzz.is_finished() {
        thread::park_timeout(Duration::from_secs(60));
    }
    fuzz.results()
}

fn run_fuzz(ranges: &[&str], threads: usize, shard: &str) -> (Results, Arc<MemoryStore>) {
    let store = Arc::new(MemoryStore::default());
    let jobs = ranges.iter().map(|range| job(range, MOCK_RUNNER)).collect();
    let fuzz = Fuzz::start(jobs, fuzz_options(threads, shard), Arc::clone(&store) as Arc<dyn FuzzListener>);
    (finish(fuzz), store)
}

#[test]
fn fuzz_results_do_not_depend_on_thread_count() {
    let ranges = ["1..19", "21..95", "0..0", "18446744073709551600..18446744073709551615", "100..450"];
    let (single_threaded, store) = run_fuzz(&ranges, 1, "1/1");
    for threads in [2, 3, 8] {
        let (multi_threaded, other_store) = run_fuzz(&ranges, threads, "1/1");
        assert!(
            format!("{multi_threaded:?}") == format!("{single_threaded:?}"),
            "{threads} threads come to something else"
        );
        assert_eq!(*other_store.capsules.lock().unwrap(), *store.capsules.lock().unwrap());
    }
}

#[test]
fn merged_shards_equal_unsharded_campaign() {
    let ranges = ["21..95", "100..300", "7..7"];
    let (expected, _) = run_fuzz(&ranges, 2, "1/1");
    let mut merged: Option<Results> = None;
    for shard in ["3/3", "1/3", "2/3"] {
        let (shard_results, _) = run_fuzz(&ranges, 2, shard);
        assert!(shard_results.summaries.iter().any(|summary| !summary.is_complete()), "a shard is not all");
        match &mut merged {
            None => merged = Some(shard_results),
            Some(merged) => {
                merged
                    .summaries
                    .iter_mut()
                    .zip(&shard_results.summaries)
                    .for_each(|(total, summary)| total.merge(summary, 3));
            }
        }
    }
    let is_equal = format!("{:?}", merged.unwrap().summaries) == format!("{:?}", expected.summaries);
    assert!(is_equal, "the sum of the shards differs from the whole");
    assert!(expected.summaries.iter().all(|summary| summary.is_complete()));
}

/// Stops at the n-th run, then resumes twice: in place, and from saved state like a new process.
#[test]
fn resumed_campaign_equals_uninterrupted_campaign() {
    let ranges = ["1..19", "21..95", "100..450"];
    let (expected, store) = run_fuzz(&ranges, 1, "1/1");
    for nth in [1, 2, 18, 20, 60, 94, 200, 443] {
        let jobs: Vec<Job> = ranges.iter().map(|range| job(range, MOCK_RUNNER)).collect();
        let gate = Arc::new(Gate { block_from: nth, ..Gate::default() });
        let listener = Arc::clone(&gate) as Arc<dyn FuzzListener>;
        let mut fuzz = Fuzz::start(jobs.clone(), fuzz_options(3, "1/1"), listener);
        while gate.runs_started.load(Ordering::SeqCst) < nth {
            thread::yield_now();
        }
        fuzz.stop();
        gate.is_open.store(true, Ordering::SeqCst);
        while !fuzz.is_finished() {
            thread::park_timeout(Duration::from_secs(60));
        }
        let Results { summaries, groups, .. } = fuzz.partial_results();
        let done = fuzz.progress().done;
        assert!((nth.into()..u128::from(nth) + 3).contains(&done), "{done} runs, not {nth} and up to 2 more");
        fuzz.restart_workers();
        assert!(format!("{:?}", finish(fuzz)) == format!("{expected:?}"), "the same process, after {done}");
        assert!(
            *gate.store.capsules.lock().unwrap() == *store.capsules.lock().unwrap(),
            "its capsules, after {done}"
        );
        let new_store = Arc::new(MemoryStore::default());
        let listener = Arc::clone(&new_store) as Arc<dyn FuzzListener>;
        let results =
            finish(Fuzz::resume(jobs, fuzz_options(2, "1/1"), listener, ResumeState { summaries, groups }));
        assert!(format!("{results:?}") == format!("{expected:?}"), "another process, after {done}");
        assert!(
            *new_store.capsules.lock().unwrap() == *store.capsules.lock().unwrap(),
            "other capsules, after {done}"
        );
    }
}

#[test]
fn failures_are_grouped_and_the_smallest_has_a_capsule() {
    let (results, store) = run_fuzz(&["1..90"], 4, "1/1");
    let summary = &results.summaries[0];
    assert_eq!((summary.violated, summary.unmet, summary.held), (9, 9, 72));
    assert_eq!(summary.failing, [3, 7, 13].into(), "the lowest three are named");
    let [group, unmet] = &results.groups[..] else { panic!("two kinds: {:?}", results.groups) };
    assert_eq!((unmet.is_unmet_expectation(), unmet.runs, unmet.seed), (true, 9, 7));
    assert_eq!((group.property, group.runs, group.seed, group.step), (Property::LogMatching, 9, 3, 2));
    assert_eq!((group.scenario.as_str(), group.bug.as_deref()), ("1..90.json", Some("a-bug")));
    assert_eq!(group.facts, ["a fact"]);
    assert_eq!(*store.failed_seeds.lock().unwrap(), (3..90).step_by(10).chain((7..90).step_by(10)).collect());
    let capsules = store.capsules.lock().unwrap();
    let [(name, text), _] = &capsules.iter().collect::<Vec<_>>()[..] else {
        panic!("two capsules: {capsules:?}")
    };
    assert_eq!(group.capsule, Some(format!("shelf/{name}")));
    let capsule = Scenario::parse(name, text).expect("a capsule is a scenario");
    let found = capsule.recorded_failure().expect("and says what was found");
    assert_eq!(
        (capsule.seeds(), found.property, found.step, found.digest),
        (Seeds::Fixed(3), Property::LogMatching, 2, 21)
    );
    assert!(found.ladder.is_some() && found.version.is_some());
}

#[test]
fn capsule_write_error_is_reported_and_results_are_kept() {
    let store = Arc::new(MemoryStore { is_full: true, ..MemoryStore::default() });
    let results = finish(Fuzz::start(vec![job("1..30", MOCK_RUNNER)], fuzz_options(2, "1/1"), store));
    assert_eq!(results.trouble.as_deref(), Some("the shelf is full"));
    assert_eq!((results.groups[0].runs, &results.groups[0].capsule), (3, &None));
}

#[test]
fn determinism_check_repeats_first_run_and_one_percent_of_others() {
    let (results, _) = run_fuzz(&["1..1", "20..20"], 1, "1/1");
    assert_eq!(results.summaries[0].repeated, 1);
    let difference = results.summaries[1].difference.expect("the digest of seed 20 hangs on the runs before");
    assert_eq!((difference.seed, difference.step, results.summaries[1].differing), (20, Some(2), 1));
    assert_eq!(results.summaries[1].failing, [20].into());
    let (long_campaign, _) = run_fuzz(&["1000..3000"], 2, "1/1");
    let repeated = long_campaign.summaries[0].repeated;
    assert!((10..=40).contains(&repeated), "{repeated} of 2,001 is not about one of a hundred");
}

#[test]
fn stopped_campaign_has_run_a_prefix_of_the_seeds() {
    let fuzz = Fuzz::start(
        vec![job("100..18446744073709551615", MOCK_RUNNER)],
        fuzz_options(3, "1/1"),
        Arc::new(MemoryStore::default()),
    );
    while fuzz.progress().done < 50 {
        thread::yield_now();
    }
    fuzz.stop();
    let results = finish(fuzz);
    let runs = results.summaries[0].totals.runs;
    assert!(runs >= 50);
    assert_eq!(results.taken, [SeedRange::new(100, 99 + runs)], "all of them, and no other");
}

#[test]
#[should_panic(expected = "a mistake of the program")]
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
    let fuzz = Fuzz::start(
        vec![job("1..60", || Box::new(HangingRunner(MOCK_RUNNER())))],
        fuzz_options(2, "1/1"),
        Arc::new(MemoryStore::default()),
    );
    while fuzz.progress().done < 59 {
        thread::yield_now();
    }
    while fuzz.worker_statuses().iter().flatten().count() > 1 {
        thread::yield_now();
    }
    let worker = fuzz.worker_statuses().into_iter().flatten().next().expect("one is under way");
    assert_eq!((worker.job, worker.seed, fuzz.is_finished()), (0, 7, false));
    let results = fuzz.results();
    assert_eq!((results.summaries[0].totals.runs, results.summaries[0].is_complete()), (59, false));
}

#[test]
fn progress_counts_each_failing_run_once() {
    let fuzz = Fuzz::start(
        vec![job("1..19", MOCK_RUNNER)],
        fuzz_options(1, "1/1"),
        Arc::new(MemoryStore::default()),
    );
    while !fuzz.is_finished() {
        thread::yield_now();
    }
    let progress = fuzz.progress();
    assert_eq!((progress.unmet, progress.found), (2, [(Property::LogMatching, 2)].into()));
}
