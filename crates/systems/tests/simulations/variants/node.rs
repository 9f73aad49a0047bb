//! A node's state, and the dispatch of its events.

use super::catalog::Variant;
use super::log::Log;
use super::message::{Body, Message, Position, Stamp};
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
    members: u32,
    pub(super) snapshot_every: u64,
    pub(super) pre_vote: bool,
    pub(super) check_quorum: bool,
    pub(super) single_changes: bool,
    /// The bound on clock drift in percent, if leases are enabled.
    pub(super) lease_drift: Option<u64>,
}

/// What a leader knows about another node.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Peer {
    pub(super) matched: Index,
    pub(super) next: Index,
    /// The latest request that it has answered.
    pub(super) answered: Option<Stamp>,
}

/// A read that waits for the leader to confirm its leadership.
#[derive(Clone, Copy, Debug)]
pub(super) struct Read {
    pub(super) command: Command,
    pub(super) origin: NodeId,
    pub(super) index: Index,
    pub(super) step: u32,
}

/// State that is reset when a node becomes leader.
#[derive(Debug, Default)]
pub(super) struct Leadership {
    pub(super) peers: Vec<Peer>,
    /// The index of the first entry that this leader appends.
    pub(super) first: Index,
    /// The nodes that have replied since the last quorum check.
    pub(super) active: u64,
    pub(super) checked_at: Nanos,
    pub(super) reads: Vec<Read>,
    pub(super) wanted: Option<Membership>,
    pub(super) sent_timeout_now: bool,
}

/// Writes that are not yet durable, and the messages that wait for them.
#[derive(Debug, Default)]
pub(super) struct Storage {
    pub(super) dirty: bool,
    /// The node's term and last index at the last completed sync.
    pub(super) durable: (Term, Index),
    pub(super) syncs: VecDeque<(Position, Vec<(NodeId, Message)>)>,
}

#[derive(Debug, Default)]
pub(super) struct Node {
    pub(super) options: Options,
    pub(super) id: NodeId,
    pub(super) nodes: u8,
    pub(super) heartbeat: Nanos,
    pub(super) election_timeout: (Nanos, Nanos),
    pub(super) role: Role,
    pub(super) term: Term,
    pub(super) vote: Option<NodeId>,
    pub(super) leader: Option<NodeId>,
    pub(super) heard_at: Option<Nanos>,
    /// The step in which the current pre-vote began.
    pub(super) poll: Option<u32>,
    pub(super) votes: u64,
    pub(super) log: Log,
    pub(super) snapshot: Snapshot,
    pub(super) members: Membership,
    /// The highest index known to be committed. `commit` is the highest that is published.
    pub(super) decided: Index,
    pub(super) commit: Index,
    pub(super) applied: Index,
    pub(super) has_background_work: bool,
    pub(super) waiting: BTreeSet<Command>,
    pub(super) confirmed_reads: Vec<(Command, Index)>,
    /// The target of a leadership transfer, and its deadline.
    pub(super) transfer: Option<(NodeId, Nanos)>,
    pub(super) leadership: Leadership,
    pub(super) storage: Storage,
}

