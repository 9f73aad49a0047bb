//! A node as a state machine: events in, effects out.
//!
//! This file dispatches on the role and the message to `election.rs`, `follower.rs` and `leader.rs`.
//! It also has the steps that all roles share: adopting a term, persisting, applying and compacting.
//! Every decision goes through the `Rules` table, and the code must work with any table, because
//! one may contain a planted bug.

#[cfg(debug_assertions)]
mod invariants;

use alloc::vec;
use alloc::vec::Vec;
use core::slice;

use crate::catch_up::SnapshotTransfers;
use crate::disk::DiskState;
use crate::effects::{Effects, Reason, Record, Suffix, Timer};
use crate::features::{
    CatchUpRound, Features, LastContact, LeadershipTransfer, LeaseRound, OwedAcknowledgement, ReadIndexState,
    RequiredLog, SlowQuorum, Time,
};
use crate::link::Link;
use crate::log::Log;
use crate::members::{ConfigHistory, Members};
use crate::message::{Body, Extension, Message};
#[cfg(debug_assertions)]
use crate::node::invariants::InvariantChecker;
use crate::progress::{Progress, SendWindow};
use crate::rules::{Rules, View};
use crate::state::State;
use crate::types::{Config, HardState, Index, NodeId, Role, Snapshot, Stored, Term};

pub use crate::types::Refused;

/// A node of the cluster. `C` is the type of the clients' commands.
///
/// If an effect panics, the step is incomplete, and later events panic too. Start a new node from the disk.
#[derive(Clone, Debug)]
pub struct Node<C> {
    pub(crate) state: State<C>,
    pub(crate) rules: Rules<C>,
    pub(crate) disk: DiskState,
    /// This node's position in `State::voters`.
    pub(crate) own_member_slot: usize,
    pub(crate) send_window: SendWindow,
    /// With flow control, one for each node of `State::voters`. Valid only on a leader.
    pub(crate) links: Vec<Link>,
    pub(crate) snapshot_every: u64,
    pub(crate) features: Features,
    /// The latest clock reading from the driver.
    pub(crate) now: Time,
    pub(crate) last_contact: LastContact,
    pub(crate) required_log: RequiredLog,
    /// The nodes that have granted a pre-vote for the next term, starting with this node itself.
    pub(crate) granted_pre_votes: Vec<NodeId>,
    pub(crate) transfer: Option<LeadershipTransfer>,
    /// Leader only: one for each learner whose promotion was refused.
    pub(crate) catch_up_rounds: Vec<CatchUpRound>,
    pub(crate) owed_acknowledgement: Option<OwedAcknowledgement>,
    pub(crate) reads: ReadIndexState,
    pub(crate) lease_rounds: Vec<LeaseRound>,
    pub(crate) snapshot_transfers: SnapshotTransfers,
    pub(crate) slow_quorum: SlowQuorum,
    /// Leader only: the entries just before its log that a follower still needs.
    pub(crate) retained_log: Option<Log<C>>,
    /// With flow control, the last index that a requested snapshot covers. No entry up to it is kept for a silent follower.
    pub(crate) released_index: Index,
    /// The configurations in the log, if membership changes are enabled.
    pub(crate) config_history: ConfigHistory,
    /// Whether every known node is a voter and the configuration is not joint.
    pub(crate) has_simple_quorum: bool,
    /// Stays set if a panic ends a step.
    pub(crate) is_in_step: bool,
    #[cfg(debug_assertions)]
    pub(crate) invariant_checker: InvariantChecker,
}

impl<C: Clone> Node<C> {
    /// Starts a node, for the first time or after a crash, as a follower with the content of its disk (§5.2). Only the
    /// entries that a snapshot covers count as committed (§7); the state machine starts from this snapshot.
    ///
    /// Pass `whitewater_raft::Rules::PAPER` as `rules`. Other tables exist only to plant bugs.
    ///
    /// # Panics
    ///
    /// If the node is not among the voters, or if `entries_per_append` or `snapshot_every` is 0.
    pub fn start(config: Config, rules: Rules<C>, stored: Stored<C>, out: &mut impl Effects<C>) -> Self {
        Self::start_with(Features::default(), 0, config, rules, stored, out)
    }

