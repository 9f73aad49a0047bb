//! A node's state, and the dispatch of its events.

use super::catalog::Variant;
use super::log::Log;
use super::message::{Body, Message, Position, SendTime};
use std::collections::{BTreeSet, VecDeque};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observation, Observe, Progress, Role};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::contract_types::{Snapshot, Timer};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};

pub(super) type Io<'a> = Effects<'a, Node>;

/// The options of a run.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Options {
    variants: u64,
    initial_members: u32,
    pub(super) snapshot_every: u64,
    pub(super) pre_vote: bool,
    pub(super) check_quorum: bool,
    pub(super) single_changes: bool,
    /// The bound on clock drift in percent, if leases are enabled.
    pub(super) lease_drift: Option<u64>,
}

/// A leader's replication progress for one peer.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PeerProgress {
    pub(super) match_index: Index,
    pub(super) next_index: Index,
    /// The send time of the latest request that the peer has replied to.
    pub(super) last_acked: Option<SendTime>,
}

/// A read that waits for the leader to confirm its leadership.
#[derive(Clone, Copy, Debug)]
pub(super) struct PendingRead {
    pub(super) command: Command,
    pub(super) origin: NodeId,
    pub(super) index: Index,
    pub(super) step: u32,
}

/// State that is reset when a node becomes leader.
#[derive(Debug, Default)]
pub(super) struct LeaderState {
    pub(super) peers: Vec<PeerProgress>,
    /// The index of the first entry that this leader appends.
    pub(super) first_index: Index,
    /// The nodes that have replied since the last quorum check.
    pub(super) active: u64,
    pub(super) checked_at: Nanos,
    pub(super) reads: Vec<PendingRead>,
    pub(super) pending_membership: Option<Membership>,
    pub(super) sent_timeout_now: bool,
}

/// Writes that are not yet durable, and the messages that wait for them.
#[derive(Debug, Default)]
pub(super) struct Storage {
    pub(super) dirty: bool,
    /// The node's term and last index at the last completed sync.
    pub(super) durable: (Term, Index),
    pub(super) pending_syncs: VecDeque<(Position, Vec<(NodeId, Message)>)>,
}

#[derive(Debug, Default)]
pub(super) struct Node {
    pub(super) options: Options,
    pub(super) id: NodeId,
    pub(super) node_count: u8,
    pub(super) heartbeat: Nanos,
    pub(super) election_timeout: (Nanos, Nanos),
    pub(super) role: Role,
    pub(super) term: Term,
    pub(super) vote: Option<NodeId>,
    pub(super) leader: Option<NodeId>,
    pub(super) last_leader_contact: Option<Nanos>,
    /// The step in which the current pre-vote began.
    pub(super) pre_vote_step: Option<u32>,
    pub(super) votes: u64,
    pub(super) log: Log,
    pub(super) snapshot: Snapshot,
    pub(super) members: Membership,
    /// The highest index known to be committed. `commit` is the highest that is published.
    pub(super) known_commit: Index,
    pub(super) commit: Index,
    pub(super) applied: Index,
    pub(super) has_background_work: bool,
    pub(super) pending_commands: BTreeSet<Command>,
    pub(super) confirmed_reads: Vec<(Command, Index)>,
    /// The target of a leadership transfer, and its deadline.
    pub(super) transfer: Option<(NodeId, Nanos)>,
    pub(super) leader_state: LeaderState,
    pub(super) storage: Storage,
}

