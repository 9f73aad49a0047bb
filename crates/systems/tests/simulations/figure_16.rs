//! Reproduces figure 16 of the extended Raft paper (§9.3). The comparable curves must match the
//! published ones, and all curves must use the same network and disk model.

use std::fs;
use std::path::{Path, PathBuf};
use whitewater_scenario::draws::{Key, Purpose};
use whitewater_scenario::measure::Measure;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::Keep;
use whitewater_systems::whitewater::Whitewater;

const MS: u64 = 1_000_000;

/// The allowed deviation of a median or mean from the published value, in percent.
const TOLERANCE: f64 = 15.0;

/// The curves whose timeout range is wide enough to separate candidates. The others depend on how
/// similar the machines were, which the paper does not say.
const COMPARED_CURVES: [&str; 7] = ["150-175", "150-200", "150-300", "100-200", "50-100", "25-50", "12-24"];

fn repo_root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Each published curve's name, median and mean, in milliseconds.
fn published_curves() -> Vec<(String, f64, f64)> {
    let text =
        fs::read_to_string(repo_root().join("reports/paper/published.csv")).expect("the numbers are there");
    let parse_line = |parse_line: &str| {
        let cells: Vec<&str> = parse_line.split(',').collect();
        let parse_millis = |column: usize| cells[column].parse().expect("a number of milliseconds");
        (cells[0].to_owned(), parse_millis(3), parse_millis(4))
    };
    text.lines().skip(1).map(parse_line).collect()
}

fn scenario(curve: &str) -> Scenario {
    let file = format!("scenarios/paper/figure-16-{curve}.json");
    let text = fs::read_to_string(repo_root().join(&file)).expect("every line has a scenario");
    Scenario::parse(&file, &text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

/// The leader replacement times of a thousand trials, sorted, in milliseconds.
fn trial_times(curve: &str) -> Vec<f64> {
    let scenario = scenario(curve);
    let mut simulation = Simulation::<Whitewater>::new();
    let settings = Settings { checks: false, keep: Keep::Nothing, ..Settings::default() };
    let mut trial = |seed| {
        let verdict =
            simulation.run(scenario.plan(seed), &settings).expect("our node has all that is asked for");
        let (measure, values) = &verdict.measures[0];
        assert_eq!((*measure, values.count()), (Measure::ReplacementTime, 1), "{curve}, seed {seed}");
        values.sum() as f64 / MS as f64
    };
    let mut times: Vec<f64> = (1..=1_000).map(&mut trial).collect();
    times.sort_by(f64::total_cmp);
    times
}

#[test]
fn election_medians_and_means_match_figure_16() {
    let published = published_curves();
    for curve in COMPARED_CURVES {
        let (_, median, mean) = published.iter().find(|(name, ..)| name == curve).expect("it was published");
        let times = trial_times(curve);
        let measured = (times[times.len() / 2 - 1], times.iter().sum::<f64>() / times.len() as f64);
        let percent_error = |measured: f64, published: f64| (measured / published - 1.0).abs() * 100.0;
        assert!(
            percent_error(measured.0, *median) <= TOLERANCE,
            "{curve}: the median is {}, not {median}",
            measured.0
        );
        assert!(
            percent_error(measured.1, *mean) <= TOLERANCE,
            "{curve}: the mean is {}, not {mean}",
            measured.1
        );
    }
}

/// §9.3: a broadcast takes roughly 15 ms, and the heartbeat interval is half the minimum election
/// timeout. One model must explain all curves, so the network and disks may not differ between them.
#[test]
fn all_curves_share_one_network_and_disk_model() {
    let plans: Vec<(String, Plan)> =
        published_curves().into_iter().map(|(curve, ..)| (curve.clone(), scenario(&curve).plan(1))).collect();
    assert_eq!(plans.len(), 10);
    for (curve, plan) in &plans {
        let (network, disk) = (&plans[0].1.network, &plans[0].1.disk);
        assert_eq!((&plan.network, &plan.disk), (network, disk), "{curve}");
        assert_eq!(2 * (plan.network.all.latency.max() + plan.disk.sync.max()), 15 * MS, "{curve}");
        assert_eq!(plan.timing.heartbeat * 2, plan.timing.election_timeout_min, "{curve}");
        let range = (plan.timing.election_timeout_min / MS, plan.timing.election_timeout_max / MS);
        assert_eq!(&format!("{}-{}", range.0, range.1), curve);
    }
}

/// Checks the documented mean, measured from the candidate's write to the last of four replies.
#[test]
fn a_broadcast_takes_about_ten_milliseconds_on_average() {
    let Plan { network, disk, .. } = scenario("150-300").plan(1);
    let key = Key::new(1, Purpose::Scenario, 0);
    let rounds = 20_000;
    let broadcast = |round: u64| {
        let bits = |draw: u64| (key.draw(round << 8 | draw) >> 32) as u32;
        let latency = |draw| network.all.latency.sample(bits(draw));
        let round_trip =
            |peer: u64| latency(3 * peer) + disk.sync.sample(bits(3 * peer + 1)) + latency(3 * peer + 2);
        disk.sync.sample(bits(0)) + (1..=4).map(round_trip).max().unwrap_or(0)
    };
    let mean = (0..rounds).map(broadcast).sum::<u64>() / rounds;
    assert!((10_350_000..10_450_000).contains(&mean), "{mean} ns");
}
