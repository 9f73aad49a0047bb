//! Tests for parsing, validating and serializing scenario files.

mod actions;
mod advice;
mod annotations;
mod capacity;
mod client_settings;
mod conditions;
mod deployment;
mod disruption;
mod distribution;
mod error_recovery;
mod histogram;
mod invalid;
mod invalid_entries;
mod json5;
mod malformed;
mod overrides;
mod pasted;
mod plan;
mod predicate;
mod resolve_check;
mod resolved;
mod round_trip;
mod schema;
mod shorthands;
mod system_config;
mod warn;
