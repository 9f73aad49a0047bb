//! A manually driven test cluster. Timers fire and messages arrive only when a test asks for it.

use whitewater_raft::{Config, Features, Index, NodeId, Role, Rules, Stored};

use super::{Command, Effect, Envelope, Server};

/// A running node, or the durable state of a crashed one.
#[derive(Clone, Debug)]
pub(crate) enum NodeSlot {
    Up(Box<Server>),
    Down(Stored<Command>),
}

#[derive(Clone, Debug)]
pub(crate) struct Cluster {
    pub(crate) slots: Vec<NodeSlot>,
    pub(crate) in_flight: Vec<Envelope>,
    pub(crate) entries_per_append: usize,
    pub(crate) snapshot_every: u64,
    rules: Rules<Command>,
    features: Features,
    /// The number of chunks in which a snapshot is sent.
    chunks: u32,
    /// The number of initial voters, starting at n1. The other nodes start without a configuration.
    initial_voters: usize,
}

impl Cluster {
    /// A cluster that never compacts its logs.
    pub(crate) fn new(disks: Vec<Stored<Command>>, entries_per_append: usize, rules: Rules<Command>) -> Self {
        Self::with_snapshots(disks, entries_per_append, u64::MAX, rules)
    }

    pub(crate) fn with_snapshots(
        disks: Vec<Stored<Command>>,
        entries_per_append: usize,
        snapshot_every: u64,
        rules: Rules<Command>,
    ) -> Self {
        let initial_voters = disks.len();
        Self::with_features(
            disks,
            entries_per_append,
            snapshot_every,
            rules,
            (Features::default(), initial_voters),
        )
    }

    /// A cluster with the given features and number of initial voters.
    pub(crate) fn with_features(
        disks: Vec<Stored<Command>>,
        entries_per_append: usize,
        snapshot_every: u64,
        rules: Rules<Command>,
        (features, initial_voters): (Features, usize),
    ) -> Self {
        let slots: Vec<NodeSlot> = disks.into_iter().map(NodeSlot::Down).collect();
        let in_flight = Vec::new();
        let mut cluster = Self {
            slots,
            in_flight,
            entries_per_append,
            snapshot_every,
            rules,
            features,
            chunks: 1,
            initial_voters,
        };
        for id in cluster.ids() {
            cluster.restart(id);
        }
        cluster
    }

    /// Makes every node send its snapshots in this many chunks.
    pub(crate) fn with_chunks(mut self, chunks: u32) -> Self {
        self.chunks = chunks;
        for slot in &mut self.slots {
            if let NodeSlot::Up(server) = slot {
                server.sink.chunks = chunks;
            }
        }
        self
    }

    pub(crate) fn ids(&self) -> Vec<NodeId> {
        (0..u8::try_from(self.slots.len()).unwrap()).map(NodeId).collect()
    }

    pub(crate) fn running(&self, id: NodeId) -> Option<&Server> {
        match &self.slots[usize::from(id.0)] {
            NodeSlot::Up(server) => Some(server),
            NodeSlot::Down(_) => None,
        }
    }

    /// The durable state of a node, whether it is running or crashed.
    pub(crate) fn disk(&self, id: NodeId) -> &Stored<Command> {
        match &self.slots[usize::from(id.0)] {
            NodeSlot::Up(server) => &server.sink.disk.durable,
            NodeSlot::Down(stored) => stored,
        }
    }

    pub(crate) fn leader(&self) -> Option<NodeId> {
        let is_leader =
            |id: &NodeId| self.running(*id).is_some_and(|server| server.node.role() == Role::Leader);
        let term = |id: &NodeId| self.running(*id).map(|server| server.node.current_term());
        self.ids().into_iter().filter(is_leader).max_by_key(term)
    }

    /// Runs an event on a node, if it is up, and queues the messages that it sends.
    pub(crate) fn step<T>(&mut self, id: NodeId, event: impl FnOnce(&mut Server) -> T) -> Option<T> {
        let NodeSlot::Up(server) = &mut self.slots[usize::from(id.0)] else { return None };
        let result = event(server);
        for effect in &server.sink.effects {
            if let Effect::Send(envelope) = effect {
                self.in_flight.push(envelope.clone());
            }
        }
        Some(result)
    }

    /// Delivers the queued message at `position` and returns its receiver. A crashed receiver drops it.
    pub(crate) fn deliver(&mut self, position: usize) -> NodeId {
        let envelope = self.in_flight.remove(position);
        self.step(envelope.to, |server| server.receive(envelope.from.0 + 1, envelope.message()));
        envelope.to
    }

    /// Crashes a node. Its first few unsynced records reach the disk. Returns how many are lost.
    pub(crate) fn crash(&mut self, id: NodeId, surviving_records: usize) -> usize {
        let slot = &mut self.slots[usize::from(id.0)];
        let NodeSlot::Up(server) = slot else { return 0 };
        let lost = server.sink.disk.crash(surviving_records);
        *slot = NodeSlot::Down(server.sink.disk.durable.clone());
        lost
    }

    pub(crate) fn restart(&mut self, id: NodeId) {
        let initial_voters = &self.ids()[..self.initial_voters];
        let voters = if initial_voters.contains(&id) { initial_voters.to_vec() } else { Vec::new() };
        let slot = &mut self.slots[usize::from(id.0)];
        if let NodeSlot::Down(stored) = slot {
            let (entries_per_append, snapshot_every) = (self.entries_per_append, self.snapshot_every);
            let config = Config { id, voters, entries_per_append, snapshot_every };
            let mut server = Server::start_with(self.features, config, self.rules, stored.clone());
            server.sink.chunks = self.chunks;
            *slot = NodeSlot::Up(Box::new(server));
        }
    }

    /// Delivers all messages and completes all syncs until the cluster is idle, calling the callback
    /// after each step.
    pub(crate) fn run_until_idle(&mut self, mut on_step: impl FnMut(&Self, NodeId)) {
        for _ in 0..100_000 {
            if !self.in_flight.is_empty() {
                let id = self.deliver(0);
                on_step(self, id);
            } else if let Some(id) = self.ids().into_iter().find(|id| self.finish_sync(*id)) {
                on_step(self, id);
            } else {
                return;
            }
        }
        panic!("the cluster talks without end; the last letter was {:?}", self.in_flight.last());
    }

    pub(crate) fn finish_sync(&mut self, id: NodeId) -> bool {
        self.step(id, Server::finish_sync).unwrap_or(false)
    }

    pub(crate) fn commit_indexes(&self) -> Vec<Option<Index>> {
        self.ids().iter().map(|id| self.running(*id).map(|server| server.node.commit_index())).collect()
    }
}
