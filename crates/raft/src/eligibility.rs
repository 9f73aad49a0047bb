//! The one check that every vote passes: for another node or for itself, in a pre-vote, an election or a transfer.
//!
//! Raft compares a candidate's log with the voter's own (§5.4.1). A node that is catching up knows of entries that
//! its own log lacks, and requires those too.

use crate::features::RequiredLog;
use crate::message::Message;
use crate::node::Node;
use crate::types::{Entry, Index, Term};

impl<C: Clone> Node<C> {
    /// Records what an AppendEntries from a leader of any term shows to be committed.
    #[inline]
    pub(crate) fn note_committed(
        &mut self,
        previous: (Term, Index),
        entries: &[Entry<C>],
        leader_commit: Index,
    ) {
        if !self.tracks_commits() {
            return;
        }
        self.required_log.commit_index = self.required_log.commit_index.max(leader_commit);
        if let Some(committed_count) = leader_commit.checked_sub(previous.1) {
            let committed = &entries[..committed_count.min(entries.len() as Index) as usize];
            let term = committed.last().map_or(previous.0, |entry| entry.term);
            self.note_committed_entry(term, previous.1 + committed.len() as Index);
        }
    }

    #[inline]
    pub(crate) fn note_committed_entry(&mut self, term: Term, index: Index) {
        if self.tracks_commits() && self.rules.requires_committed_term {
            self.required_log.committed_entry = self.required_log.committed_entry.max((term, index));
        }
    }

    #[inline]
    pub(crate) fn tracks_commits(&self) -> bool {
        self.features.flow_control && !self.features.habits.campaigns_when_behind
    }

    fn may_vote_for(&self, log_end: (Term, Index)) -> bool {
        let RequiredLog { at_admission, commit_index, committed_entry } = self.required_log;
        log_end.1 >= commit_index
            && log_end >= committed_entry
            && (self.rules.may_vote_for)(log_end, at_admission)
    }

    /// Returns true if the log in this request for a vote or a pre-vote has all that this node requires.
    pub(crate) fn may_grant(&self, request: &Message<'_, C>) -> bool {
        request.body.candidate_log().is_some_and(|log_end| self.may_vote_for(log_end))
    }

    pub(crate) fn has_required_log(&self) -> bool {
        self.may_vote_for((self.state.log.last_term(), self.state.log.last_index()))
    }

    /// Returns true if this node may start an election. `is_transfer` says that the leader has asked for it.
    pub(crate) fn may_campaign(&self, is_transfer: bool) -> bool {
        let configs = || self.config_history.configs_in_effect_from(self.state.commit_index);
        (self.has_required_log() || !(self.rules.checks_own_log)(is_transfer))
            && (!self.features.members || (self.rules.may_stand)(&self.state, configs()))
    }
}
