//! The scenarios that upgrade a cluster from the previous release.
//!
//! A product may turn on new formats once every node is upgraded, so a rollback happens only while some node has never
//! run the new release. Where all nodes stop, the links are ordered connections, which lose the messages in flight.

use crate::suite::catalog::{NEEDS_MEMBERSHIP_CHANGES, SuiteScenario};
use crate::suite::upgrade_kinds::UpgradeKind;

macro_rules! scenario {
    ($name:literal, $kind:ident, $steps:literal, $share:literal) => {
        SuiteScenario::with_text(concat!("upgrade-", $name), include_str!(concat!($name, ".json")))
            .for_programs($steps, $share)
            .upgrading(UpgradeKind::$kind)
    };
}

/// Each has about the number of steps that a run of the Python example takes, and its share of their common budget.
pub(crate) const UPGRADE_SCENARIOS: &[SuiteScenario] = &[
    scenario!("vote", FullStop, 90, 1),
    scenario!("vote-rollback", FullStopRollback, 90, 1),
    scenario!("full-stop", FullStop, 600, 10),
    scenario!("full-stop-rollback", FullStopRollback, 350, 6),
    scenario!("rolling", Rolling, 450, 20),
    scenario!("mixed", Rolling, 700, 25),
    scenario!("snapshots", Rolling, 700, 15),
    scenario!("membership", Rolling, 500, 15).requiring(NEEDS_MEMBERSHIP_CHANGES),
    scenario!("rollback", RollingRollback, 370, 15),
];
