//! A cluster of members in memory, whose disks, links and background tasks a test controls.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use whitewater_raft::message::{Body, Extension};
use whitewater_raft::service::{
    BoxError, Builder, Envelope, Error, Event, FrozenState, Index, Members, MemoryStorage, NodeId, Output,
    Raft, RequestId, Role, Saved, SavedSnapshot, SnapshotFiles, SnapshotReader, StateMachine, Storage, Task,
    Update,
};

use crate::fuse::{fallible_call, infallible_call, survive};
use crate::overtaking::data_bytes;

pub(crate) const HEARTBEAT: Duration = Duration::from_millis(100);

/// The concatenation of all commands.
#[derive(Debug, Default)]
pub(crate) struct Bytes(pub(crate) Vec<u8>);

impl StateMachine for Bytes {
    type Command = Vec<u8>;
    type Output = usize;

    fn apply(&mut self, _: Index, bytes: &Vec<u8>) -> usize {
        self.0.extend(bytes);
        infallible_call();
        self.0.len()
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.clone()
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        self.0 = data.to_vec();
        fallible_call()
    }

    /// Ignores a failed write, as a `BufWriter` does when it is dropped.
    fn freeze(&self) -> FrozenState {
        infallible_call();
        let data = self.0.clone();
        FrozenState::new(move |writer| writer.write(&data).or(Ok(())))
    }

    /// Takes a failed read for the end of the file.
    fn restore_from(&mut self, reader: &mut SnapshotReader<'_>) -> Result<(), BoxError> {
        self.restore(reader.read(reader.remaining() as usize).unwrap_or_default())
    }

