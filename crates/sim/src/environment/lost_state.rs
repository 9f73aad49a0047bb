//! Tracks which nodes have lost durable state, and checks what a system claims about such nodes.
//!
//! - **Empty disk** ([`Ability::DetectsEmptyDisk`]). A wiped voter grants no vote, starts no election and
//!   acknowledges no entry, until a committed configuration no longer has it as a voter.
//! - **Outdated disk** ([`Ability::DetectsOutdatedDisk`]). A node restored from an outdated backup halts in
//!   the step in which it handles a message from a *witness*: a peer that has handled, since its own
//!   last start, a message that the node sent after a durable change that the backup lacks. Other peers
//!   cannot reveal the loss, so their messages are dropped.
//! - **No false alarms.** A node with an intact disk does not halt.
//!
//! Links number their messages, so "sent after" is a comparison of sequence numbers, and messages need
//! no extra field. `world::faults::operator` applies the actions that lose state.
//!
//! [`Ability::DetectsEmptyDisk`]: crate::replica::Ability::DetectsEmptyDisk
//! [`Ability::DetectsOutdatedDisk`]: crate::replica::Ability::DetectsOutdatedDisk

use crate::environment::Environment;
use crate::environment::node_messages::{Envelope, message_trace_detail};
use crate::node::disk::DiskCondition;
use crate::node::disk::image::DiskImage;
use crate::record::trace::RecordKind;
use whitewater_check::checks::DurableState;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::property::Property;
use whitewater_check::statement::{Evidence, Statement};
use whitewater_check::types::{At, Nanos, NodeId};
use whitewater_scenario::text::nodes_in_mask;

/// The backups and the lost state of all nodes. Sets of nodes are bitmasks.
#[derive(Debug, Default)]
pub(crate) struct LostState {
    /// The nodes that declare either kind of detection.
    pub detecting_nodes: u64,
    /// The wiped nodes that have been voters of the committed configuration ever since.
    pub wiped_voters: u64,
    /// The wiped nodes that have been members ever since, and are not in `wiped_voters`.
    pub wiped_learners: u64,
    /// The new, empty nodes that have halted while an outdated configuration had their predecessors as voters.
    pub misled_nodes: u64,
    /// The nodes whose disks are outdated backups.
    pub outdated_nodes: u64,
    /// The outdated nodes that have started once. They do not start again.
    pub started_outdated_nodes: u64,
    /// The nodes whose disks have changed since their backups.
    pub changed_since_backup: u64,
    /// The nodes that have received a disk error since they started.
    pub nodes_with_disk_errors: u64,
    /// Empty until the first backup or detectable wipe, so that other runs skip all tracking.
    nodes: Vec<NodeRecord>,
}

#[derive(Debug, Default)]
pub(crate) struct NodeRecord {
    pub backup: Option<Backup>,
    /// When the node was last wiped as a voter.
    pub wiped_at: At,
    /// Since when the wiped voter has been able to reach a working leader, in the recovery phase.
    pub in_contact_since: Option<Nanos>,
    /// The step in which the outdated node handles a witness's message, and that witness.
    witness_step: Option<(u32, NodeId)>,
}

#[derive(Debug)]
pub(crate) struct Backup {
    pub image: DiskImage,
    pub checker_state: DurableState,
    /// Whether the disk was wiped after the backup was taken.
    pub predates_wipe: bool,
    /// What each peer can know of the changes that the backup lacks. Empty until the first change.
    peers: Vec<PeerKnowledge>,
}

#[derive(Clone, Copy, Debug)]
struct PeerKnowledge {
    /// The messages to the peer that reveal a change have sequence numbers above `last_before_change`, up
    /// to `last_before_loss`.
    last_before_change: u32,
    last_before_loss: u32,
    record: Option<WitnessRecord>,
}

/// The first step of a peer's incarnation in which it handled a message that reveals a change.
#[derive(Clone, Copy, Debug)]
struct WitnessRecord {
    at: At,
    incarnation: u32,
    /// The sequence number of the peer's last message to the node before that step.
    last_earlier_message: u32,
}

impl LostState {
    /// Returns true if the run has had a backup or a detectable wipe.
    #[inline]
    pub(crate) fn is_tracking(&self) -> bool {
        !self.nodes.is_empty()
    }

    pub(crate) fn backup_of(&self, node: NodeId) -> Option<&Backup> {
        self.nodes.get(node.slot())?.backup.as_ref()
    }

    /// The nodes that must not take part in Raft, and so count as down.
    pub(crate) fn lost_nodes(&self) -> u64 {
        self.wiped_voters | self.outdated_nodes
    }