impl System for Options {
    type Replica = Node;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let option = |name: &str| config.options.get(name).copied().unwrap_or(0);
        Ok(Self {
            variants: option("variants"),
            members: option("members") as u32,
            snapshot_every: option("snapshot_every"),
            pre_vote: option("pre_vote") != 0,
            check_quorum: option("check_quorum") + option("lease_reads") != 0,
            single_changes: option("single_changes") != 0,
            lease_drift: (option("lease_reads") != 0).then(|| option("lease_drift")),
        })
    }

    fn abilities(&self) -> &[Ability] {
        let all = &[Ability::Members, Ability::Transfer, Ability::Snapshots, Ability::Leases];
        &all[usize::from(self.members == 0)..3 + usize::from(self.lease_drift.is_some())]
    }

    fn start(&self, boot: StartState<'_>, io: &mut Io<'_>) -> Node {
        let founders = if self.members == 0 { boot.voters.into() } else { self.members };
        let is_founder = u32::from(boot.node.0) < founders;
        let mut node = Node {
            options: *self,
            id: boot.node,
            nodes: boot.voters,
            heartbeat: boot.heartbeat,
            election_timeout: boot.election_timeout,
            term: boot.hard_state.term,
            vote: boot.hard_state.vote,
            heard_at: self.lease_drift.map(|_| io.clock()),
            log: Log::new(
                (0, 0),
                if is_founder { Membership::of_first(founders) } else { Membership::default() },
            ),
            ..Node::default()
        };
        if boot.snapshot.last_index > 0 {
            node.restore(boot.snapshot, io);
        }
        node.log.replace(node.commit + 1, boot.log);
        node.seen();
        node.update_configuration();
        io.set_election_timer();
        if io.kept() == node.term.to_le_bytes() && node.is_voter(node.id) {
            Variant::ResumesLeadership.deviates_if(true);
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

    pub(super) fn leads(&self) -> bool {
        self.role == Role::Leader
    }

    pub(super) fn is_voter(&self, node: NodeId) -> bool {
        (self.members.voters | self.members.outgoing) & node.bit() != 0
    }

    /// The other members.
    pub(super) fn peers(&self) -> impl Iterator<Item = NodeId> + use<> {
        let others = self.members.everybody() & !self.id.bit();
        (0..self.nodes).map(NodeId).filter(move |node| others & node.bit() != 0)
    }

    /// The other members that meet a condition, as a set.
    pub(super) fn peers_with(&self, condition: impl Fn(&Peer) -> bool) -> u64 {
        self.peers().filter(|node| condition(&self.leadership.peers[node.slot()])).map(NodeId::bit).sum()
    }

    fn receive(&mut self, from: NodeId, message: &Message, io: &mut Io<'_>) {
        let &Message { term, stamp, ref body } = message;
        if let Body::PreVote(last) | Body::Vote { last, .. } = *body {
            self.announce_commit(from, last.1, io);
        }
        if matches!(body, Body::Vote { forced: false, .. }) && self.hears_leader(io) {
            return;
        }
        if term > self.term
            && !matches!(body, Body::PreVote(_) | Body::PreVoteReply(true) | Body::Committed(_))
        {
            self.step_down(io);
            self.persist_vote(term, None, io);
        }
        let is_current = term == self.term;
        if matches!(body, Body::Append { .. } | Body::Install(_) | Body::Heartbeat { .. }) {
            if !is_current {
                return self.reply(from, Stamp::default(), Body::Rejected { next: Index::MAX }, io);
            }
            self.follow(from, io);
        }
        let reply = match *body {
            Body::Vote { last, .. } => Body::VoteReply(is_current && self.grant_vote(from, last, io)),
            Body::Append { previous, ref entries, commit } => self.accept(previous, entries, commit, io),
            Body::Install(snapshot) => self.install(snapshot, io),
            Body::Heartbeat { commit } => {
                Variant::BareHeartbeats.deviates_if(commit > self.decided);
                self.decide(commit);
                Body::HeartbeatReply
            }
            Body::PreVote(last) => return self.answer_poll(from, message, last, io),
            Body::PreVoteReply(true) if self.poll == Some(stamp.step) => return self.add_vote(from),
            Body::VoteReply(true) if is_current && self.role == Role::Candidate => {
                return self.add_vote(from);
            }
            Body::Accepted { .. } | Body::Rejected { .. } | Body::HeartbeatReply => {
                return self.track_reply(from, message, io);
            }
            Body::Committed(position) if !self.leads() && self.log.contains(position) => {
                return self.decide(position.1);
            }
            Body::Propose(command) if self.accepts_entries() => return self.append(Some(command), io),
            Body::ReadIndex(command) if self.can_read() => return self.read(from, command, io),
            Body::ReadIndexReply(command, index) => return self.confirmed_reads.push((command, index)),
            Body::TimeoutNow if (is_current || term == 0) && self.is_voter(self.id) && !self.leads() => {
                Variant::TermlessTimeoutNow.deviates_if(!is_current);
                return self.start_election(true, io);
            }
            Body::PreVoteReply(_)
            | Body::VoteReply(_)
            | Body::Committed(_)
            | Body::Propose(_)
            | Body::ReadIndex(_)
            | Body::TimeoutNow => return,
        };
        self.reply(from, stamp, reply, io);
    }

    /// Does whatever the event has made possible.
    fn finish_step(&mut self, io: &mut Io<'_>) {
        self.sync(io);
        self.count_votes(io);
        // A sole voter commits what it appends at once, and can then take the next stage of a change.
        let mut counted = None;
        while counted.replace(self.log.last()) != Some(self.log.last()) {
            self.count_replicas();
            self.publish(false, io);
            self.serve_reads(io);
            self.continue_change(io);
        }
        self.sync(io);
    }
}

impl Replica for Node {
    type Message = Message;

    fn handle(&mut self, event: Event<'_, Message>, io: &mut Io<'_>) {
        let every = self.options.snapshot_every;
        match event {
            Event::DiskFailed => return io.halt(),
            Event::Timer(Timer::Election) => self.time_out(io),
            Event::Timer(Timer::Interval) => self.tick(io),
            Event::Message { from, message } => self.receive(from, message, io),
            Event::Request { command, read_only } => self.request(command, read_only, io),
            Event::Durable(_) => self.synced(io),
        }
        if every > 0 && self.applied >= self.snapshot.last_index + every {
            self.compact(io);
        }
        self.finish_step(io);
    }

    fn timer(&mut self, _: u8, io: &mut Io<'_>) {
        self.has_background_work = false;
        self.publish(true, io);
        self.finish_step(io);
    }

    fn transfer(&mut self, to: NodeId, io: &mut Io<'_>) {
        self.start_transfer(to, io);
    }

    fn change_members(&mut self, wanted: Membership, io: &mut Io<'_>) {
        self.start_change(wanted, io);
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
        self.log.after(index - 1)[0]
    }

    fn snapshot(&self) -> (Index, Term) {
        (self.log.base.1, self.log.base.0)
    }

    fn seen(&mut self) {
        self.log.changed_from = None;
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let peer = self.leadership.peers.get(peer.slot()).filter(|_| self.leads() && peer != self.id)?;
        Some(Progress { match_index: peer.matched, next_index: peer.next })
    }

    fn leads_unheard(&self) -> Option<Nanos> {
        self.options.check_quorum.then_some(2 * (self.election_timeout.1 + 2 * self.heartbeat))
    }

    fn has_strict_lease(&self) -> bool {
        true
    }

    fn membership(&self) -> Option<Membership> {
        (self.options.members > 0).then_some(self.members)
    }
}
