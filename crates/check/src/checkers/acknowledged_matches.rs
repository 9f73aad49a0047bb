//! A leader's matchIndex for a peer rests on what that peer has told it in this term (figure 2).
//!
//! A matchIndex that survives from an earlier term is usually still right, and rarely does harm. So it is reported
//! at once, if the leader has not heard from the peer. Otherwise any message may have carried the peer's log
//! position, so an unacknowledged matchIndex is reported only if it is also wrong.

use crate::observe::{Kind, MessageInfo};
use crate::state::logs::TrackedLog;
use crate::state::observations::ObservedNodes;
use crate::types::{Index, NodeId, Term};

/// What one node has heard from one peer in the last term in which it heard from it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct PeerAcknowledgement {
    term: Term,
    /// The highest index that the peer may have acknowledged.
    index: Index,
}

impl PeerAcknowledgement {
    /// Records a message that the node handles in `term`.
    #[inline]
    pub(crate) fn record(&mut self, info: &MessageInfo, term: Term) {
        let index = match (info.acknowledged, info.kind) {
            (Some(index @ 1..), _) => index,
            (_, Kind::RequestVote | Kind::RequestVoteReply) => 0,
            (_, Kind::AppendEntriesReply) if info.granted == Some(false) => 0,
            // The message may acknowledge entries without exposing which.
            _ => Index::MAX,
        };
        let term = term.max(info.term);
        *self = Self {
            term: term.max(self.term),
            index: if term > self.term { index } else { index.max(self.index) },
        };
    }

    /// Returns true if the leader of `term` may have this matchIndex for `peer`.
    #[inline]
    pub(crate) fn supports(
        self,
        term: Term,
        index: Index,
        (leader, peer): (NodeId, NodeId),
        (nodes, logs): (&ObservedNodes, &[TrackedLog]),
    ) -> bool {
        let may_be_right = || {
            let (leader_hash, peer_log) = (logs[leader.slot()].in_memory.hash_at(index), &logs[peer.slot()]);
            // A peer that has since crashed or followed a later leader may have had the entry.
            nodes.running_mask & peer.bit() == 0
                || nodes.last_observed[peer.slot()].state.term > term
                || [peer_log.in_memory.hash_at(index), peer_log.durable_hash_at(index)].contains(&leader_hash)
        };
        leader == peer || self.term >= term && (index <= self.index || may_be_right())
    }
}