    /// Like [`Node::start`], but with optional features. `now` is the current clock reading; see
    /// [`Node::set_clock`].
    ///
    /// # Panics
    ///
    /// Like [`Node::start`], except that the node need not be a voter if membership changes are enabled.
    /// Also if leases are enabled without `check_quorum`.
    pub fn start_with(
        features: Features,
        now: Time,
        config: Config,
        rules: Rules<C>,
        stored: Stored<C>,
        out: &mut impl Effects<C>,
    ) -> Self {
        assert!(features.check_quorum || features.lease_drift.is_none(), "leases need check_quorum");
        let Config { id, mut voters, entries_per_append, snapshot_every } = config;
        // Nodes are looked up by binary search, and a duplicate voter would inflate the quorum size.
        voters.sort_unstable();
        voters.dedup();
        let members = Members::of(&voters);
        let own_member_slot = voters.binary_search(&id).unwrap_or_else(|member_slot| {
            assert!(features.members, "{id} is not among the voters {voters:?}");
            // A joining node is not a member yet, but it must still appear in its own node list.
            voters.insert(member_slot, id);
            member_slot
        });
        assert!(entries_per_append > 0, "a message must have room for 1 entry, not {entries_per_append}");
        assert!(snapshot_every > 0, "a log must hold 1 applied entry, not {snapshot_every}");
        let Stored { hard_state, snapshot, entries } = stored;
        let log = Log::new(snapshot, entries);
        let last_index = log.last_index();
        // A snapshot at index 0 is the initial state, so there is nothing to restore.
        if snapshot.last_index > 0 {
            out.restore(&snapshot);
        }
        let state = State {
            id,
            current_term: hard_state.current_term,
            voted_for: hard_state.voted_for,
            role: Role::Follower,
            leader: None,
            log,
            // The commit index is not persisted (figure 2). Only the snapshot is known to be committed;
            // the leader reports the rest.
            commit_index: snapshot.last_index,
            last_applied: snapshot.last_index,
            votes: Vec::with_capacity(voters.len()),
            progress: vec![Progress::new(last_index); voters.len()],
            voters,
            members,
            members_since: 0,
        };
        out.set_timer(Timer::Election, Reason::Started);
        // Before a restart, this node may have acknowledged a leader's lease that is still valid, so it may
        // have to act as if it had just heard from that leader (thesis §6.4.1).
        let leader_contact_time = (rules.heard_before)(&features).then_some(now);
        let mut node = Self {
            #[cfg(debug_assertions)]
            invariant_checker: InvariantChecker::new(&state, &rules),
            state,
            rules,
            disk: DiskState::new(hard_state, last_index),
            own_member_slot,
            send_window: SendWindow::new(entries_per_append, &features),
            links: Vec::new(),
            snapshot_every,
            features,
            now,
            last_contact: LastContact { leader_contact_time, ..LastContact::default() },
            required_log: RequiredLog::default(),
            granted_pre_votes: Vec::new(),
            transfer: None,
            catch_up_rounds: Vec::new(),
            owed_acknowledgement: None,
            reads: ReadIndexState::default(),
            lease_rounds: Vec::new(),
            snapshot_transfers: SnapshotTransfers::default(),
            slow_quorum: SlowQuorum::default(),
            retained_log: None,
            released_index: 0,
            config_history: ConfigHistory::default(),
            has_simple_quorum: true,
            is_in_step: false,
        };
        if features.members {
            node.init_members(members, &snapshot, out);
        }
        node
    }

    /// Sets the current time, which must never decrease. Call this before every event if any of the
    /// [`Features`] is enabled, or if the node serves reads or transfers leadership.
    #[inline]
    pub fn set_clock(&mut self, now: Time) {
        self.now = now;
    }

    /// Replaces the node's decision functions while it runs, for example to plant a bug.
    #[doc(hidden)]
    pub fn set_rules(&mut self, rules: Rules<C>) {
        #[cfg(debug_assertions)]
        self.invariant_checker.on_rules_replaced(&rules);
        self.rules = rules;
    }

