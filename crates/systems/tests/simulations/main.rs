//! End-to-end simulations of the built-in systems.

#![expect(clippy::disallowed_methods, reason = "these tests read the scenarios of the repository")]

mod all_options;
mod capacity;
mod catch_up;
mod chaos;
mod deployments;
mod figure_16;
#[path = "../generated/generator.rs"]
mod generator;
mod leadership;
mod liveness;
mod measures;
mod noraft_deadlock;
mod observer;
mod operators;
mod partial_writes;
mod planted_bugs;
mod rare_events;
mod regressions;
mod rule_mutations;
mod runs;
#[path = "../generated/sample.rs"]
mod sample;
mod service;
mod thesis;
mod variants;
