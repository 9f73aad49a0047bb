//! The `straggle` faults in force, and the kinds of messages that they can choose from.

use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{Endpoint, Interference, MessagePick};

/// One `straggle` in force.
#[derive(Debug)]
pub(crate) struct Straggler {
    pub id: u32,
    pick: MessagePick,
    takes: Nanos,
    isolate: Option<Endpoint>,
    /// The node that loses its other traffic, as a bit; 0 before the first late message.
    isolated: u64,
    /// For each sender, the receivers to which a late message was sent.
    delayed: [u64; NodeId::MAX],
}

impl Straggler {
    pub(crate) fn new(id: u32, pick: MessagePick, takes: Nanos, isolate: Option<Endpoint>) -> Self {
        Self { id, pick, takes, isolate, isolated: 0, delayed: [0; NodeId::MAX] }
    }

    /// Returns true if it now drops a kind of message that the link carries. Votes count only with `votes`.
    pub(crate) fn severs(&self, from: NodeId, to: NodeId, votes: bool) -> bool {
        let is_vote = matches!(self.pick.kind, Some(Kind::RequestVote | Kind::RequestVoteReply));
        self.isolated & (from.bit() | to.bit()) != 0
            || (votes || !is_vote) && self.delayed[from.slot()] & to.bit() != 0
    }

    /// What happens to a message that is sent; `None` if it is unaffected.
    pub(crate) fn judge(&mut self, from: NodeId, to: NodeId, info: &MessageInfo) -> Option<Interference> {
        if !self.pick.matches(from, to, info) {
            return (self.isolated & (from.bit() | to.bit()) != 0).then_some(Interference::Drop);
        }
        if self.isolate == Some(Endpoint::Sender) {
            (self.isolated, self.pick.from) = (from.bit(), from.bit());
        } else if self.isolate == Some(Endpoint::Receiver) {
            (self.isolated, self.pick.to) = (to.bit(), to.bit());
        }
        let is_retry = self.delayed[from.slot()] & to.bit() != 0;
        self.delayed[from.slot()] |= to.bit();
        Some(if is_retry { Interference::Drop } else { Interference::Delay(self.takes) })
    }
}

/// The state of `straggle` in a run.
#[derive(Debug, Default)]
pub(crate) struct Stragglers {
    /// Whether the plan has such an action. Other runs do not pay for recording kinds.
    pub enabled: bool,
    /// The kinds sent so far, in order of first use. The ordering of `Kind` can differ between processes.
    pub kinds: Vec<Kind>,
    pub active: Vec<Straggler>,
}

impl Stragglers {
    pub(crate) fn reset(&mut self) {
        self.enabled = false;
        self.kinds.clear();
        self.active.clear();
    }

    pub(crate) fn record(&mut self, kind: Kind) {
        if self.enabled && !self.kinds.contains(&kind) {
            self.kinds.push(kind);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_message_on_a_link_is_late_and_the_rest_are_lost() {
        let (vote, other) = (Kind::RequestVote, Kind::Other);
        let (late, lost) = (Some(Interference::Delay(7)), Some(Interference::Drop));
        let pick = MessagePick { kind: Some(vote), from: u64::MAX, to: u64::MAX, term: None, nth: None };
        let mut faults = [None, Some(Endpoint::Sender), Some(Endpoint::Receiver)]
            .map(|isolate| Straggler::new(1, pick, 7, isolate));
        for (from, to, kind, expected) in [
            (0, 1, other, [None, None, None]),
            (0, 1, vote, [late, late, late]),
            (0, 1, vote, [lost, lost, lost]),
            (0, 2, vote, [late, late, None]),
            (2, 1, vote, [late, None, late]),
            (2, 0, other, [None, lost, None]),
            (1, 2, other, [None, None, lost]),
        ] {
            let info = MessageInfo { kind, ..MessageInfo::default() };
            let judged = faults.each_mut().map(|fault| fault.judge(NodeId(from), NodeId(to), &info));
            assert_eq!(judged, expected, "{kind:?} from {from} to {to}");
        }
        let severed =
            |from, to, votes| faults.each_ref().map(|one| one.severs(NodeId(from), NodeId(to), votes));
        assert_eq!(severed(0, 2, true), [true, true, false]);
        assert_eq!(severed(0, 2, false), [false, true, false]);
    }
}
