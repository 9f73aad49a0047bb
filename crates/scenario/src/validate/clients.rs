//! Validates the size and request rate of client groups.

use crate::duration::DAY;
use crate::file::clients::Clients;
use crate::file::distribution::DistributionSpec;
use crate::syntax::path::Path;
use crate::validate::{Checker, MAX_KEYS, MILLISECOND};
use whitewater_check::types::Nanos;

/// The minimum interval between a client's requests, in nanoseconds.
const MIN_INTERVAL: Nanos = 10_000;

/// The maximum number of clients across all groups.
const MAX_CLIENTS: u64 = 10_000;

impl Checker<'_> {
    pub(super) fn clients(&mut self, clients: &Clients, path: &Path<'_>) {
        self.check_count(&path.field("count"), &clients.count, 1..=1_000);
        self.check_pace(clients, path);
        self.check_count(&path.field("keys"), &clients.keys, 1..=MAX_KEYS);
        self.check_optional(&path.field("reads"), Some(&clients.reads));
        self.check_optional(&path.field("skew"), clients.skew.as_ref());
        self.time(&path.field("timeout"), &clients.timeout, MILLISECOND..=DAY);
    }

    /// Requires exactly one of `every` and `think`. A field removed as malformed counts as present.
    fn check_pace(&mut self, clients: &Clients, path: &Path<'_>) {
        let has_every = clients.every.is_some() || self.field_was_removed(path, "every");
        let has_think = clients.think.is_some() || self.field_was_removed(path, "think");
        if has_every && clients.think.is_some() {
            let message = "use `every` (open loop) or `think` (closed loop), not both";
            self.report(&path.field("think"), message.to_owned());
        } else if !has_every && !has_think {
            self.report(path, "expected `every` or `think` to set the request rate".to_owned());
        }
        for (name, interval) in [("every", &clients.every), ("think", &clients.think)] {
            if let Some(interval) = interval {
                self.interval(&path.field(name), interval);
            }
        }
    }

    fn interval(&mut self, path: &Path<'_>, interval: &DistributionSpec) {
        if let DistributionSpec::Constant(time) = interval {
            return self.time(path, time, MIN_INTERVAL..=DAY);
        }
        self.distribution(path, Some(interval));
        if interval.typical().is_some_and(|time| time < MIN_INTERVAL) {
            self.report(path, "the interval between requests must be at least 10us".to_owned());
        }
    }

    pub(super) fn check_client_total(&mut self, clients: &[Clients], path: &Path<'_>) {
        let max_count = |clients: &Clients| clients.count.range().map_or(0, |(_, high)| high);
        let total = clients.iter().map(max_count).fold(0, u64::saturating_add);
        if total > MAX_CLIENTS && clients.len() > 1 {
            self.report(path, format!("expected at most {MAX_CLIENTS} clients in total, found {total}"));
        }
    }
}
