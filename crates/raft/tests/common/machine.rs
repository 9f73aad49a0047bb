//! A test state machine whose state is one number, which also serves as its snapshot.

use whitewater_raft::{Entry, Index, Snapshot};

use super::{Command, members};

/// The modulus of the state. It is prime, so every entry keeps affecting the state, and large, so
/// a short log can be read from the state's digits.
const STATE_MODULUS: u64 = 999_999_999_989;

/// Appends one decimal digit per entry: no-ops of terms 1, 1 and 2 give state 112.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TestStateMachine {
    pub(crate) last_applied: Index,
    pub(crate) state: u64,
}

impl TestStateMachine {
    pub(crate) fn from_snapshot(snapshot: &Snapshot) -> Self {
        Self { last_applied: snapshot.last_index, state: members::unpack_snapshot(snapshot.state).0 }
    }

    pub(crate) fn apply(&mut self, index: Index, entry: &Entry<Command>) {
        assert_eq!(index, self.last_applied + 1, "an entry is applied out of order");
        let bytes = entry.command.iter().flat_map(|command| command.bytes());
        let digit = bytes.fold(entry.term, |digit, byte| (digit * 256 + u64::from(byte)) % STATE_MODULUS);
        *self = Self { last_applied: index, state: (self.state * 10 + digit) % STATE_MODULUS };
    }
}