    /// Clears everything that is known about the loss of `node`'s previous disk.
    pub(crate) fn forget_loss(&mut self, node: NodeId) {
        self.wiped_voters &= !node.bit();
        self.wiped_learners &= !node.bit();
        self.misled_nodes &= !node.bit();
        self.outdated_nodes &= !node.bit();
        self.started_outdated_nodes &= !node.bit();
    }

    /// Releases the wiped nodes that a newly committed configuration demotes or removes.
    pub(crate) fn on_config_committed(&mut self, members: Membership) {
        let wiped_members = (self.wiped_voters | self.wiped_learners) & members.all_nodes();
        self.wiped_voters &= members.voters | members.outgoing;
        self.wiped_learners = wiped_members & !self.wiped_voters;
    }
}

impl Environment {
    /// The record of `node`. Starts the tracking of lost state.
    pub(crate) fn lost_state_record(&mut self, node: NodeId) -> &mut NodeRecord {
        self.lost_state.nodes.resize_with(self.processes.len(), NodeRecord::default);
        &mut self.lost_state.nodes[node.slot()]
    }

    /// Returns true if the disk of `node` is not empty, and holds everything that the node has persisted.
    pub(crate) fn has_intact_disk(&self, node: NodeId) -> bool {
        let disk = &self.processes[node.slot()].disk;
        // A wiped learner is a new node once it has accepted entries again.
        let is_empty_learner = self.lost_state.wiped_learners & node.bit() != 0 && disk.last_index() == 0;
        self.lost_state.lost_nodes() & node.bit() == 0
            && !is_empty_learner
            && !disk.is_corrupted
            && !disk.is_empty()
    }

    /// Replaces the backup of `node` with a copy of its disk.
    pub(crate) fn take_backup(&mut self, node: NodeId) {
        let disk = &self.processes[node.slot()].disk;
        let (hard_state, last_index) = (disk.hard_state(), disk.last_index());
        let checker_state = self.checks.durable_state(node, (hard_state.term, hard_state.vote), last_index);
        let backup = Backup { image: disk.image(), checker_state, predates_wipe: false, peers: Vec::new() };
        self.lost_state_record(node).backup = Some(backup);
        self.lost_state.changed_since_backup &= !node.bit();
        self.digest.add_words(hard_state.term << 8 | u64::from(node.0), last_index);
        if self.node_log.is_some() {
            let line = format!("disk: backed up in term {} with last index {last_index}", hard_state.term);
            self.record_node_log_line(node, &line);
        }
    }

    /// Notes the first durable change to the term, vote, log or snapshot that the node's backup lacks.
    #[cold]
    pub(crate) fn compare_disk_with_backup(&mut self, node: NodeId) {
        let Some(backup) = &mut self.lost_state.nodes[node.slot()].backup else { return };
        // What a node writes after it has lost its disk says nothing about the state that it lost.
        if self.lost_state.changed_since_backup & node.bit() != 0
            || backup.predates_wipe
            || self.processes[node.slot()].disk.has_raft_state_of(&backup.image)
        {
            return;
        }
        self.lost_state.changed_since_backup |= node.bit();
        backup.peers.extend((0..self.processes.len() as u8).map(|peer| PeerKnowledge {
            last_before_change: self.network.last_sent_sequence(node, NodeId(peer)),
            last_before_loss: u32::MAX,
            record: None,
        }));
    }

    /// Records that `node` loses its disk, so that its later messages reveal nothing about that disk.
    pub(crate) fn end_revealing_messages(&mut self, node: NodeId) {
        let Some(backup) = &mut self.lost_state.nodes[node.slot()].backup else { return };
        for (peer, knowledge) in (0..).map(NodeId).zip(&mut backup.peers) {
            knowledge.last_before_loss =
                knowledge.last_before_loss.min(self.network.last_sent_sequence(node, peer));
        }
    }

    /// Updates the witnesses before the step `at` handles a message.
    #[cold]
    pub(crate) fn track_witnesses(&mut self, at: At, message_slot: u32) {
        let Envelope { from, sequence, .. } = self.messages[message_slot];
        if self.lost_state.outdated_nodes & at.node.bit() != 0 {
            // All other messages were dropped on arrival.
            self.lost_state.nodes[at.node.slot()].witness_step = Some((at.step, from));
        }
        if self.lost_state.changed_since_backup & from.bit() == 0 || !self.has_intact_disk(at.node) {
            return;
        }
        let Some(backup) = &mut self.lost_state.nodes[from.slot()].backup else { return };
        let (knowledge, incarnation) =
            (&mut backup.peers[at.node.slot()], self.processes[at.node.slot()].incarnation);
        if sequence > knowledge.last_before_change
            && sequence <= knowledge.last_before_loss
            && knowledge.record.is_none_or(|record| record.incarnation != incarnation)
        {
            let last_earlier_message = self.network.last_sent_sequence(at.node, from);
            knowledge.record = Some(WitnessRecord { at, incarnation, last_earlier_message });
        }
    }

