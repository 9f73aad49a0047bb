//! The JSON Schema of scenario files, for editors.
//!
//! The schema is derived from the deserialized types, whose doc comments become its descriptions.
//! This module has the parts that cannot be derived. The schema is more permissive than the parser:
//! it does not detect times after the end of the run, or nodes that do not exist.

use crate::bytes::{ByteRate, Size};
use crate::duration::DurationSpec;
use crate::file::action::Action;
use crate::file::condition::{ConditionSpec, coverage_marker_names};
use crate::file::distribution::{DistributionSpec, ExponentialParams, LognormalParams};
use crate::file::expect::MeasureLimit;
use crate::file::groups::PartitionGroups;
use crate::file::histogram::{HistogramSpec, PastedLines};
use crate::file::message::{MessageKind, RaftMessageKind};
use crate::file::names::PropertyName;
use crate::file::option_value::OptionValue;
use crate::file::probability::Probability;
use crate::file::random_value::MaybeRandom;
use crate::file::rate::ClockRate;
use crate::file::short_names::{KNOWN_OPTIONS, sections};
use crate::file::system::SystemSpec;
use crate::file::target::{
    HALVES_KEYWORD, LEADER_REGION, NODE_FIELDS, NodeSet, REST_KEYWORDS, TARGET_ROLES, TargetSpec,
};
use crate::file::{MAX_KEYS, ScenarioFile};
use crate::model::measure::Measure;
use schemars::transform::{Transform, transform_subschemas};
use schemars::{JsonSchema, Schema, SchemaGenerator, generate::SchemaSettings, json_schema};
use serde_json::{Value, json};
use std::borrow::Cow;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;

const DURATION_PATTERN: &str = r"\s*([0-9]+(\.[0-9]+)?\s*(ns|us|µs|μs|ms|s|min|m|h)\s*)+";
const SIZE_PATTERN: &str = r"\s*[0-9]+(\.[0-9]+)?\s*(B|kB|[KMGT]i?B|[kKMG]bit)\s*";

/// The human-readable title of each schema definition, by its key under `$defs`. The keys must not
/// change, because external tools refer to them.
const DEFINITION_TITLES: &[(&str, &str)] = &[
    ("Act", "Action"),
    ("Amount", "Limit"),
    ("At", "Node action"),
    ("ByteRate", "Byte rate"),
    ("ClientRetries", "Client retries"),
    ("CrashLeaves", "Crash mode"),
    ("Entry", "Timeline entry"),
    ("Expect", "Expectation"),
    ("Found", "Recorded failure"),
    ("Kind", "Raft message"),
    ("Measured", "Measure bound"),
    ("MessageKind", "Message type"),
    ("MessagePick", "Message filter"),
    ("OneWay", "Direction"),
    ("OpenByteRate", "Byte rate"),
    ("OpenNumber", "Number"),
    ("OpenProbability", "Probability"),
    ("OpenRate", "Clock rate"),
    ("OpenSize", "Size"),
    ("OpenTime", "Duration"),
    ("OptionValue", "Option value"),
    ("Pick", "Fault choice"),
    ("Rate", "Clock rate"),
    ("SeedsMode", "Seed mode"),
    ("ShrunkFrom", "Original run"),
    ("Start", "Initial state"),
    ("StateLoss", "Loss of state"),
    ("Time", "Duration"),
    ("Timed", "Message delay"),
    ("Traffic", "Clog"),
    ("SlowLink", "Slow link"),
    ("SlowDisk", "Slow disk"),
    ("PastedLines", "Pasted lines"),
    ("Wish", "Operation"),
];

/// Returns the JSON Schema of scenario files, pretty-printed with a trailing newline.
#[must_use]
pub fn schema() -> String {
    let settings = SchemaSettings::draft2020_12().with_transform(RemoveNull);
    let mut schema = settings.into_generator().into_root_schema_for::<ScenarioFile>().to_value();
    for (definition_key, title) in DEFINITION_TITLES {
        schema["$defs"].get_mut(definition_key).expect("every title has a definition")["title"] =
            json!(title);
    }
    require_regions_for_names(&mut schema);
    add_other_spellings(&mut schema);
    format!("{schema:#}\n")
}

