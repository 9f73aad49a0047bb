//! What applying an action did.

use crate::action_reports::NoEffect;
use crate::active_faults::{Fault, FaultKind, NodeFault};

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Applied {
    /// The fault that begins, if the action lasts.
    pub fault: Option<Fault>,
    /// Why nothing has changed so far. A fault may still take effect later.
    pub no_effect: Option<NoEffect>,
    /// How many messages it delivered.
    pub message_count: Option<u64>,
}

impl Applied {
    /// An action that has changed something, and is over.
    pub(crate) const DONE: Self = Self { fault: None, no_effect: None, message_count: None };

    /// Marks the action as having no effect if `is_idle`, unless it has a reason already.
    pub(crate) fn unless(self, is_idle: bool, reason: NoEffect) -> Self {
        Self { no_effect: self.no_effect.or(is_idle.then_some(reason)), ..self }
    }

    /// A fault that has no effect until something else happens.
    pub(crate) fn pending(fault: Fault, reason: NoEffect) -> Self {
        Self::from(fault).unless(true, reason)
    }

    /// A tag of four bits and an argument, to be hashed into the run's digest.
    pub(super) fn to_digest_words(self) -> (u64, u64) {
        let Some(Fault { id, kind, nodes }) = self.fault else { return (4, 0) };
        match kind {
            FaultKind::Node(NodeFault::Down) => (1, nodes),
            FaultKind::Node(NodeFault::Pause) => (2, nodes),
            FaultKind::Partition => (3, id.into()),
            FaultKind::LinkCut | FaultKind::Filter(_) | FaultKind::Straggle => (5, id.into()),
            FaultKind::Clog => (6, nodes),
            FaultKind::Node(NodeFault::DiskStall) => (7, nodes),
            FaultKind::Node(NodeFault::DiskErrors(_)) => (8, nodes),
            FaultKind::Node(NodeFault::Drift(_)) => (9, nodes),
            FaultKind::SlowLinks | FaultKind::SlowDisk | FaultKind::Throttle => (15, id.into()),
        }
    }
}

impl From<Fault> for Applied {
    fn from(fault: Fault) -> Self {
        Self { fault: Some(fault), ..Self::DONE }
    }
}
