//! Effects that a node uses to tell the checkers the outcome of a leadership transfer or membership
//! change, and which snapshot chunks it has stored.

use super::{EffectHandling, Effects};
use crate::contract_types::{Transferred, raise_contract_violation};
use crate::node::process::DeferredEffect;
use crate::replica::Replica;
use whitewater_check::checks::ReportedTransferOutcome;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Index, NodeId};

impl<R: Replica> Effects<'_, R> {
    /// Reports that the node adds chunk `number` of `count`, counted from 1, to the snapshot that it is
    /// assembling. `last_index` identifies the snapshot that the chunk came from.
    ///
    /// Chunk 1 starts a new snapshot file, and a crash discards the file. Restoring a file that lacks a
    /// chunk, or has a chunk of another snapshot, violates `state_machine_safety`. A node that buffers
    /// chunks out of order or across restarts should report the chunks when it concatenates them. In a
    /// scenario with `capacity`, `count` determines the size of later chunks.
    ///
    /// # Panics
    ///
    /// If `number` is not between 1 and `count`.
    pub fn store_chunk(&mut self, last_index: Index, number: u32, count: u32) {
        if !(1..=count).contains(&number) {
            raise_contract_violation(format_args!(
                "cannot store chunk {number} of {count}; number chunks from 1 to their count"
            ));
        }
        self.environment.capacity.chunk_count = Some(count.into());
        if self.environment.checks_enabled {
            let at = self.environment.current_step_of(self.node);
            self.environment.checks.on_snapshot_chunk(at, last_index, number, count);
        }
    }

    /// Reports the outcome of a leadership transfer to `to`. See [`Replica::transfer`].
    pub fn transferred(&mut self, to: NodeId, outcome: Transferred) {
        let reported_result = match outcome {
            Transferred::Done => ReportedTransferOutcome::SteppedDown,
            Transferred::GaveUp => ReportedTransferOutcome::GaveUp,
            Transferred::Refused => ReportedTransferOutcome::Refused,
        };
        self.report_transfer_result(to, outcome, reported_result);
    }

    /// Reports that a leadership transfer made `to` the leader. The report is stricter than
    /// [`Transferred::Done`]: it violates the `transfer_by_the_rule` invariant unless `to` was elected.
    pub fn transfer_completed(&mut self, to: NodeId) {
        self.report_transfer_result(to, Transferred::Done, ReportedTransferOutcome::Elected);
    }

    fn report_transfer_result(
        &mut self,
        to: NodeId,
        outcome: Transferred,
        reported_result: ReportedTransferOutcome,
    ) {
        match self.effect_handling() {
            EffectHandling::Execute => {
                self.environment.record_transfer_result(self.node, to, outcome, reported_result)
            }
            EffectHandling::Defer => {
                self.defer_effect(DeferredEffect::ReportTransfer(to, outcome, reported_result))
            }
            EffectHandling::Discard => {}
        }
    }

    /// Reports that a requested membership change is complete. The configuration `members` must be committed
    /// first. See [`Replica::change_members`].
    pub fn members_changed(&mut self, members: Membership) {
        self.report_membership_change_result(Some(members));
    }

    /// Rejects a requested membership change. The simulator may retry the request.
    pub fn change_refused(&mut self) {
        self.report_membership_change_result(None);
    }

    fn report_membership_change_result(&mut self, committed_members: Option<Membership>) {
        match self.effect_handling() {
            EffectHandling::Execute => {
                self.environment.record_membership_result(self.node, committed_members)
            }
            EffectHandling::Defer => self.defer_effect(DeferredEffect::ReportMembership(committed_members)),
            EffectHandling::Discard => {}
        }
    }
}