/// Adds the forms that are converted as a file is read, and that no type has.
fn add_other_spellings(schema: &mut Value) {
    let reference = |path: &str| json!({"$ref": format!("#/$defs/{path}")});
    let mut short_names = json!({format!("^({})$", KNOWN_OPTIONS.join("|")): reference("OptionValue"), "^bug$": {"type": "string"}});
    for (section, fields) in sections() {
        let definition = section[..1].to_uppercase() + &section[1..];
        for field in fields {
            short_names[format!("^{field}$")] = reference(&format!("{definition}/properties/{field}"));
        }
    }
    schema["patternProperties"] = short_names;
    let spaced_measures = Vec::from_iter(
        Measure::ALL.into_iter().map(|measure| measure.to_string()).filter(|name| name.contains(' ')),
    );
    for (alternatives, other) in [
        ("/$defs/OpenTime/anyOf", range_schema()),
        ("/$defs/Preset/oneOf", text_schema("Etcd|ETCD|Consul|CONSUL")),
        ("/$defs/Measure/oneOf", text_schema(&spaced_measures.join("|"))),
        ("/$defs/Amount/anyOf", text_schema("[0-9,]+/s")),
    ] {
        schema
            .pointer_mut(alternatives)
            .and_then(Value::as_array_mut)
            .expect("the definition has alternatives")
            .push(other);
    }
}

/// Another way to write a value. The reference leaves these out of its tables.
fn text_schema(pattern: &str) -> Value {
    json!({"type": "string", "pattern": format!("^({pattern})$"), "$comment": "another spelling"})
}

fn range_schema() -> Value {
    text_schema(&format!(r"({DURATION_PATTERN}|[0-9. ]+)(-|–|\.\.|to){DURATION_PATTERN}"))
}

fn probability_schema(max: f64) -> Value {
    json!({"anyOf": [{"type": "number", "minimum": 0, "maximum": max}, text_schema(r"[0-9.]+\s*%")]})
}

pub(crate) fn actions_schema(generator: &mut SchemaGenerator) -> Schema {
    let action = generator.subschema_for::<Action>();
    json_schema!({"anyOf": [action, {"type": "array", "items": action, "minItems": 1}]})
}

pub(crate) fn node_names_schema(generator: &mut SchemaGenerator) -> Schema {
    json_schema!({"anyOf": [{"type": "string"}, {"type": "object", "additionalProperties": generator.subschema_for::<TargetSpec>()}]})
}

/// A schema transform that disallows `null`. Scenario files must omit a field that has no value.
#[derive(Clone, Debug)]
struct RemoveNull;

impl Transform for RemoveNull {
    fn transform(&mut self, schema: &mut Schema) {
        let variants = schema.get("anyOf").and_then(Value::as_array).cloned().unwrap_or_default();
        let non_null_variants: Vec<Value> =
            variants.iter().filter(|variant| **variant != json!({"type": "null"})).cloned().collect();
        if let ([variant], true) = (&non_null_variants[..], non_null_variants.len() < variants.len()) {
            schema.remove("anyOf");
            schema.ensure_object().extend(variant.as_object().cloned().unwrap_or_default());
        }
        if let Some(type_names) = schema.get("type").and_then(Value::as_array)
            && let Some(type_name) = type_names.iter().find(|type_name| *type_name != "null").cloned()
        {
            schema.insert("type".to_owned(), type_name);
        }
        if schema.get("default") == Some(&Value::Null) {
            schema.remove("default");
        }
        transform_subschemas(self, schema);
    }
}

pub(crate) fn node_count_schema(_: &mut SchemaGenerator) -> Schema {
    constant_or_random_schema(&json!({"type": "integer", "minimum": 1, "maximum": NodeId::MAX}))
}

pub(crate) fn key_count_schema(_: &mut SchemaGenerator) -> Schema {
    constant_or_random_schema(&json!({"type": "integer", "minimum": 1, "maximum": MAX_KEYS}))
}

/// The schema of a fraction from 0 to 0.9.
pub(crate) fn fraction_schema(_: &mut SchemaGenerator) -> Schema {
    constant_or_random_schema(&probability_schema(0.9))
}

/// The schema of a value that is a constant, a `"between"` range or a `"one_of"` list.
fn constant_or_random_schema(constant_schema: &Value) -> Schema {
    json_schema!({"anyOf": [constant_schema, between_schema(constant_schema), one_of_schema(constant_schema)]})
}

fn between_schema(constant_schema: &Value) -> Value {
    let description = "A random value in this inclusive range, chosen once per run.";
    single_field_object("between", description, &pair_schema(constant_schema))
}

