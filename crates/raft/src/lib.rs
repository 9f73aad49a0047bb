//! The Raft consensus algorithm as a state machine: events go in, effects come out.
//!
//! # Building a service
//!
//! **Start with [`service`].** It handles timers, the order of writes and snapshots. The crate's README has a complete
//! example.
//!
//! | task | items |
//! |---|---|
//! | implement | [`StateMachine`](service::StateMachine), and [`Storage`](service::Storage) or use [`MemoryStorage`](service::MemoryStorage) |
//! | start a node | [`Builder::member`](service::Builder::member), [`NodeId`], [`Raft::bootstrap`](service::Raft::bootstrap), [`ClusterId`](service::ClusterId) |
//! | pass it messages, requests and the time | [`Raft`](service::Raft), [`Envelope`](service::Envelope) |
//! | handle the results | [`Output`](service::Output), [`RequestId`](service::RequestId), [`Error`](service::Error) |
//! | store its state | [`Update`](service::Update), [`Saved`](service::Saved), [`SavedSnapshot`](service::SavedSnapshot), [`LogEntry`](service::LogEntry), [`HardState`] |
//! | keep a large state | [`SnapshotFiles`](service::SnapshotFiles), [`FrozenState`](service::FrozenState), [`Task`](service::Task) |
//! | apply a retry once | [`Sessions`](service::Sessions), [`Raft::open_session`](service::Raft::open_session), [`Session`](service::Session) |
//! | monitor it | [`Status`](service::Status), [`Event`](service::Event), [`Members`], [`NodeSet`] |
//!
//! # The sans-I/O node
//!
//! The rest of this page describes the core underneath, [`Node`], which
//! leaves timers, the order of writes and the data of snapshots to its caller.
//!
//! A node has no clock, randomness, threads or I/O, and the crate is `#![no_std]`. The *driver* is the code around the
//! node: it reports events by calling methods of [`Node`], and it carries out the effects that the node writes into a
//! sink ([`Effects`]). Effects are emitted in the order in which they must happen, so "persist before sending" can be
//! checked from the list of effects and does not depend on thread scheduling.
//!
//! | event | method |
//! |---|---|
//! | the process starts, with what its disk holds | [`Node::start`] |
//! | a timer fires | [`Node::election_timeout`], [`Node::heartbeat_timeout`] |
//! | a message has arrived | [`Node::receive`] |
//! | a client sends a request | [`Node::request`] |
//! | an earlier write is durable now | [`Node::durable`] |
//!
//! [`Features`] enables the extensions that production systems add to Raft. They have these events:
//!
//! | event | method |
//! |---|---|
//! | the process clock advances | [`Node::set_clock`] |
//! | a client wants to read without a log entry | [`Node::read`] |
//! | an administrator requests a leadership transfer | [`Node::transfer`] |
//! | an administrator requests a membership change | [`Node::change_members`] |
//!
//! # Where each part of the paper is
//!
//! Sections are those of the extended paper, "In Search of an Understandable Consensus Algorithm"; `thesis` is Ongaro's
//! dissertation. The modules `rules` and `quorum` are public only for Whitewater's planted bugs, so read them in the source.
//!
//! - **Figure 2, State.** [`State`] has every variable under its own name. The part that must survive a crash is
//!   [`HardState`] and the [`Log`]. nextIndex and matchIndex are a [`Progress`] for each node.
//! - **Figure 2, RPCs.** [`Body`] has the two requests and their two replies, and the request of figure 13.
//! - **Figure 2, Rules.** `Rules` is a table of all decisions. `Rules::PAPER` holds the decisions of the paper,
//!   each as a short function. The node calls the functions of its table and carries out what they return.
//! - **§5.1, terms.** For every message, `rules::adopt_term` first decides whether its term is newer.
//!   `rules::remembered_vote` decides whether the node keeps its vote.
//! - **§5.2, election.** See `election.rs`. `rules::grant_vote` decides whether a node gives its vote,
//!   `rules::admit_vote` whether the candidate counts it, and `quorum::has_quorum` whether
//!   the candidate has won. The driver chooses the random timeouts: each [`set_timer`](effects::Effects::set_timer)
//!   with [`Timer::Election`] needs a new one. `rules::resets_timer` decides when that happens.
//! - **§5.3, replication.** `follower.rs` checks a request with `rules::previous_matches` and
//!   changes its log as `rules::splice` says. `leader.rs` learns from `rules::acknowledged`
//!   and goes back with `rules::back_up`, which can skip a whole term in one round.
//! - **§5.4.1, election restriction.** `rules::log_up_to_date`.
//! - **§5.4.2, earlier terms.** `rules::commits_by_counting`, together with
//!   `quorum::quorum_index`.
//! - **§5.5, crashes.** [`Effects`] says what is durable before what, and [`Stored`] is what a restarted node begins
//!   with.
//! - **§7, figure 13, log compaction.** When the log holds [`snapshot_every`](types::Config::snapshot_every) applied
//!   entries, a [`Snapshot`] replaces them; `rules::snapshot_up_to` decides up to which index. If a
//!   follower needs entries that are gone, the leader sends the snapshot, and `rules::install` decides which
//!   entries of the follower's log stay. `snapshot_chunks.rs` sends a large one in chunks, and
//!   `catch_up.rs` postpones compaction until its receiver has caught up.
//! - **§6, membership changes.** `reconfigure.rs`: by joint consensus, or one voter at a time
//!   (thesis §4.1), with learners (thesis §4.2.1). [`Members`] is a configuration;
//!   `rules/membership.rs` has the decisions.
//! - **§8, clients.** [`Refused::NotLeader`] redirects a client. A leader's first entry is a no-op.
//!   [`reply`](effects::Effects::reply) says that a command is done. Sessions belong to the state machine; see
//!   [`Sessions`](service::Sessions).
//! - **thesis §10.2.1, writing in parallel.** A leader sends entries while its disk still writes them.
//!   `rules::own_match_index` counts only those that are durable.
//!
//! - **thesis §9.6, PreVote.** `pre_vote.rs`: before an election, a node checks that it could win.
//! - **thesis §6.2 and §4.2.3, CheckQuorum.** `check_quorum.rs`: a leader that loses contact with a
//!   majority steps down, and nodes with an active leader ignore vote requests.
//! - **thesis §3.10, leadership transfer.** `transfer.rs`: a leader hands over to a chosen voter.
//! - **thesis §6.4, ReadIndex.** `reads.rs`: a majority confirms leadership before a read is served.
//!   A lease (§6.4.1) avoids this round trip for a limited time.
//! - **thesis §10.2, flow control.** [`max_in_flight`](features::Features::max_in_flight) limits the
//!   unacknowledged entries per follower. With [`flow_control`](features::Features::flow_control), which the service
//!   API always uses, `flow_control.rs` resends only lost data, and retains entries instead of postponing compaction.
//!   `chunk_window.rs` keeps several chunks of a snapshot in flight.
//!
//! # Deviations
//!
//! - *Replies are messages.* The paper's RPCs pair a reply with its request. Here a reply may come late, twice or
//!   never. So an acceptance names the index that it confirms, and a rejection names its request.
//! - *The first heartbeat of a leader carries the no-op.* In figure 2 it is empty. This saves one round.
//! - *Two modes of sending* ([`Mode`]). The paper's leader retries at once and sends one request after another. Here a
//!   leader sends one request at a time while it does not know where the logs agree. After that it streams entries.
//!   While entries are in flight, it sends more only if they are worth a message (thesis §10.2.2). Heartbeats repeat
//!   entries that were not acknowledged, unless flow control is on.
//! - *A snapshot message holds only an identifier.* The driver stores the data and splits it into
//!   chunks. The last chunk is acknowledged like an AppendEntries: the follower's log matches the
//!   leader's up to the last index of the snapshot.
//! - *A node does not sync its own snapshot.* The snapshot and the removal of the entries that it covers are one
//!   record, so the entries stay on the disk until the snapshot is durable.
//! - *A node may apply an entry before its own disk holds it.* A committed entry is durable on a majority. So a leader
//!   may apply an entry that its own disk has not written yet (thesis §10.2.1), and a follower applies entries before
//!   it writes and acknowledges them.
//! - *No extra message when the commit index moves.* As in figure 2, followers learn the new commit index from the next
//!   entries or the next heartbeat. An extra round would tell them sooner, but no client waits for followers.
//! - *A leader ignores an AppendEntries of its own term.* With the paper's rules there is no such message. With a
//!   replaced rule there may be two leaders in a term; neither may make the other overwrite its log.
//! - *Reads use separate heartbeats.* An AppendEntries reply does not identify when its request was
//!   sent. So the leader confirms its leadership with numbered heartbeats, sent when reads need them.
//! - *A transfer disables leases for the rest of the term.* The TimeoutNow may arrive after the leader
//!   has aborted the transfer, and voters do not ignore the target's vote requests.
//! - *No membership change before the leader's first commit, not even a joint one.* Only single-node
//!   changes need this. It is not in the thesis; its author added it in 2015.
//! - *A transfer and a membership change exclude each other.* TimeoutNow waits until the leader has left a
//!   joint configuration. A new change waits for the transfer, unless it removes or demotes the target.
//! - *A leader can repair a follower that lost its log.* This is outside Raft's fault model and off by
//!   default: see [`recover_wiped`](features::Features::recover_wiped).
//! - *With flow control, a node that lacks committed entries starts no election.* It could not win, and a new term voids
//!   the data in flight. `eligibility.rs` has this check, which every vote passes.
//! - *CheckQuorum and a lagging follower back off for slow messages*, because heartbeats queue behind them.
//! - *Requests without a leader are refused, not queued.* The client decides how long it waits.
//!
//! # Example: an election
//!
//! Three nodes share one sink, which keeps the messages. n1 starts the election and wins.
//!
//! ```
//! use whitewater_raft::effects::{Effects, Reason, Record, Timer};
//! use whitewater_raft::message::{Body, Message};
//! use whitewater_raft::node::{Node, Refused};
//! use whitewater_raft::rules::Rules;
//! use whitewater_raft::types::{Config, Entry, Index, NodeId, Role, Snapshot, Stored};
//!
//! /// A driver for elections only: its disk never fails, and its messages carry no entries.
//! #[derive(Default)]
//! struct World {
//!     sent: Vec<(NodeId, Message<'static, u32>)>,
//! }
//!
//! impl Effects<u32> for World {
//!     fn write(&mut self, _: Record<'_, u32>) {}
//!     fn sync(&mut self) {}
//!     fn sync_async(&mut self, _: Index) {}
//!     fn snapshot(&mut self) -> u64 { 0 }
//!     fn restore(&mut self, _: &Snapshot) {}
//!     fn send(&mut self, to: NodeId, message: Message<'_, u32>) {
//!         let body = match message.body {
//!             Body::RequestVote { last_log_index, last_log_term } => {
//!                 Body::RequestVote { last_log_index, last_log_term }
//!             }
//!             Body::RequestVoteReply { granted } => Body::RequestVoteReply { granted },
//!             Body::AppendEntriesReply(verdict) => Body::AppendEntriesReply(verdict),
//!             Body::InstallSnapshot(snapshot) => Body::InstallSnapshot(snapshot),
//!             Body::Extension(extension) => Body::Extension(extension),
//!             Body::AppendEntries { prev_log_index, prev_log_term, leader_commit, .. } => {
//!                 Body::AppendEntries { prev_log_index, prev_log_term, entries: &[], leader_commit }
//!             }
//!         };
//!         self.sent.push((to, Message { term: message.term, body }));
//!     }
//!     fn set_timer(&mut self, _: Timer, _: Reason) {}
//!     fn cancel_timer(&mut self, _: Timer) {}
//!     fn apply(&mut self, _: Index, _: &[Entry<u32>]) {}
//!     fn reply(&mut self, _: Index, _: &u32) {}
//! }
//!
//! let voters: Vec<NodeId> = (0..3).map(NodeId).collect();
//! let mut world = World::default();
//! let start = |id: &NodeId| {
//!     let config = Config { id: *id, voters: voters.clone(), entries_per_append: 64, snapshot_every: 1_000 };
//!     Node::start(config, Rules::PAPER, Stored::default(), &mut world)
//! };
//! let mut nodes: Vec<Node<u32>> = voters.iter().map(start).collect();
//!
//! // n1 has heard from no leader. It starts term 1 and asks the others for their votes.
//! nodes[0].election_timeout(&mut world);
//! assert_eq!(nodes[0].role(), Role::Candidate);
//!
//! // Both nodes vote for n1.
//! for (to, request) in std::mem::take(&mut world.sent) {
//!     nodes[usize::from(to.0)].receive(NodeId(0), request, &mut world);
//! }
//! assert_eq!(nodes[2].voted_for(), Some(NodeId(0)));
//!
//! // With its own vote, the first of the two is a majority. The new leader sends heartbeats at once.
//! let (_, vote) = world.sent.remove(0);
//! nodes[0].receive(NodeId(1), vote, &mut world);
//! assert_eq!((nodes[0].role(), nodes[0].current_term()), (Role::Leader, 1));
//!
//! // A client that asks a follower is redirected to the leader.
//! let (to, heartbeat) = world.sent.pop().unwrap();
//! nodes[usize::from(to.0)].receive(NodeId(0), heartbeat, &mut world);
//! assert_eq!(nodes[2].request(7, &mut world), Err(Refused::NotLeader { hint: Some(NodeId(0)) }));
//! ```
//!
//! # What is left out
//!
//! Reads on followers (thesis §6.4).

