//! The scenarios that measure a system while mild faults last, for its baseline.
//!
//! A rank test misses harm in a minority of the seeds, so each rare fault is scripted. The times of faults and requests
//! are drawn from ranges: a fixed time would keep one phase to the heartbeats, and a harmless edit could shift that.
//! The number of faults does not depend on the system's speed, or a faster system would get more of them.
//! No scenario sets the system's timeouts, or forces an election.

use crate::suite::adapt::stretch_durations;
use crate::suite::catalog::{FeatureRequirement, NEEDS_MEMBERSHIP_CHANGES, SuiteScenario};
use serde_json::Value;
use whitewater_report::Pace;
use whitewater_scenario::plan::{EXTERNAL_SYSTEM, Timing};
use whitewater_systems::{SystemEntry, program};

macro_rules! scenario {
    ($name:literal, $steps:literal) => {
        SuiteScenario::with_text(concat!("baseline-", $name), include_str!(concat!($name, ".json")))
            .taking_steps($steps)
    };
}

/// Each has about the number of steps that a run of the Python example takes, or else of etcd's Raft.
pub(crate) const BASELINE_SCENARIOS: &[SuiteScenario] = &[
    scenario!("calm-three", 550),
    scenario!("calm-five", 600),
    scenario!("slow-disk", 100),
    scenario!("slow-follower", 350),
    scenario!("failover", 800),
    scenario!("stale-follower", 450),
    scenario!("follower-returns", 1_400),
    scenario!("bare-quorum", 250),
    scenario!("regions-loss", 1_700),
    scenario!("regions-jitter", 3_500),
    scenario!("limited-link", 1_150),
    scenario!("large-writes", 450),
    scenario!("transfers", 2_000).requiring(FeatureRequirement::Action("transfer")),
    scenario!("membership", 1_200).requiring(NEEDS_MEMBERSHIP_CHANGES),
    scenario!("reads-election", 300),
    scenario!("follower-reads", 300)
        .requiring(FeatureRequirement::Action("transfer"))
        .preferring("follower_reads"),
    scenario!("diverged-follower", 300),
    scenario!("compacted-log", 350),
    scenario!("shrinking-quorum", 300).requiring(NEEDS_MEMBERSHIP_CHANGES),
    scenario!("learner-transfer", 300).requiring(NEEDS_MEMBERSHIP_CHANGES),
];

/// Measures how long a system takes to replace its leader, however slow it is.
pub(crate) const FAILOVER_PROBE: &str = r#"{
  "version": 1, "name": "failover-probe", "nodes": 3, "run_for": "10000ms", "settle": false,
  "network": { "latency": "2ms-4ms" },
  "clients": [{ "count": 1, "every": "500ms", "reads": 0 }],
  "chaos": [{ "when": "leader elected", "after": "300ms-400ms", "pick": [{ "do": { "pause": { "node": "leader" } } }] }],
  "measure": ["failover_time"]
}"#;

/// The scenarios leave room for failovers whose median is at most this, in nanoseconds.
pub(crate) const EXPECTED_FAILOVER: u64 = 400_000_000;

/// A run still has a failover if the timeouts have grown by this factor.
const TOLERATED_SLOWDOWN: u64 = 3;

/// The text of the scenario with this full name, before any fitting.
pub(crate) fn original_text(name: &str) -> Option<&'static str> {
    BASELINE_SCENARIOS.iter().find(|scenario| scenario.qualified_name() == name).map(SuiteScenario::text)
}

/// Gives a slow system more time in an adapted scenario. The network and the disks stay as fast, because a system may
/// time out its calls long before it starts an election.
pub(crate) fn at_pace(text: &str, pace: Pace, system: &SystemEntry) -> String {
    let mut json: Value = serde_json::from_str(text).expect("an adapted scenario is plain JSON");
    for name in ["run_for", "clients", "timeline", "chaos"] {
        if let Some(field) = json.get_mut(name) {
            stretch_durations(field, pace.time_scale);
        }
    }
    // A fitted clock would hide a change of the Raft's timeouts.
    if let Some(recorded_scale) = pace.clock_scale
        && system.name == EXTERNAL_SYSTEM
        && program::scales_clock()
    {
        json["real_time"] = true.into();
        // Otherwise a much slower failover would not end within the run, and could not be compared.
        let slowdown = clock_scale() / recorded_scale;
        stretch_durations(&mut json["run_for"], slowdown.div_ceil(TOLERATED_SLOWDOWN).max(1));
    }
    format!("{json:#}\n")
}

/// How many times as fast the program's clock runs in a built-in scenario, rounded up.
pub(crate) fn clock_scale() -> u64 {
    program::own_max_election_timeout().div_ceil(Timing::DEFAULT.election_timeout_max)
}