fn one_of_schema(constant_schema: &Value) -> Value {
    let description = "One of these values, chosen uniformly once per run.";
    single_field_object(
        "one_of",
        description,
        &json!({"type": "array", "items": constant_schema, "minItems": 1}),
    )
}

fn pair_schema(item_schema: &Value) -> Value {
    json!({"type": "array", "prefixItems": [item_schema, item_schema], "items": false, "minItems": 2, "maxItems": 2})
}

/// The schema of an object with exactly one field.
fn single_field_object(name: &str, description: &str, value_schema: &Value) -> Value {
    json!({
        "type": "object",
        "description": description,
        "properties": {name: value_schema},
        "required": [name],
        "additionalProperties": false,
    })
}

impl<T: JsonSchema> JsonSchema for MaybeRandom<T> {
    fn schema_name() -> Cow<'static, str> {
        let name = T::schema_name();
        format!("Open{}", if name == u64::schema_name() { "Number".into() } else { name }).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        constant_or_random_schema(generator.subschema_for::<T>().as_value())
    }
}

impl JsonSchema for DurationSpec {
    fn schema_name() -> Cow<'static, str> {
        "Time".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A number and a unit (ns, us, ms, s, m or h), or several with the largest unit \
                            first. At most 24h, or 168h for `run_for` and times within it.",
            "type": "string",
            "pattern": format!("^{DURATION_PATTERN}$"),
            "examples": ["150ms", "1.5s", "10us", "1h30m"],
        })
    }
}

impl JsonSchema for Size {
    fn schema_name() -> Cow<'static, str> {
        "Size".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A number and a unit: B, KB, MB, GB or TB (powers of 1,000), KiB, MiB, GiB or TiB \
                            (powers of 1,024), or Kbit, Mbit or Gbit. At most 100TB.",
            "type": "string",
            "pattern": format!("^{SIZE_PATTERN}$"),
            "examples": ["512B", "64KiB", "1.5GB"],
        })
    }
}

impl JsonSchema for ByteRate {
    fn schema_name() -> Cow<'static, str> {
        "ByteRate".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A size followed by `/s`. At least 1B/s.",
            "type": "string",
            "pattern": format!(r"^{SIZE_PATTERN}/s\s*$"),
            "examples": ["10MiB/s", "100Mbit/s"],
        })
    }
}

impl JsonSchema for Probability {
    fn schema_name() -> Cow<'static, str> {
        "Probability".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A probability.",
            "anyOf": probability_schema(1.0)["anyOf"],
            "examples": [0.05, "5%"],
        })
    }
}

impl JsonSchema for ClockRate {
    fn schema_name() -> Cow<'static, str> {
        "Rate".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "The rate of a clock, relative to virtual time.",
            "anyOf": [{"type": "number", "minimum": 0.1, "maximum": 10}, text_schema("[0-9.]+x")],
            "examples": [0.5, 1.2],
        })
    }
}

pub(crate) fn election_timeout_schema(generator: &mut SchemaGenerator) -> Schema {
    let bounds = generator.subschema_for::<(MaybeRandom<DurationSpec>, MaybeRandom<DurationSpec>)>();
    json_schema!({"anyOf": [bounds, generator.subschema_for::<DurationSpec>(), range_schema()]})
}

impl JsonSchema for DistributionSpec {
    fn schema_name() -> Cow<'static, str> {
        "Distribution".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let duration_schema = generator.subschema_for::<MaybeRandom<DurationSpec>>().to_value();
        let exponential = generator.subschema_for::<ExponentialParams>().to_value();
        let lognormal = generator.subschema_for::<LognormalParams>().to_value();
        let histogram = json!({"anyOf": [generator.subschema_for::<PastedLines>(), generator.subschema_for::<HistogramSpec>()]});
        json_schema!({
            "description": "A constant duration, or a distribution that is sampled for each event.",
            "anyOf": [
                duration_schema,
                single_field_object("uniform", "Uniform between a min and a max.", &pair_schema(&duration_schema)),
                single_field_object("exponential", "Exponential: the intervals between independent events.", &exponential),
                single_field_object("lognormal", "Lognormal: mostly near the median, with a long tail.", &lognormal),
                single_field_object("histogram", "Measured: a pasted Prometheus histogram, or fio's percentiles.", &histogram),
            ],
            "examples": [
                "5ms",
                "1ms-12ms",
                {"uniform": ["1ms", "12ms"]},
                {"exponential": {"mean": "10ms"}},
                {"lognormal": {"median": "2ms", "p99": "40ms"}},
            ],
        })
    }
}

