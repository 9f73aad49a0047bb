//! A test state machine whose state is one number, which also serves as its snapshot.

use whitewater_raft::{Entry, Index, Snapshot};

use super::{Command, members};

/// The state is kept modulo this number. The number is prime, so that every applied entry keeps
/// affecting the state, and large, so that the state's decimal digits spell out a short log.
const STATE_MODULUS: u64 = 999_999_999_989;

/// A state machine that appends each applied no-op's term to its state as a decimal digit: terms
/// 1, 1 and 2 give state 112. An entry with a command also mixes in the command's bytes.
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
        let entry_digest = bytes
            .fold(entry.term, |entry_digest, byte| (entry_digest * 256 + u64::from(byte)) % STATE_MODULUS);
        *self = Self { last_applied: index, state: (self.state * 10 + entry_digest) % STATE_MODULUS };
    }
}
