//! When each node last handled each class of message from each peer, during the recovery phase.

use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::text::nodes_in_mask;

/// The purpose of a message, at the granularity that the liveness check needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MessageClass {
    Entries,
    Snapshot,
    Heartbeat,
    Acceptance,
    Rejection,
    VoteRequest,
    VoteGrant,
    VoteRefusal,
    PreVoteRequest,
    PreVoteGrant,
    PreVoteRefusal,
    Other,
}

impl MessageClass {
    const COUNT: usize = Self::Other as usize + 1;

    /// What an active leader sends. A system may have its own kinds of message for that.
    pub(super) const SENT_BY_LEADER: [Self; 4] =
        [Self::Entries, Self::Snapshot, Self::Heartbeat, Self::Other];

    fn classify(message: &MessageInfo) -> Self {
        // A reply whose outcome the system does not report counts as positive.
        let reply = |grant, refusal| if message.granted == Some(false) { refusal } else { grant };
        match message.kind {
            Kind::AppendEntries if message.entries > 0 => Self::Entries,
            Kind::AppendEntries => Self::Heartbeat,
            Kind::InstallSnapshot => Self::Snapshot,
            Kind::AppendEntriesReply => reply(Self::Acceptance, Self::Rejection),
            Kind::RequestVote => Self::VoteRequest,
            Kind::RequestVoteReply => reply(Self::VoteGrant, Self::VoteRefusal),
            Kind::Other | Kind::Named(_) => match message.kind.standard_name() {
                "Heartbeat" => Self::Heartbeat,
                "HeartbeatReply" => Self::Acceptance,
                "PreVote" => Self::PreVoteRequest,
                "PreVoteReply" => reply(Self::PreVoteGrant, Self::PreVoteRefusal),
                _ => Self::Other,
            },
        }
    }
}

/// The last delivery time of each message class on each link. Empty before the recovery phase.
#[derive(Debug, Default)]
pub(crate) struct DeliveryTimes {
    nodes: usize,
    /// One row per link. 0 means never, since the recovery phase begins after time 0.
    links: Vec<[Nanos; MessageClass::COUNT]>,
}

impl DeliveryTimes {
    pub(crate) fn recording(nodes: u8) -> Self {
        let nodes = usize::from(nodes);
        Self { nodes, links: vec![[0; MessageClass::COUNT]; nodes * nodes] }
    }

    #[inline(always)]
    pub(crate) fn record_if_enabled(&mut self, from: NodeId, to: NodeId, message: &MessageInfo, now: Nanos) {
        if !self.links.is_empty() {
            self.record(from, to, message, now);
        }
    }

    #[inline(never)]
    fn record(&mut self, from: NodeId, to: NodeId, message: &MessageInfo, now: Nanos) {
        self.links[from.slot() * self.nodes + to.slot()][MessageClass::classify(message) as usize] = now;
    }

    /// When `to` last handled any message from `from`.
    pub(super) fn last_delivery(&self, from: NodeId, to: NodeId) -> Option<Nanos> {
        let times = self.links.get(from.slot() * self.nodes + to.slot())?;
        times.iter().copied().max().filter(|time| *time > 0)
    }

    /// Returns true if a node of the set `to` has handled one of `classes` from the set `from` after `time`.
    pub(super) fn any_after(&self, time: Nanos, from: u64, to: u64, classes: &[MessageClass]) -> bool {
        let links = nodes_in_mask(from)
            .flat_map(|from| nodes_in_mask(to).map(move |to| from.slot() * self.nodes + to.slot()));
        links
            .filter_map(|link| self.links.get(link))
            .any(|times| classes.iter().any(|class| times[*class as usize] > time))
    }
}
