//! Validates sizes, rates and throttles.

use crate::bytes::Size;
use crate::duration::DAY;
use crate::file::action::ThrottleArgs;
use crate::file::capacity::CapacitySpec;
use crate::file::target::TargetSpec;
use crate::model::plan::Target;
use crate::syntax::path::JsonPath;
use crate::validate::Validator;

const MAX_COMMAND_SIZE: Size = Size(1 << 30);
const MAX_SLOWDOWN: u64 = 1_000_000;

impl Validator<'_> {
    pub(super) fn check_capacity(&mut self, capacity: &CapacitySpec, path: &JsonPath<'_>) {
        self.require_object(path);
        let command_path = path.field("command_size");
        if let Some((_, max)) =
            capacity.command_size.as_ref().and_then(|size| self.checked_range(&command_path, size))
            && max > MAX_COMMAND_SIZE.0
        {
            self.report_problem(
                &command_path,
                format!("expected at most {MAX_COMMAND_SIZE}, found {}", Size(max)),
            );
        }
        self.require_nonempty_range(&path.field("state_size"), capacity.state_size.as_ref());
        self.require_nonempty_range(&path.field("link_rate"), capacity.link_rate.as_ref());
        self.require_nonempty_range(&path.field("link_buffer"), capacity.link_buffer.as_ref());
        self.require_nonempty_range(&path.field("disk_rate"), capacity.disk_rate.as_ref());
        let times = [
            ("apply_time", &capacity.apply_time),
            ("snapshot_time", &capacity.snapshot_time),
            ("restore_time", &capacity.restore_time),
        ];
        for (name, time) in times {
            time.iter().for_each(|time| self.check_duration(&path.field(name), time, 0..=DAY));
        }
    }

    pub(super) fn check_throttle(&mut self, args: &ThrottleArgs, path: &JsonPath<'_>) {
        self.require_capacity("throttle", path);
        self.require_nonempty_range(&path.field("link_rate"), args.link_rate.as_ref());
        self.require_nonempty_range(&path.field("disk_rate"), args.disk_rate.as_ref());
        self.check_optional_integer(&path.field("slowdown"), args.slowdown.as_ref(), 1, MAX_SLOWDOWN);
        if let Some(TargetSpec(Target::Nodes(peers))) = args.peer {
            self.check_nodes_exist(&path.field("peer"), peers);
        }
        // A field that looks absent may only have been malformed.
        if !self.parsed_cleanly(path) || !self.field_parsed_cleanly(&JsonPath::Root, "capacity") {
            return;
        }
        let takes_no_time = |capacity: &CapacitySpec| {
            capacity.apply_time.is_none()
                && capacity.snapshot_time.is_none()
                && capacity.restore_time.is_none()
        };
        let problem = if args.link_rate.is_none() && args.disk_rate.is_none() && args.slowdown.is_none() {
            "missing limit: expected `link_rate`, `disk_rate` or `slowdown`"
        } else if args.link_rate.is_none() && (args.peer.is_some() || args.one_way.is_some()) {
            "`peer` and `one_way` select links: add `link_rate`, or remove them"
        } else if args.slowdown.is_some() && self.scenario.capacity.as_ref().is_some_and(takes_no_time) {
            "`slowdown` has nothing to multiply: set `apply_time`, `snapshot_time` or `restore_time` in `capacity`"
        } else {
            return;
        };
        self.report_problem(path, problem.to_owned());
    }

    pub(super) fn require_capacity(&mut self, name: &str, path: &JsonPath<'_>) {
        if self.scenario.capacity.is_none() && !self.field_was_removed(&JsonPath::Root, "capacity") {
            let example = r#""capacity": { "command_size": "1KB" }"#;
            self.report_problem(path, format!("`{name}` needs sizes: add a section such as {example}"));
        }
    }
}