    /// Handles the election timer. A leader has no election timer and ignores this.
    pub fn election_timeout(&mut self, out: &mut impl Effects<C>) {
        self.begin_step();
        // A former leader that has not heard from a successor by now reports its transfer as failed.
        if self.state.role != Role::Leader {
            self.end_transfer(None, out);
        }
        match self.state.role {
            // The timer fired early. A node that ignores other candidates because its leader is
            // active must not start an election itself.
            Role::Follower | Role::Candidate if self.features.check_quorum && self.has_active_leader() => {
                out.set_timer(Timer::Election, Reason::HeardLeader);
            }
            // Learners, removed nodes and nodes that lack required entries do not start elections.
            Role::Follower | Role::Candidate if !self.may_campaign(false) || self.awaits_slow_entries() => {
                // Clients must not be sent to a silent leader. And this node's vote may be needed, even that of a learner,
                // which may have been promoted without knowing it.
                if self.rules.forgets_silent_leader {
                    self.state.leader = None;
                }
                out.set_timer(Timer::Election, Reason::Started);
            }
            // Check that the election can be won before incrementing the term (thesis §9.6).
            Role::Follower | Role::Candidate if self.features.pre_vote => self.start_pre_vote(out),
            Role::Follower | Role::Candidate => {
                if self.is_lagging_follower() {
                    self.wait_longer_next_time();
                }
                self.campaign(false, out);
            }
            Role::Leader => {}
        }
        self.end_step();
    }

    /// Handles the heartbeat timer. Only a leader has this timer; other nodes ignore it.
    pub fn heartbeat_timeout(&mut self, out: &mut impl Effects<C>) {
        self.begin_step();
        match self.state.role {
            Role::Leader => {
                // An isolated leader steps down first: its heartbeats could keep followers that still
                // receive them from electing a leader that can make progress (thesis §6.2).
                if !self.step_down_if_isolated(out) {
                    self.snapshot_transfers.on_heartbeat();
                    self.broadcast_heartbeat(out);
                    self.resend_or_renew_round(out);
                    self.retry_or_abort_transfer(out);
                }
            }
            Role::Follower | Role::Candidate => {}
        }
        self.end_step();
    }

    /// Handles a message. Stale replies are ignored, and so are messages from non-members, except for
    /// requests if membership changes are enabled. Stale requests get a reply with the newer term.
    pub fn receive(&mut self, from: NodeId, message: Message<'_, C>, out: &mut impl Effects<C>) {
        let sender_slot = self.state.slot(from);
        if sender_slot.is_none() && !self.accepts_from_non_member(&message.body) {
            return;
        }
        // Drop a disruptive vote request before its term can be adopted (thesis §4.2.3).
        if from == self.state.id || self.features.check_quorum && self.ignores_vote_request(from, &message) {
            return;
        }
        self.begin_step();
        // A newer term makes any node a follower (§5.1). The sender may be a candidate, so the leader
        // of that term is not known yet.
        if (self.rules.adopt_term)(&self.rule_view(from, &message)) {
            if matches!(message.body, Body::RequestVote { .. }) {
                self.note_candidate(from);
            }
            self.become_follower(message.term, None, out);
        }
        // For CheckQuorum, only replies in this term show that the peer still follows this leader.
        if self.features.tracks_replies()
            && message.term == self.state.current_term
            && message.body.is_reply_to_leader()
            && let Some(sender_slot) = sender_slot
        {
            self.last_contact.record(sender_slot, self.now);
        }
        match (self.state.role, message.body) {
            (_, Body::Extension(extension)) => self.receive_extension(from, &message, extension, out),
            (_, Body::RequestVote { .. }) => self.receive_request_vote(from, &message, out),
            (_, Body::AppendEntries { prev_log_index, prev_log_term, entries, leader_commit }) => {
                self.note_committed((prev_log_term, prev_log_index), entries, leader_commit);
                self.receive_append_entries(from, &message, (prev_log_index, entries), out);
            }
            (_, Body::InstallSnapshot(snapshot)) => {
                self.receive_install_snapshot(from, &message, snapshot, out);
            }
            (Role::Candidate, Body::RequestVoteReply { .. }) => self.receive_vote(from, &message, out),
            (Role::Leader, Body::AppendEntriesReply(verdict)) => {
                sender_slot
                    .into_iter()
                    .for_each(|sender_slot| self.receive_append_reply(sender_slot, &message, verdict, out));
            }
            // Late replies to requests that this node sent in an earlier role.
            (Role::Follower | Role::Leader, Body::RequestVoteReply { .. })
            | (Role::Follower | Role::Candidate, Body::AppendEntriesReply(_)) => {}
        }
        // A newly adopted term must be durable at the end of the step, even if no reply was sent.
        self.persist(None, out);
        // The message may have committed a configuration entry, so a membership change may proceed.
        if self.features.members {
            self.advance_membership_change(out);
        }
        self.maybe_compact(out);
        self.end_step();
    }

