//! A deterministic discrete-event simulator for Raft clusters.
//!
//! A scenario and a seed resolve to a [`plan::Plan`]. Running the plan on a [`replica::System`] produces a
//! [`verdict::Verdict`]. A run uses virtual time, one event queue and one thread.
//!
//! | Phase of a step | Module |
//! |---|---|
//! | 1. Pop the next event | [`run`], `queue` |
//! | 2. Deliver it to a node, or queue it in the node's inbox | `world`, `node::process` |
//! | 3. Collect the node's effects | [`replica`], [`effects`] |
//! | 4. Update its disk, state machine and timers; reply to clients | `environment`, `node`, `clients` |
//! | 5. Schedule or drop its messages | `environment::node_messages`, `net` |
//! | 6. Run the checkers and record the step | `world`, `environment::step`, `record` |
//!
//! | Other task | Module |
//! |---|---|
//! | Scripted and random fault injection | `world::faults` |
//! | Sizes, rates and processing times | `capacity` |
//! | Administrative requests | `world::admin_requests`, [`admin_requests`] |
//! | Health, quorums and configurations | `view` |
//! | Step-down, livelock, storms and lags | `monitors` |
//! | The recovery check | `recovery` |
//! | Scenario conditions and expectations | `world::watch`, `world::expectations` |
//! | Outages, latencies and changes of leader | `measures` |
//! | Exhaustive schedule exploration | [`explore`] |
//! | Cluster views for explanations and the debugger | [`scene`], [`actions`], [`contents`] |
//! | Ending a run that memory cannot hold | `memory` |
//! | Typed trace events | [`decoded`] |
//!
//! See the `whitewater` crate for a guide to testing your own Raft.

mod action_reports;
mod active_faults;
mod capacity;
mod clients;
pub mod contract_types;
mod environment;
pub mod explore;
mod forgetting;
pub mod interleave;
mod measures;
pub mod memory;
mod monitors;
mod net;
mod node;
mod options;
mod queue;
mod ratio;
mod record;
mod recovery;
pub mod releases;
pub mod replica;
pub mod run;
mod sightings;
pub mod verdict;
mod view;
mod world;

pub use crate::record::actions;
pub use crate::record::admin_requests;
pub use crate::record::contents;
pub use crate::record::decoded;
pub use crate::record::trace;

pub use replica::effects;
#[doc(no_inline)]
pub use whitewater_scenario::{
    distribution, draws, family, ladder, measure, per_node, plan, predicate, scenario, text,
};
pub use world::panic;
pub use world::scene;

pub use crate::action_reports::{
    ActionReport, ActionReports, ActionWait, DiskReplacementWait, InboxObstacle, NoEffect,
};
pub use crate::capacity::series::CapacitySample;
pub use crate::measures::bounds::{check_measure_bound, has_value_beyond};
pub use crate::net::tcp::Transport;
pub use crate::options::StandardOption;
pub use crate::record::node_log::StagedValue;
pub use crate::record::periods::{FaultEffect, FaultPeriod, FaultedLinks, FaultedMessages, Periods};
pub use crate::record::uncaught_errors::UncaughtErrors;
pub use crate::recovery::allowances::DESIGN_REASONS;
pub use crate::recovery::stall_text::{capacity_heading, names_probe, stall_symptom};
pub use crate::run::window::TraceWindow;
pub use crate::sightings::{SeenMessage, Sighting};
