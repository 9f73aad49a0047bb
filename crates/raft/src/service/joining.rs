//! How a leader admits an empty node.
//!
//! An empty node cannot tell whether it is new or has lost its state, so it ignores Raft's messages and asks their
//! sender. A leader first has a quorum confirm its leadership, and then answers from its configuration:
//! a learner is admitted, and a voter must stop. Any other node's configuration may be outdated, and stops no node.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::iter;

use crate::features::Time;
use crate::members::{Members, NodeSet};
use crate::service::Raft;
use crate::service::driver::JoinRequest;
use crate::service::error::Error;
use crate::service::identity::Identity;
use crate::service::identity::cluster_id::ClusterId;
use crate::service::identity::metadata::{Metadata, StateSummary};
use crate::service::identity::stamp::{JoinReply, Note, Stamp};
use crate::service::identity::version::StorageVersion;
use crate::service::output::Event;
use crate::service::state_machine::StateMachine;
use crate::service::storage::{Saved, SavedSnapshot, Storage, Update};
use crate::types::{NodeId, Role};

/// For how many max election timeouts an empty node that others have as a voter waits for a leader before it warns.
const LEADER_WAIT_TIMEOUTS: Time = 2;

/// What an empty node has learned.
#[derive(Debug, Default)]
pub(super) struct Joining {
    /// The nodes that have contacted this one, and the members of their configurations.
    contacts: NodeSet,
    /// The first and the latest time at which a node other than a leader had this one as a voter.
    listed_as_voter: Option<(Time, Time)>,
    /// A leader has said that this node is no member, so such configurations are outdated.
    is_confirmed_outsider: bool,
    has_warned: bool,
}

impl<M: StateMachine, S: Storage<M::Command>> Raft<M, S> {
    /// Stores the first state of an empty node.
    pub(super) fn create_identity(&mut self, mut metadata: Metadata, members: Members) {
        // A storage without metadata counts as empty even if it has a term.
        metadata.summary =
            StateSummary::of(&Saved::<()> { hard_state: self.node.hard_state(), ..Saved::default() });
        let snapshot = SavedSnapshot::new(self.id(), (0, 0), members, Vec::new());
        self.driver.report(Event::Joined(metadata.cluster));
        let identity = Identity::new(metadata, self.settings.run_id, self.settings.rules);
        self.node.required_log.at_admission = identity.log_at_admission();
        self.driver.persistence.identity = Some(identity);
        self.driver.run_unless_stopped(|driver| {
            driver.persistence.write(Update::new().with_snapshot(&snapshot), None)?;
            driver.persistence.reload().map(drop)
        });
    }

    pub(super) fn receive_while_empty(&mut self, from: NodeId, stamp: &Stamp) -> Result<(), Error> {
        self.founding.observe(from, stamp, self.settings.run_id);
        match &stamp.note {
            // The stamp of the reply tells a founder that this node is empty too.
            Some(Note::JoinRequest { run_id }) => self.receive_join_request(from, *run_id, None),
            // Another empty node knows nothing of the members.
            _ if stamp.sender.is_none() => {}
            _ if self.cluster().is_some_and(|cluster| stamp.cluster != Some(cluster)) => {
                return Err(Error::WrongCluster { from });
            }
            Some(Note::JoinReply { run_id, reply }) if *run_id == self.settings.run_id => {
                self.receive_join_reply(from, stamp.cluster, reply);
            }
            // The reply to an earlier run may have been decided before that run lost its storage.
            Some(Note::JoinReply { .. }) => {}
            Some(Note::Versions(_)) | None => {
                let sender = NodeSet::from_iter([from]);
                self.joining.contacts = self.joining.contacts.union(sender);
                // A candidate may be cut off from a leader that has removed this node, so ask all known nodes.
                let is_suspected =
                    self.joining.listed_as_voter.is_some() && !self.joining.is_confirmed_outsider;
                self.ask_to_join(
                    if is_suspected { self.joining.contacts } else { sender }.iter(),
                    stamp.sender.map(|version| (from, version)),
                );
            }
        }
        Ok(())
    }

    /// A request names the version of its recipient that this node has just `seen`, or else the initial one, so that a leader can
    /// tell how old it is.
    pub(super) fn ask_to_join(
        &mut self,
        nodes: impl Iterator<Item = NodeId>,
        seen: Option<(NodeId, StorageVersion)>,
    ) {
        let id = self.id();
        for node in nodes.filter(|node| *node != id) {
            let recipient = Some(
                seen.filter(|(sender, _)| *sender == node).map(|(_, version)| version).unwrap_or_default(),
            );
            let note = Some(Note::JoinRequest { run_id: self.settings.run_id });
            self.send_stamp(node, Stamp { cluster: self.cluster(), sender: None, recipient, note });
        }
    }

