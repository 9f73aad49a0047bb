//! The state of the Raft node with optional variants, and the dispatch of events to its handlers.

use super::catalog::Variant;
use super::log::Log;
use super::message::{Body, LogPosition, Message, SendTime};
use super::timers::{self, Timers};
use std::collections::{BTreeSet, VecDeque};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observation, Observe, Progress, Role};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::contract_types::{Snapshot, Timer};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, ElectionTimer, Event, Replica, StartState, System, Unsupported};

pub(super) type NodeEffects<'a> = Effects<'a, Node>;

/// The system under test: a Raft implementation's options, including which safe variants are enabled.
#[derive(Clone, Debug, Default)]
pub(super) struct VariantSystem {
    enabled_variants_mask: u64,
    initial_voter_count: u32,
    pub(super) snapshot_every: u64,
    /// Whether a snapshot's record writes the rest of the log again, which is safe only if records are
    /// atomic.
    pub(super) rewrites_log: bool,
    /// A bug that shows only on slow links: a candidate ignores the votes that take more than a heartbeat interval.
    pub(super) has_vote_deadline: bool,
    /// A bug that shows only with a bare quorum: a candidate does not count its own vote.
    pub(super) omits_own_vote: bool,
    /// Two bugs that only a probe finds, because the cluster still completes writes.
    pub(super) drops_reads: bool,
    pub(super) ignores_transfers: bool,
    pub(super) pre_vote: bool,
    pub(super) check_quorum: bool,
    pub(super) single_server_changes: bool,
    /// The bound on clock drift in percent, if leases are enabled.
    pub(super) lease_drift_percent: Option<u64>,
    abilities: Vec<Ability>,
}

/// A leader's replication progress for one peer.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PeerProgress {
    pub(super) match_index: Index,
    pub(super) next_index: Index,
    /// The send time of the latest request that the peer has replied to.
    pub(super) last_acked_send_time: Option<SendTime>,
    /// When the latest AppendEntries or snapshot was sent, and whether a reply has ended that call.
    pub(super) last_call: Option<SendTime>,
    pub(super) is_call_answered: bool,
    pub(super) heard_at: Option<Nanos>,
    pub(super) was_last_snapshot_delegated: bool,
}

/// A read that waits for the leader to confirm its leadership.
#[derive(Clone, Copy, Debug)]
pub(super) struct PendingRead {
    pub(super) command: Command,
    pub(super) origin_node: NodeId,
    pub(super) read_index: Index,
    pub(super) received_at_step: u32,
}

/// Leader-only state, which is reset each time the node becomes leader.
#[derive(Debug, Default)]
pub(super) struct LeaderState {
    pub(super) peer_progress: Vec<PeerProgress>,
    /// The index of the first entry that this leader appends.
    pub(super) term_start_index: Index,
    /// A bitmask of the peers that have replied since the last CheckQuorum check.
    pub(super) active_peers_mask: u64,
    pub(super) last_quorum_check: Nanos,
    pub(super) pending_reads: Vec<PendingRead>,
    pub(super) pending_membership: Option<Membership>,
    pub(super) sent_timeout_now: bool,
    pub(super) heartbeat_count: u32,
}

/// Tracks the disk writes that are not yet durable, and the messages that must wait for those writes.
#[derive(Debug, Default)]
pub(super) struct SyncState {
    pub(super) has_unsynced_writes: bool,
    /// The node's term and last index at the last completed sync.
    pub(super) durable_position: (Term, Index),
    /// For each outstanding fsync: the term and last index that it covers, and the messages to send
    /// when it completes.
    pub(super) pending_syncs: VecDeque<(LogPosition, Vec<(NodeId, Message)>)>,
}

