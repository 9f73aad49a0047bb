//! The API for building a service: a [`Raft`] node that owns your [`Storage`] and your [`StateMachine`].
//!
//! Start it with a [`Builder`]. Pass it messages, requests and the time, and after each call or batch of calls, call
//! [`Raft::poll`] until it returns `None`. The node itself decides when to write and sync, so no output can depend on
//! something that a crash would lose. The crate's README has a complete example.
//!
//! `now` is the time since any fixed instant on a monotonic clock, such as `start.elapsed()`. Every event needs it, so
//! a lease cannot be kept alive by forgetting the clock:
//!
//! ```compile_fail,E0061
//! # use whitewater_raft::service::*;
//! fn read<M: StateMachine>(raft: &mut Raft<M, MemoryStorage<M::Command>>) {
//!     raft.read();
//! }
//! ```
//!
//! No method that safety depends on has a default, so none can be left out:
//!
//! ```compile_fail,E0046
//! # use whitewater_raft::service::*;
//! struct Forgetful;
//! impl Storage<u32> for Forgetful {
//!     fn load(&mut self) -> Result<Saved<u32>, BoxError> { Ok(Saved::default()) }
//!     fn write(&mut self, _: Update<'_, u32>) -> Result<(), BoxError> { Ok(()) }
//! }
//! ```

mod builder;
mod checksum;
mod compaction;
mod driver;
mod envelope;
mod error;
mod founding;
mod identity;
mod joining;
mod log_sizes;
mod membership;
mod monitor;
mod output;
mod persistence;
#[doc(hidden)]
pub mod rules;
mod screening;
mod sessions;
mod snapshot_files;
mod snapshots;
mod start;
mod state_machine;
mod status;
mod storage;
mod stream;
mod task;
mod ticket;

use alloc::format;
use core::fmt;
use core::time::Duration;

use crate::effects::Effects;
use crate::features::Time;
use crate::message::{Body, Extension, Message};
use crate::node::Node;
use crate::service::compaction::BackgroundSnapshot;
use crate::service::driver::{Driver, mix};
use crate::service::founding::Founding;
use crate::service::identity::stamp::{Note, Stamp};
use crate::service::joining::Joining;
use crate::service::membership::PendingChange;
use crate::service::monitor::Monitor;
use crate::service::screening::ClusterContact;

#[doc(inline)]
pub use crate::members::{Members, NodeSet};
pub use crate::service::builder::Builder;
pub use crate::service::envelope::Envelope;
pub use crate::service::error::{BoxError, Error};
pub use crate::service::identity::cluster_id::ClusterId;
pub use crate::service::output::{Event, Output, RequestId};
pub use crate::service::sessions::{Session, SessionCommand, SessionError, SessionStateMachine, Sessions};
pub use crate::service::snapshot_files::SnapshotFiles;
pub use crate::service::state_machine::StateMachine;
pub use crate::service::status::{FollowerStatus, Status};
pub use crate::service::storage::{LogEntry, MemoryStorage, Payload, Saved, SavedSnapshot, Storage, Update};
pub use crate::service::stream::{FrozenState, SnapshotReader, SnapshotWriter};
pub use crate::service::task::{Task, TaskResult};
#[doc(inline)]
pub use crate::types::{HardState, Index, NodeId, Role};

/// A running node.
///
/// Any method that takes `now`, except [`finish_task`](Self::finish_task), fails with [`Error::ClockWentBack`] if the
/// time decreases. All of them, and [`poll`](Self::poll), can also return a [fatal](Error::is_fatal) error. If your
/// storage or state machine panics in a call, the node has [stopped](Error::Stopped).
pub struct Raft<M: StateMachine, S> {
    node: Node<Payload<M::Command>>,
    driver: Driver<M, S>,
    settings: Builder,
    last_request_id: u64,
    founding: Founding,
    joining: Joining,
    cluster_contact: ClusterContact,
    versions_unsaved_since: Option<Time>,
    pending_change: Option<PendingChange>,
    background_snapshot: Option<BackgroundSnapshot>,
    /// From when a follower with a full log replies to the next AppendEntries.
    next_throttled_reply: Time,
    monitor: Monitor,
}

fn to_nanos(time: Duration) -> Result<Time, Error> {
    let overflow_error = |_| Error::Invalid(format!("the time is {time:?}; it must be below 584 years"));
    Time::try_from(time.as_nanos()).map_err(overflow_error)
}

