//! Finds the entries to apply on behalf of a program that declares `skips_no_ops`.
//!
//! Only entries without a client command are filled in. A skipped command remains a gap for the checkers.

use crate::program::protocol::{Applied, Effect, Tail};
use std::ops::Range;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Entry, Index};

/// Bounds the work that an absurd snapshot index can cause.
const MAX_SNAPSHOT_GAP: Index = 1 << 16;

/// A node's log at some point while its response is being processed.
pub(super) struct LogView<'a> {
    /// The last index of the snapshot.
    pub(super) snapshot_index: Index,
    pub(super) written: &'a [Entry],
    /// The in-memory suffix that the response reports.
    pub(super) tail: Option<&'a Tail<'a>>,
}

impl LogView<'_> {
    fn is_no_op(&self, index: Index) -> bool {
        if let Some(tail) = self.tail.filter(|tail| tail.from <= index) {
            return tail
                .entries
                .get((index - tail.from) as usize)
                .is_some_and(|entry| entry.command.is_none());
        }
        let entry =
            index.checked_sub(self.snapshot_index + 1).and_then(|offset| self.written.get(offset as usize));
        entry.is_some_and(|entry| {
            entry.command.is_none_or(|command| Membership::from_command(command).is_some())
        })
    }
}

/// Tracks how far a node's state machine has advanced, with and without the filled-in no-ops.
#[derive(Debug, Default)]
pub(super) struct NoOpTracker {
    /// The last index that the program itself applied or restored.
    program_applied: Index,
    /// The last applied index, including the no-ops that were filled in.
    applied: Index,
}

impl NoOpTracker {
    /// The no-ops to apply before `effect`, or at the end of the response if there is none. `last_applied`
    /// is what the node reports after this step.
    pub(super) fn due_before(
        &mut self,
        effect: Option<&mut Effect<'_>>,
        last_applied: Index,
        log: &LogView<'_>,
    ) -> Range<Index> {
        if let Some(Effect::Apply(batch)) = effect {
            return self.due_before_apply(batch, log);
        }
        if let Some(Effect::Restore(snapshot)) = &effect {
            (self.program_applied, self.applied) = (snapshot.last_index, snapshot.last_index);
        }
        let observes_state = matches!(effect, None | Some(Effect::Capture(_) | Effect::Answer(_)));
        self.advance(|index| observes_state && index <= last_applied && log.is_no_op(index))
    }

    fn due_before_apply(&mut self, batch: &mut Applied<'_>, log: &LogView<'_>) -> Range<Index> {
        // A program may still apply some no-ops itself, after they were filled in.
        while self.program_applied < batch.from
            && batch.from <= self.applied
            && batch.commands.first() == Some(&None)
        {
            batch.commands.remove(0);
            (self.program_applied, batch.from) = (batch.from, batch.from + 1);
        }
        // A snapshot can overtake the state machine. The node that took it has applied its entries, so the
        // checkers know whether they are no-ops.
        let is_compacted =
            batch.from <= log.snapshot_index.min(self.applied.saturating_add(MAX_SNAPSHOT_GAP));
        let skipped = self.advance(|index| index < batch.from && (is_compacted || log.is_no_op(index)));
        if let Some(last_offset) = batch.commands.len().checked_sub(1) {
            self.program_applied = batch.from.saturating_add(last_offset as Index);
            self.applied = self.program_applied;
        }
        skipped
    }

    fn advance(&mut self, can_skip: impl Fn(Index) -> bool) -> Range<Index> {
        let first = self.applied.saturating_add(1);
        let count = (first..Index::MAX).take_while(|index| can_skip(*index)).count() as Index;
        self.applied += count;
        first..first + count
    }
}
