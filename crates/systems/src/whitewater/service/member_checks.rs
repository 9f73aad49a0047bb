//! Compares the leader that a node reports, and the learners that it promotes, with the messages that it has really received.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use whitewater_check::types::{Command, Index, Term};
use whitewater_raft::message::{Body, Verdict};
use whitewater_raft::service::{Envelope, NodeId};

/// What one learner has acknowledged to the leader of one term.
#[derive(Debug, Default)]
struct Acknowledgements {
    term: Term,
    highest: Index,
    /// The times and indexes of the acknowledgements within the last max election timeout, and of one before. The indexes
    /// rise: a lower one, as after a wipe, replaces those before it.
    recent: VecDeque<(Duration, Index)>,
    /// The most entries that it has acknowledged within one max election timeout.
    best_advance: u64,
}

#[derive(Debug)]
pub(super) struct MemberChecks {
    max_election_timeout: Duration,
    entries_per_message: u64,
    /// When each node last sent a message that may restart this node's election timer.
    heard_at: BTreeMap<NodeId, Duration>,
    asked_for_vote_at: Duration,
    acknowledgements: BTreeMap<NodeId, Acknowledgements>,
}

impl MemberChecks {
    pub(super) fn new(max_election_timeout: Duration, entries_per_message: u64) -> Self {
        Self {
            max_election_timeout,
            entries_per_message,
            heard_at: BTreeMap::new(),
            asked_for_vote_at: Duration::ZERO,
            acknowledgements: BTreeMap::new(),
        }
    }

    pub(super) fn on_receive(&mut self, envelope: &Envelope<Command>, now: Duration) {
        let message = envelope.message();
        let Body::AppendEntriesReply(verdict) = message.body else {
            self.heard_at.insert(envelope.from(), now);
            if message.body.candidate_log().is_some() {
                self.asked_for_vote_at = now;
            }
            return;
        };
        let Verdict::Accepted { match_index } = verdict else { return };
        let peer = self.acknowledgements.entry(envelope.from()).or_default();
        if message.term > peer.term {
            *peer = Acknowledgements { term: message.term, ..Acknowledgements::default() };
        }
        if message.term < peer.term {
            return;
        }
        peer.highest = peer.highest.max(match_index);
        while peer.recent.back().is_some_and(|(_, index)| *index >= match_index) {
            peer.recent.pop_back();
        }
        peer.recent.push_back((now, match_index));
        while peer.recent.get(1).is_some_and(|(time, _)| *time + self.max_election_timeout < now) {
            peer.recent.pop_front();
        }
        peer.best_advance = peer.best_advance.max(match_index - peer.recent[0].1);
    }

    /// Panics if a node whose timer has just been checked reports a leader that has long been silent. A timeout that a scenario
    /// forces can restart that timer once.
    pub(super) fn check_leader(&self, leader: NodeId, now: Duration) {
        let heard_at = self.heard_at.get(&leader).copied().unwrap_or_default().max(self.asked_for_vote_at);
        let silence = now.saturating_sub(heard_at);
        assert!(
            silence <= 2 * self.max_election_timeout,
            "the node reports {leader} as its leader, but has not heard from it for {silence:?}"
        );
    }

    /// Panics if a leader has accepted the promotion of a learner that lacks more than one message, and more than it has been
    /// seen to take in two max election timeouts.
    pub(super) fn check_promotion(&self, learner: NodeId, commit_index: Index) {
        let peer = self.acknowledgements.get(&learner);
        let lag = commit_index.saturating_sub(peer.map_or(0, |peer| peer.highest));
        let best_advance = peer.map_or(0, |peer| peer.best_advance);
        assert!(
            lag <= self.entries_per_message.max(2 * best_advance),
            "{learner} is promoted {lag} entries behind, but has acknowledged at most {best_advance} entries in an election timeout"
        );
    }
}
