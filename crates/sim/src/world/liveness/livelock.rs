//! Detects livelock: virtual time stops advancing, so the run would never end. A system can cause it
//! with a zero-delay timer, or by answering each message with another over zero-latency links.
//!
//! A correct cluster may also take many steps at one instant if nothing has latency. So the limit
//! scales with the backlog: each entry and each event may need a round trip with every node.

use crate::record::decoded::TraceEvent;
use crate::record::trace::{Keep, Record, RecordKind};
use crate::replica::System;
use crate::world::World;
use crate::world::expectations::format_duration;
use std::collections::BTreeMap;
use whitewater_check::observe::Kind;
use whitewater_check::types::Nanos;

/// How many steps there are between two checks of the time.
const CHECK_INTERVAL: u32 = 100_000;

/// How many steps are traced to find out what they handle.
const SAMPLE_STEPS: u32 = 1_000;

/// Tracks whether virtual time has advanced since the last check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LivelockDetector {
    time: Nanos,
    /// The step at which the time is checked again.
    pub next_check: u32,
    stage: Stage,
    /// A description of the livelock, once one is detected.
    pub diagnosis: Option<String>,
}

/// The detection stage: for how many consecutive checks time has not advanced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// Time advanced before the last check.
    Advancing,
    /// Stuck for one check. The cluster gets enough steps to work off its backlog.
    Draining,
    /// Stuck for two checks, so steps are being traced. Holds the previous trace retention and length.
    Sampling(Keep, usize),
}

impl Default for LivelockDetector {
    fn default() -> Self {
        Self { time: 0, next_check: CHECK_INTERVAL, stage: Stage::Advancing, diagnosis: None }
    }
}

impl<S: System> World<S> {
    /// Returns true if virtual time has stood still for so many steps that the run would not end.
    #[cold]
    pub(crate) fn detect_livelock(&mut self) -> bool {
        let (now, steps) = (self.environment.now, self.environment.steps);
        // Time has advanced since the last check, so detection starts over.
        if self.livelock.time != now {
            self.stop_livelock_sampling();
            self.livelock = LivelockDetector {
                time: now,
                next_check: steps.saturating_add(CHECK_INTERVAL),
                ..LivelockDetector::default()
            };
            return false;
        }
        let (stage, extra_steps) = match self.livelock.stage {
            Stage::Advancing => (Stage::Draining, self.backlog_step_budget()),
            Stage::Draining => {
                // The run may have no trace. Enable one briefly, to report which event repeats.
                let trace = &mut self.environment.trace;
                (Stage::Sampling(trace.set_retention(Keep::All), trace.records().len()), SAMPLE_STEPS)
            }
            Stage::Sampling(_, before) => {
                let summary = describe_most_frequent(&self.environment.trace.records()[before..]);
                let message = format!(
                    "livelock: virtual time stayed at {} for more than {CHECK_INTERVAL} steps",
                    format_duration(now)
                );
                self.livelock.diagnosis = Some(message + &summary);
                return true;
            }
        };
        (self.livelock.stage, self.livelock.next_check) = (stage, steps.saturating_add(extra_steps));
        false
    }

    /// How many steps the current backlog may legitimately take.
    fn backlog_step_budget(&self) -> u32 {
        let waiting = self.backlog().saturating_add(self.environment.messages.in_use() as u64);
        // One request and one reply per node, for each item of the backlog.
        waiting.saturating_mul(2 * u64::from(self.plan.nodes)).try_into().unwrap_or(u32::MAX)
    }

    /// Stops the extra tracing and restores the setting of the trace.
    pub(crate) fn stop_livelock_sampling(&mut self) {
        if let Stage::Sampling(retention, _) = std::mem::replace(&mut self.livelock.stage, Stage::Advancing) {
            self.environment.trace.set_retention(retention);
        }
    }
}

/// Describes the event that most of the steps in `records` handle.
fn describe_most_frequent(records: &[Record]) -> String {
    let mut counts: BTreeMap<String, u32> = BTreeMap::new();
    records
        .iter()
        .filter_map(describe_step)
        .for_each(|description| *counts.entry(description).or_default() += 1);
    let total: u32 = counts.values().sum();
    let most_frequent = counts.into_iter().max_by_key(|(_, count)| *count);
    most_frequent.map_or_else(String::new, |(description, count)| {
        format!("; in {count} of the last {total} steps, {description}")
    })
}

/// The event that a node handles, if the record is the first of a step.
fn describe_step(record: &Record) -> Option<String> {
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