    fn command_bytes(bytes: &Vec<u8>) -> usize {
        bytes.len()
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct DiskContent {
    pub(crate) storage: MemoryStorage<Vec<u8>>,
    pub(crate) files: BTreeMap<u64, Vec<u8>>,
    pub(crate) sync_count: u32,
    /// Changes what `load` returns, as a faulty storage would.
    pub(crate) load_fault: Option<fn(&mut Saved<Vec<u8>>)>,
    pub(crate) is_full: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Disk(pub(crate) Arc<Mutex<DiskContent>>);

impl Disk {
    pub(crate) fn content(&self) -> std::sync::MutexGuard<'_, DiskContent> {
        self.0.lock().unwrap()
    }

    /// A storage as `Builder::new` and `Builder::joining` of earlier releases left it at their first start.
    pub(crate) fn without_metadata(id: u8, voters: &[u8]) -> Self {
        let members = Members::of(&Vec::from_iter(ids(voters)));
        let mut disk = Self::default();
        disk.write(Update::new().with_snapshot(&SavedSnapshot::new(NodeId(id), (0, 0), members, Vec::new())))
            .unwrap();
        disk
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.content().storage.load().unwrap().metadata.is_empty()
    }

    pub(crate) fn backup(&self) -> Self {
        Self(Arc::new(Mutex::new(self.content().clone())))
    }
}

impl Storage<Vec<u8>> for Disk {
    fn load(&mut self) -> Result<Saved<Vec<u8>>, BoxError> {
        let mut saved = self.content().storage.load()?;
        self.content().load_fault.inspect(|fault| fault(&mut saved));
        Ok(saved)
    }

    fn write(&mut self, update: Update<'_, Vec<u8>>) -> Result<(), BoxError> {
        fallible_call()?;
        self.content().storage.write(update)
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        fallible_call()?;
        self.content().sync_count += 1;
        Ok(())
    }

    fn snapshot_files(&self) -> Option<Box<dyn SnapshotFiles>> {
        Some(Box::new(self.clone()))
    }
}

impl SnapshotFiles for Disk {
    fn append(&mut self, file: u64, data: &[u8]) -> Result<(), BoxError> {
        let (first_half, second_half) = data.split_at(data.len() / 2);
        self.content().files.entry(file).or_default().extend(first_half);
        fallible_call()?;
        let mut content = self.content();
        content.files.entry(file).or_default().extend(second_half);
        if content.is_full { Err("disk full".into()) } else { Ok(()) }
    }

    fn sync(&mut self, _: u64) -> Result<(), BoxError> {
        fallible_call()
    }

    fn read(&mut self, file: u64, offset: u64, buffer: &mut [u8]) -> Result<(), BoxError> {
        fallible_call()?;
        let length = buffer.len();
        buffer.copy_from_slice(
            &self.content().files.get(&file).ok_or("no such file")?[offset as usize..][..length],
        );
        Ok(())
    }

    fn list(&mut self) -> Result<Vec<u64>, BoxError> {
        fallible_call()?;
        Ok(self.content().files.keys().copied().collect())
    }

    fn delete(&mut self, file: u64) -> Result<(), BoxError> {
        fallible_call()?;
        self.content().files.remove(&file);
        Ok(())
    }
}

pub(crate) type Node = Raft<Bytes, Disk>;

/// Links that keep their order. All times are multiples of half a heartbeat.
#[derive(Default)]
pub(crate) struct Links {
    pub(crate) latency: Duration,
    /// For how long a snapshot chunk occupies its link.
    pub(crate) chunk_time: Duration,
    /// For how long a message with commands occupies the link to a node.
    pub(crate) commands_time: BTreeMap<u8, Duration>,
    queues: BTreeMap<(NodeId, NodeId), VecDeque<InFlight>>,
}

/// A message, and when it arrives.
type InFlight = (Duration, Envelope<Vec<u8>>);

impl Links {
    fn send(&mut self, now: Duration, envelope: Envelope<Vec<u8>>) {
        let queue = self.queues.entry((envelope.from(), envelope.to())).or_default();
        let mut arrival = queue.back().map_or(now, |(time, _)| *time).max(now + self.latency);
        if matches!(
            envelope.message().body,
            Body::InstallSnapshot(_) | Body::Extension(Extension::Piece { .. })
        ) {
            arrival += self.chunk_time;
        } else if data_bytes(&envelope) > 0 {
            arrival += self.commands_time.get(&envelope.to().0).copied().unwrap_or_default();
        }
        queue.push_back((arrival, envelope));
    }

    fn next_arrival(&mut self, now: Duration) -> Option<Envelope<Vec<u8>>> {
        let queue =
            self.queues.values_mut().find(|queue| queue.front().is_some_and(|(time, _)| *time <= now))?;
        queue.pop_front().map(|(_, envelope)| envelope)
    }
}

pub(crate) struct Cluster {
    pub(crate) links: Links,
    nodes: BTreeMap<u8, Node>,
    pub(crate) disks: BTreeMap<u8, Disk>,
    pub(crate) configure: fn(Builder) -> Builder,
    pub(crate) now: Duration,
    pub(crate) last_random: u64,
    /// Links that lose all messages, in both directions.
    cut_links: BTreeSet<(u8, u8)>,
    /// Every message that was sent, whether it was delivered or not.
    pub(crate) sent: Vec<Envelope<Vec<u8>>>,
    /// The nodes whose tasks wait in `held_tasks`.
    pub(crate) slow_nodes: BTreeSet<u8>,
    pub(crate) held_tasks: Vec<(u8, Task)>,
    /// The error with which a node has stopped.
    pub(crate) stopped: BTreeMap<u8, Error>,
    pub(crate) events: Vec<(u8, Event)>,
    pub(crate) outcomes: BTreeMap<(u8, RequestId), Result<(), Error>>,
}

impl Cluster {
    pub(crate) fn empty(configure: fn(Builder) -> Builder) -> Self {
        Self {
            links: Links::default(),
            nodes: BTreeMap::new(),
            disks: BTreeMap::new(),
            configure,
            now: Duration::ZERO,
            last_random: 0,
            cut_links: BTreeSet::new(),
            sent: Vec::new(),
            slow_nodes: BTreeSet::new(),
            held_tasks: Vec::new(),
            stopped: BTreeMap::new(),
            events: Vec::new(),
            outcomes: BTreeMap::new(),
        }
    }

    /// Three voters, with node 0 as the leader.
    pub(crate) fn new(configure: fn(Builder) -> Builder) -> Self {
        Self::empty(configure).found()
    }

    pub(crate) fn found(mut self) -> Self {
        (0..3).for_each(|id| self.start(id, Disk::default()));
        self.call(0, |node, now| node.bootstrap(now, ids(&[0, 1, 2]))).unwrap();
        assert!(self.run_until(10, |cluster| cluster.node(0).members().voters.len() == 3));
        self.change(0, &[0, 1, 2], &[]).unwrap();
        self
    }

    pub(crate) fn try_start(&mut self, id: u8, disk: Disk) -> Result<(), Error> {
        self.stop(id);
        self.stopped.remove(&id);
        self.last_random += 1;
        self.disks.insert(id, disk.clone());
        let builder = (self.configure)(Builder::member(NodeId(id), self.last_random));
        self.nodes.insert(id, builder.start(self.now, disk, Bytes::default())?);
        Ok(())
    }

    pub(crate) fn start(&mut self, id: u8, disk: Disk) {
        self.try_start(id, disk).unwrap();
    }

    pub(crate) fn restart(&mut self, id: u8) {
        self.start(id, self.disks[&id].clone());
    }

    pub(crate) fn stop(&mut self, id: u8) {
        self.nodes.remove(&id);
        self.held_tasks.retain(|(node, _)| *node != id);
    }

    pub(crate) fn node(&self, id: u8) -> &Node {
        &self.nodes[&id]
    }

    pub(crate) fn leaders(&self) -> Vec<u8> {
        self.nodes.iter().filter(|(_, node)| node.status().role == Role::Leader).map(|(id, _)| *id).collect()
    }

    pub(crate) fn cut(&mut self, node: u8, others: &[u8]) {
        self.cut_links.extend(others.iter().flat_map(|other| [(node, *other), (*other, node)]));
    }

    pub(crate) fn heal(&mut self) {
        self.cut_links.clear();
    }

    /// Calls a method of a node, and delivers messages until none is left.
    pub(crate) fn call<T>(&mut self, id: u8, method: impl FnOnce(&mut Node, Duration) -> T) -> T {
        let result = method(self.nodes.get_mut(&id).unwrap(), self.now);
        self.settle();
        result
    }

    /// Makes a request, and waits for its outcome and for the next heartbeat.
    pub(crate) fn request(
        &mut self,
        id: u8,
        start: impl FnOnce(&mut Node, Duration) -> Result<RequestId, Error>,
    ) -> Result<(), Error> {
        let request = self.call(id, start)?;
        for _ in 0..100 {
            self.run_for(2 * HEARTBEAT);
            if let Some(outcome) = self.outcomes.remove(&(id, request)) {
                return outcome;
            }
        }
        panic!("the request has no outcome");
    }

    pub(crate) fn write(&mut self, id: u8, bytes: &[u8]) -> Result<(), Error> {
        self.request(id, |node, now| node.propose(now, bytes.to_vec()))
    }

    pub(crate) fn change(&mut self, id: u8, voters: &[u8], learners: &[u8]) -> Result<(), Error> {
        self.request(id, |node, now| node.change_members(now, ids(voters), ids(learners)))
    }

    pub(crate) fn run_for_seconds(&mut self, seconds: u64) {
        self.run_for(Duration::from_secs(seconds));
    }

    pub(crate) fn run_for(&mut self, duration: Duration) {
        let end = self.now + duration;
        while self.now < end {
            self.now += HEARTBEAT / 2;
            self.deliver_arrivals();
            for id in Vec::from_iter(self.nodes.keys().copied()) {
                self.step(id, Raft::tick);
                self.settle();
            }
        }
    }

    /// Returns true as soon as `is_done` does, or false after the time limit.
    pub(crate) fn run_until(&mut self, max_seconds: u64, is_done: impl Fn(&Self) -> bool) -> bool {
        let end = self.now + Duration::from_secs(max_seconds);
        while self.now < end && !is_done(self) {
            self.run_for(HEARTBEAT / 2);
        }
        is_done(self)
    }

    /// Proposes one-byte commands, and does not wait for them.
    pub(crate) fn propose_many(&mut self, id: u8, count: usize) {
        for _ in 0..count {
            self.call(id, |node, now| node.propose(now, vec![1])).unwrap();
        }
    }

    pub(crate) fn release_tasks(&mut self) {
        self.slow_nodes.clear();
        for (id, task) in std::mem::take(&mut self.held_tasks) {
            self.step(id, |node, now| node.finish_task(now, task.run()));
        }
        self.settle();
    }

    /// Delivers a message, even if its link is cut.
    pub(crate) fn deliver(&mut self, envelope: Envelope<Vec<u8>>) {
        self.step(envelope.to().0, |node, now| node.receive(now, envelope));
    }

    fn deliver_arrivals(&mut self) {
        while let Some(envelope) = self.links.next_arrival(self.now) {
            self.deliver(envelope);
        }
    }

    /// Calls a method of a node, if that runs, without polling it.
    pub(crate) fn step<T: Default>(
        &mut self,
        id: u8,
        method: impl FnOnce(&mut Node, Duration) -> Result<T, Error>,
    ) -> T {
        match self.nodes.get_mut(&id).and_then(|node| survive(|| method(node, self.now))) {
            Some(Ok(result)) => return result,
            Some(Err(error)) if error.is_fatal() => {
                self.stop(id);
                self.stopped.insert(id, error);
            }
            Some(Err(error)) => assert!(matches!(error, Error::WrongCluster { .. }), "{error}"),
            None => {}
        }
        T::default()
    }

    pub(crate) fn settle(&mut self) {
        let ids = Vec::from_iter(self.nodes.keys().copied());
        while let Some((id, output)) =
            ids.iter().find_map(|id| Some((*id, self.step(*id, |node, _| node.poll())?)))
        {
            match output {
                Output::Send(envelope) => {
                    self.sent.push(envelope.clone());
                    if !self.cut_links.contains(&(id, envelope.to().0)) {
                        self.links.send(self.now, envelope);
                        self.deliver_arrivals();
                    }
                }
                Output::Task(task) if self.slow_nodes.contains(&id) => self.held_tasks.push((id, task)),
                Output::Task(task) => self.step(id, |node, now| node.finish_task(now, task.run())),
                Output::Event(event) => self.events.push((id, event)),
                Output::Applied { request, .. } | Output::Readable { request } | Output::Done { request } => {
                    self.outcomes.insert((id, request), Ok(()));
                }
                Output::Failed { request, error } => _ = self.outcomes.insert((id, request), Err(error)),
                _ => panic!("unknown output {output:?}"),
            }
        }
    }
}

pub(crate) fn ids(nodes: &[u8]) -> impl Iterator<Item = NodeId> {
    nodes.iter().copied().map(NodeId)
}
