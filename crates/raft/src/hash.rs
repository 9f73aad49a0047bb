//! The hash of a node. Two nodes with the same configuration and equal hashes respond alike to all later
//! events. The structs are destructured in full, so that a new field cannot be left out by accident.

use core::hash::{Hash, Hasher};

use crate::features::{RequiredLog, SlowQuorum};
use crate::node::Node;
use crate::state::State;
use crate::types::Role;

impl<C: Hash> Hash for Node<C> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self {
            state,
            disk,
            last_contact,
            links,
            required_log,
            granted_pre_votes: pre_votes,
            transfer,
            catch_up_rounds,
            owed_acknowledgement,
            reads,
            snapshot_transfers,
            slow_quorum,
            lease_rounds,
            released_index,
            retained_log,
            config_history,
            has_simple_quorum,
            own_member_slot: own_slot,
            // The clock is an input, not state: the driver sets it before every event that depends on time.
            now: _,
            // It is false between steps.
            is_in_step: _,
            // Static settings are not hashed.
            rules: _,
            send_window: _,
            snapshot_every: _,
            features: _,
            // The invariant checker does not affect the node's behaviour, so it is not hashed.
            #[cfg(debug_assertions)]
                invariant_checker: _,
        } = self;
        (
            state,
            disk,
            last_contact,
            pre_votes,
            transfer,
            reads,
            snapshot_transfers,
            config_history,
            has_simple_quorum,
            own_slot,
        )
            .hash(hasher);
        if *required_log != RequiredLog::default() {
            required_log.hash(hasher);
        }
        if *slow_quorum != SlowQuorum::default() || !lease_rounds.is_empty() || *released_index > 0 {
            (slow_quorum, lease_rounds, released_index).hash(hasher);
        }
        if state.role == Role::Leader && !links.is_empty() {
            links.hash(hasher);
        }
        if !catch_up_rounds.is_empty() {
            catch_up_rounds.hash(hasher);
        }
        if let Some(owed) = owed_acknowledgement {
            owed.hash(hasher);
        }
        if let Some(log) = retained_log {
            log.hash(hasher);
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
            // Hash the votes as a list, not a set, because a planted bug may count a vote twice.
            Role::Candidate => votes.hash(hasher),
            Role::Leader => progress.hash(hasher),
        }
    }
}
