//! The settings that have a short name, which works at the top level of a file, in a variant and in `--set`.

use crate::bytes::{ByteRate, Size};
use crate::duration::DurationSpec;
use crate::file::capacity::CapacitySpec;
use crate::file::option_value::OptionValue;
use crate::file::probability::Probability;
use crate::file::{ClockSpec, DiskSpec, NetworkSpec};
use serde::de::{self, DeserializeOwned, Deserializer, Visitor};
use serde_json::Value;

/// The options of the built-in Raft. At the top level of a file, any other name may as well be a guessed field.
pub const KNOWN_OPTIONS: [&str; 37] = [
    "pre_vote",
    "check_quorum",
    "read_index",
    "lease_reads",
    "lease_drift",
    "members",
    "single_changes",
    "snapshot_every",
    "snapshot_pieces",
    "entries_per_append",
    "max_in_flight",
    "max_log_bytes",
    "flow_control",
    "recover_wiped",
    "allow_disruption",
    "pipeline",
    "group_commit",
    "blocking_sync",
    "sync_before_send",
    "fsyncs_per_write",
    "backend_commit_ms",
    "tick_timer",
    "polled_timer",
    "sticky_leader",
    "leader_lease",
    "periodic_quorum_check",
    "forward",
    "fail_fast",
    "leader_poll_ms",
    "transfer_on_stop",
    "tick_advance",
    "read_loop",
    "scaled_request_timeout",
    "replication_backoff",
    "tcp_streams",
    "tcp_pool",
    "campaign_when_behind",
];

/// The object that has this field, such as `network` for `loss`.
#[must_use]
pub fn section_of(name: &str) -> Option<&'static str> {
    sections().into_iter().find(|(_, fields)| fields.contains(&name)).map(|(section, _)| section)
}

/// Returns true if two JSON texts are the same value of a setting, as `0.05` and `"5%"` are.
pub(crate) fn are_equal(a: &str, b: &str) -> bool {
    fn equal_as<T: DeserializeOwned + PartialEq>(a: &str, b: &str) -> bool {
        matches!([a, b].map(serde_json::from_str::<T>), [Ok(a), Ok(b)] if a == b)
    }
    let types = [
        equal_as::<Value>,
        equal_as::<OptionValue>,
        equal_as::<Probability>,
        equal_as::<DurationSpec>,
        equal_as::<Size>,
        equal_as::<ByteRate>,
    ];
    types.iter().any(|are_equal| are_equal(a, b))
}

/// The objects whose fields have short names, with those fields.
pub(crate) fn sections() -> [(&'static str, &'static [&'static str]); 4] {
    [
        ("network", field_names::<NetworkSpec>()),
        ("disk", field_names::<DiskSpec>()),
        ("clock", field_names::<ClockSpec>()),
        ("capacity", field_names::<CapacitySpec>()),
    ]
}

/// The fields of a struct or the variants of an enum, which its derived `Deserialize` passes to the deserializer.
pub(crate) fn field_names<T: DeserializeOwned>() -> &'static [&'static str] {
    struct FieldReader<'a>(&'a mut &'static [&'static str]);

    impl<'de> Deserializer<'de> for FieldReader<'_> {
        type Error = de::value::Error;

        fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Self::Error> {
            Err(de::Error::custom("only the names are read"))
        }

        fn deserialize_struct<V: Visitor<'de>>(
            self,
            _: &'static str,
            fields: &'static [&'static str],
            visitor: V,
        ) -> Result<V::Value, Self::Error> {
            *self.0 = fields;
            self.deserialize_any(visitor)
        }

        fn deserialize_enum<V: Visitor<'de>>(
            self,
            name: &'static str,
            variants: &'static [&'static str],
            visitor: V,
        ) -> Result<V::Value, Self::Error> {
            self.deserialize_struct(name, variants, visitor)
        }

        serde::forward_to_deserialize_any! {
            bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct
            newtype_struct seq tuple tuple_struct map identifier ignored_any
        }
    }

    let mut fields: &[&str] = &[];
    _ = T::deserialize(FieldReader(&mut fields));
    assert!(!fields.is_empty(), "the type derives Deserialize");
    fields
}
