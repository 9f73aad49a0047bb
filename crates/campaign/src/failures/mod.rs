//! Groups failed runs by kind, saves them as self-contained scenario files (capsules), and replays
//! those files.

pub mod capsule;
pub mod finding;
pub mod group;
pub mod replay;
