//! Decides which of several pasted metrics a field of the scenario means.

use crate::syntax::path::JsonPath;

const ETCD_FSYNC: &str = "etcd_disk_wal_fsync_duration_seconds";
const ROUND_TRIP_REMEDY: &str = r#"paste it as a region's `rtt` instead, as in "regions": {"dc": {"nodes": ["n1", "n2", "n3"], "rtt": {"dc": {"histogram": ...}}}}"#;

/// More of etcd's long names do not fit in a diagnostic.
const MAX_LISTED: usize = 8;

/// What the durations in a field are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quantity {
    Fsync,
    OneWay,
    RoundTrip,
    Other,
}

impl Quantity {
    pub(crate) fn of_field(path: &JsonPath<'_>) -> Self {
        match path {
            JsonPath::Field(JsonPath::Field(_, "rtt"), _) => Self::RoundTrip,
            JsonPath::Field(_, "sync") => Self::Fsync,
            JsonPath::Field(_, "latency") => Self::OneWay,
            JsonPath::Field(..) | JsonPath::Item(..) | JsonPath::Root => Self::Other,
        }
    }

    fn is_measured_by(self, name: &str) -> bool {
        match self {
            Self::Fsync => name.ends_with(ETCD_FSYNC) || name.split(' ').next() == Some("sync"),
            Self::RoundTrip => is_round_trip(name),
            Self::OneWay | Self::Other => false,
        }
    }
}

fn is_round_trip(name: &str) -> bool {
    name.contains("round_trip") || name.split(['_', '.']).any(|word| ["rtt", "roundtrip"].contains(&word))
}

/// What a scenario asks of pasted output.
#[derive(Clone, Copy)]
pub(crate) struct Wanted<'a> {
    pub(crate) quantity: Quantity,
    pub(crate) metric: Option<&'a str>,
}

impl Wanted<'_> {
    /// Returns a position in `names`, which is not empty. With `any_will_do`, a sole name need not suit the field.
    pub(super) fn choose(self, names: &[&str], any_will_do: bool) -> Result<usize, String> {
        if let Some(metric) = self.metric {
            let position = names
                .iter()
                .position(|name| *name == metric || Some(*name) == metric.strip_suffix("_bucket"));
            return position.ok_or_else(|| {
                format!(
                    "the output has no histogram or percentiles named `{metric}`; {}",
                    self.choices(names)
                )
            });
        }
        let suitable = Vec::from_iter((0..names.len()).filter(|&i| self.quantity.is_measured_by(names[i])));
        if let [position] = suitable[..] {
            return Ok(position);
        }
        if names.len() == 1 && any_will_do {
            return Ok(0);
        }
        if self.quantity == Quantity::OneWay
            && let Some(name) = names.iter().find(|name| is_round_trip(name))
        {
            return Err(format!(
                "`latency` is one way, but `{name}` measures round trips; {ROUND_TRIP_REMEDY}, or select another `metric`"
            ));
        }
        Err(format!("it is unclear which measurement this field means; {}", self.choices(names)))
    }

    fn choices(self, names: &[&str]) -> String {
        let mut names = names.to_vec();
        names.sort_by_key(|name| {
            (!self.quantity.is_measured_by(name), !name.contains("sync"), name.contains("debugging"))
        });
        let (listed, rest) = names.split_at(names.len().min(MAX_LISTED));
        let more = if rest.is_empty() { String::new() } else { format!(" and {} more", rest.len()) };
        format!(
            r#"select one, as in {{"buckets": ..., "metric": "{}"}}, of `{}`{more}"#,
            names[0],
            listed.join("`, `")
        )
    }

    /// A warning if the metric is known to measure something other than the field.
    pub(super) fn mismatch(self, name: &str) -> Option<String> {
        if self.quantity == Quantity::OneWay && is_round_trip(name) {
            return Some(format!(
                "`{name}` measures round trips, but `latency` is one way, so messages take twice as long as \
                 measured; {ROUND_TRIP_REMEDY}"
            ));
        }
        let is_doubtful = self.metric.is_none() && name.starts_with("etcd_") && !name.contains("wal_fsync");
        (self.quantity == Quantity::Fsync && is_doubtful)
            .then(|| format!("`{name}` is not the fsync of etcd's log; paste `{ETCD_FSYNC}`"))
    }
}
