//! The user's edits to a run, applied through the debugger.

use serde::Deserialize;
use whitewater_campaign::debug::command::{Command, GotoTarget};
use whitewater_campaign::debug::{Debugger, Response};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{
    Action, AdminRequest, Direction, Interference, MessageFilter, ScriptedRequest, Target, TimelineEntry,
};

#[derive(Deserialize)]
pub(crate) struct Edit {
    /// The number of trace records before the change.
    after: usize,
    action: EditKind,
    node: u8,
    /// The other end of a link.
    peer: u8,
    /// How long a fault lasts; 0 for the rest of the run.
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
}

impl Edit {
    /// Applies the edit, and leaves the debugger at that point of the run.
    pub(crate) fn apply(&self, debugger: &mut Debugger) -> Result<(), String> {
        // Each request gets its own client, so that it does not wait for an earlier request.
        let client_of =
            |entry: &TimelineEntry| if let Action::Ask(_, client_of, _) = entry.act { client_of } else { 0 };
        let last_client = debugger.plan().timeline.iter().map(client_of).max().unwrap_or(0);
        let action = self.to_action(debugger.plan().nodes, last_client.saturating_add(1))?;
        let duration =
            Some(u64::from(self.lasts_ms) * 1_000_000).filter(|duration| *duration > 0 && action.can_end());
        let moment = debugger.stop_index().moments.partition_point(|moment| moment.noted < self.after);
        debugger.dispatch(&Command::Go(GotoTarget::Start));
        debugger.dispatch(&Command::Step(moment));
        let at_end = debugger.cursor() == debugger.stop_index().last();
        match debugger.dispatch(&Command::Act(action, duration)) {
            Response::Cannot(_) if !at_end && matches!(self.action, EditKind::Transfer) => {
                Err("That has no effect at this step: there is no leader, or fault injection has ended.".to_owned())
            }
            Response::Cannot(_) if at_end => Err("The run ends here. Step back, and try again.".to_owned()),
            Response::Cannot(_) => Err("That has no effect at this step: the node is already in that state, or fault injection has ended.".to_owned()),
            _ => Ok(()),
        }
    }

    fn to_action(&self, nodes: u8, client: u32) -> Result<Action, String> {
        if self.node.max(self.peer) >= nodes {
            return Err(format!("The cluster has only {nodes} nodes."));
        }
        let (node, link_ends) =
            (Target::Nodes(NodeId(self.node).bit()), NodeId(self.node).bit() | NodeId(self.peer).bit());
        Ok(match self.action {
            EditKind::Crash => Action::Crash(node),
            EditKind::Restart => Action::Restart(node),
            EditKind::Isolate => Action::Isolate(node, Direction::Both),
            EditKind::Cut if self.node == self.peer => {
                return Err("Choose two different nodes for a link.".to_owned());
            }
            EditKind::Cut => Action::Intercept(
                MessageFilter { kind: None, from: link_ends, to: link_ends, term: None, nth: None },
                Interference::Drop,
            ),
            EditKind::Write => Action::Ask(node, client, ScriptedRequest::Put(0)),
            EditKind::Read => Action::Ask(node, client, ScriptedRequest::Get(0)),
            EditKind::Transfer => Action::Administer(Target::Leader, AdminRequest::Transfer(node)),
        })
    }
}