impl<M: StateMachine, S: Storage<M::Command>> Raft<M, S> {
    fn new(settings: Builder, node: Node<Payload<M::Command>>, driver: Driver<M, S>) -> Self {
        Self {
            founding: Founding::new(driver.timers.now, node.features.election_timeout_max),
            node,
            driver,
            settings,
            last_request_id: 0,
            joining: Joining::default(),
            cluster_contact: ClusterContact::default(),
            versions_unsaved_since: None,
            pending_change: None,
            background_snapshot: None,
            next_throttled_reply: 0,
            monitor: Monitor::default(),
        }
    }

    /// Sends heartbeats or starts an election, if the [deadline](Self::deadline) has passed. It can be called at any time.
    ///
    /// # Errors
    ///
    /// [`Error::ClockWentBack`], or a [fatal](Error::is_fatal) error.
    pub fn tick(&mut self, now: Duration) -> Result<(), Error> {
        self.step(now, |raft| match raft.node.role() {
            _ if raft.driver.timers.now < raft.driver.timers.deadline => {}
            Role::Leader => {
                raft.node.heartbeat_timeout(&mut raft.driver);
                raft.save_versions_when_idle();
            }
            Role::Follower | Role::Candidate => {
                raft.node.election_timeout(&mut raft.driver);
                raft.ask_founders();
            }
        })
    }

    /// Handles a message from another node.
    ///
    /// # Errors
    ///
    /// [`Error::Invalid`] if it is addressed to another node, and [`Error::WrongCluster`]. The node keeps running.
    pub fn receive(&mut self, now: Duration, mut envelope: Envelope<M::Command>) -> Result<(), Error> {
        let (to, id) = (envelope.to(), self.id());
        if to != id {
            return Err(Error::Invalid(format!(
                "{id} received a message for {to}; check the addresses, and deliver each message to `Envelope::to`"
            )));
        }
        self.step(now, |raft| {
            if raft.screen(&envelope)? && raft.throttle(&mut envelope) {
                raft.deliver(envelope);
            } else {
                raft.note_ignored_message(&envelope);
            }
            Ok(())
        })?
    }

    /// A leader whose messages this node ignores may still lead the others, so the node must not help to depose it.
    fn note_ignored_message(&mut self, envelope: &Envelope<M::Command>) {
        let Message { term, body } = envelope.message();
        let is_raft_message = !matches!(body, Body::Extension(Extension::StorageCheck));
        if is_raft_message && self.leader() == Some(envelope.from()) && term == self.node.current_term() {
            self.node.last_contact.leader_contact_time = Some(self.driver.timers.now);
        }
    }

    fn deliver(&mut self, mut envelope: Envelope<M::Command>) {
        let Self { node, driver, .. } = self;
        // The node sees only snapshot metadata, so hand the data to the driver for this step.
        if let Some(chunk) = envelope.chunk.take() {
            driver.snapshots.current_chunk = Some(*chunk);
        }
        let (from, message) = (envelope.from(), envelope.message());
        // Otherwise this node could report more chunks than the new leader has, and the transfer would never end.
        if driver.snapshots.is_split_differently(&message.body) && message.term >= node.current_term() {
            node.snapshot_transfers.incoming = None;
        }
        if !driver.snapshots.accepts_message(&message.body, node.snapshot_transfers.incoming) {
            // Discard the partial snapshot. The leader resends the chunk and learns that it must start over.
            node.snapshot_transfers.incoming = None;
            return driver.report(Event::SnapshotRejected(from));
        }
        if self.monitor.lost_voters.contains(from) {
            self.monitor.lost_voters =
                self.monitor.lost_voters.iter().filter(|voter| *voter != from).collect();
        }
        if let Some(change) = &mut self.pending_change
            && message.body.is_reply_to_leader()
            && message.term == node.current_term()
        {
            change.replied = change.replied.union(NodeSet::from_iter([from]));
        }
        node.receive(from, message, driver);
        if matches!(message.body, Body::AppendEntries { .. }) {
            self.save_versions_when_idle();
        }
    }

    /// Appends a command to the log. [`Output::Applied`] or [`Output::Failed`] follows.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`], also during a leadership transfer; [`Error::Overloaded`]; [`Error::Busy`] until all
    /// [founders](Self::bootstrap) have joined; or [`Error::Invalid`] if the command does not fit in a message.
    pub fn propose(&mut self, now: Duration, command: M::Command) -> Result<RequestId, Error> {
        self.submit_request(now, |raft, request| {
            raft.check_room_for(&command)?;
            if raft.is_founding() {
                return Err(Error::Busy);
            }
            let index = raft.node.request(Payload::Command(command), &mut raft.driver)?;
            raft.driver.proposals.push_back((index, request));
            Ok(())
        })
    }

