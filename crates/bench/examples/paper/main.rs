//! Reproduces the figures of the extended Raft paper from simulated clusters: `make paper`.
//!
//! Each line of figure 16 is a scenario in `scenarios/paper`. This example runs each with many seeds,
//! and writes the values, the plots and a comparison with the published results to `reports/paper`.
//! It repeats the runs with other networks, disks and cluster sizes to show what the results depend
//! on. It is not part of the CLI: to collect such values for another scenario, use `measure`.

mod page;

use page::{ComparisonPage, Row};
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
use whitewater_report::figure::{Line, Published, Samples, csv};
use whitewater_report::plot::{Curve, Dash, Plot, svg};
use whitewater_scenario::measure::Measure;
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::setting::Setting;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::Keep;
use whitewater_systems::SYSTEMS;

type AnyResult<T> = Result<T, Box<dyn Error>>;

/// The input and output folders.
const SCENARIOS: &str = "scenarios/paper";
const REPORTS: &str = "reports/paper";

/// The quantity that figure 16 plots.
const MEASURE: Measure = Measure::ReplacementTime;

/// No overrides: as in the scenarios, a message takes 0.1 to 0.5 ms and a write 1 to 7 ms.
const BASELINE: &[&str] = &[];

/// Makes 15 ms the mean broadcast time instead of the maximum.
const SLOW_BROADCAST: &[&str] = &[r#"disk.sync={ "uniform": ["1ms", "10500us"] }"#];

/// Halves the broadcast time.
const FAST_BROADCAST: &[&str] = &[
    r#"network.latency={ "uniform": ["50us", "250us"] }"#,
    r#"disk.sync={ "uniform": ["500us", "3500us"] }"#,
];

/// Adds four nodes with empty logs, so four of the eight survivors can win the election.
const NINE_NODES: &[&str] = &["nodes=9"];

/// Nearly uniform write latency. Split votes can then repeat for a long time, so runs are longer.
const LOW_JITTER: &[&str] =
    &[r#"disk.sync={ "uniform": ["3ms", "5ms"] }"#, "run_for=1200s", "settle_within=1200s"];
const MIN_JITTER: &[&str] =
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
    let published = Published::parse_csv(&fs::read_to_string(Path::new(REPORTS).join("published.csv"))?)?;
    let narrow = &published[..3];
    let wide = &published[3..];
    let baseline = run_trials(&published, BASELINE, true)?;
    let [low_jitter, min_jitter] =
        [LOW_JITTER, MIN_JITTER].map(|settings| run_trials(narrow, settings, false));
    let [slower, faster, nine_nodes] =
        [SLOW_BROADCAST, FAST_BROADCAST, NINE_NODES].map(|settings| run_trials(wide, settings, false));
    let (low_jitter, min_jitter, slower, faster, nine_nodes) =
        (low_jitter?, min_jitter?, slower?, faster?, nine_nodes?);
    let lines = lines(&published, &baseline);
    let row = |name, published, values| Row { name, lines: self::lines(published, values) };
    let page = ComparisonPage {
        lines: &lines,
        narrow: vec![
            row("writes of 1 to 7 ms, baseline", narrow, &baseline[..3]),
            row("writes of 3 to 5 ms", narrow, &low_jitter),
            row("writes of 3.75 to 4.25 ms", narrow, &min_jitter),
        ],
        wide: vec![
            row("simulated", wide, &baseline[3..]),
            row("mean broadcast time of 15 ms", wide, &slower),
            row("broadcast time halved", wide, &faster),
            row("nine nodes", wide, &nine_nodes),
        ],
    };
    write_report_file("figure-16.md", &page.markdown())?;
    write_report_file("figure-16.csv", &csv(&lines, "replacement_time_ns"))?;
    write_report_file("figure-16-randomness.svg", &randomness_plot(&lines))?;
    write_report_file("figure-16-scale.svg", &scale_plot(&lines))?;
    write_report_file("figure-16-narrow.svg", &narrow_ranges_plot(&page))
}

fn write_report_file(name: &str, text: &str) -> AnyResult<()> {
    Ok(fs::write(Path::new(REPORTS).join(name), text)?)
}

/// The number of trials for a line of the figure, the same as in the paper.
fn trial_count(line: &str) -> u64 {
    if line == "150-150" { 100 } else { 1_000 }
}

fn lines<'a>(published: &'a [Published], values: &'a [Samples]) -> Vec<Line<'a>> {
    published.iter().zip(values).map(|(published, values)| Line { published, values }).collect()
}

/// Measures each line with these settings applied to its scenario. With `must_pass`, every trial must pass.
fn run_trials(published: &[Published], settings: &[&str], must_pass: bool) -> AnyResult<Vec<Samples>> {
    let settings: Vec<Setting> = settings
        .iter()
        .map(|setting| Setting::parse(setting).map_err(|error| error.to_string()))
        .collect::<Result<_, _>>()?;
    published.iter().map(|line| run_line_trials(&line.line, &settings, must_pass)).collect()
}

/// Runs the trials of one line. Each seed is its own batch, so that its value is reported separately.
fn run_line_trials(line: &str, settings: &[Setting], must_pass: bool) -> AnyResult<Samples> {
    let file = format!("{SCENARIOS}/figure-16-{line}.json");
    let scenario = Scenario::parse_with(&file, &fs::read_to_string(&file)?, settings)
        .map_err(|errors| errors[0].to_string())?;
    let overrides = Overrides::default();
    let batch = |seed| Batch {
        scenario: &scenario,
        seeds: SeedRange::single(seed),
        overrides: &overrides,
        runner: SYSTEMS[0].runner,
    };
    let batches: Vec<Batch<'_>> = (1..=trial_count(line)).map(batch).collect();
    let settings = Settings { keep: Keep::Nothing, ..Settings::default() };
    let threads = available_parallelism().map_or(1, usize::from);
    let options = RunOptions { settings, twice: false, tells_why: false, threads };
    let summaries = run(&batches, &options, &AtomicBool::new(false), &mut |_| {});
    let trials =
        batches.iter().zip(&summaries).map(|(batch, summary)| trial_value(batch, summary, must_pass));
    Ok(Samples::new(trials.collect::<Result<_, _>>()?))
}

/// Returns the seed of a trial and its measured value.
fn trial_value(batch: &Batch<'_>, summary: &Summary, must_pass: bool) -> Result<(u64, u64), String> {
    let (name, seed) = (batch.scenario.name(), batch.seeds.first());
    let status = summary.status();
    if status == ScenarioStatus::Violated || must_pass && status != ScenarioStatus::Held {
        return Err(format!("{name}, seed {seed}: the run did not pass ({status:?})"));
    }
    let value = summary.measures.get(&MEASURE).filter(|values| values.count() == 1);
    let value = value.and_then(|values| values.max());
    value
        .map(|value| (seed, value))
        .ok_or_else(|| format!("{name}, seed {seed}: expected exactly one {MEASURE}"))
}

fn curve<'a>(line: &Line<'a>, colour: usize, dash: Dash) -> Curve<'a> {
    Curve {
        label: &line.published.line,
        colour,
        dash,
        sorted: line.values.sorted(),
        published: line.published.quantiles().collect(),
    }
}

