//! Validates the arguments of an action.

use crate::duration::DAY;
use crate::file::action::Action;
use crate::syntax::path::Path;
use crate::validate::{Checker, MILLISECOND};

impl Action {
    /// Validates the action's arguments at `path`. The caller checks that its target nodes exist.
    pub(crate) fn check(&self, checker: &mut Checker<'_>, path: &Path<'_>) {
        match self {
            Self::Crash(crash) => checker.check_optional_count(
                &path.field("after_effects"),
                crash.after_effects.as_ref(),
                0,
                1_000,
            ),
            Self::Partition(partition) => checker.groups(&path.field("groups"), &partition.groups),
            Self::Drop(filter) | Self::Hold(filter) | Self::Deliver(filter) | Self::DeliverCopy(filter) => {
                checker.check_filter(filter, path)
            }
            Self::Timeout(args) => checker.require_election_timer(args.node, &path.field("node")),
            Self::Delay(filter) | Self::Duplicate(filter) => {
                checker.check_filter(&filter.filter(), path);
                checker.time(&path.field("takes"), &filter.takes, 0..=DAY);
            }
            Self::Straggle(straggle) => {
                checker.check_filter(&straggle.filter(), path);
                if let Some(latency) = &straggle.takes {
                    checker.time(&path.field("takes"), latency, 0..=DAY);
                }
            }
            Self::Request(request) => {
                checker.require_live_target(request.node, &path.field("node"));
                checker.check_request(request, path);
                checker.check_optional_count(&path.field("count"), request.count.as_ref(), 1, 1_000);
            }
            Self::Flap(flap) => checker.time(&path.field("every"), &flap.every, MILLISECOND..=DAY),
            Self::Drift(drift) => checker.check_optional(&path.field("rate"), Some(&drift.rate)),
            Self::Jump(jump) => checker.time(&path.field("by"), &jump.by, MILLISECOND..=DAY),
            Self::Wipe(_) => checker.require_beyond_raft(path),
            Self::Transfer(transfer) => checker.transfer(transfer, path),
            Self::Snapshot(args) => checker.require_live_target(args.node, &path.field("node")),
            Self::Add(add) => checker.request(add.change_request(), path),
            Self::Remove(remove) => checker.request(remove.change_request(), path),
            Self::Replace(replace) => checker.request(replace.change_request(), path),
            Self::Members(members) => checker.request(members.change_request(), path),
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