impl System for Options {
    type Replica = Node;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let option = |name: &str| config.options.get(name).copied().unwrap_or(0);
        Ok(Self {
            variants: option("variants"),
            initial_members: option("members") as u32,
            snapshot_every: option("snapshot_every"),
            pre_vote: option("pre_vote") != 0,
            check_quorum: option("check_quorum") + option("lease_reads") != 0,
            single_changes: option("single_changes") != 0,
            lease_drift: (option("lease_reads") != 0).then(|| option("lease_drift")),
        })
    }

    fn abilities(&self) -> &[Ability] {
        let all = &[Ability::Members, Ability::Transfer, Ability::Snapshots, Ability::Leases];
        &all[usize::from(self.initial_members == 0)..3 + usize::from(self.lease_drift.is_some())]
    }

    fn start(&self, start_state: StartState<'_>, io: &mut Io<'_>) -> Node {
        let initial_voters =
            if self.initial_members == 0 { start_state.voters.into() } else { self.initial_members };
        let is_initial_voter = u32::from(start_state.node.0) < initial_voters;
        let mut node = Node {
            options: *self,
            id: start_state.node,
            node_count: start_state.voters,
            heartbeat: start_state.heartbeat,
            election_timeout: start_state.election_timeout,
            term: start_state.hard_state.term,
            vote: start_state.hard_state.vote,
            last_leader_contact: self.lease_drift.map(|_| io.clock()),
            log: Log::new(
                (0, 0),
                if is_initial_voter { Membership::of_first(initial_voters) } else { Membership::default() },
            ),
            ..Node::default()
        };
        if start_state.snapshot.last_index > 0 {
            node.restore(start_state.snapshot, io);
        }
        node.log.replace_suffix(node.commit + 1, start_state.log);
        node.seen();
        node.update_configuration();
        io.set_election_timer();
        if io.kept() == node.term.to_le_bytes() && node.is_voter(node.id) {
            Variant::ResumesLeadership.record_deviation_if(true);
            node.become_leader(io);
        }
        node.finish_step(io);
        node
    }
}

impl Node {
    pub(super) fn has(&self, variant: Variant) -> bool {
        self.options.variants & variant.bit() != 0
    }

    pub(super) fn is_leader(&self) -> bool {
        self.role == Role::Leader
    }

    pub(super) fn is_voter(&self, node: NodeId) -> bool {
        (self.members.voters | self.members.outgoing) & node.bit() != 0
    }

    /// The other members.
    pub(super) fn peers(&self) -> impl Iterator<Item = NodeId> + use<> {
        let others = self.members.all_nodes() & !self.id.bit();
        (0..self.node_count).map(NodeId).filter(move |node| others & node.bit() != 0)
    }

    /// The bitmask of the other members that meet a condition.
    pub(super) fn peers_with(&self, condition: impl Fn(&PeerProgress) -> bool) -> u64 {
        self.peers().filter(|node| condition(&self.leader_state.peers[node.slot()])).map(NodeId::bit).sum()
    }

    fn receive(&mut self, from: NodeId, message: &Message, io: &mut Io<'_>) {
        let &Message { term, sent_at, ref body } = message;
        if let Body::PreVote(last) | Body::Vote { last, .. } = *body {
            self.announce_commit(from, last.1, io);
        }
        if matches!(body, Body::Vote { forced: false, .. }) && self.has_active_leader(io) {
            return;
        }
        if term > self.term
            && !matches!(body, Body::PreVote(_) | Body::PreVoteReply(true) | Body::Committed(_))
        {
            self.step_down(io);
            self.persist_vote(term, None, io);
        }
        let is_current = term == self.term;
        if matches!(body, Body::Append { .. } | Body::InstallSnapshot(_) | Body::Heartbeat { .. }) {
            if !is_current {
                return self.reply(from, SendTime::default(), Body::Rejected { next: Index::MAX }, io);
            }
            self.become_follower(from, io);
        }
        let reply = match *body {
            Body::Vote { last, .. } => Body::VoteReply(is_current && self.grant_vote(from, last, io)),
            Body::Append { previous, ref entries, commit } => {
                self.handle_append(previous, entries, commit, io)
            }
            Body::InstallSnapshot(snapshot) => self.install_snapshot(snapshot, io),
            Body::Heartbeat { commit } => {
                Variant::BareHeartbeats.record_deviation_if(commit > self.known_commit);
                self.advance_known_commit(commit);
                Body::HeartbeatReply
            }
            Body::PreVote(last) => return self.handle_pre_vote(from, message, last, io),
            Body::PreVoteReply(true) if self.pre_vote_step == Some(sent_at.step) => {
                return self.add_vote(from);
            }
            Body::VoteReply(true) if is_current && self.role == Role::Candidate => {
                return self.add_vote(from);
            }
            Body::Accepted { .. } | Body::Rejected { .. } | Body::HeartbeatReply => {
                return self.handle_reply(from, message, io);
            }
            Body::Committed(position) if !self.is_leader() && self.log.contains(position) => {
                return self.advance_known_commit(position.1);
            }
            Body::Propose(command) if self.accepts_entries() => return self.append(Some(command), io),
            Body::ReadIndex(command) if self.can_read() => return self.read(from, command, io),
            Body::ReadIndexReply(command, index) => return self.confirmed_reads.push((command, index)),
            Body::TimeoutNow if (is_current || term == 0) && self.is_voter(self.id) && !self.is_leader() => {
                Variant::TermlessTimeoutNow.record_deviation_if(!is_current);
                return self.start_election(true, io);
            }
            Body::PreVoteReply(_)
            | Body::VoteReply(_)
            | Body::Committed(_)
            | Body::Propose(_)
            | Body::ReadIndex(_)
            | Body::TimeoutNow => return,
        };
        self.reply(from, sent_at, reply, io);
    }

