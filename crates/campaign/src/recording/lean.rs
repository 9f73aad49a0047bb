//! Recordings without redundant data. The commands use these, so that their memory is linear in the length of a run.

use crate::recording::recorder::OptionalDetail;
use crate::recording::{Footprint, Recording, record_then_add_detail};
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::Record;
use whitewater_sim::verdict::Verdict;

/// What a lean recording holds at least. Each level includes the previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordedDetail {
    /// The trace, and the states and Raft logs of the nodes.
    States,
    /// The nodes' diagnostic log output.
    NodeLog,
    /// The full contents of messages and writes.
    Contents,
}

/// Like [`record_until`](super::record_until), with two differences:
///
/// - Only the recording has the trace. That of the verdict is empty.
/// - Entries that were compacted long before a crash stay in the history of the in-memory log while the node is
///   down. Recording them again at each restart would take quadratic memory.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn record_lean(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
    last_step: u32,
    detail: RecordedDetail,
) -> Result<(Verdict, Recording), Unsupported> {
    let detail_level = OptionalDetail {
        include_node_log: detail >= RecordedDetail::NodeLog,
        include_record_contents: detail >= RecordedDetail::Contents,
        ..OptionalDetail::default()
    };
    record_then_add_detail(runner, plan, settings, last_step, detail_level, Footprint::Lean)
}

/// Frees the log positions, timers, inbox lengths and clock readings of a recording, which only explanations use.
pub(crate) fn discard_explanation_data(recording: &mut Recording) {
    recording.log_positions = Vec::new();
    recording.stated_indexes = Vec::new();
    recording.timer_changes.fill_with(Vec::new);
    recording.inbox_length_changes.fill_with(Vec::new);
    recording.leader_clock_readings.fill_with(Vec::new);
}

impl Recording {
    pub(crate) fn into_records(self) -> Vec<Record> {
        self.trace.into_records()
    }
}
