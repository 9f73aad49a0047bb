//! Finds the entries to apply on behalf of a program that declares `skips_no_ops`.
//!
//! Only entries without a client command are filled in. A skipped command remains a gap for the checkers.

use crate::program::protocol::{Applied, Effect, Tail};
use std::ops::Range;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Entry, Index};

/// Bounds the work that an absurd snapshot index can cause.
const MAX_COVERED_GAP: Index = 1 << 16;

/// A node's log in the middle of a response.
pub(super) struct Log<'a> {
    /// The last index of the snapshot.
    pub(super) covered: Index,
    pub(super) written: &'a [Entry],
    /// The in-memory suffix that the response reports.
    pub(super) tail: Option<&'a Tail<'a>>,
}

impl Log<'_> {
    fn is_no_op(&self, index: Index) -> bool {
        if let Some(tail) = self.tail.filter(|tail| tail.from <= index) {
            return tail.entries.get((index - tail.from) as usize).is_some_and(|it| it.command.is_none());
        }
        let entry = index.checked_sub(self.covered + 1).and_then(|place| self.written.get(place as usize));
        entry.is_some_and(|entry| entry.command.is_none_or(|command| Membership::of(command).is_some()))
    }
}

/// How far a node's state machine has advanced.
#[derive(Debug, Default)]
pub(super) struct NoOps {
    /// The last index that the program itself applied or restored.
    explicit: Index,
    /// The last index including the entries filled in.
    applied: Index,
}

impl NoOps {
    /// The no-ops to apply before `effect`, or at the end of the response if there is none. `last_applied`
    /// is what the node reports after this step.
    pub(super) fn before(
        &mut self,
        effect: Option<&mut Effect<'_>>,
        last_applied: Index,
        log: &Log<'_>,
    ) -> Range<Index> {
        if let Some(Effect::Apply(batch)) = effect {
            return self.before_apply(batch, log);
        }
        if let Some(Effect::Restore(snapshot)) = &effect {
            (self.explicit, self.applied) = (snapshot.last_index, snapshot.last_index);
        }
        let is_observed = matches!(effect, None | Some(Effect::Capture(_) | Effect::Answer(_)));
        self.advance(|index| is_observed && index <= last_applied && log.is_no_op(index))
    }

    fn before_apply(&mut self, batch: &mut Applied<'_>, log: &Log<'_>) -> Range<Index> {
        // A program may still apply some no-ops itself, after they were filled in.
        while self.explicit < batch.from
            && batch.from <= self.applied
            && batch.commands.first() == Some(&None)
        {
            batch.commands.remove(0);
            (self.explicit, batch.from) = (batch.from, batch.from + 1);
        }
        // A snapshot can overtake the state machine. The node that took it has applied its entries, so the
        // checkers know whether they are no-ops.
        let is_overtaken = batch.from <= log.covered.min(self.applied.saturating_add(MAX_COVERED_GAP));
        let skipped = self.advance(|index| index < batch.from && (is_overtaken || log.is_no_op(index)));
        if let Some(more) = batch.commands.len().checked_sub(1) {
            self.explicit = batch.from.saturating_add(more as Index);
            self.applied = self.explicit;
        }
        skipped
    }

    fn advance(&mut self, skips: impl Fn(Index) -> bool) -> Range<Index> {
        let first = self.applied.saturating_add(1);
        let count = (first..Index::MAX).take_while(|index| skips(*index)).count() as Index;
        self.applied += count;
        first..first + count
    }
}
