//! Measures how the CPU cost per simulated event scales. Each sweep varies one workload parameter, and
//! times the parameter's values in interleaved rounds.

use crate::plans::{DEFAULT_WORKLOAD, Workload};
use crate::plot::BarChart;
use crate::table::{Table, format_number};
use crate::timing::{BenchCase, DEFAULT_SETTINGS, Measurement, measure_interleaved};

/// How often each parameter value is timed. The fastest round is reported.
const TIMING_ROUNDS: usize = 3;

/// The number of timing rounds when the result is the difference between two run times. Each run time
/// is several times that difference, so its noise matters more and more rounds are needed.
const MARGINAL_COST_TIMING_ROUNDS: usize = 12;

/// A parameter sweep: the cost per event in nanoseconds for each parameter value.
pub(crate) struct ParameterSweep {
    title: &'static str,
    description: &'static str,
    nanos_per_event_by_value: Vec<(String, f64)>,
}

impl ParameterSweep {
    pub(crate) fn table(&self) -> Table {
        let mut table = Table::new(self.title, self.description, &["", "ns/event", "relative"]);
        for (value_label, nanos_per_event) in &self.nanos_per_event_by_value {
            table.add_row([
                value_label.clone(),
                format_number(*nanos_per_event),
                format!("{:.2}", nanos_per_event / self.nanos_per_event_by_value[0].1),
            ]);
        }
        table
    }

    pub(crate) fn bar_chart(&self) -> BarChart {
        let baseline_cost = self.nanos_per_event_by_value[0].1;
        let bars = self
            .nanos_per_event_by_value
            .iter()
            .map(|(value_label, nanos_per_event)| (value_label.clone(), nanos_per_event / baseline_cost))
            .collect();
        BarChart { title: self.title, bars }
    }
}

/// Measures the cost per event in clusters of 3 to 51 nodes.
pub(crate) fn sweep_cluster_size() -> ParameterSweep {
    let description = "No faults, 500 requests/s. A larger cluster also has more events per request.";
    let workloads = [3, 5, 9, 25, 51].map(|nodes| {
        let seconds = 200 / u64::from(nodes);
        (nodes.to_string(), Workload { node_count: nodes, seconds, ..DEFAULT_WORKLOAD })
    });
    measure_sweep("Cost by cluster size", description, &workloads)
}

/// Measures the cost per event at 10 to 5,000 client requests per second.
pub(crate) fn sweep_request_rate() -> ParameterSweep {
    let description = "Five nodes, no faults. At low request rates, most events are heartbeats.";
    let workloads = [10, 50, 500, 5_000].map(|request_rate| {
        let seconds = (20_000 / request_rate).clamp(4, 400);
        (request_rate.to_string(), Workload { requests_per_sec: request_rate, seconds, ..DEFAULT_WORKLOAD })
    });
    measure_sweep("Cost by requests per second", description, &workloads)
}

/// Measures the cost per event in runs with faults that last from 6 to 600 simulated seconds.
pub(crate) fn sweep_run_length() -> ParameterSweep {
    let description = "A crash or partition every 0.8 s on average, 500 requests/s. A restarting node restores \
                 its last snapshot and replays at most 10,000 entries.";
    let workloads = [6, 60, 600]
        .map(|seconds| (seconds.to_string(), Workload { inject_faults: true, seconds, ..DEFAULT_WORKLOAD }));
    measure_sweep("Cost by run length in seconds", description, &workloads)
}

/// Measures the cost per event with initial logs of a thousand to a million entries. To exclude startup,
/// the time of a 5-second run is subtracted from the time of a 65-second run.
pub(crate) fn sweep_log_length() -> ParameterSweep {
    let description = "No faults or snapshots; every node starts with this many entries. Startup reads the \
                 whole log, so it is excluded by subtracting a 5 s run from a 65 s run.";
    let log_lengths = [("10^3", 1_000), ("10^4", 10_000), ("10^5", 100_000), ("10^6", 1_000_000)];
    let bench_case_for = |initial_entries, seconds| {
        BenchCase::for_workload(
            "",
            Workload { initial_log_len: initial_entries, seconds, ..DEFAULT_WORKLOAD },
            DEFAULT_SETTINGS,
        )
    };
    let mut bench_cases: Vec<BenchCase> = log_lengths
        .iter()
        .flat_map(|&(_, log_length)| [bench_case_for(log_length, 5), bench_case_for(log_length, 65)])
        .collect();
    let measurements = measure_interleaved(&mut bench_cases, MARGINAL_COST_TIMING_ROUNDS);
    let marginal_cost = |short_and_long_runs: &[Measurement]| {
        let elapsed = short_and_long_runs[1].elapsed.saturating_sub(short_and_long_runs[0].elapsed);
        Measurement {
            event_count: short_and_long_runs[1].event_count - short_and_long_runs[0].event_count,
            elapsed,
        }
        .nanos_per_event()
    };
    let sweep_costs =
        log_lengths.iter().zip(measurements.chunks(2)).map(|((value_label, _), short_and_long_runs)| {
            ((*value_label).into(), marginal_cost(short_and_long_runs))
        });
    ParameterSweep {
        title: "Cost by log length",
        description,
        nanos_per_event_by_value: sweep_costs.collect(),
    }
}

fn measure_sweep(
    title: &'static str,
    description: &'static str,
    workloads: &[(String, Workload)],
) -> ParameterSweep {
    let mut bench_cases: Vec<BenchCase> = workloads
        .iter()
        .map(|(value_label, workload)| {
            BenchCase::for_workload(value_label.clone(), *workload, DEFAULT_SETTINGS)
        })
        .collect();
    let measurements = measure_interleaved(&mut bench_cases, TIMING_ROUNDS);
    let sweep_costs = bench_cases
        .into_iter()
        .zip(&measurements)
        .map(|(bench_case, measurement)| (bench_case.name, measurement.nanos_per_event()));
    ParameterSweep { title, description, nanos_per_event_by_value: sweep_costs.collect() }
}
