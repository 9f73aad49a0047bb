//! Tests the `service` API in schedules that are chosen by hand. The simulator tests it in random ones.

#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod calls;
mod cluster;
mod failures;
mod founding;
mod fuse;
mod identity;
mod learners;
mod limits;
mod links;
mod membership;
mod old_leaders;
mod overtaking;
mod resends;
mod sessions;
mod snapshot_files;
mod stalls;
mod tasks;
