//! Scenario files: what they mean, what is refused and how, and what is written back.

mod acts;
mod conditions;
mod distribution;
mod hostile;
mod json5;
mod plan;
mod predicate;
mod resolved;
mod resolving;
mod schema;
mod set;
mod together;
mod warn;
mod written;
mod wrong;
mod wrong_acts;
