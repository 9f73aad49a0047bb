//! Validates the arguments of a scenario's actions (faults, repairs and requests).

use crate::duration::DAY;
use crate::file::action::SlowLinkArgs;
use crate::file::action::{Action, RestartArgs};
use crate::file::message::MessageFilter;
use crate::file::target::TargetSpec;
use crate::model::plan::FIXED_OPTIONS;
use crate::model::plan::Target;
use crate::syntax::path::JsonPath;
use crate::validate::{MILLISECOND, Validator};

impl Action {
    #[expect(clippy::wildcard_enum_match_arm, reason = "few actions have a filter")]
    pub(super) fn message_filter(&self) -> Option<MessageFilter> {
        match self {
            Self::Drop(filter) | Self::Hold(filter) | Self::Deliver(filter) | Self::DeliverCopy(filter) => {
                Some(filter.clone())
            }
            Self::Delay(args) | Self::Duplicate(args) => Some(args.message_filter()),
            Self::Straggle(args) => Some(args.message_filter()),
            _ => None,
        }
    }

    /// Validates the action's arguments, which are at `path` in the scenario file. The caller checks that
    /// the action's target nodes exist.
    #[expect(clippy::too_many_lines, reason = "one arm for each action")]
    pub(crate) fn check_arguments(&self, validator: &mut Validator<'_>, path: &JsonPath<'_>) {
        match self {
            Self::Crash(crash_args) => validator.check_optional_integer(
                &path.field("after_effects"),
                crash_args.after_effects.as_ref(),
                0,
                1_000,
            ),
            Self::Partition(partition) => {
                validator.check_partition_groups(&path.field("groups"), &partition.groups)
            }
            Self::Drop(filter) | Self::Hold(filter) | Self::Deliver(filter) | Self::DeliverCopy(filter) => {
                validator.check_message_filter(filter, path)
            }
            Self::Timeout(args) => validator.require_election_timer(args.node, &path.field("node")),
            Self::Delay(filter) | Self::Duplicate(filter) => {
                validator.check_message_filter(&filter.message_filter(), path);
                validator.check_duration(&path.field("takes"), &filter.takes, 0..=DAY);
            }
            Self::Straggle(late_message_args) => {
                validator.check_message_filter(&late_message_args.message_filter(), path);
                if let Some(latency) = &late_message_args.takes {
                    validator.check_duration(&path.field("takes"), latency, 0..=DAY);
                }
            }
            Self::Request(request) => {
                validator.require_live_target(request.node, &path.field("node"));
                validator.check_client_request(request, path);
                validator.check_optional_integer(&path.field("count"), request.count.as_ref(), 1, 1_000);
            }
            Self::Flap(args) => {
                validator.check_peer(args.node, args.peer, path);
                validator.check_duration(&path.field("every"), &args.every, MILLISECOND..=DAY)
            }
            Self::Isolate(args) => validator.check_peer(args.node, args.peer, path),
            Self::SlowLink(args) => validator.check_slow_link(args, path),
            Self::SlowDisk(args) => validator.check_distribution(&path.field("sync"), Some(&args.sync)),
            Self::Throttle(args) => validator.check_throttle(args, path),
            Self::Drift(args) => validator.require_nonempty_range(&path.field("rate"), Some(&args.rate)),
            Self::Jump(args) => validator.check_duration(&path.field("by"), &args.by, MILLISECOND..=DAY),
            Self::Restart(args) => validator.check_restart_options(args, &path.field("options")),
            Self::Transfer(transfer) => validator.check_leader_transfer(transfer, path),
            Self::Snapshot(args) => validator.require_live_target(args.node, &path.field("node")),
            Self::Add(args) => validator.check_membership_request(args.membership_request(), path),
            Self::Remove(args) => validator.check_membership_request(args.membership_request(), path),
            Self::Replace(args) => validator.check_membership_request(args.membership_request(), path),
            Self::Members(args) => validator.check_membership_request(args.membership_request(), path),
            Self::Wipe(_)
            | Self::Upgrade(_)
            | Self::Backup(_)
            | Self::Restore(_)
            | Self::Heartbeat(_)
            | Self::Pause(_)
            | Self::Resume(_)
            | Self::Kill(_)
            | Self::Stop(_)
            | Self::Bridge(_)
            | Self::Ring
            | Self::CutQuorum(_)
            | Self::Quiet
            | Self::ElectAfterRareEvent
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

impl Validator<'_> {
    fn check_peer(&mut self, node: TargetSpec, peer: Option<TargetSpec>, path: &JsonPath<'_>) {
        let Some(TargetSpec(peer)) = peer else { return };
        let path = path.field("peer");
        let mut is_one_node = peer == Target::Leader;
        if let Target::Nodes(peers) = peer {
            self.check_nodes_exist(&path, peers);
            is_one_node = peers.count_ones() == 1;
        }
        if is_one_node && peer == node.0 {
            self.report_problem(&path, "a node has no link to itself; name another `peer`".to_owned());
        }
    }

    fn check_slow_link(&mut self, args: &SlowLinkArgs, path: &JsonPath<'_>) {
        self.check_peer(args.node, args.peer, path);
        self.check_distribution(&path.field("latency"), args.latency.as_ref());
        if let Some(jitter) = &args.jitter {
            self.check_duration(&path.field("jitter"), jitter, 0..=DAY);
        }
        self.require_nonempty_range(&path.field("loss"), args.loss.as_ref());
        if args.latency.is_none() && args.jitter.is_none() && args.loss.is_none() && self.parsed_cleanly(path)
        {
            self.report_problem(path, "expected `latency`, `jitter` or `loss`".to_owned());
        }
    }

    fn check_restart_options(&mut self, args: &RestartArgs, path: &JsonPath<'_>) {
        let Some(options) = &args.options else { return };
        if options.is_empty() && self.parsed_cleanly(path) {
            self.report_problem(path, "`options` is empty; name an option, or remove the field".to_owned());
        }
        for (name, value) in options {
            let path = path.field(name);
            self.check_integer(&path, &value.0, 0..=u64::MAX);
            if FIXED_OPTIONS.contains(&name.as_str()) {
                let message = format!(
                    "`{name}` cannot change in a restart, because other nodes rely on it; set it in `system`"
                );
                self.report_problem(&path, message);
            } else if name.contains('.') {
                let message = format!("`{name}` is not an option name; select the nodes with `node`");
                self.report_problem(&path, message);
            }
        }
    }
}
