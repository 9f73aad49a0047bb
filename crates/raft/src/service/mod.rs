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
//! The two traits have no default methods, so none can be left out:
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
mod driver;
mod envelope;
mod error;
#[doc(hidden)]
pub mod internal;
mod snapshots;
mod storage;

use alloc::format;
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use crate::effects::Effects;
use crate::features::Time;
use crate::node::Node;
use crate::service::driver::Driver;

#[doc(inline)]
pub use crate::members::{Members, NodeSet};
pub use crate::service::builder::Builder;
pub use crate::service::envelope::Envelope;
pub use crate::service::error::{BoxError, Error};
pub use crate::service::storage::{LogEntry, MemoryStorage, Payload, Saved, SavedSnapshot, Storage, Update};
#[doc(inline)]
pub use crate::types::{HardState, Index, NodeId, Role};

/// The replicated state. It lives in memory: after a restart, the node restores a snapshot and applies the log again.
pub trait StateMachine {
    /// A command. It is cloned for each follower, so keep large data in an `Arc`.
    type Command: Clone;
    /// The result of a command, for the client that proposed it.
    type Output;

    /// Applies a committed command. All nodes must get the same state from the same commands. Indexes
    /// increase, but skip Raft's internal entries (no-ops and configurations).
    fn apply(&mut self, index: Index, command: &Self::Command) -> Self::Output;

    /// Serializes the whole state.
    fn snapshot(&self) -> Vec<u8>;

    /// Replaces the whole state by a snapshot of this node or another.
    ///
    /// # Errors
    ///
    /// If the data cannot be read. That stops the node.
    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError>;
}

/// Identifies an accepted request until the node restarts. Each one ends with exactly one [`Output`], unless the node
/// stops first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(u64);

/// An output of [`Raft::poll`]. `C` is the type of commands, and `R` that of their results.
#[derive(Debug)]
#[non_exhaustive]
pub enum Output<C, R> {
    /// Deliver this to [`Raft::receive`] on the node [`Envelope::to`].
    Send(Envelope<C>),
    /// A proposed command was committed and applied.
    Applied {
        /// What [`Raft::propose`] returned.
        request: RequestId,
        /// The log index of the command.
        index: Index,
        /// What the state machine returned.
        result: R,
    },
    /// A read can be served from [`Raft::state_machine`], now or later.
    Readable {
        /// What [`Raft::read`] returned.
        request: RequestId,
    },
    /// A membership change or a leadership transfer is complete.
    Done {
        /// What [`Raft::change_members`] or [`Raft::transfer`] returned.
        request: RequestId,
    },
    /// A request has failed, or its outcome is [unknown](Error::OutcomeUnknown).
    Failed {
        /// The ID of the request that failed.
        request: RequestId,
        /// The reason, which is never fatal.
        error: Error,
    },
}

/// A running node.
///
/// Any method that takes `now` fails with [`Error::ClockWentBack`] if the time decreases. Those methods and
/// [`poll`](Self::poll) can also return a [fatal](Error::is_fatal) error.
pub struct Raft<M: StateMachine, S> {
    node: Node<Payload<M::Command>>,
    driver: Driver<M, S>,
    last_request_id: u64,
}

fn to_nanos(time: Duration) -> Result<Time, Error> {
    let overflow_error = |_| Error::Invalid(format!("the time is {time:?}; it must be below 584 years"));
    Time::try_from(time.as_nanos()).map_err(overflow_error)
}

impl<M: StateMachine, S: Storage<M::Command>> Raft<M, S> {
    /// Sends heartbeats or starts an election, if the [deadline](Self::deadline) has passed. It can be called at any time.
    ///
    /// # Errors
    ///
    /// [`Error::ClockWentBack`], or a [fatal](Error::is_fatal) error.
    pub fn tick(&mut self, now: Duration) -> Result<(), Error> {
        self.step(now, |node, driver| match node.role() {
            _ if driver.timers.now < driver.timers.deadline => {}
            Role::Leader => node.heartbeat_timeout(driver),
            Role::Follower | Role::Candidate => node.election_timeout(driver),
        })
    }

    /// Handles a message from another node.
    ///
    /// # Errors
    ///
    /// [`Error::Invalid`] if it is addressed to another node.
    pub fn receive(&mut self, now: Duration, mut envelope: Envelope<M::Command>) -> Result<(), Error> {
        let (to, id) = (envelope.to(), self.id());
        if to != id {
            return Err(Error::Invalid(format!(
                "{id} received a message for {to}; deliver it to `Envelope::to`"
            )));
        }
        self.step(now, |node, driver| {
            // The node sees only snapshot metadata, so hand the data to the driver for this step.
            if let Some(chunk) = envelope.chunk.take() {
                driver.snapshots.current_chunk = Some(*chunk);
            }
            let message = envelope.message();
            // A joining node starts as a learner, so no candidate asks for its vote. If an empty node gets a vote
            // request, it has therefore lost its storage. It may have voted before, and must not vote again.
            let is_empty_node = || node.log().last_index() == 0 && node.state().members.voters.is_empty();
            if message.body.candidate_log().is_some() && is_empty_node() {
                return;
            }
            if driver.snapshots.accepts_message(&message.body, node.snapshot_transfers.incoming) {
                node.receive(envelope.from(), message, driver);
            } else {
                // Discard the partial snapshot. The leader resends the chunk and learns that it must start over.
                node.snapshot_transfers.incoming = None;
            }
        })
    }

