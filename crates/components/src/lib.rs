//! Tests the *components* of a service that need no cluster: its state machine and its log store. Their own crates have
//! the engines. This crate supplies processes and threads, and shrinks, explains and saves failures. It never prints.
//!
//! | module | job |
//! |---|---|
//! | `kind` | what every kind of component provides, and the code that they share |
//! | `machine`, `store` | one kind each |
#![allow(
    missing_docs,
    missing_debug_implementations,
    reason = "these lints guard a public API, and this crate has none"
)]
#![cfg_attr(target_family = "wasm", allow(dead_code, reason = "the code that starts programs is left out"))]

mod kind;
mod machine;
mod store;

/// The kinds of component, in the order in which they are tested.
static KINDS: [ComponentKind; 2] = [&MACHINE, &STORE];

pub use crate::kind::capsule::{ComponentCapsule, capsule_kind, capsule_text};
pub use crate::kind::component::{
    Component, ComponentError, Replay, ReplayOptions, Retest, RetestVerdict, RunFailure, RunInput,
    RunOutcome, SavedCalls,
};
pub use crate::kind::regression::{FailedRegression, RegressionRunner};
pub use crate::kind::results::{
    ComponentExplanation, ComponentFailure, ComponentResults, Details, RunCounts, ScenarioResults,
    parse_details,
};
pub use crate::kind::resume::Examples;
pub use crate::kind::runs::RunListener;
pub use crate::kind::schedule::SeedPlan;
#[cfg(not(target_family = "wasm"))]
pub use crate::kind::start::{ComponentCommand, StartSettings};
pub use crate::kind::target::Target;
pub use crate::kind::{
    ClusterDisk, ComponentKind, ComponentScenario, Descriptor, ScenarioInfo, add_kind, kind_of_cause, kinds,
};
pub use crate::machine::MACHINE;
pub use crate::store::STORE;
