//! The visitor's changes to a run, which the debugger makes.

use serde::Deserialize;
use whitewater_campaign::debug::command::{Command, Goal};
use whitewater_campaign::debug::{Answer, Debugger};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Act, Ask, Direction, Interference, MessagePick, Order, Target, TimelineAct};

#[derive(Deserialize)]
pub(crate) struct Edit {
    /// The number of trace records before the change.
    after: usize,
    action: Action,
    node: u8,
    /// The other end of a link.
    peer: u8,
    /// How long a fault lasts; 0 for the rest of the run.
    lasts_ms: u32,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Crash,
    Restart,
    Isolate,
    Cut,
    Write,
    Read,
    Transfer,
}

impl Edit {
    /// Makes the change. The debugger is then at the moment of the change.
    pub(crate) fn apply(&self, debugger: &mut Debugger) -> Result<(), String> {
        // Each request gets a client of its own, so that it waits for no other.
        let client = |entry: &TimelineAct| if let Act::Ask(_, client, _) = entry.act { client } else { 0 };
        let last_client = debugger.plan().timeline.iter().map(client).max().unwrap_or(0);
        let act = self.act(debugger.plan().nodes, last_client.saturating_add(1))?;
        let lasts = Some(u64::from(self.lasts_ms) * 1_000_000).filter(|lasts| *lasts > 0 && act.can_end());
        let moment = debugger.recording().moments.partition_point(|moment| moment.noted < self.after);
        debugger.obey(&Command::Go(Goal::Start));
        debugger.obey(&Command::Step(moment));
        let is_over = debugger.cursor() == debugger.recording().last();
        match debugger.obey(&Command::Act(act, lasts)) {
            Answer::Cannot(_) if !is_over && matches!(self.action, Action::Transfer) => {
                Err("That has no effect at this step: there is no leader, or fault injection has ended.".to_owned())
            }
            Answer::Cannot(_) if is_over => Err("The run ends here. Step back, and try again.".to_owned()),
            Answer::Cannot(_) => Err("That has no effect at this step: the node is already in that state, or fault injection has ended.".to_owned()),
            _ => Ok(()),
        }
    }

    fn act(&self, nodes: u8, client: u32) -> Result<Act, String> {
        if self.node.max(self.peer) >= nodes {
            return Err(format!("The cluster has only {nodes} nodes."));
        }
        let (node, both) =
            (Target::Nodes(NodeId(self.node).bit()), NodeId(self.node).bit() | NodeId(self.peer).bit());
        Ok(match self.action {
            Action::Crash => Act::Crash(node),
            Action::Restart => Act::Restart(node),
            Action::Isolate => Act::Isolate(node, Direction::Both),
            Action::Cut if self.node == self.peer => {
                return Err("Choose two different nodes for a link.".to_owned());
            }
            Action::Cut => Act::Intercept(
                MessagePick { kind: None, from: both, to: both, term: None, nth: None },
                Interference::Drop,
            ),
            Action::Write => Act::Ask(node, client, Ask::Put(0)),
            Action::Read => Act::Ask(node, client, Ask::Get(0)),
            Action::Transfer => Act::Administer(Target::Leader, Order::Transfer(node)),
        })
    }
}
