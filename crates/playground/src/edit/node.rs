//! Injects a fault at a node, or sends it a request, after a step of the run.

use super::{millis_to_nanos, move_past_records};
use serde::Deserialize;
use whitewater_campaign::debug::command::Command;
use whitewater_campaign::debug::{Debugger, Response};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{
    Action, AdminRequest, Direction, Interference, MessageFilter, ScriptedRequest, Target, TimelineEntry,
};

#[derive(Deserialize)]
pub(crate) struct NodeEdit {
    /// Where the edit applies: the number of trace records that precede it.
    after: usize,
    action: EditKind,
    node: u8,
    /// The node at the other end of the network link, for `EditKind::Cut`.
    peer: u8,
    /// How long the injected fault lasts, in simulated milliseconds. 0 means until the end of the run.
    lasts_ms: u32,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum EditKind {
    Crash,
    Restart,
    Isolate,
    Cut,
    Write,
    Read,
    Transfer,
    Timeout,
    /// Ends every partition, not only those of the node.
    Heal,
}

impl NodeEdit {
    /// Moves the debugger to the trace position `after`, and injects the fault or client request there.
    pub(super) fn apply(&self, debugger: &mut Debugger) -> Result<(), String> {
        // Each request gets its own client, so that it does not wait for an earlier request.
        let client_id_of = |timeline_entry: &TimelineEntry| {
            if let Action::Ask(_, client_id, _) = timeline_entry.action { client_id } else { 0 }
        };
        let max_client_id = debugger.plan().timeline.iter().map(client_id_of).max().unwrap_or(0);
        let action = self.to_action(debugger.plan().nodes, max_client_id.saturating_add(1))?;
        let duration =
            Some(millis_to_nanos(self.lasts_ms)).filter(|duration| *duration > 0 && action.can_end());
        move_past_records(debugger, self.after);
        let is_at_run_end = debugger.cursor() == debugger.stop_table().last();
        let reason = match (debugger.dispatch(&Command::Act(action, duration)), self.action) {
            (Response::Cannot(_), _) if is_at_run_end => {
                return Err("The run ends here. Step back, and try again.".to_owned());
            }
            (Response::Cannot(_), EditKind::Transfer) => "there is no leader",
            (Response::Cannot(_), EditKind::Timeout) => "the node's election timer is not running",
            (Response::Cannot(_), EditKind::Heal) => "there is no partition",
            (Response::Cannot(_), _) => "the node is already in that state",
            _ => return Ok(()),
        };
        Err(format!("That has no effect at this step: {reason}, or fault injection has ended."))
    }

    fn to_action(&self, node_count: u8, client_id: u32) -> Result<Action, String> {
        if self.node.max(self.peer) >= node_count {
            return Err(format!("The cluster has only {node_count} nodes."));
        }
        let (target, link_endpoints_mask) =
            (Target::Nodes(NodeId(self.node).bit()), NodeId(self.node).bit() | NodeId(self.peer).bit());
        Ok(match self.action {
            EditKind::Crash => Action::Crash(target),
            EditKind::Restart => Action::Restart(target),
            EditKind::Isolate => Action::Isolate(target, Direction::Both),
            EditKind::Cut if self.node == self.peer => {
                return Err("Choose two different nodes for a link.".to_owned());
            }
            EditKind::Cut => Action::Intercept(
                MessageFilter {
                    kind: None,
                    from: link_endpoints_mask,
                    to: link_endpoints_mask,
                    term: None,
                    nth: None,
                }
                .into(),
                Interference::Drop,
            ),
            EditKind::Write => Action::Ask(target, client_id, ScriptedRequest::Put(0)),
            EditKind::Read => Action::Ask(target, client_id, ScriptedRequest::Get(0)),
            EditKind::Transfer => Action::Administer(Target::Leader, AdminRequest::Transfer(target)),
            EditKind::Timeout => Action::Timeout(target),
            EditKind::Heal => Action::Heal,
        })
    }
}
