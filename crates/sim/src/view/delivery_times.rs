//! Records when each node last handled each class of message from each peer during the recovery
//! phase. The liveness check uses these times to diagnose stalls.

use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::text::nodes_in_mask;

/// The purpose of a message, at the granularity that the liveness check needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MessageClass {
    AppendWithEntries,
    Snapshot,
    Heartbeat,
    AppendAccepted,
    AppendRejected,
    VoteRequest,
    VoteGrant,
    VoteRefusal,
    PreVoteRequest,
    PreVoteGrant,
    PreVoteRefusal,
    Other,
}

impl MessageClass {
    const CLASS_COUNT: usize = Self::Other as usize + 1;

    /// The message classes that an active leader sends. `Other` is included because a system may
    /// replicate or send heartbeats with custom message types.
    pub(crate) const SENT_BY_LEADER: [Self; 4] =
        [Self::AppendWithEntries, Self::Snapshot, Self::Heartbeat, Self::Other];

    fn classify(message: &MessageInfo) -> Self {
        // If the system does not report whether a reply is a rejection, treat the reply as a success.
        let classify_reply = |if_accepted, if_rejected| {
            if message.granted == Some(false) { if_rejected } else { if_accepted }
        };
        match message.kind {
            Kind::AppendEntries if message.entries > 0 => Self::AppendWithEntries,
            Kind::AppendEntries => Self::Heartbeat,
            Kind::InstallSnapshot => Self::Snapshot,
            Kind::AppendEntriesReply => classify_reply(Self::AppendAccepted, Self::AppendRejected),
            Kind::RequestVote => Self::VoteRequest,
            Kind::RequestVoteReply => classify_reply(Self::VoteGrant, Self::VoteRefusal),
            Kind::Other | Kind::Named(_) => match message.kind.standard_name() {
                "Heartbeat" => Self::Heartbeat,
                "HeartbeatReply" => Self::AppendAccepted,
                "PreVote" => Self::PreVoteRequest,
                "PreVoteReply" => classify_reply(Self::PreVoteGrant, Self::PreVoteRefusal),
                _ => Self::Other,
            },
        }
    }
}

/// The last delivery time of each message class on each link. Empty before the recovery phase.
#[derive(Debug, Default)]
pub(crate) struct DeliveryTimes {
    node_count: usize,
    /// One row of delivery times per directed link. A time of 0 means never, which is unambiguous
    /// because the recovery phase begins after time 0.
    times_by_link: Vec<[Nanos; MessageClass::CLASS_COUNT]>,
}

impl DeliveryTimes {
    pub(crate) fn new_enabled(node_count: u8) -> Self {
        let node_count = usize::from(node_count);
        Self { node_count, times_by_link: vec![[0; MessageClass::CLASS_COUNT]; node_count * node_count] }
    }

    #[inline(always)]
    pub(crate) fn record_if_enabled(&mut self, from: NodeId, to: NodeId, message: &MessageInfo, now: Nanos) {
        if !self.times_by_link.is_empty() {
            self.record(from, to, message, now);
        }
    }

    #[inline(never)]
    fn record(&mut self, from: NodeId, to: NodeId, message: &MessageInfo, now: Nanos) {
        self.times_by_link[from.slot() * self.node_count + to.slot()]
            [MessageClass::classify(message) as usize] = now;
    }

    /// When `to` last handled any message from `from`.
    pub(crate) fn last_delivery_time(&self, from: NodeId, to: NodeId) -> Option<Nanos> {
        let times = self.times_by_link.get(from.slot() * self.node_count + to.slot())?;
        times.iter().copied().max().filter(|time| *time > 0)
    }

    /// Returns true if, after `time`, any node in the bitmask `receivers` has handled a message in one of
    /// `classes` from any node in the bitmask `senders`.
    pub(crate) fn any_delivered_after(
        &self,
        time: Nanos,
        senders: u64,
        receivers: u64,
        classes: &[MessageClass],
    ) -> bool {
        let link_indexes = nodes_in_mask(senders).flat_map(|from| {
            nodes_in_mask(receivers).map(move |to| from.slot() * self.node_count + to.slot())
        });
        link_indexes
            .filter_map(|link_index| self.times_by_link.get(link_index))
            .any(|times| classes.iter().any(|class| times[*class as usize] > time))
    }
}
