//! Finds the no-op entries that the adapter must apply itself, because the program under test
//! declares `skips_no_ops` and omits them from its `apply` effects.
//!
//! The adapter applies only entries without a client command. If the program skips a client
//! command, the property checkers still see the gap.

use crate::program::protocol::{Applied, Effect, Tail};
use std::ops::Range;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Entry, Index};

/// The maximum number of compacted entries that are treated as skipped no-ops at once. Limits the
/// work if a program reports an implausibly high snapshot index.
const MAX_COMPACTED_NO_OPS: Index = 1 << 16;

/// A node's log while the adapter is partway through executing the effects of one response.
pub(super) struct LogView<'a> {
    /// The last index of the snapshot.
    pub(super) snapshot_index: Index,
    pub(super) written_entries: &'a [Entry],
    /// The in-memory log suffix, if the program's response reports one.
    pub(super) in_memory_suffix: Option<&'a Tail<'a>>,
}

impl LogView<'_> {
    fn is_no_op(&self, index: Index) -> bool {
        if let Some(suffix) = self.in_memory_suffix.filter(|suffix| suffix.from <= index) {
            return suffix
                .entries
                .get((index - suffix.from) as usize)
                .is_some_and(|entry| entry.command.is_none());
        }
        let entry = index
            .checked_sub(self.snapshot_index + 1)
            .and_then(|offset| self.written_entries.get(offset as usize));
        entry.is_some_and(|entry| {
            entry.command.is_none_or(|command| Membership::from_command(command).is_some())
        })
    }
}

/// Tracks a node's last applied index, with and without the no-ops that the adapter applied.
#[derive(Debug, Default)]
pub(super) struct NoOpTracker {
    /// The last index that the program itself applied or restored.
    last_applied_by_program: Index,
    /// The last applied index, including the no-ops that the adapter applied for the program.
    last_applied: Index,
}

impl NoOpTracker {
    /// Returns the indexes of the no-ops to apply before `effect`, or at the end of the response if
    /// `effect` is `None`. `last_applied` is the index that the node reports after this step.
    pub(super) fn no_ops_before_effect(
        &mut self,
        effect: Option<&mut Effect<'_>>,
        last_applied: Index,
        log: &LogView<'_>,
    ) -> Range<Index> {
        if let Some(Effect::Apply(apply_batch)) = effect {
            return self.no_ops_before_apply(apply_batch, log);
        }
        if let Some(Effect::Restore(snapshot)) = &effect {
            (self.last_applied_by_program, self.last_applied) = (snapshot.last_index, snapshot.last_index);
        }
        let reads_state_machine = matches!(
            effect,
            None | Some(Effect::Capture(_) | Effect::CaptureInBackground(_) | Effect::Answer(_))
        );
        self.advance_over_no_ops(|index| reads_state_machine && index <= last_applied && log.is_no_op(index))
    }

    fn no_ops_before_apply(&mut self, apply_batch: &mut Applied<'_>, log: &LogView<'_>) -> Range<Index> {
        // Drop no-ops from the batch that the adapter has already applied for the program.
        while self.last_applied_by_program < apply_batch.from
            && apply_batch.from <= self.last_applied
            && apply_batch.commands.first() == Some(&None)
        {
            apply_batch.commands.remove(0);
            (self.last_applied_by_program, apply_batch.from) = (apply_batch.from, apply_batch.from + 1);
        }
        // A received snapshot can compact entries that this node has not applied. Treat them as
        // no-ops: the snapshot's sender applied them, so the checkers can detect a skipped command.
        let is_compacted = apply_batch.from
            <= log.snapshot_index.min(self.last_applied.saturating_add(MAX_COMPACTED_NO_OPS));
        let skipped_indexes = self
            .advance_over_no_ops(|index| index < apply_batch.from && (is_compacted || log.is_no_op(index)));
        if let Some(last_offset) = apply_batch.commands.len().checked_sub(1) {
            self.last_applied_by_program = apply_batch.from.saturating_add(last_offset as Index);
            self.last_applied = self.last_applied_by_program;
        }
        skipped_indexes
    }

    fn advance_over_no_ops(&mut self, can_skip: impl Fn(Index) -> bool) -> Range<Index> {
        let first_index = self.last_applied.saturating_add(1);
        let no_op_count = (first_index..Index::MAX).take_while(|index| can_skip(*index)).count() as Index;
        self.last_applied += no_op_count;
        first_index..first_index + no_op_count
    }
}
