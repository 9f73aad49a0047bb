//! Finds the first missing link in the chain of steps by which a cluster makes progress.
//!
//! The chain runs from a timeout over votes, a leader, its entries and their acknowledgements to the commit, the apply and
//! the reply. A link is missing if a healthy node had what figure 2 requires for it, and still did not take it. One miss is
//! normal, so most links must be missed repeatedly, and until the end of the run.

mod commit;
mod election;
mod replication;
mod requests;

use crate::recording::{FrameIndex, Recording};
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::facts::Sentence;
use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;
use whitewater_sim::trace::Record;

/// The step that should have advanced the cluster.
pub(super) struct MissingLink {
    /// The trace position of one of the step's records.
    pub(super) pos: usize,
    pub(super) section: &'static str,
    pub(super) topic: LineTopic,
    /// What the node did, with its numbers, and what it had to do.
    pub(super) text: Sentence,
    pub(super) detail: Detail,
}

/// What else decides how a missing link is shown.
pub(super) enum Detail {
    None,
    /// The system does not report the field that would tell a wrong message from a wrong reaction.
    Unattributed,
    /// The node has made this decision on a vote request, which may have misstated its sender's log.
    Vote(String),
    /// The node has not acted on the step's reply, which it may never have seen if its call timed out.
    IgnoredReply,
    /// The leader has given up on this peer, perhaps after lost messages.
    AbandonedPeer(NodeId),
    /// An earlier record that the step should have followed up, and its description.
    Earlier(usize, String),
}

impl MissingLink {
    fn new(pos: usize, section: &'static str, text: impl Into<Sentence>) -> Self {
        Self { pos, section, topic: LineTopic::Other, text: text.into(), detail: Detail::None }
    }

    fn about(self, topic: LineTopic) -> Self {
        Self { topic, ..self }
    }

    fn with(self, detail: Detail) -> Self {
        Self { detail, ..self }
    }
}

/// The part of a run in which the cluster had to make progress.
pub(super) struct Chain<'a> {
    run: &'a Explainer<'a>,
    recording: &'a Recording,
    since: usize,
    end: FrameIndex,
}

/// Whom a link is up to.
enum Link<'a> {
    Node(fn(&Chain<'a>, NodeId) -> Option<MissingLink>),
    Leader(fn(&Chain<'a>, NodeId) -> Option<MissingLink>),
    /// A leader and one of its followers.
    Pair(fn(&Chain<'a>, NodeId, NodeId) -> Option<MissingLink>),
}

impl<'a> Chain<'a> {
    /// The chain from the trace position `since` on.
    pub(super) fn new(run: &'a Explainer<'a>, since: usize) -> Self {
        Self { run, recording: run.recording, since, end: run.recording.frames().len() - 1 }
    }

    pub(super) fn first_missing_link(&self) -> Option<MissingLink> {
        let links = [
            // A leader that stops its timer may have told its followers to stop theirs.
            Link::Leader(Self::timer),
            Link::Node(Self::timer),
            Link::Node(Self::term_of_requests),
            Link::Node(Self::replies),
            Link::Node(Self::victory),
            Link::Node(Self::pre_votes),
            Link::Node(Self::vote_requests),
            Link::Node(Self::heartbeats),
            Link::Pair(Self::later_term),
            Link::Pair(Self::entries_sent),
            Link::Pair(Self::handler),
            Link::Pair(Self::acknowledgement),
            Link::Pair(Self::match_index),
            Link::Pair(Self::pace),
            Link::Leader(Self::commit),
            Link::Pair(Self::leader_commit),
            Link::Node(Self::apply),
            // A leader may hold requests back while any of the above is missing.
            Link::Leader(Self::append),
            Link::Leader(Self::reply),
            Link::Node(Self::replies_in_short_terms),
        ];
        let healthy = || self.run.node_ids().filter(|node| self.run.is_healthy_at_end(*node));
        let leaders = || healthy().filter(|node| self.recording.state(*node, self.end).role == Role::Leader);
        links.into_iter().find_map(|link| match link {
            Link::Node(find) => healthy().find_map(|node| find(self, node)),
            Link::Leader(find) => leaders().find_map(|leader| find(self, leader)),
            Link::Pair(find) => leaders().find_map(|leader| {
                let peers = self.run.peers(leader, self.end);
                peers
                    .filter(|peer| self.run.is_healthy_at_end(*peer))
                    .find_map(|peer| find(self, leader, peer))
            }),
        })
    }

    /// The records of `node` from the trace position `since` on.
    fn records_of(
        &self,
        node: NodeId,
        since: usize,
    ) -> impl DoubleEndedIterator<Item = (usize, &'a Record)> + use<'a> {
        self.run.records(since, usize::MAX).filter(move |(_, record)| record.node == node)
    }

    /// The trace position from which a node that leads at the end has led.
    fn elected_pos(&self, leader: NodeId) -> usize {
        let term = self.recording.state(leader, self.end).term;
        let history = self.recording.history(leader);
        let frame =
            history.state_matches_since(self.end, |state| (state.role, state.term) == (Role::Leader, term));
        self.recording.trace_len(frame.expect("the node leads at the end").saturating_sub(1))
    }

    /// Returns the first of the misses that last until the end, if they are too many and too far apart for bad luck.
    /// `is_miss` judges a record of `node`, or returns `None` if that was no chance to take the link.
    fn first_lasting_miss(
        &self,
        node: NodeId,
        since: usize,
        is_miss: &dyn Fn(usize, &Record) -> Option<bool>,
    ) -> Option<usize> {
        let chances =
            self.records_of(node, since).rev().filter_map(|(pos, record)| Some((pos, is_miss(pos, record)?)));
        let mut misses = Vec::from_iter(chances.take_while(|(_, is_miss)| *is_miss).map(|(pos, _)| pos));
        misses.reverse();
        self.run.first_of_sustained_failures(&misses)
    }

    fn describe_config_at(&self, node: NodeId, pos: usize) -> String {
        let frame = self.recording.frame_before(pos);
        self.run.describe_config(node, self.recording.state(node, frame).members, frame)
    }
}