    fn witness_record(&self, node: NodeId, peer: NodeId) -> Option<WitnessRecord> {
        self.lost_state.backup_of(node)?.peers.get(peer.slot())?.record
    }

    /// Drops a message to an outdated node unless a witness sent it. Returns true if it was dropped.
    #[cold]
    pub(crate) fn drop_unless_from_witness(&mut self, message_slot: u32) -> bool {
        let Envelope { from, to, sequence, sent_step, info, .. } = self.messages[message_slot];
        let is_from_witness = self.has_intact_disk(from)
            && self.witness_record(to, from).is_some_and(|record| {
                record.incarnation == self.processes[from.slot()].incarnation
                    && sequence > record.last_earlier_message
            });
        if is_from_witness {
            return false;
        }
        self.trace_node_event(
            to,
            RecordKind::Missed(info.kind),
            message_trace_detail(from, sent_step, &info),
        );
        if self.node_log.is_some() {
            self.record_node_log_line(
                to,
                &format!("disk: outdated, and {from} is no witness; message dropped"),
            );
        }
        self.messages.release(message_slot);
        true
    }

    /// Reports an outdated node that has finished the step `at` on a witness's message without halting.
    pub(crate) fn check_halt_on_witness(&mut self, at: At) {
        // An earlier step may have ended in a crash or a disk error before the node could halt.
        if let Some((step, witness)) = self.lost_state.nodes[at.node.slot()].witness_step.take()
            && step == at.step
        {
            let record = self.witness_record(at.node, witness);
            let cause = record
                .map(|record| Evidence::new(record.at, Statement::SawStateAfterBackup { peer: at.node }));
            self.report_broken_claim(
                Property::PersistBeforeSend,
                cause,
                Evidence::new(at, Statement::IgnoredWitness { witness }),
            );
        }
    }

    /// Checks a message that a wiped voter sends.
    #[cold]
    pub(crate) fn check_send_by_wiped_voter(&mut self, at: At, to: NodeId, info: &MessageInfo) {
        let is_granted = info.granted == Some(true);
        // A system that does not expose the index acknowledges whatever it has stored.
        let stored_index = (is_granted && info.kind == Kind::AppendEntriesReply)
            .then(|| self.processes[at.node.slot()].disk.last_index());
        let acknowledged_index = info.acknowledged.or(stored_index).unwrap_or(0);
        let is_pre_vote = info.kind.standard_name() == "PreVoteReply";
        let statement = if info.kind == Kind::RequestVote {
            Statement::StartedElectionAfterWipe { term: info.term }
        } else if is_granted && (is_pre_vote || info.kind == Kind::RequestVoteReply) {
            Statement::VotedAfterWipe { candidate: to, is_pre_vote }
        } else if acknowledged_index > 0 {
            Statement::AcknowledgedAfterWipe { to }
        } else {
            return;
        };
        self.report_wiped_voter(at, statement);
    }

    pub(crate) fn report_wiped_voter(&mut self, at: At, statement: Statement) {
        let wipe = Evidence::new(self.lost_state.nodes[at.node.slot()].wiped_at, Statement::WipedAsVoter);
        self.report_broken_claim(Property::PersistBeforeSend, Some(wipe), Evidence::new(at, statement));
    }

    /// Reports a node that declares detection and halts without a reason.
    pub(crate) fn check_halt(&mut self, node: NodeId) {
        let may_halt = self.lost_state.detecting_nodes & !self.lost_state.nodes_with_disk_errors & node.bit()
            == 0
            || self.processes[node.slot()].disk.condition != DiskCondition::Healthy
            || !self.has_intact_disk(node);
        if !may_halt {
            let halt = Evidence::new(self.current_step_of(node), Statement::HaltedWithIntactDisk);
            self.report_broken_claim(Property::Audit, None, halt);
        }
    }

    fn report_broken_claim(&mut self, property: Property, cause: Option<Evidence>, violation: Evidence) {
        if self.checks_enabled {
            self.checks.report_evidence(
                property,
                violation.at,
                cause.into_iter().chain([violation]).collect(),
            );
        }
    }

    /// The nodes that detect lost state and have no log on their replacement disks.
    pub(crate) fn empty_replacements(&self) -> u64 {
        let is_empty = |node: &NodeId| {
            let disk = &self.processes[node.slot()].disk;
            disk.is_replacement && disk.last_index() == 0
        };
        nodes_in_mask(self.lost_state.detecting_nodes)
            .filter(is_empty)
            .fold(0, |mask, node| mask | node.bit())
    }
}
