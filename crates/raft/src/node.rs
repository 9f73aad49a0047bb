//! A node as a state machine: events in, effects out.
//!
//! This file looks at the role and the message and calls the code in `election.rs`, `follower.rs` and `leader.rs`. It
//! also holds the steps that all roles share: enter a term, write, apply, take a snapshot. It calls its table of
//! `Rules` for every decision and must not depend on which table it is, because a table may have a planted mistake.

use alloc::vec;
use alloc::vec::Vec;
use core::slice;

use crate::catch_up::Pieces;
use crate::disk::Disk;
use crate::effects::{Effects, Reason, Record, Suffix, Timer};
use crate::features::{Contact, Features, PromotionRound, Reads, Time, Transfer};
#[cfg(debug_assertions)]
use crate::invariants::Invariants;
use crate::log::Log;
use crate::members::{History, Members};
use crate::message::{Body, Extension, Message};
use crate::progress::{Progress, Window};
use crate::rules::{FeatureRules, Rules, View};
use crate::state::State;
use crate::types::{Config, HardState, Index, NodeId, Role, Snapshot, Stored, Term};

pub use crate::types::Refused;

/// A node of the cluster. `C` is the type of the clients' commands.
#[derive(Clone, Debug)]
pub struct Node<C> {
    pub(crate) state: State<C>,
    pub(crate) rules: Rules<C>,
    pub(crate) feature_rules: FeatureRules<C>,
    pub(crate) disk: Disk,
    pub(crate) own_slot: usize,
    pub(crate) window: Window,
    pub(crate) snapshot_every: u64,
    pub(crate) features: Features,
    /// What the driver has last said of the time.
    pub(crate) now: Time,
    pub(crate) contact: Contact,
    /// The nodes that would vote for this one in the next term, itself first.
    pub(crate) pre_votes: Vec<NodeId>,
    pub(crate) transfer: Option<Transfer>,
    pub(crate) promotion: Option<PromotionRound>,
    pub(crate) reads: Reads,
    pub(crate) pieces: Pieces,
    /// The configurations in the log, if the cluster can change its members.
    pub(crate) history: History,
    /// Whether all nodes that this one knows vote, and a majority of them decides.
    pub(crate) all_vote: bool,
    #[cfg(debug_assertions)]
    pub(crate) invariants: Invariants,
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

