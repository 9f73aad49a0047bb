//! Validates the size and request rate of client groups.

use crate::duration::DAY;
use crate::file::clients::ClientGroup;
use crate::file::distribution::DistributionSpec;
use crate::syntax::path::JsonPath;
use crate::validate::{MAX_KEYS, MILLISECOND, Validator};
use whitewater_check::types::Nanos;

/// The minimum interval between a client's requests, in nanoseconds.
const MIN_REQUEST_INTERVAL: Nanos = 10_000;

/// The maximum number of clients across all groups.
const MAX_CLIENTS: u64 = 10_000;

impl Validator<'_> {
    pub(super) fn check_client_group(&mut self, client_group: &ClientGroup, path: &JsonPath<'_>) {
        self.check_integer(&path.field("count"), &client_group.count, 1..=1_000);
        self.check_request_pacing(client_group, path);
        self.check_client_place(client_group, path);
        self.check_integer(&path.field("keys"), &client_group.keys, 1..=MAX_KEYS);
        self.require_nonempty_range(&path.field("reads"), Some(&client_group.reads));
        self.require_nonempty_range(&path.field("skew"), client_group.skew.as_ref());
        self.check_duration(&path.field("timeout"), &client_group.timeout, MILLISECOND..=DAY);
    }

    /// Requires exactly one of the fields `every` (open loop) and `think` (closed loop). A malformed field
    /// that error recovery removed still counts as present.
    fn check_request_pacing(&mut self, client_group: &ClientGroup, path: &JsonPath<'_>) {
        let has_interval = client_group.every.is_some() || self.field_was_removed(path, "every");
        let has_think_time = client_group.think.is_some() || self.field_was_removed(path, "think");
        if has_interval && client_group.think.is_some() {
            let message = "use `every` (open loop) or `think` (closed loop), not both";
            self.report_problem(&path.field("think"), message.to_owned());
        } else if !has_interval && !has_think_time {
            self.report_problem(path, "expected `every` or `think` to set the request rate".to_owned());
        }
        for (field_name, interval) in [("every", &client_group.every), ("think", &client_group.think)] {
            if let Some(interval) = interval {
                self.check_request_interval(&path.field(field_name), interval);
            }
        }
    }

    fn check_request_interval(&mut self, path: &JsonPath<'_>, interval: &DistributionSpec) {
        if let DistributionSpec::Constant(duration) = interval {
            return self.check_duration(path, duration, MIN_REQUEST_INTERVAL..=DAY);
        }
        self.check_distribution(path, Some(interval));
        if interval.typical_duration().is_some_and(|duration| duration < MIN_REQUEST_INTERVAL) {
            self.report_problem(path, "the interval between requests must be at least 10us".to_owned());
        }
    }

    pub(super) fn check_total_client_count(&mut self, client_groups: &[ClientGroup], path: &JsonPath<'_>) {
        let max_count =
            |client_group: &ClientGroup| client_group.count.possible_range().map_or(0, |(_, high)| high);
        let total_clients = client_groups.iter().map(max_count).fold(0, u64::saturating_add);
        if total_clients > MAX_CLIENTS && client_groups.len() > 1 {
            self.report_problem(
                path,
                format!("expected at most {MAX_CLIENTS} clients in total, found {total_clients}"),
            );
        }
    }
}
