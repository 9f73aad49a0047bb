//! A node rejects an AppendEntries of an earlier term (§5.1). A deposed leader could otherwise overwrite committed entries,
//! or commit its own.
//!
//! The step may also handle requests that a library had queued. So a change of the log counts only if it leaves exactly
//! the stale request's entries at the log's end, and an acknowledgement only if it has that request's term and last index.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{MessageInfo, Observe};
use crate::property::Property;
use crate::state::logs::LogChange;
use crate::types::{At, Index, NodeId, Term};

#[derive(Clone, Debug, Default)]
pub(crate) struct StaleEntriesChecker {
    /// For each node, the last AppendEntries of an earlier term that it received.
    requests: Vec<StaleRequest>,
}

#[derive(Clone, Copy, Debug, Default)]
struct StaleRequest {
    /// Never 0 for a real request.
    step: u32,
    from: NodeId,
    info: MessageInfo,
    receiver_term: Term,
}

impl StaleEntriesChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.requests.clear();
        self.requests.resize(node_count, StaleRequest::default());
    }

    pub(crate) fn on_stale_request(&mut self, at: At, from: NodeId, info: &MessageInfo, receiver_term: Term) {
        self.requests[at.node.slot()] = StaleRequest { step: at.step, from, info: *info, receiver_term };
    }

    /// Checks a reply that answers no request of the node's current leader.
    #[inline(never)]
    pub(crate) fn on_reply(&self, at: At, to: NodeId, reply: &MessageInfo, violations: &mut Findings) {
        let StaleRequest { step, from, info, receiver_term } = self.requests[at.node.slot()];
        if (step, from, info.term) == (at.step, to, reply.term)
            && reply.granted != Some(false)
            && let Some(index @ 1..) = reply.acknowledged
            && index.checked_sub(info.prev_log_index) == Some(Index::from(info.entries))
        {
            let statement = Statement::AcknowledgedStaleRequest {
                leader: from,
                of: info.term,
                term: receiver_term,
                index,
            };
            violations.report(Property::TermsGoUp, at, || vec![Evidence::new(at, statement)]);
        }
    }

    #[inline]
    pub(crate) fn on_log_change(
        &self,
        at: At,
        change: LogChange,
        replica: &(impl Observe + ?Sized),
        violations: &mut Findings,
    ) {
        let request = &self.requests[at.node.slot()];
        if request.step == at.step && request.step > 0 {
            request.check(at, change, replica, violations);
        }
    }
}

impl StaleRequest {
    #[cold]
    fn check(&self, at: At, change: LogChange, replica: &(impl Observe + ?Sized), violations: &mut Findings) {
        let last_index = replica.look().last_index;
        if change.from_index > self.info.prev_log_index
            && last_index.checked_sub(self.info.prev_log_index) == Some(Index::from(self.info.entries))
            && replica.term(last_index).is_some_and(|term| term <= self.info.term)
        {
            let statement = Statement::StoredStaleEntries {
                leader: self.from,
                of: self.info.term,
                term: self.receiver_term,
                from: change.from_index,
            };
            violations.report(Property::TermsGoUp, at, || vec![Evidence::new(at, statement)]);
        }
    }
}