#[derive(Debug, Default)]
pub(super) struct Node {
    pub(super) options: VariantSystem,
    pub(super) id: NodeId,
    pub(super) node_count: u8,
    pub(super) heartbeat_interval: Nanos,
    pub(super) election_timeout: (Nanos, Nanos),
    pub(super) role: Role,
    pub(super) term: Term,
    pub(super) voted_for: Option<NodeId>,
    pub(super) leader: Option<NodeId>,
    pub(super) last_leader_contact: Option<Nanos>,
    /// The simulation step in which the current PreVote round began. Replies echo the step to identify
    /// their round.
    pub(super) pre_vote_start_step: Option<u32>,
    pub(super) votes_mask: u64,
    pub(super) refusals_mask: u64,
    /// The leader's last request that this node has accepted in its term, and the index up to which their logs match.
    pub(super) last_accepted: Option<(SendTime, Index)>,
    pub(super) timers: Timers,
    pub(super) log: Log,
    pub(super) snapshot: Snapshot,
    pub(super) members: Membership,
    /// The highest log index that this node knows to be committed. `Self::commit_index` is the commit index that
    /// the node acts on and reports, and may lag behind.
    pub(super) known_commit_index: Index,
    pub(super) commit_index: Index,
    pub(super) applied_index: Index,
    pub(super) has_background_work: bool,
    pub(super) pending_commands: BTreeSet<Command>,
    pub(super) confirmed_reads: Vec<(Command, Index)>,
    /// The target of a leadership transfer, and its deadline.
    pub(super) pending_transfer: Option<(NodeId, Nanos)>,
    pub(super) leader_state: LeaderState,
    pub(super) storage: SyncState,
}

impl System for VariantSystem {
    type Replica = Node;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let option_value = |name: &str| config.options.get(name).copied().unwrap_or(0);
        let has_variant = |variant: Variant| option_value("variants") & variant.bit() != 0;
        let abilities = [
            (Ability::Members, option_value("members") != 0),
            (Ability::Transfer, true),
            (Ability::Snapshots, true),
            (Ability::Leases, option_value("lease_reads") != 0),
            (Ability::Hibernates, has_variant(Variant::Quiesces)),
        ];
        Ok(Self {
            enabled_variants_mask: option_value("variants"),
            initial_voter_count: option_value("members") as u32,
            snapshot_every: option_value("snapshot_every"),
            rewrites_log: option_value("rewrites_log") != 0,
            has_vote_deadline: option_value("vote_deadline") != 0,
            omits_own_vote: option_value("omits_own_vote") != 0,
            drops_reads: option_value("drops_reads") != 0,
            ignores_transfers: option_value("ignores_transfers") != 0,
            pre_vote: option_value("pre_vote") != 0,
            check_quorum: option_value("check_quorum")
                + option_value("lease_reads")
                + option_value("members")
                != 0,
            single_server_changes: option_value("single_changes") != 0,
            lease_drift_percent: (option_value("lease_reads") != 0).then(|| option_value("lease_drift")),
            abilities: abilities
                .into_iter()
                .filter_map(|(ability, has_it)| has_it.then_some(ability))
                .collect(),
        })
    }

    fn abilities(&self) -> &[Ability] {
        &self.abilities
    }

    fn election_timer(&self) -> ElectionTimer {
        if self.enabled_variants_mask & Variant::OwnTimer.bit() == 0 {
            ElectionTimer::Simulated
        } else {
            ElectionTimer::Own
        }
    }

    fn start(&self, start_state: StartState<'_>, io: &mut NodeEffects<'_>) -> Node {
        let voter_count =
            if self.initial_voter_count == 0 { start_state.voters.into() } else { self.initial_voter_count };
        let is_initial_voter = u32::from(start_state.node.0) < voter_count;
        let mut node = Node {
            options: self.clone(),
            timers: Timers::new(start_state.luck),
            id: start_state.node,
            node_count: start_state.voters,
            heartbeat_interval: start_state.heartbeat,
            election_timeout: start_state.election_timeout,
            term: start_state.hard_state.term,
            voted_for: start_state.hard_state.vote,
            last_leader_contact: self.lease_drift_percent.map(|_| io.clock()),
            log: Log::new(
                (0, 0),
                if is_initial_voter {
                    Membership::with_first_voters(voter_count)
                } else {
                    Membership::default()
                },
            ),
            ..Node::default()
        };
        if start_state.snapshot.last_index > 0 {
            node.restore_snapshot(start_state.snapshot, io);
        }
        node.log.replace_suffix(node.commit_index + 1, start_state.log);
        node.storage.durable_position = (node.term, node.log.last_index());
        node.seen();
        node.update_configuration();
        node.reset_election_timer(io);
        let [led_term, commit_index] = Node::kept_values(io);
        Variant::PersistedCommitIndex.record_deviation_if(commit_index > node.commit_index);
        node.advance_known_commit_index(commit_index.min(node.log.last_index()));
        if node.has_variant(Variant::BootstrapEntry) && node.term == 0 && is_initial_voter {
            node.write_bootstrap_entry(io);
        }
        if led_term > 0 && led_term == node.term && node.is_voter(node.id) {
            Variant::ResumesLeadership.record_deviation_if(true);
            node.become_leader(io);
        } else if (node.id == NodeId(0) || node.voted_for == Some(node.id))
            && node.uses(Variant::CampaignsAtStart)
        {
            node.campaign(io);
        }
        node.finish_step(io);
        node
    }
}

