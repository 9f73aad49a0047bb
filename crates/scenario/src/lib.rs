//! The scenario language: a scenario file and a seed yield the plan that the simulator runs.
//!
//! | module | purpose |
//! |---|---|
//! | [`scenario`] | the entry point: parses a file and reports every error in it |
//! | `syntax` | encodings, JSON5, positions, `--set` and diagnostics |
//! | `file` | the deserialized types, their JSON Schema, and sampling a plan from them |
//! | `validate` | semantic errors and warnings |
//! | `advice` | what the author of a wrong file probably meant |
//! | `write` | serializes a plan as a scenario file |
//! | `model` | the [`plan`] that the simulator runs, and its actions |
//! | [`predicate`] | conditions on the cluster, such as `count(leaders) > 1` |
//! | `random` | keyed random numbers and distributions of durations |
//! | [`measure`] | metrics and their histograms |
//! | [`duration`], [`text`] | durations, rates and node sets as text |
//! | [`ladder`] | the digest checkpoints that a capsule (a saved failing run) stores |

mod advice;
mod bytes;
pub mod duration;
mod file;
pub mod ladder;
mod migrate;
mod model;
pub mod predicate;
mod random;
mod releases;
pub mod scenario;
mod syntax;
pub mod text;
mod validate;
mod write;

pub use crate::model::measure;
pub use crate::model::per_node;
pub use crate::model::plan;
pub use crate::random::distribution;
pub use crate::random::draws;

/// The kinds of faults.
pub mod family {
    pub use crate::model::action::Family;
}

pub use crate::advice::{MESSAGE_TRIGGER, find_markdown_fence, shared_timer_help};
pub use crate::bytes::format_bytes;
pub use crate::file::expect::parse_measure_value;
pub use crate::file::message::kind_in_scenario;
pub use crate::file::short_names::{KNOWN_OPTIONS, section_of};
pub use crate::model::disruption::{DISRUPTION_OPTION, members_imply_check_quorum};
pub use crate::predicate::parse::join_with_or;
pub use crate::scenario::digest::{add_source_digest, source_digest, with_source};
pub use crate::scenario::from_plan::from_plan;
pub use crate::scenario::overrides::VARIANT_PATH;
pub use crate::scenario::parse::is_too_large;
pub use crate::syntax::likely_names::likely_names;
pub use crate::validate::variants::MAX_VARIANTS;