    /// Returns true if the node handles this message although the sender is not in its configuration.
    /// With membership changes enabled it handles requests, because the sender may be a member of a
    /// newer configuration (§6).
    #[cold]
    fn accepts_from_non_member(&self, body: &Body<'_, C>) -> bool {
        self.features.members && !body.is_reply()
    }

    /// Dispatches a message of an optional feature, such as PreVote, to its handler.
    #[inline(never)]
    fn receive_extension(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        extension: Extension,
        out: &mut impl Effects<C>,
    ) {
        match extension {
            Extension::PreVote { .. } => self.receive_pre_vote(from, message, out),
            Extension::PreVoteReply { .. } => self.receive_pre_vote_reply(from, message, out),
            Extension::TimeoutNow => self.receive_timeout_now(from, message, out),
            Extension::TransferVote { .. } => self.receive_request_vote(from, message, out),
            Extension::Heartbeat { round } => self.receive_heartbeat(from, message, round, out),
            Extension::HeartbeatReply { .. } => self.receive_heartbeat_reply(from, message, out),
            Extension::Piece { snapshot, piece: chunk_index, pieces: chunk_count } => {
                self.receive_chunk(from, message, (snapshot, chunk_index, chunk_count), out);
            }
            Extension::PieceReply { last_index, arrived: received_chunks } => {
                self.receive_chunk_reply(from, message, (last_index, received_chunks), out);
            }
            Extension::MatchCheck { match_index, match_term } => {
                self.receive_match_check(from, message.term, (match_index, match_term), out);
            }
            Extension::MatchLost { match_index } => self.receive_match_lost(from, message.term, match_index),
            Extension::StorageCheck => {}
        }
    }

    /// Proposes a client command. A leader appends it to its log, replicates it and returns its index.
    /// If it is committed while this node is still leader of the same term, [`Effects::reply`] follows
    /// with this index.
    ///
    /// # Errors
    ///
    /// [`Refused::NotLeader`] if this node is not the leader, with the leader as a hint if it is known.
    /// Also during a leadership transfer, with the target as the hint (thesis §3.10).
    pub fn request(&mut self, command: C, out: &mut impl Effects<C>) -> Result<Index, Refused> {
        self.begin_step();
        // An isolated leader could not commit the entry, so it refuses now (thesis §6.2).
        if self.features.check_quorum && self.state.role == Role::Leader {
            self.step_down_if_isolated(out);
        }
        let result = match self.state.role {
            Role::Leader => match self.transfer {
                None => Ok(self.propose(command, out)),
                // New entries could keep the transfer target from catching up (thesis §3.10).
                Some(LeadershipTransfer { to, .. }) => Err(Refused::NotLeader { hint: Some(to) }),
            },
            Role::Follower | Role::Candidate => Err(Refused::NotLeader { hint: self.state.leader }),
        };
        self.end_step();
        result
    }

    /// The oldest pending [`Effects::sync_async`] is done: the entries up to `up_to` are durable.
    pub fn durable(&mut self, up_to: Index, out: &mut impl Effects<C>) {
        self.begin_step();
        let has_advanced = self.disk.finish_async_sync(up_to);
        // The leader's own copy may complete a quorum (thesis §10.2.1).
        if has_advanced && self.state.role == Role::Leader {
            if self.features.habits.syncs_before_sending {
                self.send_to_ready_followers(out);
            }
            self.advance_commit(out);
            // The commit may have included a configuration entry (§6).
            if self.features.members {
                self.advance_membership_change(out);
            }
            self.maybe_compact(out);
        }
        if self.features.habits.group_commit {
            self.continue_group_commit(out);
        }
        self.end_step();
    }

    /// §7: takes a snapshot of all applied entries now, however few they are. Does nothing if there are none after the last
    /// snapshot.
    pub fn compact(&mut self, out: &mut impl Effects<C>) {
        self.release_applied_entries();
        self.snapshot_applied_entries(out);
    }

    pub(crate) fn snapshot_applied_entries(&mut self, out: &mut impl Effects<C>) {
        self.begin_step();
        if self.state.last_applied > self.state.log.snapshot().last_index {
            self.take_snapshot(out);
        }
        self.end_step();
    }

