//! Detects livelock: virtual time stops advancing, so the run would never end. A system can
//! livelock through a zero-delay timer, or by answering each message with another over zero-latency
//! links.
//!
//! Without latency, even a correct cluster may take many steps at one instant. The step limit
//! therefore grows with the backlog: each entry and each event may need a round trip to every node.

use crate::environment::Environment;
use crate::record::decoded::TraceEvent;
use crate::record::trace::{Record, RecordKind, TraceRetention};
use std::collections::BTreeMap;
use whitewater_check::observe::Kind;
use whitewater_check::types::Nanos;
use whitewater_scenario::text::format_duration;

/// The number of steps between two checks of whether virtual time has advanced.
const STEPS_BETWEEN_CHECKS: u32 = 100_000;

/// The number of steps that are traced in a livelock, to find out which event keeps repeating.
const STEPS_TO_TRACE: u32 = 1_000;

/// Tracks whether virtual time has advanced since the last check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LivelockDetector {
    time_at_last_check: Nanos,
    /// The step count at which the detector next checks whether virtual time has advanced.
    pub next_check_step: u32,
    stage: DetectionStage,
    /// A description of the livelock, once one is detected.
    pub diagnosis: Option<String>,
}

/// The detection stage: for how many consecutive checks time has not advanced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DetectionStage {
    /// Virtual time had advanced at the last check.
    TimeAdvancing,
    /// Virtual time was unchanged at one check. The cluster gets enough extra steps to clear its
    /// backlog.
    DrainingBacklog,
    /// Virtual time was unchanged at two checks, so steps are being traced. The fields are the trace's
    /// retention setting and length before this tracing began.
    TracingSteps(TraceRetention, usize),
}

impl Default for LivelockDetector {
    fn default() -> Self {
        Self {
            time_at_last_check: 0,
            next_check_step: STEPS_BETWEEN_CHECKS,
            stage: DetectionStage::TimeAdvancing,
            diagnosis: None,
        }
    }
}

impl LivelockDetector {
    /// Returns true if virtual time has stood still for so many steps that the run would not end.
    #[cold]
    pub(crate) fn check(&mut self, environment: &mut Environment) -> bool {
        let (now, steps) = (environment.now, environment.step_count);
        // Time has advanced since the last check, so detection starts over.
        if self.time_at_last_check != now {
            self.stop_tracing(environment);
            *self = Self {
                time_at_last_check: now,
                next_check_step: steps.saturating_add(STEPS_BETWEEN_CHECKS),
                ..LivelockDetector::default()
            };
            return false;
        }
        let (stage, steps_to_next_check) = match self.stage {
            DetectionStage::TimeAdvancing => {
                (DetectionStage::DrainingBacklog, Self::backlog_step_budget(environment))
            }
            DetectionStage::DrainingBacklog => {
                // Tracing may be off in this run. Enable it briefly, to report which event keeps repeating.
                let trace = &mut environment.trace;
                (
                    DetectionStage::TracingSteps(
                        trace.set_retention(TraceRetention::All),
                        trace.records().len(),
                    ),
                    STEPS_TO_TRACE,
                )
            }
            DetectionStage::TracingSteps(_, first_traced_record) => {
                let summary =
                    describe_most_frequent_event(&environment.trace.records()[first_traced_record..]);
                let message = format!(
                    "virtual time stayed at {} for more than {STEPS_BETWEEN_CHECKS} steps",
                    format_duration(now)
                );
                self.diagnosis = Some(message + &summary);
                return true;
            }
        };
        (self.stage, self.next_check_step) = (stage, steps.saturating_add(steps_to_next_check));
        false
    }

    /// The number of steps that a correct cluster may need to process the current backlog.
    fn backlog_step_budget(environment: &Environment) -> u32 {
        let backlog_size =
            environment.backlog_size().saturating_add(environment.messages.used_slot_count() as u64);
        // One request and one reply per node, for each item of the backlog.
        backlog_size.saturating_mul(2 * environment.processes.len() as u64).try_into().unwrap_or(u32::MAX)
    }

    /// Ends the temporary tracing of a suspected livelock, and restores the trace's retention setting.
    pub(crate) fn stop_tracing(&mut self, environment: &mut Environment) {
        if let DetectionStage::TracingSteps(retention, _) =
            std::mem::replace(&mut self.stage, DetectionStage::TimeAdvancing)
        {
            environment.trace.set_retention(retention);
        }
    }
}

/// Describes the event that occurs most often as the input of a step in `records`.
fn describe_most_frequent_event(records: &[Record]) -> String {
    let mut counts: BTreeMap<String, u32> = BTreeMap::new();
    records
        .iter()
        .filter_map(describe_step_event)
        .for_each(|description| *counts.entry(description).or_default() += 1);
    let total_steps: u32 = counts.values().sum();
    let most_frequent = counts.into_iter().max_by_key(|(_, count)| *count);
    most_frequent.map_or_else(String::new, |(description, count)| {
        format!("; in {count} of the last {total_steps} steps, {description}")
    })
}

/// Describes the event that a node handles, if `record` is the first trace record of a step.
fn describe_step_event(record: &Record) -> Option<String> {
    let Record { node, peer, .. } = record;
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these kinds of record begin a step")]
    Some(match record.what {
        RecordKind::ElectionTimeout => format!("{node}'s election timer fires"),
        RecordKind::Interval => match record.event() {
            TraceEvent::Interval { timer: Some(timer) } => format!("{node}'s timer {timer} fires"),
            _ => format!("{node}'s interval timer fires"),
        },
        RecordKind::Received(Kind::Other) => format!("{node} receives a message from {peer}"),
        RecordKind::Received(kind) => format!("{node} receives {} from {peer}", kind.name()),
        RecordKind::Requested => format!("{node} receives a client request"),
        RecordKind::Durable => format!("{node}'s fsync completes"),
        RecordKind::Failed => format!("{node}'s disk fails"),
        _ => return None,
    })
}
