//! How the cost per event scales. Each sweep varies one parameter and interleaves the measurements.

use crate::plans::{DEFAULT_WORKLOAD, Workload};
use crate::plot::Panel;
use crate::table::{Table, format_number};
use crate::timing::{BenchCase, CHECKED, Measurement, measure_interleaved};

/// Rounds per parameter value.
const ROUNDS: usize = 3;

/// More rounds are needed when two times are subtracted, because each is several times the difference.
const ROUNDS_FOR_DIFFERENCES: usize = 12;

/// A parameter sweep: the cost per event in nanoseconds for each parameter value.
pub(crate) struct Sweep {
    title: &'static str,
    description: &'static str,
    costs: Vec<(String, f64)>,
}

impl Sweep {
    pub(crate) fn table(&self) -> Table {
        let mut table = Table::new(self.title, self.description, &["", "ns/event", "relative"]);
        for (name, cost) in &self.costs {
            table.add([name.clone(), format_number(*cost), format!("{:.2}", cost / self.costs[0].1)]);
        }
        table
    }

    pub(crate) fn panel(&self) -> Panel {
        let baseline = self.costs[0].1;
        let bars = self.costs.iter().map(|(name, cost)| (name.clone(), cost / baseline)).collect();
        Panel { title: self.title, bars }
    }
}

/// Clusters of 3 to 51 nodes.
pub(crate) fn by_cluster_size() -> Sweep {
    let description = "No faults, 500 requests/s. A larger cluster also has more events per request.";
    let workloads = [3, 5, 9, 25, 51].map(|nodes| {
        let seconds = 200 / u64::from(nodes);
        (nodes.to_string(), Workload { nodes, seconds, ..DEFAULT_WORKLOAD })
    });
    measure_sweep("Cost by cluster size", description, &workloads)
}

/// Request rates from 10 to 5,000 per second.
pub(crate) fn by_request_rate() -> Sweep {
    let description = "Five nodes, no faults. At low request rates, most events are heartbeats.";
    let workloads = [10, 50, 500, 5_000].map(|rate| {
        let seconds = (20_000 / rate).clamp(4, 400);
        (rate.to_string(), Workload { rate, seconds, ..DEFAULT_WORKLOAD })
    });
    measure_sweep("Cost by requests per second", description, &workloads)
}

/// Runs with faults, from 6 to 600 seconds long.
pub(crate) fn by_run_length() -> Sweep {
    let description = "A crash or partition every 0.8 s on average, 500 requests/s. A restarting node restores \
                 its last snapshot and replays at most 10,000 entries.";
    let workloads = [6, 60, 600]
        .map(|seconds| (seconds.to_string(), Workload { faults: true, seconds, ..DEFAULT_WORKLOAD }));
    measure_sweep("Cost by run length in seconds", description, &workloads)
}

/// Initial logs of a thousand to a million entries. To exclude startup, the cost is measured over
/// one additional minute.
pub(crate) fn by_log_length() -> Sweep {
    let description = "No faults or snapshots; every node starts with this many entries. Startup reads the \
                 whole log, so it is excluded by subtracting a 5 s run from a 65 s run.";
    let sizes = [("10^3", 1_000), ("10^4", 10_000), ("10^5", 100_000), ("10^6", 1_000_000)];
    let row = |initial_entries, seconds| {
        BenchCase::run("", Workload { initial_entries, seconds, ..DEFAULT_WORKLOAD }, CHECKED)
    };
    let mut rows: Vec<BenchCase> =
        sizes.iter().flat_map(|&(_, size)| [row(size, 5), row(size, 65)]).collect();
    let measurements = measure_interleaved(&mut rows, ROUNDS_FOR_DIFFERENCES);
    let cost = |pair: &[Measurement]| {
        let elapsed = pair[1].elapsed.saturating_sub(pair[0].elapsed);
        Measurement { events: pair[1].events - pair[0].events, elapsed }.nanos_per_event()
    };
    let costs =
        sizes.iter().zip(measurements.chunks(2)).map(|((name, _), pair)| ((*name).into(), cost(pair)));
    Sweep { title: "Cost by log length", description, costs: costs.collect() }
}

fn measure_sweep(title: &'static str, description: &'static str, workloads: &[(String, Workload)]) -> Sweep {
    let mut rows: Vec<BenchCase> =
        workloads.iter().map(|(name, workload)| BenchCase::run(name.clone(), *workload, CHECKED)).collect();
    let measurements = measure_interleaved(&mut rows, ROUNDS);
    let costs = rows
        .into_iter()
        .zip(&measurements)
        .map(|(row, measurement)| (row.name, measurement.nanos_per_event()));
    Sweep { title, description, costs: costs.collect() }
}