impl Node {
    pub(super) fn has_variant(&self, variant: Variant) -> bool {
        self.options.enabled_variants_mask & variant.bit() != 0
    }

    /// Like [`Self::has_variant`], for the last condition of a branch that departs from the paper.
    pub(super) fn uses(&self, variant: Variant) -> bool {
        variant.record_deviation_if(self.has_variant(variant));
        self.has_variant(variant)
    }

    pub(super) fn is_leader(&self) -> bool {
        self.role == Role::Leader
    }

    pub(super) fn is_voter(&self, node: NodeId) -> bool {
        (self.members.voters | self.members.outgoing) & node.bit() != 0
    }

    /// The IDs of the other members of the current configuration.
    pub(super) fn peers(&self) -> impl Iterator<Item = NodeId> + use<> {
        let peers_mask = self.members.all_nodes() & !self.id.bit();
        (0..self.node_count).map(NodeId).filter(move |node| peers_mask & node.bit() != 0)
    }

    /// A bitmask of the peers whose replication progress satisfies `condition`.
    pub(super) fn peers_mask_where(&self, condition: impl Fn(&PeerProgress) -> bool) -> u64 {
        self.peers()
            .filter(|node| condition(&self.leader_state.peer_progress[node.slot()]))
            .map(NodeId::bit)
            .sum()
    }

    fn receive(&mut self, from: NodeId, message: &Message, io: &mut NodeEffects<'_>) {
        let &Message { term, sent_at, ref body } = message;
        if let Body::PreVote(last_entry) | Body::RequestVote { last_entry, .. } = *body {
            self.announce_commit_index(from, last_entry.1, io);
            self.wake(io);
        }
        if matches!(body, Body::RequestVote { is_transfer: false, .. })
            && self.options.check_quorum
            && self.has_active_leader(io)
        {
            return;
        }
        let was_leader = self.is_leader();
        if term > self.term
            && !matches!(body, Body::PreVote(_) | Body::PreVoteReply(true) | Body::CommitNotice(_))
        {
            self.step_down(io);
            self.wake(io);
            self.persist_vote(term, None, io);
        }
        let is_current_term = term == self.term;
        match *body {
            Body::AppendEntries { .. } | Body::InstallSnapshot(_) | Body::Heartbeat { .. } => {
                self.handle_leader_message(from, message, io)
            }
            Body::RelayedSnapshot(leader, snapshot) if is_current_term && leader != self.id => {
                let message = Message { term, sent_at, body: Body::InstallSnapshot(snapshot) };
                self.handle_leader_message(leader, &message, io);
            }
            Body::Delegate(to) if is_current_term && self.knows_applied_configuration() => {
                let snapshot = self.capture_snapshot(io);
                self.send_with_time(to, sent_at, Body::RelayedSnapshot(from, snapshot), io);
            }
            Body::RequestVote { last_entry, .. } => {
                self.handle_vote_request(from, message, last_entry, was_leader, io)
            }
            Body::PreVote(last_entry) => self.handle_pre_vote(from, message, last_entry, io),
            Body::PreVoteReply(true) if self.pre_vote_start_step == Some(sent_at.step) => self.add_vote(from),
            Body::VoteReply(granted) if is_current_term && self.role == Role::Candidate => {
                self.handle_vote_reply(from, granted, sent_at, io)
            }
            Body::AppendAccepted { .. } | Body::AppendRejected { .. } | Body::HeartbeatReply => {
                self.handle_reply(from, message, io)
            }
            Body::CommitNotice(position) if !self.is_leader() && self.log.contains(position) => {
                Variant::CommitIndexInVotes.record_deviation_if(position.1 > self.known_commit_index);
                self.advance_known_commit_index(position.1);
            }
            Body::Propose(command) if self.accepts_entries() => self.append_entry(Some(command), io),
            Body::ReadIndex(command) if self.can_serve_reads() => self.start_read(from, command, io),
            Body::ReadIndexReply(command, index) => self.confirmed_reads.push((command, index)),
            Body::TimeoutNow
                if (is_current_term || term == 0) && self.is_voter(self.id) && !self.is_leader() =>
            {
                Variant::TermlessTimeoutNow.record_deviation_if(!is_current_term);
                self.start_election(true, io);
            }
            Body::Resignation { successor } if is_current_term && self.leader == Some(from) => {
                self.handle_resignation(successor, io)
            }
            Body::PreVoteReply(_)
            | Body::Resignation { .. }
            | Body::VoteReply(_)
            | Body::CommitNotice(_)
            | Body::Propose(_)
            | Body::ReadIndex(_)
            | Body::Delegate(_)
            | Body::RelayedSnapshot(..)
            | Body::TimeoutNow => {}
        }
    }

