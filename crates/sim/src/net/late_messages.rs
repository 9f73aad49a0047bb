//! Late-message faults (the scenario action `straggle`), which delay one message and drop its
//! retransmissions. Also tracks the message kinds that such a fault can target.

use crate::net::tally::Tally;
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{Endpoint, Interference, MessageFilter};

/// An active late-message fault (`straggle`), which delays the first matching message on each link
/// and drops later matches.
#[derive(Debug)]
pub(crate) struct LateMessageFault {
    pub id: u32,
    pub tally: Tally,
    filter: MessageFilter,
    delay: Nanos,
    endpoint_to_isolate: Option<Endpoint>,
    /// Bitmask of the one node whose non-matching messages are all dropped. 0 if the fault isolates no
    /// node or has not delayed a message yet.
    isolated_node_mask: u64,
    /// For each sender, a bitmask of the receivers to which a message has been delayed.
    delayed_links: [u64; NodeId::MAX],
}

impl LateMessageFault {
    pub(crate) fn new(
        id: u32,
        filter: MessageFilter,
        delay: Nanos,
        endpoint_to_isolate: Option<Endpoint>,
    ) -> Self {
        Self {
            id,
            filter,
            delay,
            endpoint_to_isolate,
            isolated_node_mask: 0,
            tally: Tally::default(),
            delayed_links: [0; NodeId::MAX],
        }
    }

    /// Returns true if this fault currently drops a kind of message that is sent on the link. Dropped
    /// vote messages count only if `include_votes` is set.
    pub(crate) fn makes_link_unusable(&self, from: NodeId, to: NodeId, include_votes: bool) -> bool {
        let is_vote = matches!(self.filter.kind, Some(Kind::RequestVote | Kind::RequestVoteReply));
        self.isolated_node_mask & (from.bit() | to.bit()) != 0
            || (include_votes || !is_vote) && self.delayed_links[from.slot()] & to.bit() != 0
    }

    /// Returns true if this fault delays the message, or drops it as a retransmission.
    pub(crate) fn selects(&self, from: NodeId, to: NodeId, info: &MessageInfo) -> bool {
        self.filter.matches(from, to, info)
    }

    /// Returns how this fault affects an outgoing message, or `None` if the message is unaffected.
    pub(crate) fn intercept(&mut self, from: NodeId, to: NodeId, info: &MessageInfo) -> Option<Interference> {
        if !self.tally.count(&self.filter, from, to, info) {
            return (self.isolated_node_mask & (from.bit() | to.bit()) != 0).then_some(Interference::Drop);
        }
        // The first matching message decides which node is isolated. Narrow the filter, so that only that
        // node's messages match afterwards.
        if self.endpoint_to_isolate == Some(Endpoint::Sender) {
            (self.isolated_node_mask, self.filter.from) = (from.bit(), from.bit());
        } else if self.endpoint_to_isolate == Some(Endpoint::Receiver) {
            (self.isolated_node_mask, self.filter.to) = (to.bit(), to.bit());
        }
        self.tally.affected += 1;
        let is_retransmission = self.delayed_links[from.slot()] & to.bit() != 0;
        self.delayed_links[from.slot()] |= to.bit();
        // Retransmissions are dropped, or they would overtake the delayed message and hide its effect.
        Some(if is_retransmission { Interference::Drop } else { Interference::Delay(self.delay) })
    }
}

/// The state of all late-message faults (`straggle` actions) in a run.
#[derive(Debug, Default)]
pub(crate) struct LateMessageFaults {
    /// Whether the plan contains a `straggle` action. If not, the kinds of sent messages are not
    /// recorded, to save time.
    pub records_sent_kinds: bool,
    /// The message kinds sent so far, in order of first use. Not sorted, because the `Ord` of `Kind`
    /// can differ between processes.
    pub sent_kinds: Vec<Kind>,
    pub active_faults: Vec<LateMessageFault>,
}

impl LateMessageFaults {
    pub(crate) fn reset(&mut self) {
        self.records_sent_kinds = false;
        self.sent_kinds.clear();
        self.active_faults.clear();
    }

    pub(crate) fn record_sent_kind(&mut self, kind: Kind) {
        if self.records_sent_kinds && !self.sent_kinds.contains(&kind) {
            self.sent_kinds.push(kind);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_message_fault_delays_first_message_per_link_and_drops_later_ones() {
        let (vote_kind, other_kind) = (Kind::RequestVote, Kind::Other);
        let (delay_effect, drop_effect) = (Some(Interference::Delay(7)), Some(Interference::Drop));
        let filter =
            MessageFilter { kind: Some(vote_kind), from: u64::MAX, to: u64::MAX, term: None, nth: None };
        let mut faults = [None, Some(Endpoint::Sender), Some(Endpoint::Receiver)]
            .map(|endpoint_to_isolate| LateMessageFault::new(1, filter, 7, endpoint_to_isolate));
        for (from, to, kind, expected) in [
            (0, 1, other_kind, [None, None, None]),
            (0, 1, vote_kind, [delay_effect, delay_effect, delay_effect]),
            (0, 1, vote_kind, [drop_effect, drop_effect, drop_effect]),
            (0, 2, vote_kind, [delay_effect, delay_effect, None]),
            (2, 1, vote_kind, [delay_effect, None, delay_effect]),
            (2, 0, other_kind, [None, drop_effect, None]),
            (1, 2, other_kind, [None, None, drop_effect]),
        ] {
            let info = MessageInfo { kind, ..MessageInfo::default() };
            let effects = faults.each_mut().map(|fault| fault.intercept(NodeId(from), NodeId(to), &info));
            assert_eq!(effects, expected, "{kind:?} from {from} to {to}");
        }
        let is_link_unusable = |from, to, include_votes| {
            faults.each_ref().map(|fault| fault.makes_link_unusable(NodeId(from), NodeId(to), include_votes))
        };
        assert_eq!(is_link_unusable(0, 2, true), [true, true, false]);
        assert_eq!(is_link_unusable(0, 2, false), [false, true, false]);
    }
}
