//! Whole runs of the systems that come with whitewater.

#![expect(clippy::disallowed_methods, reason = "these tests read the scenarios of the repository")]

mod catch_up;
mod chaos;
mod figure_16;
mod finds;
mod leadership;
mod liveness;
mod noraft_alone;
mod runs;
mod scene;
mod stories;
mod thesis;
mod variants;
mod zoo;