impl JsonSchema for NodeSet {
    fn schema_name() -> Cow<'static, str> {
        "Nodes".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let node_schema =
            json!({"type": "string", "if": {"pattern": NODE_NAME_PATTERN}, "else": region_name_schema()});
        json_schema!({
            "description": "A node name (n1 to n63), or a list of names. In actions, links and initial states, a \
                region's name stands for its nodes.",
            "anyOf": [node_schema, {"type": "array", "items": node_schema, "minItems": 1, "uniqueItems": true}],
            "examples": ["n1", ["n1", "n2"]],
        })
    }
}

fn region_name_schema() -> Value {
    let roles = TARGET_ROLES.iter().map(|(name, _)| *name);
    let reserved = Vec::from_iter(roles.chain(REST_KEYWORDS).chain([HALVES_KEYWORD])).join("|");
    json!({"type": "string", "pattern": r"^([A-Za-z0-9_-]+|leader\.region)$", "not": {"pattern": format!("^(n[0-9]+|{reserved})$")}})
}

/// Requires `regions` or `as` in a file that uses a name, so that editors still mark a misspelled role in any other.
fn require_regions_for_names(schema: &mut Value) {
    let no_name = json!({"not": region_name_schema()});
    let no_names =
        json!({"not": region_name_schema(), "items": {"not": region_name_schema(), "items": no_name}});
    let arguments = json!({"patternProperties": {format!("^({})$", NODE_FIELDS.join("|")): no_names}});
    let list_of = |items: &Value| json!({"type": "array", "items": items});
    let action =
        json!({"anyOf": [{"type": "string"}, {"type": "object", "additionalProperties": arguments}]});
    let action = json!({"anyOf": [action, list_of(&action)]});
    let entries = list_of(&json!({"properties": {"do": action}}));
    let without_names = json!({"properties": {
        "timeline": entries,
        "chaos": list_of(&json!({"properties": {"pick": entries}})),
        "network": {"type": "object", "properties": {"links": list_of(&arguments)}},
        "start": list_of(&arguments),
    }});
    let gives_no_name =
        json!({"properties": {"timeline": {"type": "array", "items": {"not": {"required": ["as"]}}}}});
    schema["if"] = json!({"anyOf": [{"required": ["regions"]}, {"not": gives_no_name}]});
    schema["else"] = without_names;
}

/// Matches the node names n1 to n63.
const NODE_NAME_PATTERN: &str = "^n([1-9]|[1-5][0-9]|6[0-3])$";

impl JsonSchema for TargetSpec {
    fn schema_name() -> Cow<'static, str> {
        "Target".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let role_names: Vec<&str> =
            TARGET_ROLES.iter().map(|(name, _)| *name).chain([LEADER_REGION, "sender", "receiver"]).collect();
        json_schema!({
            "description": "The nodes that an action applies to, by name or by role. A role is resolved \
                            when the action is due; the action waits until a node has that role. A name from `as` \
                            stands for its nodes.",
            "anyOf": [{"enum": role_names}, generator.subschema_for::<NodeSet>(), text_schema("rest|others")],
            "examples": ["leader", "n3", ["n1", "n2"]],
        })
    }
}

impl JsonSchema for PartitionGroups {
    fn schema_name() -> Cow<'static, str> {
        "Groups".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let target = json!({"anyOf": [generator.subschema_for::<TargetSpec>(), {"enum": REST_KEYWORDS}]});
        let group = json!({"anyOf": [target, {"type": "array", "items": target, "minItems": 1}]});
        json_schema!({
            "description": "A list of groups, or `halves` for a random split each time the action runs. \
                            With an odd number of nodes, the larger half is a majority. A group lists nodes and \
                            roles; each role adds nodes that are not in a group yet.",
            "anyOf": [{"enum": [HALVES_KEYWORD]}, {"type": "array", "items": group}],
            "examples": [HALVES_KEYWORD, [["n1", "n2"], ["n3"]], [["leader", "follower"]]],
        })
    }
}

