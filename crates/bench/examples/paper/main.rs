//! Reproduces the figures of the extended Raft paper from simulated clusters: `make paper`.
//!
//! Each curve of figure 16 (one election timeout range) has a scenario in `scenarios/paper`. This
//! example runs each scenario with many seeds. It writes the measurements, the plots and a
//! comparison with the published results to `reports/paper`. It also repeats the runs with other
//! networks, disks and cluster sizes, to show what the results depend on. To collect such
//! measurements for another scenario, use the CLI's `measure` command.

mod page;

use page::{ComparisonPage, ConfigurationRow};
use std::error::Error;
use std::fs;
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::AtomicBool;
use std::thread::available_parallelism;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::run::{RunOptions, run};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::summary::{ScenarioStatus, Summary};
use whitewater_report::figure::{FigureCurve, PublishedStatistics, Samples, csv};
use whitewater_report::plot::{Curve, LineStyle, Plot, svg};
use whitewater_scenario::measure::Measure;
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::setting::Setting;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::TraceRetention;
use whitewater_systems::SYSTEMS;

type AnyResult<T> = Result<T, Box<dyn Error>>;

const SCENARIO_DIR: &str = "scenarios/paper";
const REPORT_DIR: &str = "reports/paper";

/// The quantity that figure 16 plots: the time to replace a crashed leader.
const PLOTTED_MEASURE: Measure = Measure::ReplacementTime;

/// The baseline overrides no scenario setting. In the scenario files, a message takes 0.1 to 0.5 ms
/// and a disk write 1 to 7 ms.
const BASELINE_OVERRIDES: &[&str] = &[];

