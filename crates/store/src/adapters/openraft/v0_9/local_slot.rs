//! Keeps a log reader outside the public `Openraft`, which is `Send` and `Sync` even if the reader is not.

use std::any::Any;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

thread_local! {
    static VALUES: RefCell<BTreeMap<u64, Box<dyn Any>>> = RefCell::default();
}

/// Holds a value for each thread. A value on another thread than the one that drops the slot lives until that thread ends.
pub(super) struct LocalSlot(u64);

impl LocalSlot {
    pub(super) fn new() -> Self {
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);
        Self(NEXT_ID.fetch_add(1, Ordering::Relaxed))
    }

    pub(super) fn put(&mut self, value: Box<dyn Any>) {
        VALUES.with_borrow_mut(|values| values.insert(self.0, value));
    }

    pub(super) fn take(&mut self) -> Option<Box<dyn Any>> {
        // A thread that is ending may have dropped its values already.
        VALUES.try_with(|values| values.borrow_mut().remove(&self.0)).ok().flatten()
    }
}

impl Drop for LocalSlot {
    fn drop(&mut self) {
        self.take();
    }
}
