//! Applies the user's edits (injected faults and client requests) to a run, using the debugger.

mod message;
mod node;

use serde::Deserialize;
use whitewater_campaign::debug::Debugger;
use whitewater_campaign::debug::command::{Command, GotoTarget};

/// Links contain edits in this form, so existing fields and actions must keep their names and meanings.
#[derive(Deserialize)]
#[serde(untagged, expecting = "a change to the run is incomplete, or is from a newer playground")]
pub(crate) enum Edit {
    Node(node::NodeEdit),
    Message(message::MessageEdit),
}

impl Edit {
    /// Changes the debugger's run, and leaves the cursor at the change.
    pub(crate) fn apply(&self, debugger: &mut Debugger) -> Result<(), String> {
        match self {
            Self::Node(edit) => edit.apply(debugger),
            Self::Message(edit) => edit.apply(debugger),
        }
    }
}

fn move_to_stop(debugger: &mut Debugger, stop_index: usize) {
    debugger.dispatch(&Command::Go(GotoTarget::Start));
    debugger.dispatch(&Command::Step(stop_index));
}

/// Moves to the first stop at which the trace has at least `record_count` records.
fn move_past_records(debugger: &mut Debugger, record_count: usize) {
    let stop_index = debugger.stop_table().stops.partition_point(|stop| stop.noted < record_count);
    move_to_stop(debugger, stop_index);
}

fn millis_to_nanos(millis: u32) -> u64 {
    u64::from(millis) * 1_000_000
}
