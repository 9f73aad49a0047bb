//! Tells a node whether the task that it waits for still exists. A timeout could not tell a lost task from a slow one,
//! which still writes to its file.

#[cfg(target_has_atomic = "ptr")]
use alloc::sync::Arc;

/// The node keeps one clone. The other travels with the task, and then with its result.
#[derive(Clone, Debug, Default)]
pub(super) struct Ticket(#[cfg(target_has_atomic = "ptr")] Arc<()>);

#[cfg(target_has_atomic = "ptr")]
impl Ticket {
    /// Returns true if the other clone has been dropped.
    pub(super) fn is_abandoned(&mut self) -> bool {
        Arc::get_mut(&mut self.0).is_some()
    }

    pub(super) fn matches(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

/// Targets without atomics have no `Arc`, so there a lost task looks like a slow one.
#[cfg(not(target_has_atomic = "ptr"))]
impl Ticket {
    pub(super) fn is_abandoned(&mut self) -> bool {
        false
    }

    pub(super) fn matches(&self, _: &Self) -> bool {
        true
    }
}
