//! Whitewater's checkers, which verify Raft's safety properties after every step of a run.
//!
//! A checker observes what replicas persist, send and apply. It reports a violation (a *finding*)
//! when two observations cannot both be true of a correct Raft cluster. Checkers never call the
//! quorum, log or vote code of the implementation under test, because they would share its bugs.
//! This crate has its own log prefix hashes, its own majorities and its own per-term tables.
//!
//! # Input
//!
//! The simulator calls [`checks::Checks`] in program order: a message is sent, a record becomes durable, an
//! entry is applied. At the end of the step, the checks observe the replica through [`observe::Observe`].
//! An observation gives the first changed log index, so the cost of a step depends on the change and not on
//! the length of the log. The audit reads whole logs, except for compacted entries, and detects replicas
//! that misreported a change. A step that never ends is judged by its effects, in `checks/unfinished_steps.rs`.
//! Between steps, clients send requests and receive responses.
//!
//! # Properties
//!
//! [`property::Property`] lists the properties; the manual describes them in `docs/reference/properties.md`. Each
//! checker is a file in `checkers/`, whose header says what it remembers and why that is enough. The audit is
//! in `checks/audit.rs`. The simulator itself detects `progress`, `panicked` and `steps_down_in_time`.
//!
//! The first violation of a safety property ends a run. If one step violates several, the first in
//! [`property::Property::ALL`] is reported. A violated protocol invariant is counted, and the run continues.
//!
//! # Data that the checkers share
//!
//! | file | content |
//! |---|---|
//! | `state/prefix_hashes.rs` | a 64-bit hash of a whole log prefix |
//! | `state/logs.rs` | each node's log in memory and on disk, as hashes, and how far the two agree |
//! | `state/commits.rs` | the log that the cluster has committed |
//! | [`history`] | client requests and responses, and the log indexes at which they took effect |
//! | `state/model.rs` | the value of every key at every log index |
//! | `state/observations.rs` | a node's observed state before and after a step |
//! | [`membership`], `state/quorums.rs` | configurations, and which one a node's quorums are checked against |
//! | `state/contacts.rs`, `state/timeouts.rs` | what last restarted each node's election timer, and how long that runs at least |
//! | `state/by_term.rs` | a map keyed by term that stays small even if terms are huge |
//! | `internal/window.rs` | a vector whose start a long run forgets, without weakening a check |
//!
//! `coverage.rs` counts coverage [`markers`]: events that show whether a passing run tested
//! anything.
//!
//! # Clients
//!
//! A client invokes [`operation`]s in a session, one at a time, with consecutive serial numbers. A retry
//! repeats the same command. A session whose operation got no response is not used again. The simulator
//! reports when a command was first sent, first applied and first replied to.
//!
//! During the run, the linearizability checker verifies that the log is a linearization of these
//! operations. [`linearize`] searches for one without the log. It is used for the few responses that the
//! log does not explain, and in tests. You can call it if you do not want to rely on the log.
//!
//! # Rules for this crate
//!
//! - It does not depend on a Raft implementation, network, disk model or scenario.
//! - It changes nothing that it observes and draws no random numbers, so a run is the same with and without checks.
//! - It does not trust its input: an absurd number causes a violation, never a panic or a huge allocation.
//!
//! # What is left out
//!
//! A new leader's log is not compared with those of its voters, which may grow before it wins. Each vote is judged when
//! it is sent.

pub mod checks;
pub mod departures;
mod duration;
pub mod exemptions;
pub mod exercised;
pub mod facts;
pub mod finding;
pub mod history;
pub mod linearize;
pub mod markers;
pub mod membership;
pub mod observe;
pub mod operation;
pub mod property;
mod state;
pub mod types;
pub mod window;

pub use finding::statement;

mod cause;
mod checkers;
mod coverage;
mod message_name;

pub use duration::ExactDuration;
