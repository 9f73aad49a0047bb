//! What a node reports for the checks to verify: the outcomes of admin requests, and stored snapshot chunks.

use super::{EffectTiming, Effects};
use crate::contract_types::{Transferred, contract_violation};
use crate::node::process::DeferredEffect;
use crate::replica::Replica;
use whitewater_check::checks::TransferClaim;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Index, NodeId};

#[expect(clippy::elidable_lifetime_names, reason = "the listing of the released API has this name")]
impl<'w, R: Replica> Effects<'w, R> {
    /// Reports that the node adds chunk `number` of `count`, counted from 1, to the snapshot that it is
    /// assembling. `last_index` identifies the snapshot that the chunk came from.
    ///
    /// Chunk 1 starts a new file, and a crash discards the file. Restoring a snapshot with a missing or
    /// foreign chunk violates `state_machine_safety`. A node that buffers chunks out of order or across
    /// restarts should report them when it joins them. Does not affect the run.
    ///
    /// # Panics
    ///
    /// If `number` is not between 1 and `count`.
    pub fn store_chunk(&mut self, last_index: Index, number: u32, count: u32) {
        if !(1..=count).contains(&number) {
            contract_violation(format_args!(
                "cannot store chunk {number} of {count}; number chunks from 1 to their count"
            ));
        }
        if self.environment.checks_enabled {
            let at = self.environment.at(self.node);
            self.environment.checks.stored_chunk(at, last_index, number, count);
        }
    }

    /// Reports the outcome of a leadership transfer to `to`. See [`Replica::transfer`].
    pub fn transferred(&mut self, to: NodeId, outcome: Transferred) {
        let claim = match outcome {
            Transferred::Done => TransferClaim::SteppedDown,
            Transferred::GaveUp => TransferClaim::GaveUp,
            Transferred::Refused => TransferClaim::Refused,
        };
        self.end_transfer(to, outcome, claim);
    }

    /// Reports that a leadership transfer made `to` the leader. Unlike [`Transferred::Done`], this violates
    /// `transfer_by_the_rule` unless `to` was elected.
    pub fn transfer_completed(&mut self, to: NodeId) {
        self.end_transfer(to, Transferred::Done, TransferClaim::Elected);
    }

    fn end_transfer(&mut self, to: NodeId, outcome: Transferred, claim: TransferClaim) {
        match self.effect_timing() {
            EffectTiming::Now => self.environment.record_transfer_result(self.node, to, outcome, claim),
            EffectTiming::Later => self.defer(DeferredEffect::Transferred(to, outcome, claim)),
            EffectTiming::Never => {}
        }
    }

    /// Reports that a requested membership change is complete. The configuration `members` must be committed
    /// first. See [`Replica::change_members`].
    pub fn members_changed(&mut self, members: Membership) {
        self.report_change(Some(members));
    }

    /// Rejects a requested membership change. The simulator may retry the request.
    pub fn change_refused(&mut self) {
        self.report_change(None);
    }

    fn report_change(&mut self, members: Option<Membership>) {
        match self.effect_timing() {
            EffectTiming::Now => self.environment.record_change_result(self.node, members),
            EffectTiming::Later => self.defer(DeferredEffect::Changed(members)),
            EffectTiming::Never => {}
        }
    }
}