    /// Appends a command to the log. [`Output::Applied`] or [`Output::Failed`] follows.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`], also during a leadership transfer.
    pub fn propose(&mut self, now: Duration, command: M::Command) -> Result<RequestId, Error> {
        self.submit_request(now, |node, driver, request| {
            let index = node.request(Payload::Command(command), driver)?;
            driver.proposals.push_back((index, request));
            Ok(())
        })
    }

    /// Starts a linearizable read, which writes nothing to the log. [`Output::Readable`] or [`Output::Failed`] follows.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`].
    pub fn read(&mut self, now: Duration) -> Result<RequestId, Error> {
        self.submit_request(now, |node, driver, request| Ok(node.read(request.0, driver)?))
    }

    /// Replaces the configuration. [`Output::Done`] or [`Output::Failed`] follows. A new node must be a learner and catch
    /// up before it can be a voter, so that the cluster never depends on a node that is not running.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`], [`Error::Busy`], [`Error::LearnerBehind`] or [`Error::Invalid`].
    pub fn change_members(
        &mut self,
        now: Duration,
        voters: impl IntoIterator<Item = NodeId>,
        learners: impl IntoIterator<Item = NodeId>,
    ) -> Result<RequestId, Error> {
        let (voters, learners) = (NodeSet::from_iter(voters), NodeSet::from_iter(learners));
        self.submit_request(now, |node, driver, request| {
            let members = node.state().members.all_nodes();
            // Only the leader checks that new voters are already members. Other nodes may have a stale
            // configuration, and return `NotLeader` below.
            if let Some(non_member) =
                voters.iter().find(|voter| node.role() == Role::Leader && !members.contains(*voter))
            {
                return Err(Error::Invalid(format!(
                    "{non_member} is not a member; add it as a learner before you make it a voter"
                )));
            }
            node.change_members(voters, learners, driver)?;
            driver.membership_changes.push((Members { voters, learners, ..Members::default() }, request));
            Ok(())
        })
    }

    /// Transfers leadership to another voter. [`Output::Done`] or [`Output::Failed`] follows.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`], [`Error::Busy`] or [`Error::Invalid`].
    pub fn transfer(&mut self, now: Duration, to: NodeId) -> Result<RequestId, Error> {
        self.submit_request(now, |node, driver, request| {
            if node.role() != Role::Leader {
                return Err(Error::NotLeader { hint: node.leader_hint() });
            }
            if driver.transfer_request.is_some() {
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

    /// Starts an election now, unless this node leads, or has restarted or heard from a leader within the min election
    /// timeout.
    ///
    /// # Errors
    ///
    /// [`Error::ClockWentBack`], or a [fatal](Error::is_fatal) error.
    pub fn campaign(&mut self, now: Duration) -> Result<(), Error> {
        self.step(now, |node, driver| node.election_timeout(driver))
    }

    /// Replaces all applied entries by a snapshot now.
    ///
    /// # Errors
    ///
    /// [`Error::ClockWentBack`], or a [fatal](Error::is_fatal) error.
    pub fn compact(&mut self, now: Duration) -> Result<(), Error> {
        self.step(now, |node, driver| node.compact(driver))
    }

    /// Returns the next output. A leader syncs its new entries once the messages with them have been taken (thesis
    /// §10.2.1), so proposals that were made before this call share one fsync.
    ///
    /// # Errors
    ///
    /// Only [fatal](Error::is_fatal) ones.
    #[expect(clippy::type_complexity, reason = "an alias would hide what the caller matches on")]
    pub fn poll(&mut self) -> Result<Option<Output<M::Command, M::Output>>, Error> {
        let Self { node, driver, .. } = self;
        driver.take_fatal_error()?;
        // Sync only when no output is queued, so that messages are sent before the fsync blocks.
        while driver.outputs.is_empty() && !driver.unsynced_last_indexes.is_empty() {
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
            driver.end_step(node);
            driver.take_fatal_error()?;
        }
        Ok(driver.outputs.pop_front())
    }

    fn submit_request(
        &mut self,
        now: Duration,
        start_request: impl FnOnce(
            &mut Node<Payload<M::Command>>,
            &mut Driver<M, S>,
            RequestId,
        ) -> Result<(), Error>,
    ) -> Result<RequestId, Error> {
        self.last_request_id += 1;
        let request = RequestId(self.last_request_id);
        self.step(now, |node, driver| start_request(node, driver, request))?.map(|()| request)
    }

    /// Passes the time and one event to the node.
    fn step<T>(
        &mut self,
        now: Duration,
        handle_event: impl FnOnce(&mut Node<Payload<M::Command>>, &mut Driver<M, S>) -> T,
    ) -> Result<T, Error> {
        let (Self { node, driver, .. }, now) = (self, to_nanos(now)?);
        driver.take_fatal_error()?;
        if now < driver.timers.now {
            return Err(Error::ClockWentBack { by: Duration::from_nanos(driver.timers.now - now) });
        }
        driver.timers.now = now;
        node.set_clock(now);
        let result = handle_event(node, driver);
        driver.end_step(node);
        driver.take_fatal_error().map(|()| result)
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
        self.driver.storage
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