#![no_std]

extern crate alloc;

#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

mod catch_up;
mod check_quorum;
mod chunk_window;
mod disk;
pub mod effects;
mod election;
mod eligibility;
pub mod features;
mod flow_control;
mod follower;
mod follower_view;
mod habits;
mod hash;
mod leader;
mod link;
pub mod log;
pub mod members;
pub mod message;
pub mod node;
mod pre_vote;
pub mod progress;
mod promotion;
#[doc(hidden)]
pub mod quorum;
mod reads;
mod reconfigure;
mod resends;
#[doc(hidden)]
pub mod rules;
pub mod service;
mod slow_quorum;
mod snapshot_chunks;
pub mod state;
mod transfer;
pub mod types;
mod wiped_followers;

pub use crate::effects::{Effects, Reason, Record, Suffix, Timer};
pub use crate::features::{Features, Time};
pub use crate::log::Log;
#[doc(hidden)]
pub use crate::members::IndexedMembers;
pub use crate::members::{Members, NodeSet};
pub use crate::message::{Body, Extension, Message, Verdict};
pub use crate::node::{Node, Refused};
#[doc(hidden)]
pub use crate::progress::PartialSnapshot;
pub use crate::progress::{Mode, Progress};
pub use crate::reconfigure::MembershipError;
#[doc(hidden)]
pub use crate::rules::{BackUp, Install, Rules, Splice, View};
pub use crate::state::State;
pub use crate::types::{Config, Entry, HardState, Index, NodeId, Role, Snapshot, Stored, Term};
