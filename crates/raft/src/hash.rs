//! The hash of a node. Two nodes with the same configuration and equal hashes respond alike to all later
//! events. The structs are destructured in full, so that a new field cannot be left out by accident.

use core::hash::{Hash, Hasher};

use crate::node::Node;
use crate::state::State;
use crate::types::Role;

impl<C: Hash> Hash for Node<C> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self {
            state,
            disk,
            last_contact: contact,
            pre_votes,
            transfer,
            promotion,
            reads,
            snapshot_transfers: pieces,
            config_history: history,
            has_simple_quorum: all_vote,
            own_slot,
            // Part of the event: a driver sets the clock before every event that depends on it.
            now: _,
            // Configuration.
            rules: _,
            feature_rules: _,
            window: _,
            snapshot_every: _,
            features: _,
            // Only observes the node.
            #[cfg(debug_assertions)]
                invariants: _,
        } = self;
        (state, disk, contact, pre_votes, transfer, reads, pieces, history, all_vote, own_slot).hash(hasher);
        if let Some(round) = promotion {
            round.hash(hasher);
        }
    }
}

impl<C: Hash> Hash for State<C> {
    /// `votes` is hashed only for a candidate and `progress` only for a leader, because each is reset on
    /// entering that role. If your rules read them in another role, hash them as well.
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self {
            id,
            voters,
            members,
            members_since,
            current_term,
            voted_for,
            role,
            leader,
            log,
            commit_index,
            last_applied,
            votes,
            progress,
        } = self;
        (id, voters, members, members_since, current_term, voted_for, role).hash(hasher);
        (leader, log, commit_index, last_applied).hash(hasher);
        match role {
            Role::Follower => {}
            // A list and not a set, because a rule may count a vote twice.
            Role::Candidate => votes.hash(hasher),
            Role::Leader => progress.hash(hasher),
        }
    }
}