    /// Starts a node as [`Node::start`] does, with features that the paper's basic algorithm does not have. `now` is what
    /// the clock of the process shows; [`Node::set_clock`] explains it.
    ///
    /// # Panics
    ///
    /// As [`Node::start`] does, but a node whose cluster can change its members need not be among the voters. Also if a
    /// feature lacks the `check_quorum` that it needs.
    pub fn start_with(
        features: Features,
        now: Time,
        config: Config,
        rules: Rules<C>,
        stored: Stored<C>,
        out: &mut impl Effects<C>,
    ) -> Self {
        let needs_quorum = features.lease_drift.is_some() || features.members;
        assert!(features.check_quorum || !needs_quorum, "leases and changes of members need check_quorum");
        let Config { id, mut voters, entries_per_append, snapshot_every } = config;
        voters.sort_unstable();
        voters.dedup();
        let members = Members::of(&voters);
        let own_slot = voters.binary_search(&id).unwrap_or_else(|slot| {
            assert!(features.members, "{id} is not among the voters {voters:?}");
            voters.insert(slot, id);
            slot
        });
        assert!(entries_per_append > 0, "a message must have room for 1 entry, not {entries_per_append}");
        assert!(snapshot_every > 0, "a log must hold 1 applied entry, not {snapshot_every}");
        let Stored { hard_state, snapshot, entries } = stored;
        let log = Log::new(snapshot, entries);
        let last_index = log.last_index();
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
            commit_index: snapshot.last_index,
            last_applied: snapshot.last_index,
            votes: Vec::with_capacity(voters.len()),
            progress: vec![Progress::new(last_index); voters.len()],
            voters,
            members,
            members_since: 0,
        };
        out.set_timer(Timer::Election, Reason::Started);
        let disk = Disk::new(hard_state, last_index);
        let contact =
            Contact { leader: (rules.heard_before)(&features).then_some(now), ..Contact::default() };
        let mut node = Self {
            #[cfg(debug_assertions)]
            invariants: Invariants::new(&state, &rules),
            state,
            rules,
            feature_rules: FeatureRules::THESIS,
            disk,
            own_slot,
            window: Window { entries_per_append, max_in_flight: features.max_in_flight },
            snapshot_every,
            features,
            now,
            contact,
            pre_votes: Vec::new(),
            transfer: None,
            promotion: None,
            reads: Reads::default(),
            pieces: Pieces::default(),
            history: History::default(),
            all_vote: true,
        };
        if features.members {
            node.begin_with(members, &snapshot, out);
        }
        node
    }

    /// Says what the clock of the process shows. It must never go back. Call this before each other event if one of the
    /// [`Features`] is on, or if the node is asked for reads or a transfer.
    #[inline]
    pub fn set_clock(&mut self, now: Time) {
        self.now = now;
    }

    /// Replaces the table of rules while the node runs.
    #[doc(hidden)]
    pub fn set_rules(&mut self, rules: Rules<C>) {
        #[cfg(debug_assertions)]
        self.invariants.note_rules(&rules);
        self.rules = rules;
    }

    /// Replaces the second table of rules. A node starts with [`FeatureRules::THESIS`].
    #[doc(hidden)]
    pub fn set_feature_rules(&mut self, rules: FeatureRules<C>) {
        self.feature_rules = rules;
    }

    /// The election timer has run out. A leader has no election timer and ignores this. A node that ignores candidates,
    /// because it hears a leader, does not stand for election either; its timer has run out too early.
    pub fn election_timeout(&mut self, out: &mut impl Effects<C>) {
        if self.state.role != Role::Leader {
            self.end_transfer(None, out);
        }
        match self.state.role {
            Role::Follower | Role::Candidate if self.features.check_quorum && self.hears_leader() => {
                out.set_timer(Timer::Election, Reason::HeardLeader);
            }
            Role::Follower | Role::Candidate if !self.may_stand() => {
                out.set_timer(Timer::Election, Reason::Started);
            }
            Role::Follower | Role::Candidate if self.features.pre_vote => self.ask_for_pre_votes(out),
            Role::Follower | Role::Candidate => self.campaign(false, out),
            Role::Leader => {}
        }
        self.check_invariants();
    }

    /// The heartbeat timer has run out. Only a leader has this timer; other nodes ignore it.
    pub fn heartbeat_timeout(&mut self, out: &mut impl Effects<C>) {
        match self.state.role {
            Role::Leader => {
                if !self.steps_down_unheard(out) {
                    self.pieces.heartbeat();
                    self.heartbeat(out);
                    self.ask_again(out);
                    self.continue_transfer(out);
                }
            }
            Role::Follower | Role::Candidate => {}
        }
        self.check_invariants();
    }

    /// A message has arrived. The node ignores messages that are not from another voter, and replies that are out of
    /// date. It answers requests of an old term, so that the sender learns of the newer term.
    pub fn receive(&mut self, from: NodeId, message: Message<'_, C>, out: &mut impl Effects<C>) {
        let slot = self.state.slot(from);
        if slot.is_none() && !self.hears_strangers(&message.body) {
            return;
        }
        if from == self.state.id || self.features.check_quorum && self.ignores_candidate(from, &message) {
            return;
        }
        if (self.rules.adopt_term)(&self.view(from, &message)) {
            self.become_follower(message.term, None, out);
        }
        if self.features.check_quorum
            && message.term == self.state.current_term
            && message.body.answers_leader()
        {
            slot.into_iter().for_each(|slot| self.contact.heard(slot, self.now));
        }
        match (self.state.role, message.body) {
            (_, Body::Extension(extension)) => self.receive_extension(from, &message, extension, out),
            (_, Body::RequestVote { .. }) => self.receive_request_vote(from, &message, out),
            (_, Body::AppendEntries { prev_log_index, entries, .. }) => {
                self.receive_append_entries(from, &message, (prev_log_index, entries), out);
            }
            (_, Body::InstallSnapshot(snapshot)) => {
                self.receive_install_snapshot(from, &message, snapshot, out);
            }
            (Role::Candidate, Body::RequestVoteReply { .. }) => self.receive_vote(from, &message, out),
            (Role::Leader, Body::AppendEntriesReply(verdict)) => {
                slot.into_iter().for_each(|slot| self.receive_verdict(slot, &message, verdict, out));
            }
            (Role::Follower | Role::Leader, Body::RequestVoteReply { .. })
            | (Role::Follower | Role::Candidate, Body::AppendEntriesReply(_)) => {}
        }
        self.persist(None, out);
        if self.features.members {
            self.continue_change(out);
        }
        self.make_room(out);
        self.check_invariants();
    }

    /// §6: a node also answers nodes that are not in its configuration. They may be in a later one.
    #[cold]
    fn hears_strangers(&self, body: &Body<'_, C>) -> bool {
        self.features.members && !body.is_reply()
    }

    /// Handles a message of one of the [`Features`].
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
            Extension::Piece { snapshot, piece, pieces } => {
                self.receive_piece(from, message, (snapshot, piece, pieces), out);
            }
            Extension::PieceReply { last_index, arrived } => {
                self.receive_piece_reply(from, message, (last_index, arrived), out);
            }
            Extension::MatchCheck { match_index, match_term } => {
                self.receive_match_check(from, message.term, (match_index, match_term), out);
            }
            Extension::MatchLost { match_index } => self.receive_match_lost(from, message.term, match_index),
        }
    }

    /// A client asks for `command`. A leader appends it to its log, sends it to the other nodes and returns its index.
    /// If the entry is committed while this node is still leader of the same term, [`Effects::reply`] follows with this
    /// index.
    ///
    /// # Errors
    ///
    /// [`Refused::NotLeader`] if this node is not the leader. It contains the leader if this node knows it. A leader that
    /// hands over refuses as well, and names the node that will lead (thesis §3.10).
    pub fn request(&mut self, command: C, out: &mut impl Effects<C>) -> Result<Index, Refused> {
        if self.features.check_quorum && self.state.role == Role::Leader {
            self.steps_down_unheard(out);
        }
        let result = match self.state.role {
            Role::Leader => match self.transfer {
                None => Ok(self.propose(command, out)),
                Some(Transfer { to, .. }) => Err(Refused::NotLeader { hint: Some(to) }),
            },
            Role::Follower | Role::Candidate => Err(Refused::NotLeader { hint: self.state.leader }),
        };
        self.check_invariants();
        result
    }

    /// The oldest pending [`Effects::sync_async`] is done: the entries up to `up_to` are durable.
    pub fn durable(&mut self, up_to: Index, out: &mut impl Effects<C>) {
        let news = self.disk.returned(up_to);
        if news && self.state.role == Role::Leader {
            self.advance_commit(out);
            if self.features.members {
                self.continue_change(out);
            }
            self.make_room(out);
        }
        self.check_invariants();
    }

    /// §7: takes a snapshot of all applied entries now, however few they are. Does nothing if there are none after the last
    /// snapshot.
    pub fn compact(&mut self, out: &mut impl Effects<C>) {
        if self.state.last_applied > self.state.log.snapshot().last_index {
            self.take_snapshot(out);
        }
        self.check_invariants();
    }

    /// §5.1: becomes a follower in `term`, or stays one. `leader` is the leader of the term, if it is known. A leader
    /// stops its heartbeat timer and starts the election timer. For a candidate or a follower, the election timer goes
    /// on.
    pub(crate) fn become_follower(&mut self, term: Term, leader: Option<NodeId>, out: &mut impl Effects<C>) {
        if self.state.role == Role::Leader {
            out.cancel_timer(Timer::Heartbeat);
            out.set_timer(Timer::Election, Reason::SteppedDown);
            self.refuse_reads(leader, out);
            self.pieces.forget_receivers();
            self.promotion = None;
        }
        self.state.voted_for = (self.rules.remembered_vote)(&self.state, term);
        self.state.current_term = term;
        self.state.role = Role::Follower;
        self.state.leader = leader;
    }

    /// Sends a message of one of the [`Features`].
    pub(crate) fn send_extension(&self, to: NodeId, extension: Extension, out: &mut impl Effects<C>) {
        out.send(to, Message { term: self.state.current_term, body: Body::Extension(extension) });
    }

    pub(crate) fn send_to_others(&self, extension: Extension, out: &mut impl Effects<C>) {
        for peer in self.state.peers() {
            self.send_extension(peer, extension, out);
        }
    }

    /// Figure 2: persistent state is written before the node answers. Writes all changes of this step so far as one
    /// record, and blocks until it is durable. Does nothing if there are no changes.
    #[inline]
    pub(crate) fn persist(&mut self, log_changed_from: Option<Index>, out: &mut impl Effects<C>) {
        self.persist_with(None, log_changed_from, out);
    }

    /// Like [`Node::persist`], with a snapshot in the record if there is one.
    #[inline(always)]
    pub(crate) fn persist_with(
        &mut self,
        snapshot: Option<Snapshot>,
        log_changed_from: Option<Index>,
        out: &mut impl Effects<C>,
    ) {
        let hard_state = self.state.hard_state();
        let changed = hard_state != self.disk.hard_state;
        if !changed && snapshot.is_none() && log_changed_from.is_none() {
            return;
        }
        let suffix = log_changed_from.map(|from| Suffix { from, entries: self.state.log.suffix(from) });
        out.write(Record { hard_state: changed.then_some(hard_state), snapshot, suffix });
        out.sync();
        self.disk.hard_state = hard_state;
        self.disk.synced(self.state.log.last_index());
    }

    /// Figure 2, all servers: while commitIndex > lastApplied, apply the next entry. A leader also answers the clients
    /// of the entries that it created in its present term (§8).
    pub(crate) fn apply_committed(&mut self, out: &mut impl Effects<C>) {
        let State { last_applied, commit_index, role, current_term, .. } = self.state;
        let (first, count) = (last_applied + 1, commit_index.saturating_sub(last_applied));
        let entries = self.state.log.slice(first, count as usize);
        if role == Role::Leader {
            for (index, entry) in (first..).zip(entries) {
                out.apply(index, slice::from_ref(entry));
                if let Some(command) = entry.command.as_ref().filter(|_| entry.term == current_term) {
                    out.reply(index, command);
                }
            }
        } else if !entries.is_empty() {
            out.apply(first, entries);
        }
        self.state.last_applied += entries.len() as Index;
    }

    /// §7: takes a snapshot if the log holds enough applied entries. All changes of this step were written before, so
    /// the disk loses only entries that the snapshot covers. A leader waits for followers to catch up.
    #[inline(always)]
    fn make_room(&mut self, out: &mut impl Effects<C>) {
        if self.state.last_applied - self.state.log.snapshot().last_index >= self.snapshot_every
            && !self.pieces.holds_log()
        {
            self.take_snapshot(out);
        }
    }

    #[inline(never)]
    fn take_snapshot(&mut self, out: &mut impl Effects<C>) {
        let last_index = (self.rules.snapshot_up_to)(&self.state);
        let Some(last_term) = self.state.log.term_at(last_index) else { return };
        let state = match self.features.members {
            true => self.snapshot_with_members(last_index, out),
            false => Some(out.snapshot()),
        };
        let Some(state) = state else { return };
        let snapshot = Snapshot { last_index, last_term, state };
        self.state.log.begin_after(snapshot, true);
        // With the paper's rule, neither value changes. If a replaced rule lets the snapshot cover more, all covered
        // entries count as applied.
        (self.state.last_applied, self.state.commit_index) =
            (last_index, self.state.commit_index.max(last_index));
        out.write(Record { hard_state: None, snapshot: Some(snapshot), suffix: None });
    }

    /// Asserts the node's invariants at the end of a step. Does nothing in a release build.
    #[inline(always)]
    pub(crate) fn check_invariants(&mut self) {
        #[cfg(debug_assertions)]
        self.invariants.check(&self.state, &self.disk);
    }

    pub(crate) fn view<'a>(&'a self, from: NodeId, message: &'a Message<'a, C>) -> View<'a, C> {
        View { state: &self.state, from, message, durable_index: self.disk.durable_index }
    }
}

/// Methods for observers. They do not change what the node does next.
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

    /// The current term and the vote in it.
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

    /// The log.
    pub fn log(&self) -> &Log<C> {
        &self.state.log
    }

    /// Marks the present log as seen; see [`Log::changed_from`].
    #[doc(hidden)]
    pub fn mark_log_seen(&mut self) {
        self.state.log.mark_seen();
    }

    /// The leader of the current term, if the node knows it. A leader returns itself.
    pub fn leader_hint(&self) -> Option<NodeId> {
        self.state.leader
    }

    /// What this leader knows about another voter; `None` if this node is not leader, or if `peer` is not another
    /// voter.
    pub fn progress(&self, peer: NodeId) -> Option<&Progress> {
        self.state.progress(peer)
    }

    /// The last index of the node's log that is durable on its own disk, as far as the node knows.
    pub fn durable_index(&self) -> Index {
        self.disk.durable_index
    }

    /// The configuration that this node uses, if the node knows that it is committed and if it is not joint (§6).
    pub fn settled_members(&self) -> Option<&Members> {
        (self.feature_rules.change_is_complete)(&self.state).then_some(&self.state.members)
    }

    /// The whole state that the rules can read.
    pub fn state(&self) -> &State<C> {
        &self.state
    }
}
