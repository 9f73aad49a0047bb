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
    /// Handles AppendEntries (figure 2): rejects stale or mismatched requests, appends new entries,
    /// applies committed ones, and acknowledges once the entries are durable. A committed entry is
    /// durable on a majority, so it may be applied before it is on the local disk (thesis §10.2.1).
    pub(crate) fn receive_append_entries(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        (prev_log_index, entries): (Index, &[Entry<C>]),
        out: &mut impl Effects<C>,
    ) {
        if !self.accept_leader(from, message, prev_log_index, out) {
            return;
        }
        // Check for a gap outside the replaceable `previous_matches` rule, so that even a planted bug cannot
        // leave a gap in the log.
        let has_gap = prev_log_index > self.state.log.last_index();
        // The consistency check (§5.3): if the previous entry matches, so does the whole log before it.
        if has_gap || !(self.rules.previous_matches)(&self.rule_view(from, message)) {
            self.note_lag();
            return self.send_append_rejection(from, prev_log_index, out);
        }
        let old_last_index = self.state.log.last_index();
        let changed_from = self.merge_entries(from, message, entries);
        // A configuration takes effect as soon as it is in the log, committed or not (§6).
        if let Some(from_index) = changed_from.filter(|_| self.features.members) {
            self.load_members_from_log(from_index, out);
        }
        self.state.commit_index = (self.rules.follower_commit)(&self.rule_view(from, message));
        self.apply_committed(out);
        // Acknowledge only what this request has verified. Later entries may be from another leader.
        let match_index = prev_log_index + entries.len() as Index;
        if self.features.habits.group_commit {
            return self.acknowledge_when_durable(from, match_index, (changed_from, old_last_index), out);
        }
        // The leader counts the acknowledgement toward a commit, so the entries must be durable first.
        self.persist(changed_from, out);
        self.send_append_reply(from, Verdict::Accepted { match_index }, out);
    }

    /// Handles InstallSnapshot (figure 13): rejects stale requests, installs the snapshot if it is
    /// needed, and acknowledges once it is durable.
    #[inline(never)]
    pub(crate) fn receive_install_snapshot(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        snapshot: Snapshot,
        out: &mut impl Effects<C>,
    ) {
        if self.accept_leader(from, message, snapshot.last_index, out) {
            self.install_and_ack_snapshot(from, message, snapshot, out);
        }
    }

    /// Installs a complete snapshot from the current leader if it is needed, and acknowledges it.
    pub(crate) fn install_and_ack_snapshot(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        snapshot: Snapshot,
        out: &mut impl Effects<C>,
    ) {
        // A delayed or duplicate snapshot must not roll back the state machine. It is still
        // acknowledged, so that the leader moves on to the entries after it.
        if let Some(install_decision) = (self.rules.install)(&self.rule_view(from, message)) {
            self.install_snapshot(snapshot, install_decision, out);
        }
        // If nothing was installed, the entries that the snapshot covers may still be waiting for their sync.
        if self.features.habits.group_commit {
            return self.acknowledge_when_durable(from, snapshot.last_index, (None, 0), out);
        }
        // The reply carries the current term, which must be durable even if nothing was installed.
        self.persist(None, out);
        self.send_append_reply(from, Verdict::Accepted { match_index: snapshot.last_index }, out);
    }

    fn install_snapshot(
        &mut self,
        snapshot: Snapshot,
        Install { keep_tail }: Install,
        out: &mut impl Effects<C>,
    ) {
        let State { log, commit_index, last_applied, .. } = &mut self.state;
        let mut sendable_snapshot = snapshot;
        if keep_tail && log.last_index() > snapshot.last_index {
            sendable_snapshot = (self.rules.snapshot_after_install)(snapshot, *log.snapshot());
        }
        log.compact_to(sendable_snapshot, keep_tail);
        (*commit_index, *last_applied) = (snapshot.last_index.max(*commit_index), snapshot.last_index);
        // If the log in memory has no entries after the snapshot, also delete any such entries on disk.
        let log_ends_at_snapshot = log.last_index() == snapshot.last_index;
        self.persist_with_snapshot(
            Some(snapshot),
            log_ends_at_snapshot.then(|| snapshot.last_index.saturating_add(1)),
            out,
        );
        out.restore(&snapshot);
        // The snapshot may replace configuration entries, so reload the configuration from it (§7).
        if self.features.members {
            self.restore_members(&snapshot, out);
        }
    }

    /// If the sender is the leader of the current term, becomes its follower and returns true. A
    /// sender with a stale term gets a rejection, which identifies the request by its log index.
    pub(crate) fn accept_leader(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        request_index: Index,
        out: &mut impl Effects<C>,
    ) -> bool {
        self.maybe_reset_election_timer(from, message, false, out);
        // The rejection carries the newer term, which makes a deposed leader step down (§5.1).
        if !(self.rules.heed_leader)(&self.rule_view(from, message)) {
            self.send_append_rejection(from, request_index, out);
            return false;
        }
        // A term has only one leader (§5.2). If another node claims to be leader, it must not change this leader's log.
        if self.state.role == Role::Leader {
            return false;
        }
        // A candidate that hears from the leader of its term has lost the election (§5.2).
        self.become_follower(self.state.current_term, Some(from), out);
        self.last_contact.leader_contact_time = Some(self.now);
        // If this node was transferring leadership, the transfer succeeded only if the sender is its target.
        self.end_transfer(Some(from), out);
        true
    }

    fn merge_entries(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        entries: &[Entry<C>],
    ) -> Option<Index> {
        // A heartbeat or a duplicate request changes nothing, and must not truncate the log (§5.3).
        let log_change = (self.rules.splice)(&self.rule_view(from, message))?;
        #[cfg(debug_assertions)]
        self.invariant_checker.on_entries_written(log_change.from, self.state.commit_index);
        self.state.log.splice(log_change.from, &entries[log_change.skip..], log_change.keep_tail);
        Some(log_change.from)
    }

    /// Rejects a request with a conflict hint (§5.3): the first index of the conflicting term, or the
    /// index after the end of the log. This lets the leader skip a whole term per round trip.
    fn send_append_rejection(&mut self, from: NodeId, prev_log_index: Index, out: &mut impl Effects<C>) {
        // The reply carries the current term, which may have just changed.
        self.persist(None, out);
        let log = &self.state.log;
        let conflict_term = log.term_at(prev_log_index);
        let conflict_term_first_index = conflict_term.and_then(|term| log.first_index_of(term));
        let conflict_index = conflict_term_first_index.unwrap_or(log.last_index() + 1);
        self.send_append_reply(
            from,
            Verdict::Rejected { prev_log_index, conflict_term, conflict_index },
            out,
        );
    }

    pub(crate) fn send_append_reply(&self, to: NodeId, verdict: Verdict, out: &mut impl Effects<C>) {
        let body = Body::AppendEntriesReply(verdict);
        out.send(to, Message { term: self.state.current_term, body });
    }
}
