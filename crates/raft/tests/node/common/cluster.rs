//! A manually driven test cluster. Timers fire and messages arrive only when a test asks for it.

use whitewater_raft::{Config, Features, Index, NodeId, Role, Rules, Stored};

use super::{Command, Effect, Envelope, TestServer};

/// A running node, or the durable state of a crashed one.
#[derive(Clone, Debug)]
pub(crate) enum NodeStatus {
    Up(Box<TestServer>),
    Down(Stored<Command>),
}

#[derive(Clone, Debug)]
pub(crate) struct TestCluster {
    pub(crate) nodes: Vec<NodeStatus>,
    pub(crate) in_flight: Vec<Envelope>,
    pub(crate) entries_per_append: usize,
    pub(crate) snapshot_interval: u64,
    rules: Rules<Command>,
    features: Features,
    /// The number of chunks in which a snapshot is sent.
    chunks_per_snapshot: u32,
    /// The number of initial voters, counted from n1. The other nodes start without a configuration.
    initial_voter_count: usize,
}

impl TestCluster {
    /// A cluster that never compacts its logs.
    pub(crate) fn new(disks: Vec<Stored<Command>>, entries_per_append: usize, rules: Rules<Command>) -> Self {
        Self::with_snapshots(disks, entries_per_append, u64::MAX, rules)
    }

    pub(crate) fn with_snapshots(
        disks: Vec<Stored<Command>>,
        entries_per_append: usize,
        snapshot_interval: u64,
        rules: Rules<Command>,
    ) -> Self {
        let initial_voter_count = disks.len();
        Self::with_features(
            disks,
            entries_per_append,
            snapshot_interval,
            rules,
            (Features::default(), initial_voter_count),
        )
    }

    /// A cluster with the given features and number of initial voters.
    pub(crate) fn with_features(
        disks: Vec<Stored<Command>>,
        entries_per_append: usize,
        snapshot_interval: u64,
        rules: Rules<Command>,
        (features, initial_voter_count): (Features, usize),
    ) -> Self {
        let nodes: Vec<NodeStatus> = disks.into_iter().map(NodeStatus::Down).collect();
        let in_flight = Vec::new();
        let mut cluster = Self {
            nodes,
            in_flight,
            entries_per_append,
            snapshot_interval,
            rules,
            features,
            chunks_per_snapshot: 1,
            initial_voter_count,
        };
        for id in cluster.node_ids() {
            cluster.restart(id);
        }
        cluster
    }

    /// Makes every node split each snapshot that it sends into `chunks_per_snapshot` chunks.
    pub(crate) fn with_snapshot_chunks(mut self, chunks_per_snapshot: u32) -> Self {
        self.chunks_per_snapshot = chunks_per_snapshot;
        for status in &mut self.nodes {
            if let NodeStatus::Up(server) = status {
                server.sink.chunks_per_snapshot = chunks_per_snapshot;
            }
        }
        self
    }

    pub(crate) fn node_ids(&self) -> Vec<NodeId> {
        (0..u8::try_from(self.nodes.len()).unwrap()).map(NodeId).collect()
    }

    pub(crate) fn running_server(&self, id: NodeId) -> Option<&TestServer> {
        match &self.nodes[usize::from(id.0)] {
            NodeStatus::Up(server) => Some(server),
            NodeStatus::Down(_) => None,
        }
    }

    /// The durable state of a node, whether it is running or crashed.
    pub(crate) fn durable_state(&self, id: NodeId) -> &Stored<Command> {
        match &self.nodes[usize::from(id.0)] {
            NodeStatus::Up(server) => &server.sink.disk.durable_state,
            NodeStatus::Down(durable_state) => durable_state,
        }
    }

    pub(crate) fn leader(&self) -> Option<NodeId> {
        let is_leader =
            |id: &NodeId| self.running_server(*id).is_some_and(|server| server.node.role() == Role::Leader);
        let term_of = |id: &NodeId| self.running_server(*id).map(|server| server.node.current_term());
        self.node_ids().into_iter().filter(is_leader).max_by_key(term_of)
    }

    /// Runs an event on a node, if it is up, and queues the messages that it sends.
    pub(crate) fn step_node<T>(&mut self, id: NodeId, event: impl FnOnce(&mut TestServer) -> T) -> Option<T> {
        let NodeStatus::Up(server) = &mut self.nodes[usize::from(id.0)] else { return None };
        let result = event(server);
        for effect in &server.sink.effects {
            if let Effect::Send(envelope) = effect {
                self.in_flight.push(envelope.clone());
            }
        }
        Some(result)
    }

    /// Delivers the in-flight message at `position`, and returns the receiver's ID. The message is
    /// dropped if the receiver has crashed.
    pub(crate) fn deliver(&mut self, position: usize) -> NodeId {
        let envelope = self.in_flight.remove(position);
        self.step_node(envelope.to, |server| server.receive(envelope.from.0 + 1, envelope.message()));
        envelope.to
    }

    /// Crashes a node. Only the first `surviving_record_count` of its unsynced writes reach the disk.
    /// Returns the number of writes lost.
    pub(crate) fn crash(&mut self, id: NodeId, surviving_record_count: usize) -> usize {
        let status = &mut self.nodes[usize::from(id.0)];
        let NodeStatus::Up(server) = status else { return 0 };
        let lost_record_count = server.sink.disk.crash(surviving_record_count);
        *status = NodeStatus::Down(server.sink.disk.durable_state.clone());
        lost_record_count
    }

    pub(crate) fn restart(&mut self, id: NodeId) {
        let initial_voters = &self.node_ids()[..self.initial_voter_count];
        let voters = if initial_voters.contains(&id) { initial_voters.to_vec() } else { Vec::new() };
        let status = &mut self.nodes[usize::from(id.0)];
        if let NodeStatus::Down(durable_state) = status {
            let (entries_per_append, snapshot_interval) = (self.entries_per_append, self.snapshot_interval);
            let config = Config { id, voters, entries_per_append, snapshot_every: snapshot_interval };
            let mut server =
                TestServer::start_with_features(self.features, config, self.rules, durable_state.clone());
            server.sink.chunks_per_snapshot = self.chunks_per_snapshot;
            *status = NodeStatus::Up(Box::new(server));
        }
    }

    /// Delivers all messages and completes all fsyncs until the cluster is idle. Calls `on_step` after
    /// each delivery or fsync.
    pub(crate) fn run_until_idle(&mut self, mut on_step: impl FnMut(&Self, NodeId)) {
        for _ in 0..100_000 {
            if !self.in_flight.is_empty() {
                let id = self.deliver(0);
                on_step(self, id);
            } else if let Some(id) = self.node_ids().into_iter().find(|id| self.finish_sync(*id)) {
                on_step(self, id);
            } else {
                return;
            }
        }
        panic!("the cluster talks without end; the last letter was {:?}", self.in_flight.last());
    }

    pub(crate) fn finish_sync(&mut self, id: NodeId) -> bool {
        self.step_node(id, TestServer::finish_sync).unwrap_or(false)
    }

    pub(crate) fn commit_indexes(&self) -> Vec<Option<Index>> {
        self.node_ids()
            .iter()
            .map(|id| self.running_server(*id).map(|server| server.node.commit_index()))
            .collect()
    }
}
