//! The queue of calls from a node to its storage and state machine. The node owns both, but the simulator's
//! effects are only borrowed for one step. So both record their calls, and the adapter replays them in order.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use whitewater_check::types::{Command, Entry, Index};
use whitewater_raft::service::SavedSnapshot;
use whitewater_sim::contract_types::HardState;

#[derive(Debug)]
pub(super) enum Call {
    Write(Write),
    Sync,
    /// A snapshot file has this content after a crash, or was deleted.
    SetFile(u64, Option<Vec<u8>>),
    /// `is_retry` says that the node's sessions did not execute the command.
    Apply {
        index: Index,
        command: Command,
        is_retry: bool,
    },
    TakeSnapshot(Vec<u8>),
    RestoreSnapshot(Vec<u8>),
}

#[derive(Debug)]
pub(super) struct Write {
    pub(super) hard_state: Option<HardState>,
    pub(super) snapshot: Option<Box<SavedSnapshot>>,
    pub(super) suffix: Option<(Index, Vec<Entry>)>,
    pub(super) metadata: Option<Vec<u8>>,
}

/// A value with several owners. There is only one thread, but snapshot files must be `Send`.
#[derive(Debug, Default)]
pub(super) struct Shared<T>(Arc<Mutex<T>>);

impl<T> Shared<T> {
    pub(super) fn get(&self) -> MutexGuard<'_, T> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> Clone for Shared<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

pub(super) type Calls = Shared<Vec<Call>>;
