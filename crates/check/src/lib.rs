//! The checkers of Whitewater: they judge Raft's safety properties after every step of a run.
//!
//! A checker watches what replicas store, send and apply. It reports a *finding* when two facts that it saw cannot both
//! be true of a correct Raft cluster. Checkers never call the quorum, log or vote code of the implementation under
//! test: a checker that shared this code would share its mistakes. This crate has its own ids of log prefixes, its own
//! majorities and its own tables by term.
//!
//! # Input
//!
//! The world calls [`checks::Checks`] in program order: a message is sent, a record becomes durable, an entry is
//! applied. At the end of the step the checks observe the replica through [`observe::Observe`]. An observation names
//! the first log index that changed, so the cost of a step depends on the change and not on the length of the log. The
//! audit reads whole logs, except for entries that a snapshot replaced, and finds replicas that reported a change
//! wrongly. Between steps, clients send requests and receive answers.
//!
//! # Properties
//!
//! Each property has its own file in `checkers/`. The head of the file says what the checker remembers and why that is
//! enough. The first violated *outcome* property ends a run. *Early* properties are rules whose violation leads to a
//! violated outcome; their findings are recorded and counted, and the run goes on.
//!
//! | property | section | class | file |
//! |---|---|---|---|
//! | election safety | §5.2 | outcome | `election_safety.rs` |
//! | leader append-only | §5.3 | outcome | `leader_append_only.rs` |
//! | log matching | §5.3 | outcome | `log_matching.rs` |
//! | leader completeness | §5.4 | outcome | `leader_completeness.rs` |
//! | state machine safety | §5.4.3 | outcome | `state_machine_safety.rs` |
//! | acknowledged means kept | §5.3 | outcome | `acknowledged.rs` |
//! | linearizability | §8 | outcome | `linearizability.rs` |
//! | exactly once | thesis §6.3 | outcome | `exactly_once.rs` |
//! | elected by a quorum | §5.2 | early | `elected_by_a_quorum.rs` |
//! | commit durability | §5.3 | early | `commit_durability.rs` |
//! | committed by the rule | §5.4.2 | early | `committed_by_the_rule.rs` |
//! | one vote a term | §5.2 | early | `one_vote_a_term.rs` |
//! | terms go up | §5.1 | early | `terms_go_up.rs` |
//! | persist before send | figure 2 | early | `persist_before_send.rs` |
//! | monotonicity | figure 2 | early | `monotonicity.rs` |
//! | log order | §8 | early | `linearizability.rs` |
//! | pre-vote changes nothing | thesis §9.6 | early | `pre_vote_changes_nothing.rs` |
//! | fresh reads | thesis §6.4 | early | `fresh_reads.rs` |
//! | audit | | early | `../checks/audit.rs` |
//! | one change at a time, change after own commit | thesis §4.1 | early | `member_changes.rs` |
//! | only voters lead | thesis §4.2.2 | early | `member_changes.rs` |
//! | members from log | §6 | early | `member_changes.rs` |
//! | steps down in time | thesis §6.2 | early | found by the world, named here |
//! | progress, panicked | §5.6 | outcome | found by the world, named here |
//!
//! If one step violates several outcome properties, the finding names the one that is higher in the table.
//!
//! # Data that the checkers share
//!
//! | file | content |
//! |---|---|
//! | `state/prefix_ids.rs` | a 64-bit id for a whole log prefix |
//! | `state/logs.rs` | each node's log in memory and on disk, as ids, and how far the two agree |
//! | `state/commits.rs` | the log that the cluster has committed |
//! | [`history`] | what clients asked for, what they were answered, and where in the log it took effect |
//! | `state/model.rs` | the value of every key at every log index |
//! | `state/observations.rs` | an observation of a node together with the one before it |
//! | [`membership`], `state/quorums.rs` | who counts in a quorum, and at which node |
//! | `state/by_term.rs` | a table by term that stays small even if terms are huge |
//!
//! `coverage.rs` counts [`markers`]: events that show whether a run without findings tested anything.
//!
//! # Clients
//!
//! A client asks for [`operation`]s in a session, one at a time, with serial numbers that rise by one. A retry repeats
//! the same command. A session whose operation was never answered is not used again. The world reports when a command
//! was first sent, first applied and first answered.
//!
//! The linearizability checker tests during the run that the log is a legal order of these operations. The [`judge`]
//! searches for a legal order without the log. It is used for the few answers that the log does not explain, and in
//! tests. You can call it if you do not want to rely on the log.
//!
//! # Rules for this crate
//!
//! - It does not depend on a Raft implementation, network, disk model or scenario.
//! - It changes nothing that it observes and draws no random numbers, so a run is the same with and without checks.
//! - It does not trust its input: an absurd number causes a finding, never a panic or a huge allocation.
//!
//! # What is left out
//!
//! "A candidate's log is at least as new as the log of every node that voted for it" is not checked. It sounds like an
//! invariant, but it is not one: a voter's log may grow before the candidate wins.

pub mod checks;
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

pub use crate::linearize as judge;

pub use finding::statement;

mod checkers;
mod coverage;
mod message_name;
