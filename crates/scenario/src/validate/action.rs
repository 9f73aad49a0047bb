//! Checks the fields of an action.

use crate::duration::DAY;
use crate::file::action::Act;
use crate::syntax::path::Path;
use crate::validate::{Checker, MILLISECOND};

impl Act {
    /// Checks the fields of the act, which are at `path`. Their nodes exist.
    pub(crate) fn check(&self, checker: &mut Checker<'_>, path: &Path<'_>) {
        match self {
            Self::Crash(crash) => {
                checker.at_most(&path.field("after_effects"), crash.after_effects.as_ref(), 0, 1_000)
            }
            Self::Partition(partition) => checker.groups(&path.field("groups"), &partition.groups),
            Self::Drop(pick) | Self::Hold(pick) | Self::Deliver(pick) | Self::DeliverCopy(pick) => {
                checker.messages(pick, path)
            }
            Self::Timeout(at) => checker.has_election_timer(at.node, &path.field("node")),
            Self::Delay(timed) | Self::Duplicate(timed) => {
                checker.messages(&timed.pick(), path);
                checker.time(&path.field("takes"), &timed.takes, 0..=DAY);
            }
            Self::Straggle(straggle) => {
                checker.messages(&straggle.filter(), path);
                if let Some(takes) = &straggle.takes {
                    checker.time(&path.field("takes"), takes, 0..=DAY);
                }
            }
            Self::Request(request) => {
                checker.hears(request.node, &path.field("node"));
                checker.wish(request, path);
                checker.at_most(&path.field("count"), request.count.as_ref(), 1, 1_000);
            }
            Self::Flap(flap) => checker.time(&path.field("every"), &flap.every, MILLISECOND..=DAY),
            Self::Drift(drift) => checker.optional(&path.field("rate"), Some(&drift.rate)),
            Self::Jump(jump) => checker.time(&path.field("by"), &jump.by, MILLISECOND..=DAY),
            Self::Wipe(_) => checker.goes_beyond_raft(path),
            Self::Transfer(transfer) => checker.transfer(transfer, path),
            Self::Snapshot(at) => checker.hears(at.node, &path.field("node")),
            Self::Add(add) => checker.wanted(add.wanted(), path),
            Self::Remove(remove) => checker.wanted(remove.wanted(), path),
            Self::Replace(replace) => checker.wanted(replace.wanted(), path),
            Self::Members(members) => checker.wanted(members.wanted(), path),
            Self::Restart(_)
            | Self::Heartbeat(_)
            | Self::Pause(_)
            | Self::Resume(_)
            | Self::Isolate(_)
            | Self::Bridge(_)
            | Self::Ring
            | Self::CutQuorum(_)
            | Self::Quiet
            | Self::Clog(_)
            | Self::Swizzle(_)
            | Self::Heal
            | Self::StallDisk(_)
            | Self::FailDisk(_)
            | Self::FillDisk(_)
            | Self::Damage(_)
            | Self::ReplaceDisk(_)
            | Self::SwapDisk(_)
            | Self::Release => {}
        }
    }
}
