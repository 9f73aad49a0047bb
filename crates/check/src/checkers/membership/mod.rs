//! The checkers of membership changes (§6, thesis §4).

pub(crate) mod acknowledged_changes;
pub(crate) mod configuration_use;
pub(crate) mod configurations;
pub(crate) mod member_changes;
