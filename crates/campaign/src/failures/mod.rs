//! Groups failed runs, saves them as capsules and replays them.

pub mod capsule;
pub mod finding;
pub mod group;
pub mod replay;
