//! A follower starts an election only if an election timeout has elapsed without an AppendEntries from its leader, and
//! without a granted vote (§5.2).
//!
//! The node's real timeout is unknown, so only a wait counts that is too short for any.
//! A node may also time out rightly, and then handle a heartbeat before it acts. So its leader must have been in steady
//! contact for a whole min timeout.

use crate::departures::Departure;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::contacts::{Contact, Request};
use crate::state::timeouts::Timeouts;
use crate::types::{At, Term};

#[derive(Clone, Debug, Default)]
pub(crate) struct EarlyElectionChecker {
    /// For each node, the last term in which it requested pre-votes after a real timeout. Their replies may come late.
    timed_out_terms: Vec<Term>,
}

impl EarlyElectionChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.timed_out_terms.clear();
        self.timed_out_terms.resize(node_count, 0);
    }

    /// Checks a node in `term` that requests pre-votes. That disturbs no leader, so it is no violation.
    pub(crate) fn on_pre_vote(
        &mut self,
        at: At,
        term: Term,
        contact: Contact,
        timeouts: &Timeouts,
        violations: &mut Findings,
    ) {
        if steady_contact(at, contact, timeouts).is_some() {
            violations.departures.record(Departure::EarlyPreVote, at);
        } else {
            self.timed_out_terms[at.node.slot()] = term;
        }
    }

    /// Checks a node that requests votes for `term`.
    pub(crate) fn on_election(
        &self,
        at: At,
        term: Term,
        contact: Contact,
        timeouts: &Timeouts,
        violations: &mut Findings,
    ) {
        if contact.request().is_none_or(|request| request.term <= self.timed_out_terms[at.node.slot()]) {
            return;
        }
        if let Some(request) = steady_contact(at, contact, timeouts) {
            violations.report(Property::StaysWithLeader, at, || {
                vec![
                    Evidence::new(request.at, Statement::Heard { leader: request.from, term: request.term }),
                    Evidence::new(at, Statement::StoodSoon { term, after: at.time - request.at.time }),
                ]
            });
        } else if matches!(contact, Contact::Vote(request) if is_recent(at, request, timeouts)) {
            violations.departures.record(Departure::VoteKeepsTimer, at);
        }
    }
}

fn steady_contact(at: At, contact: Contact, timeouts: &Timeouts) -> Option<Request> {
    let Contact::Leader { request, steady_since } = contact else { return None };
    (is_recent(at, request, timeouts) && at.time - steady_since >= timeouts.min(at.node)).then_some(request)
}

fn is_recent(at: At, request: Request, timeouts: &Timeouts) -> bool {
    timeouts.is_too_short(at.node, at.time - request.at.time)
}
