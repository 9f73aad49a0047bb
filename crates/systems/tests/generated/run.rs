//! Runs a file, and keeps all that the oracles read.

use crate::generator::runner_for;
use serde_json::Value;
use whitewater_check::types::Nanos;
use whitewater_scenario::plan::{ClientRetries, NodeNames, Plan, TimelineEntry};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{Record, RecordKind, TraceRetention};
use whitewater_sim::verdict::Verdict;

/// A run with more events counts as hung. Requests that poll for a leader through a long outage take millions.
const MAX_EVENTS: u64 = 30_000_000;

pub(crate) struct Run {
    /// The file, with its random values drawn.
    pub(crate) plan: Plan,
    pub(crate) outage_threshold: Nanos,
    pub(crate) backs_off: bool,
    pub(crate) verdict: Verdict,
}

impl Run {
    pub(crate) fn of(file: &Value) -> Self {
        let scenario = Scenario::parse("generated.json", &file.to_string()).expect("the file is valid");
        let plan = scenario.plan(file["seed"].as_u64().expect("every file has a seed"));
        let keep = TraceRetention::All;
        let settings = Settings {
            keep,
            action_log: true,
            outline: true,
            history: true,
            max_events: MAX_EVENTS,
            ..Settings::default()
        };
        let mut runner = runner_for(&plan);
        let mut verdict = runner.run(plan.clone(), &settings).expect("the system accepts the file");
        // A run that expects a violation lists no causes, and the oracles tell stalls apart by them.
        if verdict.expects_violation() && verdict.stalled.is_some() {
            let unexpected = runner
                .run(plan.clone().without_expectations(), &Settings::default())
                .expect("the system accepts the file");
            verdict.details.causes = unexpected.details.causes;
        }
        Self {
            backs_off: plan.client_retries != ClientRetries::OnTimeout
                || plan.geography.clients.iter().any(|place| place.node.is_some()),
            outage_threshold: plan.outage_threshold,
            plan,
            verdict,
        }
    }

    /// The actions that ran, with their random choices made.
    pub(crate) fn action_log(&self) -> &[TimelineEntry] {
        &self.verdict.action_log.as_ref().expect("the run keeps its action log").actions
    }

    /// The names that an entry gives or uses.
    pub(crate) fn names_of(&self, index: usize) -> Option<&NodeNames> {
        Some(&self.plan.timeline[index].names).filter(|names| !names.is_empty())
    }

    /// The trace before the recovery check.
    pub(crate) fn scenario_records(&self) -> &[Record] {
        let mut phases = self.verdict.trace.split(|record| record.what == RecordKind::Settling);
        phases.next().expect("a split yields at least one part")
    }
}
