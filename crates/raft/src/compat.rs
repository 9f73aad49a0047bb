//! The names that this crate had in earlier releases. They keep working, but are hidden from the documentation.
//!
//! Each module here belongs to the public module of the same name, which re-exports its contents.

use crate::Index;
use crate::Log;
use crate::Members;
use crate::Node;
use crate::NodeId;
use crate::NodeSet;
use crate::Progress;
use crate::Rules;
use crate::Snapshot;
use crate::Term;

pub(crate) mod root {
    #[doc(hidden)]
    pub use crate::{IndexedMembers as Placed, MembershipError as Unchanged, PartialSnapshot as Partial};
}

pub(crate) mod members {
    #[doc(hidden)]
    pub use crate::members::IndexedMembers as Placed;
}

pub(crate) mod progress {
    #[doc(hidden)]
    pub use crate::progress::PartialSnapshot as Partial;
}

pub(crate) mod quorum {
    #[doc(hidden)]
    pub use crate::quorum::quorum_index as highest_held;
}

#[doc(hidden)]
impl<C> Log<C> {
    pub fn begin_after(&mut self, snapshot: Snapshot, keep_tail: bool) {
        self.compact_to(snapshot, keep_tail)
    }

    pub fn holds(&self, index: Index, term: Term) -> bool {
        self.matches_term(index, term)
    }
}

#[doc(hidden)]
impl Members {
    pub fn everybody(&self) -> NodeSet {
        self.all_nodes()
    }

    pub fn votes(&self, node: NodeId) -> bool {
        self.is_voter(node)
    }
}

#[doc(hidden)]
impl<C> Node<C> {
    pub fn settled_members(&self) -> Option<&Members> {
        self.committed_members()
    }
}

#[doc(hidden)]
impl Progress {
    pub fn heeds_rejection(&self, prev_log_index: Index) -> bool {
        self.is_current_rejection(prev_log_index)
    }

    pub fn repeat(&mut self) {
        self.rewind()
    }

    pub fn sent(&mut self, last_sent: Index) {
        self.record_sent(last_sent)
    }
}

#[doc(hidden)]
impl<C> Rules<C> {
    pub fn replaced(&self, other: &Self) -> impl Iterator<Item = &'static str> {
        self.differing_rules(other)
    }
}
