//! Integration tests of campaigns, fuzzing, exhaustive search, shrinking, explanations and the
//! debugger.

mod assert;
mod campaign;
mod debug;
mod explore;
mod explore_cross_check;
mod explore_soundness;
mod fuzz;
mod mock_runner;
mod planted_bugs;
mod replay;
mod shrink;
mod smallest_failing_run;
mod unsupported_config;
mod why;
mod why_cases;
mod why_expectations;
mod why_features;
mod why_optional_properties;
mod why_outages;
mod why_trace_check;
