//! Reproduces figure 16 of the extended Raft paper (§9.3), which has one curve of leader replacement
//! times for each election timeout range. The curves for wide ranges must match the published ones, and
//! all curves must use the same network and disk model.

use std::fs;
use std::path::{Path, PathBuf};
use whitewater_scenario::draws::{Key, KeyPurpose};
use whitewater_scenario::measure::Measure;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::TraceRetention;
use whitewater_systems::whitewater::Whitewater;

const MS: u64 = 1_000_000;

/// The allowed deviation of a median or mean from the published value, in percent.
const TOLERANCE_PERCENT: f64 = 15.0;

/// The election timeout ranges, in milliseconds, that are wide enough to separate candidates. Results for
/// narrower ranges depend on how similar the authors' machines were, which the paper does not say.
const COMPARED_TIMEOUT_RANGES: [&str; 7] =
    ["150-175", "150-200", "150-300", "100-200", "50-100", "25-50", "12-24"];

fn repo_root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// For each curve of figure 16: the election timeout range, and the published median and mean time to
/// replace the leader, in milliseconds.
fn published_statistics() -> Vec<(String, f64, f64)> {
    let text =
        fs::read_to_string(repo_root().join("reports/paper/published.csv")).expect("the numbers are there");
    let parse_line = |line: &str| {
        let cells: Vec<&str> = line.split(',').collect();
        let parse_millis = |column: usize| cells[column].parse().expect("a number of milliseconds");
        (cells[0].to_owned(), parse_millis(3), parse_millis(4))
    };
    text.lines().skip(1).map(parse_line).collect()
}

fn load_scenario(range_name: &str) -> Scenario {
    let file = format!("scenarios/paper/figure-16-{range_name}.json");
    let text = fs::read_to_string(repo_root().join(&file)).expect("every line has a scenario");
    Scenario::parse(&file, &text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

/// The leader replacement times of a thousand trials, sorted, in milliseconds.
fn leader_replacement_times(range_name: &str) -> Vec<f64> {
    let scenario = load_scenario(range_name);
    let mut simulation = Simulation::<Whitewater>::new();
    let settings = Settings { checks: false, keep: TraceRetention::Nothing, ..Settings::default() };
    let mut replacement_time_ms = |seed| {
        let verdict =
            simulation.run(scenario.plan(seed), &settings).expect("our node has all that is asked for");
        let (measure, samples) =
            verdict.measures.histograms.first_key_value().expect("the scenario has a measure");
        assert_eq!((*measure, samples.count()), (Measure::ReplacementTime, 1), "{range_name}, seed {seed}");
        samples.sum() as f64 / MS as f64
    };
    let mut times_ms: Vec<f64> = (1..=1_000).map(&mut replacement_time_ms).collect();
    times_ms.sort_by(f64::total_cmp);
    times_ms
}

#[test]
fn election_medians_and_means_match_figure_16() {
    let published_rows = published_statistics();
    for range_name in COMPARED_TIMEOUT_RANGES {
        let (_, published_median, published_mean) =
            published_rows.iter().find(|(name, ..)| name == range_name).expect("it was published");
        let times_ms = leader_replacement_times(range_name);
        let median_and_mean =
            (times_ms[times_ms.len() / 2 - 1], times_ms.iter().sum::<f64>() / times_ms.len() as f64);
        let percent_error =
            |measured_ms: f64, published_ms: f64| (measured_ms / published_ms - 1.0).abs() * 100.0;
        assert!(
            percent_error(median_and_mean.0, *published_median) <= TOLERANCE_PERCENT,
            "{range_name}: the median is {}, not {published_median}",
            median_and_mean.0
        );
        assert!(
            percent_error(median_and_mean.1, *published_mean) <= TOLERANCE_PERCENT,
            "{range_name}: the mean is {}, not {published_mean}",
            median_and_mean.1
        );
    }
}

/// In §9.3, a broadcast takes roughly 15 ms, and the heartbeat interval is half the minimum election
/// timeout. One model must explain every curve of figure 16, so all the scenarios must have the same
/// network and disk latencies.
#[test]
fn all_figure_16_scenarios_share_one_network_and_disk_model() {
    let plans: Vec<(String, Plan)> = published_statistics()
        .into_iter()
        .map(|(range_name, ..)| (range_name.clone(), load_scenario(&range_name).plan(1)))
        .collect();
    assert_eq!(plans.len(), 10);
    for (range_name, plan) in &plans {
        let (network, disk) = (&plans[0].1.network, &plans[0].1.disk);
        assert_eq!((&plan.network, &plan.disk), (network, disk), "{range_name}");
        assert_eq!(2 * (plan.network.all.latency.max() + plan.disk.sync.max()), 15 * MS, "{range_name}");
        assert_eq!(plan.timing.heartbeat * 2, plan.timing.election_timeout_min, "{range_name}");
        let timeout_range_ms = (plan.timing.election_timeout_min / MS, plan.timing.election_timeout_max / MS);
        assert_eq!(&format!("{}-{}", timeout_range_ms.0, timeout_range_ms.1), range_name);
    }
}

/// Checks the mean broadcast time that the documentation states. A broadcast lasts from the candidate's
/// disk write to the last reply from its four peers.
#[test]
fn figure_16_model_has_a_mean_broadcast_time_of_about_10_ms() {
    let Plan { network, disk, .. } = load_scenario("150-300").plan(1);
    let random_key = Key::new(1, KeyPurpose::Scenario, 0);
    let rounds = 20_000;
    let broadcast_time = |round: u64| {
        let random_bits = |draw_number: u64| (random_key.draw(round << 8 | draw_number) >> 32) as u32;
        let sample_latency = |draw_number| network.all.latency.sample(random_bits(draw_number));
        let round_trip_time = |peer: u64| {
            sample_latency(3 * peer)
                + disk.sync.sample(random_bits(3 * peer + 1))
                + sample_latency(3 * peer + 2)
        };
        disk.sync.sample(random_bits(0)) + (1..=4).map(round_trip_time).max().unwrap_or(0)
    };
    let mean_nanos = (0..rounds).map(broadcast_time).sum::<u64>() / rounds;
    assert!((10_350_000..10_450_000).contains(&mean_nanos), "{mean_nanos} ns");
}
