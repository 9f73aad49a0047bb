//! Tests the openraft adapters with a small ledger, in correct variants and with planted bugs.

#![allow(clippy::duplicate_mod, reason = "the ledger and its tests are compiled once for each version")]

mod v0_10;
mod v0_9;

use std::cell::Cell;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Variant {
    BuilderCopiesState,
    BuilderSharesState,
    BuilderLocksState,
    ForgetsMembership,
    ForgetsBlankEntries,
    OmitsBlankResults,
    DoesNotRestoreLastApplied,
    DoesNotRestoreMembership,
    OmitsField,
    LabelsLiveStateWithOldLogId,
    DoesNotStoreInstalledSnapshot,
    StoresEmptyInstalledSnapshot,
    ReplacesNewerSnapshot,
    DoesNotLoadSnapshot,
    ResultIsLocal,
    DefersSnapshots,
    RespondsLater,
    NeverBuildsSnapshots,
    LosesSnapshot,
    ReadsOneEntry,
    ReloadsEmptySnapshot,
    KeepsAbandonedTransfer,
    ExecutesOnlyForClients,
    IgnoresMembershipResponder,
}

thread_local! {
    static VARIANT: Cell<Variant> = const { Cell::new(Variant::BuilderCopiesState) };
}

fn is(variant: Variant) -> bool {
    VARIANT.get() == variant
}
