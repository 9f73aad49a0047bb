//! The active `straggle` faults, and the message kinds that they can target.

use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{Endpoint, Interference, MessageFilter};

/// An active `straggle` fault: it delays the first matching message on a link and drops the rest.
#[derive(Debug)]
pub(crate) struct Straggler {
    pub id: u32,
    selector: MessageFilter,
    delay: Nanos,
    isolate: Option<Endpoint>,
    /// The bit of the node whose other traffic is dropped; 0 until a message has been delayed.
    isolated: u64,
    /// For each sender, a bitmask of the receivers to which a message has been delayed.
    delayed: [u64; NodeId::MAX],
}

impl Straggler {
    pub(crate) fn new(id: u32, selector: MessageFilter, delay: Nanos, isolate: Option<Endpoint>) -> Self {
        Self { id, selector, delay, isolate, isolated: 0, delayed: [0; NodeId::MAX] }
    }

    /// Returns true if it now drops a kind of message that the link carries. Votes count only with `include_votes`.
    pub(crate) fn severs(&self, from: NodeId, to: NodeId, include_votes: bool) -> bool {
        let is_vote = matches!(self.selector.kind, Some(Kind::RequestVote | Kind::RequestVoteReply));
        self.isolated & (from.bit() | to.bit()) != 0
            || (include_votes || !is_vote) && self.delayed[from.slot()] & to.bit() != 0
    }

    /// What happens to a message that is sent; `None` if it is unaffected.
    pub(crate) fn intercept(&mut self, from: NodeId, to: NodeId, info: &MessageInfo) -> Option<Interference> {
        if !self.selector.matches(from, to, info) {
            return (self.isolated & (from.bit() | to.bit()) != 0).then_some(Interference::Drop);
        }
        // The first match picks the node to isolate. From then on, only its messages match.
        if self.isolate == Some(Endpoint::Sender) {
            (self.isolated, self.selector.from) = (from.bit(), from.bit());
        } else if self.isolate == Some(Endpoint::Receiver) {
            (self.isolated, self.selector.to) = (to.bit(), to.bit());
        }
        let is_retry = self.delayed[from.slot()] & to.bit() != 0;
        self.delayed[from.slot()] |= to.bit();
        // Retransmissions are dropped, or they would overtake the delayed message and hide its effect.
        Some(if is_retry { Interference::Drop } else { Interference::Delay(self.delay) })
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
    fn straggler_delays_first_message_per_link_and_drops_the_rest() {
        let (vote, other) = (Kind::RequestVote, Kind::Other);
        let (late, lost) = (Some(Interference::Delay(7)), Some(Interference::Drop));
        let selector =
            MessageFilter { kind: Some(vote), from: u64::MAX, to: u64::MAX, term: None, nth: None };
        let mut faults = [None, Some(Endpoint::Sender), Some(Endpoint::Receiver)]
            .map(|isolate| Straggler::new(1, selector, 7, isolate));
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
            let effects = faults.each_mut().map(|fault| fault.intercept(NodeId(from), NodeId(to), &info));
            assert_eq!(effects, expected, "{kind:?} from {from} to {to}");
        }
        let severed = |from, to, include_votes| {
            faults.each_ref().map(|fault| fault.severs(NodeId(from), NodeId(to), include_votes))
        };
        assert_eq!(severed(0, 2, true), [true, true, false]);
        assert_eq!(severed(0, 2, false), [false, true, false]);
    }
}
