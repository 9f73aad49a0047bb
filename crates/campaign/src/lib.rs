//! Runs many scenarios with many seeds on all cores. Also shrinks, saves, explains and debugs the
//! runs that fail.
//!
//! | module | job |
//! |---|---|
//! | `jobs` | what to run: a [`batch`] of [`seeds`], and its [`shard`] |
//! | `seed` | the one way to run and judge a seed |
//! | `runner` | running on many threads: [`mod@run`], [`fuzz`], and [`test_api`] for tests |
//! | [`summary`], [`determinism`] | adding up and comparing runs |
//! | `failures` | a [`group`] of failures, its [`capsule`] (saved failing run) and its [`replay`] |
//! | [`mod@shrink`] | shrinking a failing run |
//! | [`mod@why`], `causes`, `explanation` | explaining a violation |
//! | `explained_run` | all that a page or an export shows of one run |
//! | [`recording`], [`debug`] | recording every step of a run, and the debugger |
//! | [`mod@explore`] | searching every schedule of a small cluster |
//! | `planted_bugs` | how well the deliberately injected bugs of the [`zoo`] are found, shrunk and explained |
//! | [`atomic_file`] | writing files atomically |
//! | `text` | numbers and untrusted text in messages |
//!
//! A campaign's summary does not depend on the number of threads or on the order in which runs end.
//! Each of its values is a sum, a minimum or a maximum, or comes from one specific seed.
//!
//! This crate has no clock and prints nothing. It works with any system: the caller passes a
//! function that creates runners.

pub mod atomic_file;
mod causes;
pub mod debug;
pub mod determinism;
mod explained_run;
mod explanation;
pub mod explore;
mod failures;
mod fault_model;
mod jobs;
mod kit_choices;
mod planted_bugs;
pub mod recording;
mod runner;
mod seed;
pub mod shrink;
pub mod summary;
mod text;
pub mod why;

pub use crate::causes::trail;
pub use crate::failures::capsule;
pub use crate::failures::finding;
pub use crate::failures::group;
pub use crate::failures::replay;
pub use crate::jobs::batch;
pub use crate::jobs::schedule;
pub use crate::jobs::seeds;
pub use crate::jobs::shard;
pub use crate::jobs::support;
pub use crate::planted_bugs::blame_check;
pub use crate::planted_bugs::smallest;
pub use crate::planted_bugs::zoo;
pub use crate::runner::fuzz;
pub use crate::runner::run;
pub use crate::runner::test_api;

pub use crate::explained_run::{ExplainedRun, RunOutput};
pub use crate::fault_model::within_fault_model;
pub use crate::kit_choices::{KIT_CHOICES, with_options};
pub use crate::recording::lean::{RecordedDetail, record_lean};
pub use crate::recording::window::{MAX_EVENTS_RECORDED_WHOLE, Omitted, record_window};
pub use crate::runner::fuzz::resume::Resumption;
pub use crate::runner::uncaught_errors::UncaughtErrorCounts;
pub use crate::seed::{Keep, SeedRequest, SeedRun, run_seed, run_seed_on};
pub use crate::shrink::ddmin::ddmin;
pub use crate::summary::effects::{ActionEffects, ActionPlace, IdleAction};
pub use crate::summary::evaluation::{EvaluatedExpectation, ExpectationStatus};
pub use crate::text::{format_number, pluralize, printable, role_name};
pub use crate::why::advice::{Advice, advise};
pub use crate::why::format::format_millis;