    /// Becomes or remains a follower in `term` (§5.1). `leader` is the leader of that term, if known.
    /// A leader switches from its heartbeat timer to the election timer. In other roles, the election
    /// timer keeps running.
    pub(crate) fn become_follower(&mut self, term: Term, leader: Option<NodeId>, out: &mut impl Effects<C>) {
        if self.state.role == Role::Leader {
            out.cancel_timer(Timer::Heartbeat);
            out.set_timer(Timer::Election, Reason::SteppedDown);
            // A follower cannot confirm reads or catch up other nodes, so drop the leader-only state.
            self.reject_pending_reads(leader, out);
            self.snapshot_transfers.clear_receivers();
            self.retained_log = None;
            self.catch_up_rounds.clear();
        }
        // The vote is cleared only in a newer term. Otherwise the node could vote twice (§5.2).
        self.state.voted_for = (self.rules.remembered_vote)(&self.state, term);
        self.state.current_term = term;
        self.state.role = Role::Follower;
        self.state.leader = leader;
    }

    /// Sends a message of an optional feature, such as PreVote, in the current term.
    pub(crate) fn send_extension(&self, to: NodeId, extension: Extension, out: &mut impl Effects<C>) {
        out.send(to, Message { term: self.state.current_term, body: Body::Extension(extension) });
    }

    pub(crate) fn send_to_voting_peers(&self, extension: Extension, out: &mut impl Effects<C>) {
        for peer in self.state.voting_peers() {
            self.send_extension(peer, extension, out);
        }
    }

    /// Writes this step's changes as one record and blocks until it is durable, as figure 2 requires
    /// before replying. Does nothing if there are no changes.
    #[inline]
    pub(crate) fn persist(&mut self, log_changed_from: Option<Index>, out: &mut impl Effects<C>) {
        self.persist_with_snapshot(None, log_changed_from, out);
    }

    /// Like [`Node::persist`], with a snapshot in the record if there is one.
    #[inline(always)]
    pub(crate) fn persist_with_snapshot(
        &mut self,
        snapshot: Option<Snapshot>,
        log_changed_from: Option<Index>,
        out: &mut impl Effects<C>,
    ) {
        let hard_state = self.state.hard_state();
        let hard_state_changed = hard_state != self.disk.hard_state;
        // Avoid the fsync on steps that change nothing durable, such as heartbeats.
        if !hard_state_changed && snapshot.is_none() && log_changed_from.is_none() {
            return;
        }
        let suffix = log_changed_from
            .map(|from_index| Suffix { from: from_index, entries: self.state.log.suffix(from_index) });
        out.write(Record { hard_state: hard_state_changed.then_some(hard_state), snapshot, suffix });
        out.sync();
        self.disk.hard_state = hard_state;
        // A sync covers all earlier writes too, so the whole log is durable.
        self.disk.record_blocking_sync(self.state.log.last_index());
    }

    /// Applies entries while commitIndex > lastApplied (figure 2). A leader also replies to the clients
    /// of the entries that it created in its current term (§8).
    pub(crate) fn apply_committed(&mut self, out: &mut impl Effects<C>) {
        let State { last_applied, commit_index, role, current_term, .. } = self.state;
        let (first_index, count) = (last_applied + 1, commit_index.saturating_sub(last_applied));
        let entries = self.state.log.slice(first_index, count as usize);
        if role == Role::Leader {
            // One entry at a time, so that each reply directly follows the apply of its own entry.
            for (index, entry) in (first_index..).zip(entries) {
                out.apply(index, slice::from_ref(entry));
                // No-ops have no client, and the clients of earlier terms are not waiting on this leader.
                if let Some(command) = entry.command.as_ref().filter(|_| entry.term == current_term) {
                    out.reply(index, command);
                }
            }
        } else if !entries.is_empty() {
            out.apply(first_index, entries);
        }
        self.state.last_applied += entries.len() as Index;
    }

    /// Takes a snapshot if the log holds enough applied entries (§7), unless this leader is waiting for
    /// a follower to catch up. Call this after the step's other writes, so that compaction removes only
    /// entries that the snapshot covers.
    #[inline(always)]
    fn maybe_compact(&mut self, out: &mut impl Effects<C>) {
        if self.state.last_applied - self.state.log.snapshot().last_index >= self.snapshot_every
            && (self.features.flow_control || !self.snapshot_transfers.blocks_compaction())
        {
            self.take_snapshot(out);
        }
    }

