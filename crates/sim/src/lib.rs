//! The simulated world: a deterministic discrete-event simulator for clusters of Raft nodes.
//!
//! A [`plan::Plan`], which is made from a scenario file and a seed, runs on a [`replica::System`] and gives a
//! [`verdict::Verdict`]. A run has virtual time, one event queue and one thread.
//!
//! | a step | module |
//! |---|---|
//! | 1. the world takes the next event | `queue` |
//! | 2. and gives it to a node, or puts it into the node's inbox | `world`, `node::process` |
//! | 3. the node answers with effects | [`replica`], [`effects`] |
//! | 4. which change its disk, its state machine and its timers, and answer clients | `environment`, `node`, `clients` |
//! | 5. or send messages, unless the network loses them | `environment::flight`, `net` |
//! | 6. the checks look at the node, and what happened is recorded | `world`, `environment::step`, `record` |
//!
//! | beside the steps | module |
//! |---|---|
//! | faults: from the timeline, at random, and what each of them does | `world::faults` |
//! | what an administrator asks nodes for | `world::admin_requests`, [`administered`] |
//! | the end of a run, when the cluster has to recover | `world::liveness` |
//! | conditions that a scenario waits for, and expectations | `world::watch`, [`expectations`] |
//! | schedules made of choices instead of luck | [`explore`] |
//! | views of the cluster for explanations and the debugger | [`scene`], [`story`], [`contents`] |
//! | the trace as typed events | [`decoded`] |
//!
//! The crate `whitewater` has the guide to testing your own Raft.

mod clients;
pub mod contract_types;
mod environment;
pub mod explore;
mod net;
mod node;
mod queue;
mod ratio;
mod record;
pub mod replica;
pub mod run;
pub mod verdict;
mod world;

pub use crate::contract_types as words;
pub use crate::record::actions as story;
pub use crate::record::admin_requests as administered;
pub use crate::record::contents;
pub use crate::record::decoded;
pub use crate::record::trace;

pub use replica::effects;
pub use whitewater_scenario::{
    chance, distribution, family, ladder, measure, plan, predicate, scenario, single, text,
};
pub use world::panic as culprit;
pub use world::{expectations, scene};
