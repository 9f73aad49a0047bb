//! The follower: handles AppendEntries (figure 2, §5.3) and InstallSnapshot (figure 13, §7), and answers them.
//!
//! This code ensures Log Matching: if two logs have an entry with the same index and term, they are equal up to there.

use crate::effects::Effects;
use crate::message::{Body, Message, Verdict};
use crate::node::Node;
use crate::rules::Install;
use crate::state::State;
use crate::types::{Entry, Index, NodeId, Role, Snapshot};

impl<C: Clone> Node<C> {
    /// Figure 2, AppendEntries: rejects requests that are out of date or do not fit the log, adds new entries, applies
    /// the entries that the leader has committed, and acknowledges the request when the entries are durable. A
    /// committed entry is durable on a majority, so the follower applies it before its own disk holds it (thesis
    /// §10.2.1).
    pub(crate) fn receive_append_entries(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        (prev_log_index, entries): (Index, &[Entry<C>]),
        out: &mut impl Effects<C>,
    ) {
        if !self.follows(from, message, prev_log_index, out) {
            return;
        }
        let gap = prev_log_index > self.state.log.last_index();
        if gap || !(self.rules.previous_matches)(&self.view(from, message)) {
            return self.reject(from, prev_log_index, out);
        }
        let changed_from = self.take_entries(from, message, entries);
        if let Some(from) = changed_from.filter(|_| self.features.members) {
            self.learn_members(from, out);
        }
        self.state.commit_index = (self.rules.follower_commit)(&self.view(from, message));
        self.apply_committed(out);
        self.persist(changed_from, out);
        let match_index = prev_log_index + entries.len() as Index;
        self.answer(from, Verdict::Accepted { match_index }, out);
    }

    /// Figure 13, InstallSnapshot: rejects requests that are out of date. If the follower needs the snapshot, it
    /// replaces the part of the log that it covers. Acknowledges the request when the snapshot is durable.
    #[inline(never)]
    pub(crate) fn receive_install_snapshot(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        snapshot: Snapshot,
        out: &mut impl Effects<C>,
    ) {
        if self.follows(from, message, snapshot.last_index, out) {
            self.take_snapshot_of(from, message, snapshot, out);
        }
    }

    /// The whole snapshot is there, and it is from the leader that this node follows.
    pub(crate) fn take_snapshot_of(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        snapshot: Snapshot,
        out: &mut impl Effects<C>,
    ) {
        if let Some(install) = (self.rules.install)(&self.view(from, message)) {
            self.install(snapshot, install, out);
        }
        self.persist(None, out);
        self.answer(from, Verdict::Accepted { match_index: snapshot.last_index }, out);
    }

    fn install(&mut self, snapshot: Snapshot, Install { keep_tail }: Install, out: &mut impl Effects<C>) {
        let State { log, commit_index, last_applied, .. } = &mut self.state;
        log.begin_after(snapshot, keep_tail);
        (*commit_index, *last_applied) = (snapshot.last_index.max(*commit_index), snapshot.last_index);
        let ends_there = log.last_index() == snapshot.last_index;
        self.persist_with(Some(snapshot), ends_there.then(|| snapshot.last_index.saturating_add(1)), out);
        out.restore(&snapshot);
        if self.features.members {
            self.restore_members(&snapshot, out);
        }
    }

    /// Returns true if the sender is the leader of the current term, and this node now follows it. Otherwise, a sender
    /// with an old term gets a rejection; `index` names the rejected request.
    pub(crate) fn follows(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        index: Index,
        out: &mut impl Effects<C>,
    ) -> bool {
        self.put_off_election(from, message, false, out);
        if !(self.rules.heed_leader)(&self.view(from, message)) {
            self.reject(from, index, out);
            return false;
        }
        // A term has only one leader (§5.2). If another node claims to be leader, it must not change this leader's log.
        if self.state.role == Role::Leader {
            return false;
        }
        self.become_follower(self.state.current_term, Some(from), out);
        self.contact.leader = Some(self.now);
        self.end_transfer(Some(from), out);
        true
    }

    fn take_entries(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        entries: &[Entry<C>],
    ) -> Option<Index> {
        let splice = (self.rules.splice)(&self.view(from, message))?;
        #[cfg(debug_assertions)]
        self.invariants.note_splice(splice.from, self.state.commit_index);
        self.state.log.splice(splice.from, &entries[splice.skip..], splice.keep_tail);
        Some(splice.from)
    }

    /// §5.3: rejects a request and tells the leader where to continue: at the first entry of the conflicting term, or
    /// after the end of the log. So one round skips a whole term instead of one entry.
    fn reject(&mut self, from: NodeId, prev_log_index: Index, out: &mut impl Effects<C>) {
        self.persist(None, out);
        let log = &self.state.log;
        let conflict_term = log.term_at(prev_log_index);
        let first_of_term = conflict_term.and_then(|term| log.first_index_of(term));
        let conflict_index = first_of_term.unwrap_or(log.last_index() + 1);
        self.answer(from, Verdict::Rejected { prev_log_index, conflict_term, conflict_index }, out);
    }

    fn answer(&self, to: NodeId, verdict: Verdict, out: &mut impl Effects<C>) {
        let body = Body::AppendEntriesReply(verdict);
        out.send(to, Message { term: self.state.current_term, body });
    }
}
