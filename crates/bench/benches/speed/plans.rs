//! The benchmark workload: a cluster with a few parameters, expressed as a scenario.
//!
//! The defaults are five nodes, 500 requests per second, 1 to 10 ms latency, 1% message loss, and
//! fsyncs of 0.1 to 1 ms.

use whitewater_scenario::plan::{InitialState, Plan};
use whitewater_scenario::scenario::Scenario;

/// The scenario's random fault schedule: one crash or partition every 0.3 to 1.3 seconds.
const RANDOM_FAULTS_JSON: &str = r#"{ "every": { "uniform": ["300ms", "1300ms"] }, "pick": [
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
    pub(crate) node_count: u8,
    /// The total requests per second that five clients send. With 0, the workload has no clients.
    pub(crate) requests_per_sec: u64,
    /// The simulated seconds before the final phase, in which faults stop and the cluster recovers.
    pub(crate) seconds: u64,
    /// Whether to inject crashes and partitions in addition to message loss.
    pub(crate) inject_faults: bool,
    /// Number of entries in every node's log at the start.
    pub(crate) initial_log_len: usize,
}

/// Five nodes of the built-in Raft that serve 500 requests per second for 60 seconds, without crashes or
/// partitions.
pub(crate) const DEFAULT_WORKLOAD: Workload = Workload {
    system: "whitewater",
    node_count: 5,
    requests_per_sec: 500,
    seconds: 60,
    inject_faults: false,
    initial_log_len: 0,
};

impl Workload {
    /// Builds the simulation plan (the scenario resolved for one seed) of this workload.
    pub(crate) fn plan(&self, seed: u64) -> Plan {
        let Self {
            system,
            node_count,
            requests_per_sec: request_rate,
            seconds,
            inject_faults,
            initial_log_len,
        } = *self;
        let faults_json = if inject_faults { RANDOM_FAULTS_JSON } else { "" };
        let client_json = 5_000_000_u64
            .checked_div(request_rate)
            .map(|interval_micros| format!(r#"{{ "count": 5, "every": "{interval_micros}us" }}"#));
        let clients_json = client_json.unwrap_or_default();
        let scenario_json = format!(
            r#"{{ "version": 1, "name": "bench", "about": "Water to measure on.", "nodes": {node_count}, "seeds": "free", "run_for": "{seconds}s",
                "system": "{system}",
                "network": {{ "latency": {{ "uniform": ["1ms", "10ms"] }}, "loss": 0.01 }},
                "disk": {{ "sync": {{ "uniform": ["100us", "1ms"] }} }},
                "clients": [{clients_json}], "chaos": [{faults_json}] }}"#
        );
        let scenario =
            Scenario::parse("bench", &scenario_json).unwrap_or_else(|errors| panic!("{}", errors[0]));
        let mut plan = scenario.plan(seed);
        if initial_log_len > 0 {
            // Disable snapshots so that the log stays long.
            plan.system.options.insert("snapshot_every".to_owned(), 0);
            plan.stored = vec![InitialState { nodes: u64::MAX, term: 1, log: vec![1; initial_log_len] }];
        }
        plan
    }
}