    #[inline(never)]
    fn take_snapshot(&mut self, out: &mut impl Effects<C>) {
        let last_index = (self.rules.snapshot_up_to)(&self.state);
        // A snapshot needs the term of its last entry (§7). Only a planted bug can choose an index
        // outside the log.
        let Some(last_term) = self.state.log.term_at(last_index) else { return };
        let snapshot_data_id = match self.features.members {
            true => self.snapshot_with_members(last_index, out),
            false => Some(out.snapshot()),
        };
        // A joining node may not know the configuration yet, and a snapshot must include it (§7).
        let Some(snapshot_data_id) = snapshot_data_id else { return };
        let snapshot = Snapshot { last_index, last_term, state: snapshot_data_id };
        self.compact_log(snapshot, out);
        // Under the paper's rules, lastApplied and commitIndex do not change here. If a planted bug makes
        // the snapshot cover unapplied entries, those entries count as committed and applied.
        (self.state.last_applied, self.state.commit_index) =
            (last_index, self.state.commit_index.max(last_index));
        // No sync is needed: the covered entries stay on disk until this record is durable.
        out.write(Record { hard_state: None, snapshot: Some(snapshot), suffix: None });
    }

    /// After a step that did not end, the node could apply entries twice, or acknowledge what it has not stored.
    #[inline(always)]
    pub(crate) fn assert_between_steps(&self) {
        assert!(
            !self.is_in_step,
            "an effect of an earlier event has panicked; start a new node from the disk"
        );
    }

    #[inline(always)]
    pub(crate) fn begin_step(&mut self) {
        self.assert_between_steps();
        self.is_in_step = true;
    }

    /// A debug build also asserts the node's invariants.
    #[inline(always)]
    pub(crate) fn end_step(&mut self) {
        self.is_in_step = false;
        #[cfg(debug_assertions)]
        self.invariant_checker.check(&self.state, &self.disk);
    }

    /// Collects the inputs that a function in the `Rules` table gets for a message from `from`.
    pub(crate) fn rule_view<'a>(&'a self, from: NodeId, message: &'a Message<'a, C>) -> View<'a, C> {
        View { state: &self.state, from, message, durable_index: self.disk.durable_index }
    }
}

/// Accessors for monitoring and invariant checks. They do not affect the node's behaviour.
impl<C> Node<C> {
    /// The role in the current term.
    pub fn role(&self) -> Role {
        self.state.role
    }

    /// The latest term that the node has seen.
    pub fn current_term(&self) -> Term {
        self.state.current_term
    }

    /// The candidate that received the node's vote in the current term.
    pub fn voted_for(&self) -> Option<NodeId> {
        self.state.voted_for
    }

    /// The current term, and the node's vote in that term.
    pub fn hard_state(&self) -> HardState {
        self.state.hard_state()
    }

    /// The highest index that the node knows to be committed.
    pub fn commit_index(&self) -> Index {
        self.state.commit_index
    }

    /// The highest index that the node has passed to its state machine.
    pub fn last_applied(&self) -> Index {
        self.state.last_applied
    }

    /// The node's Raft log.
    pub fn log(&self) -> &Log<C> {
        &self.state.log
    }

    /// Resets the log's change tracking; see [`Log::changed_from`].
    #[doc(hidden)]
    pub fn mark_log_seen(&mut self) {
        self.state.log.mark_seen();
    }

    /// The leader of the current term, if the node knows it. A leader returns itself.
    pub fn leader_hint(&self) -> Option<NodeId> {
        self.state.leader
    }

    /// The replication progress of a peer; `None` if this node is not the leader, or if `peer` is not
    /// another member.
    pub fn progress(&self, peer: NodeId) -> Option<&Progress> {
        self.state.progress(peer)
    }

    /// The last index of the node's log that is durable on its own disk, as far as the node knows.
    pub fn durable_index(&self) -> Index {
        self.disk.durable_index
    }

    /// The configuration that this node uses, if the node knows that it is committed and if it is not joint (§6).
    pub fn committed_members(&self) -> Option<&Members> {
        (self.rules.change_is_complete)(&self.state).then_some(&self.state.members)
    }

    /// The node's complete Raft state (figure 2).
    pub fn state(&self) -> &State<C> {
        &self.state
    }
}
