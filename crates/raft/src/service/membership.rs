//! Membership changes, and the check that the new voters have a responsive majority.
//!
//! A configuration takes effect as soon as it is in the log. If its voters have no quorum, it can be neither committed
//! nor undone. So the leader holds back a change of voters until replies from a majority of them have arrived.

use alloc::format;
use alloc::vec::Vec;
use core::time::Duration;

use crate::features::Time;
use crate::members::{Members, NodeSet};
use crate::service::Raft;
use crate::service::driver::StartedChange;
use crate::service::error::Error;
use crate::service::output::{Output, RequestId};
use crate::service::state_machine::StateMachine;
use crate::service::storage::Storage;
use crate::types::{NodeId, Role};

/// A change that waits for replies from its voters.
#[derive(Debug)]
pub(super) struct PendingChange {
    members: Members,
    /// Several, if the request was retried.
    requests: Vec<RequestId>,
    requested_at: Time,
    pub(super) replied: NodeSet,
}

/// Returns an error unless a majority of `voters` is responsive.
fn check_quorum(voters: NodeSet, is_responsive: impl Fn(NodeId) -> bool) -> Result<(), Error> {
    let unreachable: NodeSet = voters.iter().filter(|voter| !is_responsive(*voter)).collect();
    if 2 * unreachable.len() < voters.len() { Ok(()) } else { Err(Error::WouldLoseQuorum { unreachable }) }
}

impl<M: StateMachine, S: Storage<M::Command>> Raft<M, S> {
    /// Replaces the configuration. [`Output::Done`] or [`Output::Failed`] follows. A new node must be a learner and catch
    /// up before it can be a voter, so that the cluster never depends on a node that is not running.
    ///
    /// A change of voters starts only when a majority of the new voters has replied to a heartbeat. After the max
    /// election timeout, it fails with [`Error::WouldLoseQuorum`].
    ///
    /// If the members are as requested already, the request is `Done` once a quorum has confirmed that this node leads.
    ///
    /// A leader that removes or demotes itself steps down, and the cluster has no leader for an election timeout. To avoid
    /// that, [`transfer`](Self::transfer) first. An empty node may take the ID of a removed one.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`], [`Error::Busy`], [`Error::LearnerBehind`], [`Error::WouldLoseQuorum`] or
    /// [`Error::Invalid`].
    pub fn change_members(
        &mut self,
        now: Duration,
        voters: impl IntoIterator<Item = NodeId>,
        learners: impl IntoIterator<Item = NodeId>,
    ) -> Result<RequestId, Error> {
        let members = configuration(voters, learners);
        self.submit_request(now, |raft, request| {
            if let Some(change) = raft.pending_change.as_mut().filter(|change| change.members == members) {
                change.requests.push(request);
                return Ok(());
            }
            raft.check_change(members)?;
            if members.voters == raft.members().voters {
                return raft.start_change(members, request);
            }
            check_quorum(members.voters, |voter| raft.is_in_contact(voter))?;
            let (requested_at, replied) = (raft.driver.timers.now, NodeSet::from_iter([raft.id()]));
            raft.pending_change =
                Some(PendingChange { members, requests: alloc::vec![request], requested_at, replied });
            raft.node.broadcast_heartbeat(&mut raft.driver);
            Ok(())
        })
    }

    /// Like [`change_members`](Self::change_members), even if the new voters have no responsive majority. **The
    /// cluster then stops** until they have one.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`], [`Error::Busy`], [`Error::LearnerBehind`] or [`Error::Invalid`].
    pub fn force_members(
        &mut self,
        now: Duration,
        voters: impl IntoIterator<Item = NodeId>,
        learners: impl IntoIterator<Item = NodeId>,
    ) -> Result<RequestId, Error> {
        let members = configuration(voters, learners);
        self.submit_request(now, |raft, request| {
            raft.check_change(members)?;
            raft.start_change(members, request)
        })
    }

    fn check_change(&mut self, members: Members) -> Result<(), Error> {
        // Only the leader checks that new voters are already members. Other nodes may have a stale
        // configuration, and return `NotLeader` below.
        let (is_leader, known_nodes) = (self.node.role() == Role::Leader, self.members().all_nodes());
        if let Some(non_member) =
            members.voters.iter().find(|voter| is_leader && !known_nodes.contains(*voter))
        {
            return Err(Error::Invalid(format!(
                "{non_member} is not a member; add it as a learner before you make it a voter"
            )));
        }
        // Any new configuration ends the founding, so it must not leave a founder unpromoted.
        let keeps_founder_waiting =
            self.members().learners.iter().any(|founder| members.learners.contains(founder));
        if self.awaits_founders() && keeps_founder_waiting && members != *self.members() {
            return Err(Error::Busy);
        }
        // A change that overtook an unconfirmed one would make its answer name members that have been replaced.
        let is_unconfirmed = |change: &StartedChange| !change.is_confirmed && change.members != members;
        if self.pending_change.is_some() || self.driver.membership_changes.iter().any(is_unconfirmed) {
            return Err(Error::Busy);
        }
        Ok(self.node.check_change(members.voters, members.learners, &self.driver)?)
    }

    fn start_change(&mut self, members: Members, request: RequestId) -> Result<(), Error> {
        let term = self.node.current_term();
        let last_index = self.node.log().last_index();
        let index = self.node.start_change(members.voters, members.learners, &mut self.driver)?;
        // Only the commit of a new entry shows that no later leader had other members when the request arrived.
        let is_confirmed = index > last_index || !self.settings.rules.confirms_unchanged_members;
        let change = StartedChange { members, request, term, is_confirmed, is_committed: false };
        self.driver.membership_changes.push(change);
        if !is_confirmed {
            self.node.confirm_leadership(request.0, &mut self.driver);
        }
        Ok(())
    }

    /// Starts the pending change if a majority of its voters has replied, or fails it if none will.
    #[inline]
    pub(super) fn advance_pending_change(&mut self) {
        let Some(change) = &self.pending_change else { return };
        let has_quorum = |change: &PendingChange| {
            check_quorum(change.members.voters, |voter| change.replied.contains(voter))
        };
        let is_leader = self.node.role() == Role::Leader;
        let is_overdue =
            self.driver.timers.now - change.requested_at >= self.node.features.election_timeout_max;
        let Some(change) =
            self.pending_change.take_if(|change| !is_leader || is_overdue || has_quorum(change).is_ok())
        else {
            return;
        };
        for &request in &change.requests {
            let result = match is_leader {
                true => has_quorum(&change).and_then(|()| self.start_change(change.members, request)),
                // Nothing has been appended, so the request can be retried elsewhere.
                false => Err(Error::NotLeader { hint: self.node.leader_hint() }),
            };
            self.driver.outputs.extend(result.err().map(|error| Output::Failed { request, error }));
        }
    }
}

fn configuration(
    voters: impl IntoIterator<Item = NodeId>,
    learners: impl IntoIterator<Item = NodeId>,
) -> Members {
    Members {
        voters: NodeSet::from_iter(voters),
        learners: NodeSet::from_iter(learners),
        ..Members::default()
    }
}