    /// Starts a linearizable read, which writes nothing to the log. [`Output::Readable`] or [`Output::Failed`] follows.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`]; [`Error::Overloaded`] if 32,768 reads are waiting; or [`Error::Busy`] until all
    /// [founders](Self::bootstrap) have joined.
    pub fn read(&mut self, now: Duration) -> Result<RequestId, Error> {
        self.submit_request(now, |raft, request| {
            // A new leader serves no read until it has committed an entry, which can take a whole snapshot transfer.
            if raft.node.reads.pending_reads.len() >= raft.settings.rules.max_pending_reads {
                return Err(Error::Overloaded);
            }
            if raft.is_founding() {
                return Err(Error::Busy);
            }
            Ok(raft.node.read(request.0, &mut raft.driver)?)
        })
    }

    /// Returns the first request of a new [`Session`]. Any node in contact with a leader can open one, without a log entry, and
    /// the session is valid on all nodes.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`] if this node knows no leader, or [`Error::Busy`] until it has committed an entry of that leader.
    pub fn open_session(&mut self) -> Result<Session, Error> {
        self.driver.check_running()?;
        if self.leader().is_none() {
            return Err(Error::NotLeader { hint: None });
        }
        // A session that starts at a stale commit index would count as expired.
        let term = self.node.current_term();
        if self.node.log().term_at(self.node.commit_index()) != Some(term) || self.is_founding() {
            return Err(Error::Busy);
        }
        // A follower that is behind has still heard its leader's commit index.
        let since = self.node.commit_index().max(self.node.required_log.commit_index);
        // The run and the request would do. The rest keeps sessions apart even if the run's number was not random.
        let request = self.next_request_id();
        let parts =
            [self.settings.run_id, self.id().0.into(), term, since, self.driver.timers.now, request.0];
        let key = parts.into_iter().fold(0, |key, part| mix(key ^ part));
        Ok(Session::from_words([key, since, 1]))
    }

    /// Transfers leadership to another voter. [`Output::Done`] or [`Output::Failed`] follows.
    ///
    /// Even if the transfer fails, this node uses no lease for the rest of its term, because the other may still take over.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`], [`Error::Busy`] or [`Error::Invalid`].
    pub fn transfer(&mut self, now: Duration, to: NodeId) -> Result<RequestId, Error> {
        self.submit_request(now, |Self { node, driver, pending_change, .. }, request| {
            if node.role() != Role::Leader {
                return Err(Error::NotLeader { hint: node.leader_hint() });
            }
            if driver.transfer_request.is_some() || pending_change.is_some() {
                return Err(Error::Busy);
            }
            if !node.transfer(to, driver) {
                return Err(Error::Invalid(format!(
                    "cannot transfer leadership to {to}; choose another voter"
                )));
            }
            driver.transfer_request = Some(request);
            Ok(())
        })
    }

    /// Starts an election now, unless this node leads, knows that it is no voter or lacks committed entries, or has restarted or
    /// heard from a leader within the min election timeout.
    ///
    /// # Errors
    ///
    /// [`Error::ClockWentBack`], or a [fatal](Error::is_fatal) error.
    pub fn campaign(&mut self, now: Duration) -> Result<(), Error> {
        self.step(now, |raft| raft.node.election_timeout(&mut raft.driver))
    }

    /// Returns the next output. A leader syncs its new entries once the messages with them have been taken (thesis
    /// §10.2.1), so proposals that were made before this call share one fsync.
    ///
    /// # Errors
    ///
    /// Only [fatal](Error::is_fatal) ones.
    #[expect(clippy::type_complexity, reason = "an alias would hide what the caller matches on")]
    pub fn poll(&mut self) -> Result<Option<Output<M::Command, M::Output>>, Error> {
        self.driver.check_running()?;
        // Sync only when no output is queued, so that messages are sent before the fsync blocks.
        while self.driver.outputs.is_empty() && !self.driver.unsynced_last_indexes.is_empty() {
            let Self { node, driver, .. } = self;
            driver.is_in_step = true;
            driver.sync();
            driver.take_fatal_error()?;
            // Report only the writes that the fsync covered. A commit in this loop can append another entry.
            for _ in 0..driver.unsynced_last_indexes.len() {
                driver
                    .unsynced_last_indexes
                    .pop_front()
                    .into_iter()
                    .for_each(|synced_index| node.durable(synced_index, driver));
            }
            self.end_step()?;
        }
        let mut output = self.driver.outputs.pop_front();
        // Later steps may have synced since the message was queued. The more a peer has seen, the more it can detect.
        if let (Some(Output::Send(envelope)), Some(identity)) =
            (&mut output, &self.driver.persistence.identity)
        {
            envelope.stamp_mut().into_iter().for_each(|stamp| identity.refresh(stamp));
        }
        Ok(output)
    }

