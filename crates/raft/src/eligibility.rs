//! The one check that every vote passes: for another node or for itself, in a pre-vote, an election or a transfer.
//!
//! Raft compares a candidate's log with the voter's own (§5.4.1). A node that is catching up knows of entries that
//! its own log lacks, and requires those too.

use crate::features::RequiredLog;
use crate::message::Message;
use crate::node::Node;
use crate::types::{Index, Term};

impl<C: Clone> Node<C> {
    /// Records that a leader of any term has committed this index.
    #[inline]
    pub(crate) fn note_committed(&mut self, index: Index) {
        if self.features.flow_control && !self.features.habits.campaigns_when_behind {
            self.required_log.commit_index = self.required_log.commit_index.max(index);
        }
    }

    fn may_vote_for(&self, (last_term, last_index): (Term, Index)) -> bool {
        let RequiredLog { at_admission, commit_index } = self.required_log;
        last_index >= commit_index && (self.feature_rules.may_vote_for)((last_term, last_index), at_admission)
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
        (self.has_required_log() || !(self.feature_rules.checks_own_log)(is_transfer))
            && (!self.features.members || (self.rules.may_stand)(&self.state, configs()))
    }
}
