//! A leader sends each follower heartbeats when it is elected, and repeats them to prevent election timeouts (§5.2).
//!
//! Silence alone is no violation, because an idle cluster may hibernate. It is one once a follower times out on it. A
//! leader may also wait for the reply to a lost request, so every request to that follower must have been answered.
//! No other message makes up for a lost one: a duplicate, or a reply that answers no request, is itself waited for.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::contacts::Request;
use crate::state::timeouts::Timeouts;
use crate::types::{At, Nanos, NodeId, Term};

#[derive(Clone, Debug, Default)]
pub(crate) struct SilentLeaderChecker {
    leaders: Vec<LeaderActivity>,
    /// One row for each leader, with a column for each follower.
    links: Vec<Link>,
}

/// What a node has done in the last term in which it led.
#[derive(Clone, Copy, Debug, Default)]
struct LeaderActivity {
    term: Term,
    /// The step that elected it.
    elected_at: At,
    /// When it last sent a message of a custom kind, which any node may relay as a heartbeat.
    last_custom_at: Nanos,
}

/// The requests of a leader to one follower in that term.
#[derive(Clone, Copy, Debug, Default)]
struct Link {
    /// The step that sent the last request; step 0 if none has.
    last_request: At,
    /// When the leader last received a reply; 0 if a fault has disturbed it since.
    last_reply_at: Nanos,
    /// How many more replies would have arrived by now if no message were lost, late or unanswered.
    missing_replies: i32,
    /// The requests that the follower has received, and not answered.
    unanswered: u32,
}

impl SilentLeaderChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.leaders.clear();
        self.leaders.resize(node_count, LeaderActivity::default());
        self.links.clear();
        self.links.resize(node_count * node_count, Link::default());
    }

    fn links_of(&self, leader: NodeId) -> &[Link] {
        &self.links[leader.slot() * self.leaders.len()..][..self.leaders.len()]
    }

    fn links_mut(&mut self, leader: NodeId) -> &mut [Link] {
        &mut self.links[leader.slot() * self.leaders.len()..][..self.leaders.len()]
    }

    /// The system under test supplies one of the IDs. If it is outside the cluster, the result is `None` or another link.
    #[inline]
    fn link(&mut self, leader: NodeId, follower: NodeId) -> Option<&mut Link> {
        self.links.get_mut(leader.slot() * self.leaders.len() + follower.slot())
    }

    /// Records that the node leads `term`. The step that elects a leader ends after it has sent its first requests.
    #[cold]
    pub(crate) fn on_elected(&mut self, at: At, term: Term) {
        if self.leaders[at.node.slot()].term != term {
            self.leaders[at.node.slot()] =
                LeaderActivity { term, elected_at: at, ..LeaderActivity::default() };
            self.links_mut(at.node).fill(Link::default());
        }
    }

    /// Records a message that could be a leader's heartbeat in `term`.
    #[inline]
    pub(crate) fn on_request(&mut self, at: At, to: NodeId, term: Term) {
        if self.leaders[at.node.slot()].term < term {
            self.on_elected(at, term);
        }
        if let Some(link) = self.link(at.node, to) {
            link.last_request = at;
            link.missing_replies = link.missing_replies.wrapping_add(1);
        }
    }

    pub(crate) fn on_custom_message(&mut self, at: At, to: NodeId, term: Term) {
        self.on_request(at, to, term);
        self.leaders[at.node.slot()].last_custom_at = at.time;
    }

    /// Records that a request or a reply arrives for the second time, or that a follower sends one more reply.
    #[cold]
    pub(crate) fn expect_extra_reply(&mut self, leader: NodeId, follower: NodeId) {
        if let Some(link) = self.link(leader, follower) {
            link.missing_replies = link.missing_replies.wrapping_add(1);
        }
    }

    #[inline]
    pub(crate) fn on_request_received(&mut self, leader: NodeId, follower: NodeId) {
        if let Some(link) = self.link(leader, follower) {
            link.unanswered = link.unanswered.wrapping_add(1);
        }
    }

    #[inline]
    pub(crate) fn on_reply_sent(&mut self, leader: NodeId, follower: NodeId) {
        match self.link(leader, follower) {
            Some(link) if link.unanswered > 0 => link.unanswered -= 1,
            Some(_) | None => self.expect_extra_reply(leader, follower),
        }
    }

    #[inline]
    pub(crate) fn on_reply_received(&mut self, at: At, from: NodeId, term: Term) {
        if self.leaders[at.node.slot()].term == term
            && let Some(link) = self.link(at.node, from)
        {
            link.last_reply_at = at.time;
            link.missing_replies = link.missing_replies.wrapping_sub(1);
        }
    }

    pub(crate) fn forget_reply(&mut self, node: NodeId) {
        for link in self.links_mut(node) {
            link.last_reply_at = 0;
        }
    }

    /// When the leader of `term` last received a reply, if all of its requests have been answered.
    pub(crate) fn all_answered_at(&self, node: NodeId, term: Term) -> Option<Nanos> {
        let links = self.links_of(node);
        let are_answered =
            self.leaders[node.slot()].term == term && links.iter().all(|link| link.missing_replies <= 0);
        links.iter().map(|link| link.last_reply_at).max().filter(|time| are_answered && *time > 0)
    }

    /// When the node last sent a request as leader, or was elected.
    pub(crate) fn last_active(&self, node: NodeId) -> At {
        let requests = self.links_of(node).iter().map(|link| link.last_request);
        requests
            .chain([self.leaders[node.slot()].elected_at])
            .max_by_key(|at| (at.time, at.step))
            .unwrap_or_default()
    }

    /// Checks why a node requests votes for `term`, while the sender of its last `contact` leads. That leader was last
    /// kept from sending at `waited_until`. `may_be_leaving` says that it may be removing the node.
    pub(crate) fn on_election(
        &self,
        (at, term): (At, Term),
        contact: Request,
        (waited_until, may_be_leaving): (Nanos, bool),
        timeouts: &Timeouts,
        violations: &mut Findings,
    ) {
        let (leader, links) = (&self.leaders[contact.from.slot()], self.links_of(contact.from));
        let link = &links[at.node.slot()];
        if timeouts.min(contact.from) == 0
            || !timeouts.keeps_pace_with(at.node, contact.from)
            || leader.term != contact.term
            || link.missing_replies > 0
            // A leader that has waited for a slow reply needs its next heartbeat to follow up.
            || at.time - link.last_reply_at <= timeouts.heartbeat(contact.from)
        {
            return;
        }
        // A system with its own timeouts may have a long heartbeat interval, so most of the follower's wait must be silence.
        let is_long_ago = |last: At| {
            let silence = at.time - last.time.max(waited_until).max(leader.last_custom_at);
            silence >= timeouts.min(contact.from).max((at.time - contact.at.time) / 2)
                && silence / 2 > timeouts.heartbeat(contact.from)
        };
        let last_active = self.last_active(contact.from);
        let last_request = if link.last_request.step == 0 { leader.elected_at } else { link.last_request };
        let (silent_at, statement) = if is_long_ago(last_active) {
            let has_sent = links.iter().any(|link| link.last_request.step > 0);
            (last_active, Statement::FellSilent { term: leader.term, has_sent })
        } else if is_long_ago(last_request) && !may_be_leaving {
            (last_request, Statement::NeglectedFollower { term: leader.term, follower: at.node })
        } else {
            return;
        };
        let timed_out = Statement::StoodAfterSilence { term, after: at.time - silent_at.time };
        violations.report(Property::StaysWithLeader, at, || {
            vec![Evidence::new(silent_at, statement), Evidence::new(at, timed_out)]
        });
    }
}
