//! Formats simulation results as text, JSON, HTML and diagrams.
//!
//! | module | job |
//! |---|---|
//! | `outcome` | the overall result of a command, and merging shards |
//! | `sections` | the text about one scenario and its failures |
//! | `overview` | one run on one screen |
//! | `comparison` | the variants of a scenario, side by side |
//! | `baseline` | a system's recorded measures, and how later runs compare with them |
//! | `documents` | the JSON of `run`, `fuzz` and `merge`, written and read |
//! | `ci` | [`junit`], [`github`] and [`markdown`] |
//! | `commands` | the output of the other subcommands |
//! | `timeline` | the [`trace`] of a run as text and as [`events`] |
//! | [`html`], [`export`] | web pages, pictures and traces for other tools |
//! | `histories` | client histories, read and written |
//! | `paper` | comparisons with the figures of the Raft paper |
//! | [`subject`], `text`, `encoding` | the scenario that a report is about, and building blocks of text and JSON |
//!
//! Output is deterministic: equal results give equal text. This crate reads no clock and no files,
//! and leaves colours and line wrapping to the caller.

mod baseline;
mod ci;
mod commands;
mod comparison;
mod documents;
mod encoding;
pub mod export;
mod histories;
pub mod html;
mod outcome;
mod overview;
mod paper;
mod sections;
pub mod subject;
mod text;
mod timeline;

pub use crate::ci::github;
pub use crate::ci::junit;
pub use crate::ci::markdown;
pub use crate::commands::check;
pub use crate::commands::debugger;
pub use crate::commands::explore;
pub use crate::commands::list;
pub use crate::commands::replay;
pub use crate::commands::schema;
pub use crate::commands::zoo;
pub use crate::documents::campaign_lines;
pub use crate::documents::restore;
pub use crate::documents::run_json;
pub use crate::histories::history_export;
pub use crate::histories::history_import;
pub use crate::outcome::identity;
pub use crate::outcome::merge;
pub use crate::outcome::record;
pub use crate::outcome::test_report;
pub use crate::paper::figure;
pub use crate::paper::plot;
pub use crate::sections::admin_requests;
pub use crate::sections::exemptions;
pub use crate::sections::explanation;
pub use crate::sections::failure;
pub use crate::sections::failure_groups;
pub use crate::sections::scenario;
pub use crate::sections::scenario_line;
pub use crate::sections::shrunk;
pub use crate::sections::totals;
pub use crate::text::format;
pub use crate::text::styled;
pub use crate::timeline::events;
pub use crate::timeline::messages;
pub use crate::timeline::slice;
pub use crate::timeline::trace;

pub use crate::timeline::trace::columns;

pub use crate::baseline::file::{BaselineError, BaselineFile};
pub use crate::baseline::{BASELINE_SEEDS, Baseline, MAX_TIME_SCALE, Pace, takes_part_in_baseline};
pub use crate::comparison::{COMPARED_MEASURES, Comparison, SeedGroups, Variant};
pub use crate::histories::history_import::initial::judge_history;
pub use crate::html::recorded::record_for;
pub use crate::outcome::supersede::supersedes;
pub use crate::outcome::test_report::suite_version::SUITE_VERSION;
pub use crate::overview::RunOverview;
pub use crate::sections::checks::{check_not_run_message, unexercised_core_check_messages};
pub use crate::sections::component::{ComponentRunReport, component_failure_name};
pub use crate::sections::headline::{FailureSection, failure_name};
pub use crate::sections::unchecked::unchecked_in_run;
