//! The state of a node's process, as far as its trace records show it.

use whitewater_check::observe::Role;
use whitewater_sim::trace::{Record, RecordKind};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ProcessState {
    /// False until a record has shown whether the node runs.
    pub(crate) is_known: bool,
    pub(crate) is_down: bool,
    pub(crate) is_paused: bool,
    pub(crate) role: Role,
    pub(crate) term: u32,
}

impl ProcessState {
    /// Applies a record of this node.
    #[expect(clippy::wildcard_enum_match_arm, reason = "other records change none of this")]
    pub(crate) fn apply(&mut self, record: &Record) {
        let follower = Self { is_known: true, term: record.term, ..Self::default() };
        match record.what {
            RecordKind::Started => *self = follower,
            RecordKind::Became(role) => *self = Self { role, is_paused: self.is_paused, ..follower },
            RecordKind::Crashed | RecordKind::Halted | RecordKind::DidNotStart => {
                *self = Self { is_down: true, term: self.term, ..follower }
            }
            RecordKind::Paused | RecordKind::Resumed => self.is_paused = record.what == RecordKind::Paused,
            _ => {}
        }
    }
}
