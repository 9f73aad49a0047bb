//! Decides whether `check_quorum: false` takes effect together with `members`.
//!
//! In some systems `members` turns CheckQuorum on, so that removed nodes cannot disrupt the cluster (thesis §4.2.3).
//! Campaigns draw the two options independently and rely on that, and so do the capsules that they have saved. So only a
//! scenario that fixes `check_quorum` to false, and is no capsule, turns it off. Its plan then has the option
//! [`DISRUPTION_OPTION`]. Every file that is written from a plan states that option, and so keeps its meaning with or
//! without `found`.

use crate::model::plan::{MEMBERS_OPTION, SystemConfig};

/// The system option that lets `check_quorum: false` take effect together with `members`.
pub const DISRUPTION_OPTION: &str = "allow_disruption";

/// Returns true if `members` turns CheckQuorum on in this system, which then accepts [`DISRUPTION_OPTION`].
pub(crate) fn implies_check_quorum(system_name: &str) -> bool {
    ["whitewater", "raft-rs"].contains(&system_name)
}

/// Returns true for `check_quorum`, of the cluster or of one node.
pub(crate) fn is_check_quorum(option_name: &str) -> bool {
    option_name.rsplit('.').next() == Some("check_quorum")
}

/// Returns the value of [`DISRUPTION_OPTION`] that a file must state to describe `system`, if any.
pub(crate) fn value_to_state(system: &SystemConfig) -> Option<u64> {
    let is_ambiguous = implies_check_quorum(&system.name)
        && system.options.contains_key(MEMBERS_OPTION)
        && system.options.iter().any(|(name, value)| is_check_quorum(name) && *value == 0);
    system.options.get(DISRUPTION_OPTION).copied().or(is_ambiguous.then_some(0))
}

/// Returns true if `members` turns CheckQuorum on for the node with this configuration.
#[must_use]
pub fn members_imply_check_quorum(config: &SystemConfig) -> bool {
    let is_on = |name: &str| config.options.get(name).is_some_and(|value| *value != 0);
    let is_turned_off = is_on(DISRUPTION_OPTION) && config.options.get("check_quorum") == Some(&0);
    is_on(MEMBERS_OPTION) && !is_turned_off
}
