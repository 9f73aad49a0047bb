//! The measures that a scenario can record, and their results.

mod catalog;
mod histogram;
mod results;
mod statistic;

pub use catalog::{Group, Measure, Quantity};
pub use histogram::Histogram;
pub use histogram::landmarks::{LimitCount, landmarks_of, track_bound, with_landmarks};
pub use results::{MeasureDetails, Measurements, RunValue};
pub use statistic::{MeasureBound, Statistic};
