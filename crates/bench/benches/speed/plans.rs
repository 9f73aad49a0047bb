//! The benchmark workload: a cluster with a few parameters, expressed as a scenario.
//!
//! The defaults are five nodes, 500 requests per second, 1 to 10 ms latency, 1% message loss, and
//! fsyncs of 0.1 to 1 ms.

use whitewater_scenario::plan::{InitialState, Plan};
use whitewater_scenario::scenario::Scenario;

/// One crash or partition every 0.3 to 1.3 seconds.
const FAULTS: &str = r#"{ "every": { "uniform": ["300ms", "1300ms"] }, "pick": [
    { "weight": 2, "do": { "crash": { "node": "random" } }, "for": { "uniform": ["50ms", "500ms"] } },
    { "weight": 1, "do": { "crash": { "node": "leader" } }, "for": { "uniform": ["50ms", "500ms"] } },
    { "weight": 1, "do": { "isolate": { "node": "random" } }, "for": { "uniform": ["50ms", "500ms"] } },
    { "weight": 1, "do": { "isolate": { "node": "leader" } }, "for": { "uniform": ["50ms", "500ms"] } }] }"#;

/// The parameters of a benchmark scenario.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Workload {
    /// The name of the system under test.
    pub(crate) system: &'static str,
    /// The cluster size.
    pub(crate) nodes: u8,
    /// Total requests per second from five clients; 0 for none.
    pub(crate) rate: u64,
    /// Simulated seconds before the settle phase.
    pub(crate) seconds: u64,
    /// Whether to inject crashes and partitions in addition to message loss.
    pub(crate) faults: bool,
    /// Number of entries in every node's log at the start.
    pub(crate) initial_entries: usize,
}

/// The defaults from the module documentation, for 60 seconds and without faults.
pub(crate) const DEFAULT_WORKLOAD: Workload =
    Workload { system: "whitewater", nodes: 5, rate: 500, seconds: 60, faults: false, initial_entries: 0 };

impl Workload {
    /// Builds the plan for a seed.
    pub(crate) fn plan(&self, seed: u64) -> Plan {
        let Self { system, nodes, rate, seconds, faults, initial_entries } = *self;
        let chaos = if faults { FAULTS } else { "" };
        let client_spec = 5_000_000_u64
            .checked_div(rate)
            .map(|micros| format!(r#"{{ "count": 5, "every": "{micros}us" }}"#));
        let clients = client_spec.unwrap_or_default();
        let text = format!(
            r#"{{ "version": 1, "name": "bench", "about": "Water to measure on.", "nodes": {nodes}, "seeds": "free", "run_for": "{seconds}s",
                "system": "{system}",
                "network": {{ "latency": {{ "uniform": ["1ms", "10ms"] }}, "loss": 0.01 }},
                "disk": {{ "sync": {{ "uniform": ["100us", "1ms"] }} }},
                "clients": [{clients}], "chaos": [{chaos}] }}"#
        );
        let scenario = Scenario::parse("bench", &text).unwrap_or_else(|errors| panic!("{}", errors[0]));
        let mut plan = scenario.plan(seed);
        if initial_entries > 0 {
            // Disable snapshots so that the log stays long.
            plan.system.options.insert("snapshot_every".to_owned(), 0);
            plan.stored = vec![InitialState { nodes: u64::MAX, term: 1, log: vec![1; initial_entries] }];
        }
        plan
    }
}