/// Slows disk writes so that the paper's broadcast time of 15 ms is the mean, not the maximum.
const SLOW_BROADCAST_OVERRIDES: &[&str] = &[r#"disk.sync={ "uniform": ["1ms", "10500us"] }"#];

/// Scenario overrides that halve the broadcast time: the paper's term for the time to send an RPC
/// to every node and receive the responses.
const FAST_BROADCAST_OVERRIDES: &[&str] = &[
    r#"network.latency={ "uniform": ["50us", "250us"] }"#,
    r#"disk.sync={ "uniform": ["500us", "3500us"] }"#,
];

/// Adds four nodes with empty logs, so four of the eight survivors can win the election.
const NINE_NODE_OVERRIDES: &[&str] = &["nodes=9"];

/// Scenario overrides that make the disk write latency nearly constant. Split votes can then repeat
/// for a long time, so the runs are made longer.
const LOW_WRITE_JITTER: &[&str] =
    &[r#"disk.sync={ "uniform": ["3ms", "5ms"] }"#, "run_for=1200s", "settle_within=1200s"];
const MIN_WRITE_JITTER: &[&str] =
    &[r#"disk.sync={ "uniform": ["3750us", "4250us"] }"#, "run_for=1200s", "settle_within=1200s"];

fn main() -> ExitCode {
    match generate_figures() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            anstream::eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Runs all trials, and writes the report, the CSV file and the plots.
fn generate_figures() -> AnyResult<()> {
    let published =
        PublishedStatistics::parse_csv(&fs::read_to_string(Path::new(REPORT_DIR).join("published.csv"))?)?;
    let narrow_timeout_ranges = &published[..3];
    let wide_timeout_ranges = &published[3..];
    let baseline = run_trials(&published, BASELINE_OVERRIDES, true)?;
    let [low_jitter, min_jitter] = [LOW_WRITE_JITTER, MIN_WRITE_JITTER]
        .map(|settings| run_trials(narrow_timeout_ranges, settings, false));
    let [slow_broadcast, fast_broadcast, nine_nodes] =
        [SLOW_BROADCAST_OVERRIDES, FAST_BROADCAST_OVERRIDES, NINE_NODE_OVERRIDES]
            .map(|settings| run_trials(wide_timeout_ranges, settings, false));
    let (low_jitter, min_jitter, slow_broadcast, fast_broadcast, nine_nodes) =
        (low_jitter?, min_jitter?, slow_broadcast?, fast_broadcast?, nine_nodes?);
    let lines = pair_with_published(&published, &baseline);
    let make_table_row =
        |name, published, samples| ConfigurationRow { name, lines: pair_with_published(published, samples) };
    let page = ComparisonPage {
        lines: &lines,
        narrow_range_rows: vec![
            make_table_row("writes of 1 to 7 ms, baseline", narrow_timeout_ranges, &baseline[..3]),
            make_table_row("writes of 3 to 5 ms", narrow_timeout_ranges, &low_jitter),
            make_table_row("writes of 3.75 to 4.25 ms", narrow_timeout_ranges, &min_jitter),
        ],
        wide_range_rows: vec![
            make_table_row("simulated", wide_timeout_ranges, &baseline[3..]),
            make_table_row("mean broadcast time of 15 ms", wide_timeout_ranges, &slow_broadcast),
            make_table_row("broadcast time halved", wide_timeout_ranges, &fast_broadcast),
            make_table_row("nine nodes", wide_timeout_ranges, &nine_nodes),
        ],
    };
    write_report_file("figure-16.md", &page.to_markdown())?;
    write_report_file("figure-16.csv", &csv(&lines, "replacement_time_ns"))?;
    write_report_file("figure-16-randomness.svg", &timeout_randomness_plot(&lines))?;
    write_report_file("figure-16-scale.svg", &timeout_length_plot(&lines))?;
    write_report_file("figure-16-narrow.svg", &narrow_ranges_plot(&page))
}

fn write_report_file(name: &str, text: &str) -> AnyResult<()> {
    Ok(fs::write(Path::new(REPORT_DIR).join(name), text)?)
}

/// The number of trials that the paper ran for an election timeout range, such as `150-155`.
fn trial_count(timeout_range: &str) -> u64 {
    if timeout_range == "150-150" { 100 } else { 1_000 }
}

fn pair_with_published<'a>(
    published: &'a [PublishedStatistics],
    samples: &'a [Samples],
) -> Vec<FigureCurve<'a>> {
    published
        .iter()
        .zip(samples)
        .map(|(published, samples)| FigureCurve { published, values: samples })
        .collect()
}

/// Measures each timeout range in `published`, with `settings` applied to the range's scenario.
/// With `must_pass`, a trial that does not pass is an error.
fn run_trials(
    published: &[PublishedStatistics],
    settings: &[&str],
    must_pass: bool,
) -> AnyResult<Vec<Samples>> {
    let settings: Vec<Setting> = settings
        .iter()
        .map(|setting| Setting::parse(setting).map_err(|error| error.to_string()))
        .collect::<Result<_, _>>()?;
    published.iter().map(|line| run_range_trials(&line.line, &settings, must_pass)).collect()
}

/// Runs the trials for one election timeout range. Each seed is a separate batch, because a batch
/// reports only aggregated measurements.
fn run_range_trials(timeout_range: &str, settings: &[Setting], must_pass: bool) -> AnyResult<Samples> {
    let path = format!("{SCENARIO_DIR}/figure-16-{timeout_range}.json");
    let scenario = Scenario::parse_with(&path, &fs::read_to_string(&path)?, settings)
        .map_err(|errors| errors[0].to_string())?;
    let overrides = Overrides::default();
    let batch_for_seed = |seed| Batch {
        scenario: &scenario,
        seeds: SeedRange::single(seed),
        overrides: &overrides,
        runner: SYSTEMS[0].runner,
    };
    let batches: Vec<Batch<'_>> = (1..=trial_count(timeout_range)).map(batch_for_seed).collect();
    let settings = Settings { keep: TraceRetention::Nothing, ..Settings::default() };
    let threads = available_parallelism().map_or(1, usize::from);
    let options = RunOptions { settings, twice: false, tells_why: false, threads };
    let summaries = run(&batches, &options, &AtomicBool::new(false), &mut |_| {});
    let trials = batches
        .iter()
        .zip(&summaries)
        .map(|(batch, summary)| seed_and_measurement(batch, summary, must_pass));
    Ok(Samples::new(trials.collect::<Result<_, _>>()?))
}

/// Returns the seed of a trial and its measured value.
fn seed_and_measurement(batch: &Batch<'_>, summary: &Summary, must_pass: bool) -> Result<(u64, u64), String> {
    let (name, seed) = (batch.scenario.name(), batch.seeds.first());
    let status = summary.status();
    if status == ScenarioStatus::Violated || must_pass && status != ScenarioStatus::Held {
        return Err(format!("{name}, seed {seed}: the run did not pass ({status:?})"));
    }
    let value = summary.measures.histograms.get(&PLOTTED_MEASURE).filter(|values| values.count() == 1);
    let value = value.and_then(|values| values.max());
    value
        .map(|value| (seed, value))
        .ok_or_else(|| format!("{name}, seed {seed}: expected exactly one {PLOTTED_MEASURE}"))
}

fn to_plot_curve<'a>(line: &FigureCurve<'a>, colour_index: usize, line_style: LineStyle) -> Curve<'a> {
    Curve {
        label: &line.published.line,
        colour: colour_index,
        dash: line_style,
        sorted: line.values.sorted(),
        published: line.published.quantiles().collect(),
    }
}

