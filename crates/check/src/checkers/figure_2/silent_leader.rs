//! A leader sends heartbeats when it is elected, and repeats them to prevent election timeouts (§5.2).
//!
//! Silence alone is no violation, because an idle cluster may hibernate. It is one once a follower times out on it. A
//! leader may also wait for the reply to a lost request, so every request that it sent must have been answered.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::contacts::Request;
use crate::state::timeouts::Timeouts;
use crate::types::{At, Nanos, NodeId, Term};

#[derive(Clone, Debug, Default)]
pub(crate) struct SilentLeaderChecker {
    leaders: Vec<LeaderActivity>,
}

/// What a node has sent in the last term in which it led.
#[derive(Clone, Copy, Debug, Default)]
struct LeaderActivity {
    term: Term,
    /// The step that sent its last request, or else the one that elected it.
    last_active: At,
    request_count: u64,
    reply_count: u64,
    /// When it last received a reply; 0 if a fault has disturbed it since.
    last_reply_at: Nanos,
}

impl SilentLeaderChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.leaders.clear();
        self.leaders.resize(node_count, LeaderActivity::default());
    }

    pub(crate) fn on_elected(&mut self, at: At, term: Term) {
        let leader = &mut self.leaders[at.node.slot()];
        // The step that elects a leader ends after it has sent its first requests.
        if leader.term != term {
            *leader = LeaderActivity { term, last_active: at, ..LeaderActivity::default() };
        }
    }

    /// Records a message that could be a leader's heartbeat in `term`.
    #[inline]
    pub(crate) fn on_request(&mut self, at: At, term: Term) {
        let leader = &mut self.leaders[at.node.slot()];
        if leader.term < term {
            *leader = LeaderActivity { term, ..LeaderActivity::default() };
        }
        leader.last_active = at;
        leader.request_count += 1;
    }

    #[inline]
    pub(crate) fn on_reply(&mut self, at: At, term: Term) {
        let leader = &mut self.leaders[at.node.slot()];
        leader.reply_count += u64::from(leader.term == term);
        leader.last_reply_at = at.time;
    }

    pub(crate) fn forget_reply(&mut self, node: NodeId) {
        self.leaders[node.slot()].last_reply_at = 0;
    }

    /// When the leader of `term` last received a reply, if all of its requests have been answered.
    pub(crate) fn all_answered_at(&self, node: NodeId, term: Term) -> Option<Nanos> {
        let leader = &self.leaders[node.slot()];
        (leader.term == term && leader.reply_count >= leader.request_count && leader.last_reply_at > 0)
            .then_some(leader.last_reply_at)
    }

    /// When the node last sent a request as leader, or was elected.
    pub(crate) fn last_active(&self, node: NodeId) -> At {
        self.leaders[node.slot()].last_active
    }

    /// Checks why a node requests votes for `term`, while the sender of its last `contact` leads. That leader was last
    /// kept from sending at `waited_until`.
    pub(crate) fn on_election(
        &self,
        at: At,
        term: Term,
        contact: Request,
        waited_until: Nanos,
        timeouts: &Timeouts,
        violations: &mut Findings,
    ) {
        let leader = &self.leaders[contact.from.slot()];
        let silence = at.time - leader.last_active.time.max(waited_until);
        // A system with its own timeouts may have a long heartbeat interval, so most of the follower's wait must be silence.
        let is_too_long = silence >= timeouts.min(contact.from).max((at.time - contact.at.time) / 2)
            && silence / 2 > timeouts.heartbeat(contact.from);
        if is_too_long
            && timeouts.min(contact.from) > 0
            && timeouts.keeps_pace_with(at.node, contact.from)
            && leader.term == contact.term
            && leader.reply_count >= leader.request_count
        {
            let fell_silent = Statement::FellSilent { term: leader.term, has_sent: leader.request_count > 0 };
            let timed_out = Statement::StoodAfterSilence { term, after: at.time - leader.last_active.time };
            violations.report(Property::StaysWithLeader, at, || {
                vec![Evidence::new(leader.last_active, fell_silent), Evidence::new(at, timed_out)]
            });
        }
    }
}
