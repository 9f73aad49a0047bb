//! Makes one call of the user's code fail, whether that is a storage, a snapshot file or a state machine.

#![expect(
    clippy::disallowed_types,
    reason = "the ban is for the node's rules, and this stands in for the user's code"
)]

use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};

use whitewater_raft::service::BoxError;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    Error,
    Panic,
}

thread_local! {
    /// How many calls still succeed, and how the next one fails.
    pub(crate) static FUSE: Cell<Option<(u32, Failure)>> = const { Cell::new(None) };
}

pub(crate) fn fallible_call() -> Result<(), BoxError> {
    match FUSE.take() {
        Some((0, Failure::Error)) => return Err("planted".into()),
        Some((0, Failure::Panic)) => panic::resume_unwind(Box::new(Failure::Panic)),
        Some((count, failure)) => FUSE.set(Some((count - 1, failure))),
        None => {}
    }
    Ok(())
}

pub(crate) fn infallible_call() {
    if matches!(FUSE.get(), Some((_, Failure::Panic))) {
        fallible_call().unwrap();
    }
}

/// Returns `None` after the planted panic. Any other one continues.
pub(crate) fn survive<T>(call: impl FnOnce() -> T) -> Option<T> {
    match panic::catch_unwind(AssertUnwindSafe(call)) {
        Err(payload) if !payload.is::<Failure>() => panic::resume_unwind(payload),
        result => result.ok(),
    }
}
