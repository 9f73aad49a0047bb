//! Counts what a message filter has seen, so that a report can say what it did, or why it did nothing.

use crate::action_reports::NoEffect;
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Interference, MessageFilter};

/// The kinds are kept in place, because sending a message must not allocate.
const MAX_KINDS: usize = 16;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    /// The messages that had the filter's link, kind and term.
    pub matched: u32,
    /// Those of them to which the fault was applied.
    pub affected: u32,
    /// Those of these that another filter dropped anyway.
    shadowed: u32,
    has_affected_latest: bool,
    /// Whether another filter has decided about a message that this one selected.
    pub is_overruled: bool,
    /// Whether the filter has kept two nodes from connecting, or a client from using their link.
    pub has_blocked_connection: bool,
    other_kinds: [Option<Kind>; MAX_KINDS],
}

impl Tally {
    /// Counts a message, and returns true if it matches `filter`.
    #[inline]
    pub(crate) fn count(
        &mut self,
        filter: &MessageFilter,
        from: NodeId,
        to: NodeId,
        info: &MessageInfo,
    ) -> bool {
        if filter.from & from.bit() == 0 || filter.to & to.bit() == 0 {
            return false;
        }
        let is_match = filter.matches(from, to, info);
        if is_match {
            self.matched += 1;
        } else if self.matched == 0
            && let Some(slot) =
                self.other_kinds.iter_mut().find(|slot| slot.is_none_or(|kind| kind == info.kind))
        {
            *slot = Some(info.kind);
        }
        is_match
    }

    /// Counts the latest message as affected, until [`Self::settle`] knows what the other filters have done to it.
    pub(crate) fn affect(&mut self) {
        self.affected += 1;
        self.has_affected_latest = true;
    }

    /// Ends the count of a message. Holding, delaying or duplicating it has no effect if it is dropped.
    pub(crate) fn settle(&mut self, interference: Interference, is_dropped: bool) {
        if std::mem::take(&mut self.has_affected_latest) && is_dropped && interference != Interference::Drop {
            self.shadowed += 1;
            self.is_overruled = true;
        }
    }

    /// The kinds that were sent on the filter's links before the first match.
    pub(crate) fn other_kinds(&self) -> impl Iterator<Item = Kind> {
        self.other_kinds.iter().map_while(|kind| *kind)
    }

    pub(crate) fn no_effect(&self) -> Option<NoEffect> {
        match self {
            _ if self.affected > self.shadowed || self.has_blocked_connection => None,
            Self { is_overruled: true, .. } => Some(NoEffect::OlderFilter),
            Self { matched: 1.., .. } => Some(NoEffect::TooFewMessages),
            Self { .. } => Some(NoEffect::NoMessage),
        }
    }
}
