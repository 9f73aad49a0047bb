//! Which kinds of message each node has handled from each other node during the settle phase, and when.

use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::text::nodes_of;

/// What a message does, as far as the liveness check needs to know.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Topic {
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

impl Topic {
    const COUNT: usize = Self::Other as usize + 1;

    /// What an active leader sends. A system may have its own kinds of message for that.
    pub(super) const OF_LEADER: [Self; 4] = [Self::Entries, Self::Snapshot, Self::Heartbeat, Self::Other];

    fn of(message: &MessageInfo) -> Self {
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

/// The last time of each topic on each link. Empty before the settle phase.
#[derive(Debug, Default)]
pub(crate) struct Exchanges {
    nodes: usize,
    /// One row for each sender. 0 means never: the settle phase begins later.
    links: Vec<[Nanos; Topic::COUNT]>,
}

impl Exchanges {
    pub(crate) fn recording(nodes: u8) -> Self {
        let nodes = usize::from(nodes);
        Self { nodes, links: vec![[0; Topic::COUNT]; nodes * nodes] }
    }

    #[inline(always)]
    pub(crate) fn note(&mut self, from: NodeId, to: NodeId, message: &MessageInfo, now: Nanos) {
        if !self.links.is_empty() {
            self.record(from, to, message, now);
        }
    }

    #[inline(never)]
    fn record(&mut self, from: NodeId, to: NodeId, message: &MessageInfo, now: Nanos) {
        self.links[from.slot() * self.nodes + to.slot()][Topic::of(message) as usize] = now;
    }

    /// When `to` last handled any message from `from`.
    pub(super) fn last(&self, from: NodeId, to: NodeId) -> Option<Nanos> {
        let times = self.links.get(from.slot() * self.nodes + to.slot())?;
        times.iter().copied().max().filter(|time| *time > 0)
    }

    /// Returns true if a node of the set `to` has handled one of `topics` from the set `from` after `time`.
    pub(super) fn any_after(&self, time: Nanos, from: u64, to: u64, topics: &[Topic]) -> bool {
        let links =
            nodes_of(from).flat_map(|from| nodes_of(to).map(move |to| from.slot() * self.nodes + to.slot()));
        links
            .filter_map(|link| self.links.get(link))
            .any(|times| topics.iter().any(|it| times[*it as usize] > time))
    }
}