    /// Sends a message that has only a stamp.
    fn send_note(&mut self, to: NodeId, note: Option<Note>) {
        let stamp = match &self.driver.persistence.identity {
            Some(identity) => identity.stamp(to, note),
            None => Stamp { cluster: self.cluster(), sender: None, recipient: None, note },
        };
        self.send_stamp(to, stamp);
    }

    fn send_stamp(&mut self, to: NodeId, stamp: Stamp) {
        let message =
            Message { term: self.node.current_term(), body: Body::Extension(Extension::StorageCheck) };
        self.driver.outputs.push_back(Output::Send(Envelope::new((self.id(), to), message, stamp, None)));
    }

    fn next_request_id(&mut self) -> RequestId {
        self.last_request_id += 1;
        RequestId(self.last_request_id)
    }

    fn submit_request(
        &mut self,
        now: Duration,
        start_request: impl FnOnce(&mut Self, RequestId) -> Result<(), Error>,
    ) -> Result<RequestId, Error> {
        let request = self.next_request_id();
        self.step(now, |raft| start_request(raft, request))?.map(|()| request)
    }

    /// Passes the time and one event to the node.
    fn step<T>(&mut self, now: Duration, handle_event: impl FnOnce(&mut Self) -> T) -> Result<T, Error> {
        let (Self { node, driver, .. }, now) = (&mut *self, to_nanos(now)?);
        driver.check_running()?;
        if now < driver.timers.now {
            return Err(Error::ClockWentBack { by: Duration::from_nanos(driver.timers.now - now) });
        }
        driver.is_in_step = true;
        driver.timers.now = now;
        node.set_clock(now);
        let result = handle_event(self);
        self.end_step().map(|()| result)
    }

    /// Continues whatever has been waiting for this step.
    fn end_step(&mut self) -> Result<(), Error> {
        self.advance_founding();
        self.advance_pending_change();
        self.answer_join_requests();
        // The rest of a partial snapshot will never come to a leader, or to a node that has caught up from the log.
        let (is_leader, commit_index) = (self.node.role() == Role::Leader, self.node.commit_index());
        self.node
            .snapshot_transfers
            .incoming
            .take_if(|partial| is_leader || partial.snapshot.last_index <= commit_index);
        self.driver.end_step(&self.node);
        self.advance_compaction();
        self.report_changes();
        self.driver.is_in_step = false;
        self.driver.take_fatal_error()
    }
}

impl<M: StateMachine, S> Raft<M, S> {
    /// The time at which [`tick`](Self::tick) is next due. Any event can change it.
    pub fn deadline(&self) -> Duration {
        Duration::from_nanos(self.driver.timers.deadline)
    }

    /// This node's ID.
    pub fn id(&self) -> NodeId {
        self.node.state().id
    }

    /// The ID of this node's cluster. It is `None` until the node has founded or joined one or is
    /// [configured](Builder::cluster), and in a cluster that predates IDs.
    pub fn cluster(&self) -> Option<ClusterId> {
        self.driver
            .persistence
            .identity
            .as_ref()
            .map_or(self.settings.cluster, |identity| identity.metadata.cluster)
    }

    /// Returns true until this node founds a cluster or is admitted to one.
    fn is_empty(&self) -> bool {
        self.driver.persistence.identity.is_none()
    }

    /// The leader that this node knows of, which may be itself. Another one may have been elected since.
    pub fn leader(&self) -> Option<NodeId> {
        self.node.leader_hint()
    }

    /// The latest configuration in this node's log, which may not be committed yet.
    pub fn members(&self) -> &Members {
        &self.node.state().members
    }

    /// The local state. It may be stale, even on a leader, unless [`read`](Self::read) has confirmed it.
    pub fn state_machine(&self) -> &M {
        &self.driver.state_machine
    }

    /// The node's role, term, indexes, log and followers, for monitoring.
    pub fn node(&self) -> &Node<Payload<M::Command>> {
        &self.node
    }

    /// Stops the node, as a crash would, and returns its storage.
    pub fn into_storage(self) -> S {
        self.driver.persistence.storage
    }
}

impl<M: StateMachine, S> fmt::Debug for Raft<M, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (role, term) = (self.node.role(), self.node.current_term());
        f.debug_struct("Raft")
            .field("id", &self.id())
            .field("role", &role)
            .field("term", &term)
            .finish_non_exhaustive()
    }
}