const AXIS_LABEL: &str = "time without a leader, from the crash until all survivors hear from the new leader";
const DASHES: [Dash; 3] = [Dash::Solid, Dash::Dashed, Dash::Dotted];

fn curves<'a>(lines: &[&Line<'a>]) -> Vec<Curve<'a>> {
    (0..).zip(lines).map(|(index, line)| curve(line, index, DASHES[index % DASHES.len()])).collect()
}

/// The upper graph: the effect of randomness in election timeouts.
fn randomness_plot(lines: &[Line<'_>]) -> String {
    svg(&Plot {
        title: "Figure 16, top: randomness in election timeouts",
        label: AXIS_LABEL,
        range_ms: (50.0, 600_000.0),
        curves: curves(&lines[..6].iter().collect::<Vec<_>>()),
    })
}

/// The lower graph: the effect of the length of election timeouts.
fn scale_plot(lines: &[Line<'_>]) -> String {
    svg(&Plot {
        title: "Figure 16, bottom: scaled election timeouts",
        label: AXIS_LABEL,
        range_ms: (10.0, 1_000.0),
        curves: curves(&lines[5..].iter().rev().collect::<Vec<_>>()),
    })
}

/// Plots the narrow timeout ranges, which are sensitive to write latency, for each disk model.
fn narrow_ranges_plot(page: &ComparisonPage<'_>) -> String {
    let labels: Vec<Vec<String>> = page.narrow.iter().map(Row::labels).collect();
    let rows = page.narrow.iter().zip(&labels).zip(DASHES);
    let curves = rows.flat_map(|((row, labels), dash)| {
        row.lines.iter().zip(labels).enumerate().map(move |(colour, (line, label))| Curve {
            label,
            published: line.published.quantiles().filter(|_| dash == Dash::Solid).collect(),
            ..curve(line, colour * 2, dash)
        })
    });
    svg(&Plot {
        title: "Narrow timeout ranges, by write latency",
        label: AXIS_LABEL,
        range_ms: (50.0, 600_000.0),
        curves: curves.collect(),
    })
}