    fn receive_join_reply(&mut self, from: NodeId, cluster: Option<ClusterId>, reply: &JoinReply) {
        match *reply {
            JoinReply::Admitted { admission, last_index } => {
                let version = StorageVersion { admission, ..StorageVersion::default() };
                let metadata =
                    Metadata { cluster, version, admission_index: last_index, ..Metadata::default() };
                self.create_identity(metadata, Members::default());
            }
            JoinReply::Voter => self.driver.stop(Error::EmptyStorage { reported_by: from }),
            JoinReply::NotMember => self.joining.is_confirmed_outsider = true,
            JoinReply::NotLeader(ref members)
                if members.is_voter(self.id()) && !self.joining.is_confirmed_outsider =>
            {
                let (now, known_contacts) = (self.driver.timers.now, self.joining.contacts);
                let wait = LEADER_WAIT_TIMEOUTS * self.node.features.election_timeout_max;
                // After a pause in these replies, a leader gets the full time to answer again.
                let ongoing = self.joining.listed_as_voter.filter(|(_, latest)| now - latest < wait);
                let since = ongoing.map_or(now, |(first, _)| first);
                self.joining.listed_as_voter = Some((since, now));
                self.joining.contacts = known_contacts.union(members.all_nodes());
                self.ask_to_join(
                    members.all_nodes().iter().filter(|node| !known_contacts.contains(*node)),
                    None,
                );
                // Without this node there may be no quorum, and so no leader that could confirm the loss.
                if now - since >= wait && !self.joining.has_warned {
                    self.joining.has_warned = true;
                    match (self.settings.rules.stops_without_leader)() {
                        true => self.driver.stop(Error::EmptyStorage { reported_by: from }),
                        false => self.driver.report(Event::ListedAsVoter(from)),
                    }
                }
            }
            JoinReply::NotLeader(_) => {}
        }
    }

    /// `seen` is the version of this node's storage that the empty node had seen.
    pub(super) fn receive_join_request(&mut self, from: NodeId, run_id: u64, seen: Option<StorageVersion>) {
        if self.node.role() != Role::Leader {
            let reply = JoinReply::NotLeader(Box::new(*self.members()));
            return self.send_note(from, Some(Note::JoinReply { run_id, reply }));
        }
        // The node may have sent this before it was admitted and promoted. If it is still empty, it asks again.
        if self.members().is_voter(from)
            && seen.is_some_and(|seen| (seen.admission, seen.write_count) < self.monitor.members_written_by)
            && self.settings.rules.ignores_old_join_requests
        {
            return;
        }
        // A request is repeated for each message that the empty node receives.
        if !self.driver.join_requests.iter().any(|request| (request.node, request.run_id) == (from, run_id)) {
            let token = self.next_request_id().0;
            let is_from_voter = self.members().is_voter(from);
            self.driver.join_requests.push(JoinRequest {
                node: from,
                run_id,
                token,
                is_confirmed: false,
                is_from_voter,
            });
            if self.settings.rules.admits_under_lease {
                _ = self.node.read(token, &mut self.driver);
            } else {
                self.node.confirm_leadership(token, &mut self.driver);
            }
        }
    }

    /// Answers the join requests for which this node's leadership has been confirmed.
    #[inline]
    pub(super) fn answer_join_requests(&mut self) {
        while let Some(position) = self.driver.join_requests.iter().position(|request| request.is_confirmed) {
            let JoinRequest { node, run_id, token, is_from_voter, .. } =
                self.driver.join_requests.remove(position);
            let (members, is_committed) = (self.members(), self.node.committed_members().is_some());
            // Until a change is committed, a node that it has demoted or removed may turn out to be a voter. The node
            // asks again at the next heartbeat.
            if self.node.role() != Role::Leader || !is_committed && !members.is_voter(node) {
                continue;
            }
            // The node was promoted while this request waited, so it may have been admitted after an earlier one.
            if members.is_voter(node) && !is_from_voter {
                continue;
            }
            let reply = if is_committed && (self.settings.rules.admits)(members, node) {
                let admission = (self.node.current_term(), token);
                JoinReply::Admitted { admission, last_index: self.node.log().last_index() }
            } else if members.is_voter(node) {
                if !self.monitor.lost_voters.contains(node) {
                    self.monitor.lost_voters = self.monitor.lost_voters.union(iter::once(node).collect());
                    self.driver.report(Event::PeerLostState(node));
                }
                JoinReply::Voter
            } else {
                JoinReply::NotMember
            };
            self.send_note(node, Some(Note::JoinReply { run_id, reply }));
        }
    }
}