impl JsonSchema for ConditionSpec {
    fn schema_name() -> Cow<'static, str> {
        "Predicate".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let description = format!(
            "A condition on the cluster: `leader elected`, `logs equal`, `count(leaders) > 1` (also \
             candidates, followers, up, down, voters, learners, outsiders), `term > 5` (also commit, applied, \
             last; the max over live nodes), `n3.commit >= 10`, `n3.commit >= leader.commit - 5`, \
             `n3.role == leader` (also candidate, follower, voter, learner, outsider), `leader == n3`, `joint`, or \
             `completed(ID)` and `answered(ID)` (a refusal counts), optionally followed by `within 100ms`. \
             A name from `as` can take the place of `n3`. Combine them with `and`, `or`, `not` and \
             parentheses. The name of a marker is true once that event has occurred: {}.",
            coverage_marker_names().join(", ")
        );
        json_schema!({
            "description": description,
            "type": "string",
            "minLength": 1,
            "maxLength": 1000,
            "examples": ["leader elected", "count(leaders) > 1", "logs equal and term >= 2"],
        })
    }
}

impl JsonSchema for PropertyName {
    fn schema_name() -> Cow<'static, str> {
        "Property".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let names: Vec<&str> = Property::ALL.iter().map(|property| property.name()).collect();
        let title = text_schema("[A-Z][a-z]+([ -][A-Z][a-z]+)*");
        json_schema!({"description": "The name of a checked property.", "anyOf": [{"enum": names}, title]})
    }
}

impl JsonSchema for Measure {
    fn schema_name() -> Cow<'static, str> {
        "Measure".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let measure_schema =
            |measure: Self| json!({"const": measure.name(), "description": measure.description()});
        let variants: Vec<Value> = Self::ALL.into_iter().map(measure_schema).collect();
        json_schema!({"description": "A quantity recorded during a run.", "oneOf": variants})
    }
}

impl JsonSchema for MeasureLimit {
    fn schema_name() -> Cow<'static, str> {
        "Amount".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let duration_schema = generator.subschema_for::<DurationSpec>();
        json_schema!({
            "description": "A duration, a size, a whole number for a count or a rate per second, or any number for `messages_per_request`.",
            "anyOf": [duration_schema, generator.subschema_for::<Size>(), {"type": "number", "minimum": 0}],
        })
    }
}

impl JsonSchema for MessageKind {
    fn schema_name() -> Cow<'static, str> {
        "MessageKind".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A message type from the Raft paper, or the capitalised name of a \
                            system-specific message.",
            "anyOf": [
                generator.subschema_for::<RaftMessageKind>(),
                {"type": "string", "pattern": "^[A-Z][A-Za-z0-9]{0,31}( reply)?$"},
            ],
            "examples": ["append_entries", "PreVote"],
        })
    }
}

impl JsonSchema for OptionValue {
    fn schema_name() -> Cow<'static, str> {
        "OptionValue".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        constant_or_random_schema(&json!({"anyOf": [generator.subschema_for::<u64>(), {"type": "boolean"}]}))
    }
}

impl JsonSchema for SystemSpec {
    fn schema_name() -> Cow<'static, str> {
        "System".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let option_schema = generator.subschema_for::<OptionValue>();
        let bug_schema = json!({"type": "string", "description": "A bug to plant. Join several with `+`."});
        let per_node_schema = json!({
            "type": "object",
            "description": "Overrides for this node.",
            "properties": {"bug": bug_schema},
            "additionalProperties": option_schema,
        });
        let settings_schema = json!({
            "type": "object",
            "properties": {"bug": bug_schema},
            "patternProperties": {NODE_NAME_PATTERN: per_node_schema},
            "additionalProperties": option_schema,
        });
        json_schema!({
            "description": "The Raft implementation under test: a name, or an object that maps the name to \
                            its options. An option is a whole number, or `true` (1) or `false` (0), and may \
                            use `between` or `one_of`. Nest options under a node's name to apply them to \
                            that node only.",
            "anyOf": [
                {"type": "string"},
                {
                    "type": "object",
                    "additionalProperties": settings_schema,
                    "minProperties": 1,
                    "maxProperties": 1,
                },
            ],
            "examples": [
                "whitewater",
                {"whitewater": {"pre_vote": true}},
                {"whitewater": {"entries_per_append": 8, "n3": {"entries_per_append": 1}}},
            ],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::syntax::lexer::parse_node_name;

    #[test]
    fn schema_pattern_and_parser_accept_the_same_node_names() {
        let pattern = regex_lite::Regex::new(NODE_NAME_PATTERN).unwrap();
        let names =
            (0..200).map(|n| format!("n{n}")).chain(["n01", "N1", "n", "nn1", "n1 "].map(str::to_owned));
        for name in names {
            assert_eq!(pattern.is_match(&name), parse_node_name(&name).is_some(), "{name}");
        }
    }
}