    /// Syncs, then advances elections, commits, reads and membership changes as far as possible.
    fn finish_step(&mut self, io: &mut Io<'_>) {
        self.sync(io);
        self.count_votes(io);
        // A sole voter commits its entries immediately, and can then start the next stage of a
        // membership change.
        let mut last_counted = None;
        while last_counted.replace(self.log.last()) != Some(self.log.last()) {
            self.count_replicas();
            self.publish_commit(false, io);
            self.serve_reads(io);
            self.continue_change(io);
        }
        self.sync(io);
    }
}

impl Replica for Node {
    type Message = Message;

    fn handle(&mut self, event: Event<'_, Message>, io: &mut Io<'_>) {
        let snapshot_every = self.options.snapshot_every;
        match event {
            Event::DiskFailed => return io.halt(),
            Event::Timer(Timer::Election) => self.on_election_timeout(io),
            Event::Timer(Timer::Interval) => self.tick(io),
            Event::Message { from, message } => self.receive(from, message, io),
            Event::Request { command, read_only } => self.handle_request(command, read_only, io),
            Event::Durable(_) => self.on_sync_complete(io),
        }
        if snapshot_every > 0 && self.applied >= self.snapshot.last_index + snapshot_every {
            self.compact(io);
        }
        self.finish_step(io);
    }

    fn timer(&mut self, _: u8, io: &mut Io<'_>) {
        self.has_background_work = false;
        self.publish_commit(true, io);
        self.finish_step(io);
    }

    fn transfer(&mut self, to: NodeId, io: &mut Io<'_>) {
        self.start_transfer(to, io);
    }

    fn change_members(&mut self, target: Membership, io: &mut Io<'_>) {
        self.start_change(target, io);
        self.finish_step(io);
    }

    fn take_snapshot(&mut self, io: &mut Io<'_>) {
        self.compact(io);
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
            commit_index: self.commit,
            last_applied: self.applied,
            last_index: self.log.last_index(),
            changed_from: self.log.changed_from,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        self.log.entries_after(index - 1)[0]
    }

    fn snapshot(&self) -> (Index, Term) {
        (self.log.base.1, self.log.base.0)
    }

    fn seen(&mut self) {
        self.log.changed_from = None;
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let peer =
            self.leader_state.peers.get(peer.slot()).filter(|_| self.is_leader() && peer != self.id)?;
        Some(Progress { match_index: peer.match_index, next_index: peer.next_index })
    }

    fn leads_unheard(&self) -> Option<Nanos> {
        self.options.check_quorum.then_some(2 * (self.election_timeout.1 + 2 * self.heartbeat))
    }

    fn has_strict_lease(&self) -> bool {
        true
    }

    fn membership(&self) -> Option<Membership> {
        (self.options.initial_members > 0).then_some(self.members)
    }
}