const AXIS_LABEL: &str = "time without a leader, from the crash until all survivors hear from the new leader";
const LINE_STYLES: [LineStyle; 3] = [LineStyle::Solid, LineStyle::Dashed, LineStyle::Dotted];

fn to_plot_curves<'a>(lines: &[&FigureCurve<'a>]) -> Vec<Curve<'a>> {
    (0..)
        .zip(lines)
        .map(|(index, line)| to_plot_curve(line, index, LINE_STYLES[index % LINE_STYLES.len()]))
        .collect()
}

/// Plots the upper graph of figure 16: the effect of randomness in election timeouts.
fn timeout_randomness_plot(lines: &[FigureCurve<'_>]) -> String {
    svg(&Plot {
        title: "Figure 16, top: randomness in election timeouts",
        label: AXIS_LABEL,
        range_ms: (50.0, 600_000.0),
        curves: to_plot_curves(&lines[..6].iter().collect::<Vec<_>>()),
    })
}

/// Plots the lower graph of figure 16: the effect of the length of election timeouts.
fn timeout_length_plot(lines: &[FigureCurve<'_>]) -> String {
    svg(&Plot {
        title: "Figure 16, bottom: scaled election timeouts",
        label: AXIS_LABEL,
        range_ms: (10.0, 1_000.0),
        curves: to_plot_curves(&lines[5..].iter().rev().collect::<Vec<_>>()),
    })
}

/// Plots the narrow timeout ranges, which are sensitive to write latency, for each disk model.
fn narrow_ranges_plot(page: &ComparisonPage<'_>) -> String {
    let labels: Vec<Vec<String>> =
        page.narrow_range_rows.iter().map(ConfigurationRow::legend_labels).collect();
    let rows = page.narrow_range_rows.iter().zip(&labels).zip(LINE_STYLES);
    let curves = rows.flat_map(|((row, labels), line_style)| {
        row.lines.iter().zip(labels).enumerate().map(move |(colour_index, (line, label))| Curve {
            label,
            published: line.published.quantiles().filter(|_| line_style == LineStyle::Solid).collect(),
            ..to_plot_curve(line, colour_index * 2, line_style)
        })
    });
    svg(&Plot {
        title: "Narrow timeout ranges, by write latency",
        label: AXIS_LABEL,
        range_ms: (50.0, 600_000.0),
        curves: curves.collect(),
    })
}