    fn is_snapshot_due(&self) -> bool {
        let snapshot_every = self.options.snapshot_every;
        snapshot_every > 0 && self.applied_index >= self.snapshot.last_index + snapshot_every
    }

    /// Runs after every event: syncs pending writes, and then advances elections, commits, reads and
    /// membership changes as far as possible.
    fn finish_step(&mut self, io: &mut NodeEffects<'_>) {
        self.sync(io);
        self.count_votes(io);
        // A sole voter commits its entries immediately, and can then start the next stage of a
        // membership change.
        let mut previous_last_position = None;
        while previous_last_position.replace(self.log.last_position()) != Some(self.log.last_position()) {
            self.commit_replicated_entries();
            self.update_commit_index(false, io);
            self.serve_reads(io);
            self.advance_membership_change(io);
        }
        if self.is_snapshot_due() && self.uses(Variant::CompactsOnApply) {
            self.compact_log(io);
        }
        self.sync(io);
    }
}

impl Replica for Node {
    type Message = Message;

    fn handle(&mut self, event: Event<'_, Message>, io: &mut NodeEffects<'_>) {
        match event {
            Event::DiskFailed => return io.halt(),
            Event::Timer(Timer::Election) => self.on_election_timeout(io),
            Event::Timer(Timer::Interval) => self.on_heartbeat_timer(io),
            Event::Message { from, message } => self.receive(from, message, io),
            Event::Request { command, read_only } => self.handle_request(command, read_only, io),
            Event::Durable(_) => self.on_sync_complete(io),
        }
        if self.is_snapshot_due() {
            self.compact_log(io);
        }
        self.finish_step(io);
    }

    fn timer(&mut self, timer_id: u8, io: &mut NodeEffects<'_>) {
        match timer_id {
            timers::BACKGROUND_WORK => {
                self.has_background_work = false;
                self.update_commit_index(true, io);
            }
            timers::OWN_ELECTION => self.on_own_election_timer(io),
            timers::RESEND_VOTE_REQUESTS => self.resend_vote_requests(io),
            timers::FETCH => self.fetch(io),
            timers::TAKEOVER => self.take_over(io),
            _ => unreachable!("the node sets no other timer"),
        }
        self.finish_step(io);
    }

    fn transfer(&mut self, to: NodeId, io: &mut NodeEffects<'_>) {
        self.wake(io);
        self.start_leader_transfer(to, io);
    }

    fn change_members(&mut self, target_members: Membership, io: &mut NodeEffects<'_>) {
        self.wake(io);
        self.start_membership_change(target_members, io);
        self.finish_step(io);
    }

    fn take_snapshot(&mut self, io: &mut NodeEffects<'_>) {
        self.compact_log(io);
    }

    fn describe(message: &Message) -> MessageInfo {
        message.describe().0
    }

    fn called(message: &Message) -> Option<&'static str> {
        message.describe().1
    }
}

impl Observe for Node {
    fn look(&self) -> Observation {
        Observation {
            role: self.role,
            term: self.term,
            commit_index: self.commit_index,
            last_applied: self.applied_index,
            last_index: self.log.last_index(),
            changed_from: self.log.first_changed_index,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        self.log.entries_after(index - 1)[0]
    }

    fn snapshot(&self) -> (Index, Term) {
        (self.log.last_compacted.1, self.log.last_compacted.0)
    }

    fn seen(&mut self) {
        self.log.first_changed_index = None;
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let progress = self
            .leader_state
            .peer_progress
            .get(peer.slot())
            .filter(|_| self.is_leader() && peer != self.id)?;
        Some(Progress { match_index: progress.match_index, next_index: progress.next_index })
    }

    fn leads_unheard(&self) -> Option<Nanos> {
        let has_limit = self.options.check_quorum && !self.has_variant(Variant::Quiesces);
        has_limit.then_some(2 * (self.election_timeout.1 + 2 * self.heartbeat_interval))
    }

    fn has_strict_lease(&self) -> bool {
        true
    }

    fn membership(&self) -> Option<Membership> {
        (self.options.initial_voter_count > 0).then_some(self.members)
    }
}
