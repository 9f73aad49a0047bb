//! The JSON Schema of scenario files, for editors.
//!
//! It is made from the types that the reader fills, with their comments as descriptions. This module contains the parts
//! that are not derived. The schema checks less than the reader: it does not find times after the end, or nodes that do
//! not exist.

use crate::duration::Time;
use crate::file::condition::{Condition, marker_names};
use crate::file::distribution::{Exponential, Lognormal, Spread};
use crate::file::draw::Draw;
use crate::file::expect::Amount;
use crate::file::message::{Kind, MessageKind};
use crate::file::names::{MeasureName, PropertyName};
use crate::file::option_value::OptionValue;
use crate::file::probability::Probability;
use crate::file::rate::Rate;
use crate::file::system::System;
use crate::file::target::{Aim, Groups, HALVES, Nodes, ROLES};
use crate::file::{File, MOST_KEYS};
use crate::measure::Measure;
use schemars::transform::{Transform, transform_subschemas};
use schemars::{JsonSchema, Schema, SchemaGenerator, generate::SchemaSettings, json_schema};
use serde_json::{Value, json};
use std::borrow::Cow;
use whitewater_check::observe::MessageName;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;

/// The titles that readers see for definitions. The keys under `$defs` are stable, because programs refer to
/// them.
const TITLES: &[(&str, &str)] = &[
    ("Act", "Action"),
    ("Amount", "Limit"),
    ("At", "Node action"),
    ("CrashLeaves", "Crash mode"),
    ("Entry", "Timeline entry"),
    ("Expect", "Expectation"),
    ("Found", "Recorded failure"),
    ("Kind", "Raft message"),
    ("Measured", "Measure bound"),
    ("MessageKind", "Message type"),
    ("MessagePick", "Message filter"),
    ("OneWay", "Direction"),
    ("OpenNumber", "Number"),
    ("OpenProbability", "Probability"),
    ("OpenRate", "Clock rate"),
    ("OpenTime", "Duration"),
    ("OptionValue", "Option value"),
    ("Pick", "Fault choice"),
    ("Rate", "Clock rate"),
    ("SeedsMode", "Seed mode"),
    ("ShrunkFrom", "Original run"),
    ("Start", "Initial state"),
    ("Time", "Duration"),
    ("Timed", "Message delay"),
    ("Traffic", "Link action"),
    ("Wish", "Operation"),
];

/// The schema of scenario files, as text: indented, with a newline at its end.
#[must_use]
pub fn schema() -> String {
    let settings = SchemaSettings::draft2020_12().with_transform(NoNull);
    let mut schema = settings.into_generator().into_root_schema_for::<File>().to_value();
    for (key, title) in TITLES {
        schema["$defs"].get_mut(key).expect("every title has a definition")["title"] = json!(title);
    }
    format!("{schema:#}\n")
}

/// Removes `null` from the schema: a field without a value is left out of a file.
#[derive(Clone, Debug)]
struct NoNull;

impl Transform for NoNull {
    fn transform(&mut self, schema: &mut Schema) {
        let any = schema.get("anyOf").and_then(Value::as_array).cloned().unwrap_or_default();
        let rest: Vec<Value> = any.iter().filter(|one| **one != json!({"type": "null"})).cloned().collect();
        if let ([one], true) = (&rest[..], rest.len() < any.len()) {
            schema.remove("anyOf");
            schema.ensure_object().extend(one.as_object().cloned().unwrap_or_default());
        }
        if let Some(types) = schema.get("type").and_then(Value::as_array)
            && let Some(one) = types.iter().find(|one| *one != "null").cloned()
        {
            schema.insert("type".to_owned(), one);
        }
        if schema.get("default") == Some(&Value::Null) {
            schema.remove("default");
        }
        transform_subschemas(self, schema);
    }
}

/// The number of nodes.
pub(crate) fn nodes(_: &mut SchemaGenerator) -> Schema {
    open(&json!({"type": "integer", "minimum": 1, "maximum": NodeId::MAX}))
}

/// The number of keys that clients use.
pub(crate) fn keys(_: &mut SchemaGenerator) -> Schema {
    open(&json!({"type": "integer", "minimum": 1, "maximum": MOST_KEYS}))
}

/// A proportion, at most 0.9.
pub(crate) fn part(_: &mut SchemaGenerator) -> Schema {
    open(&json!({"type": "number", "minimum": 0, "maximum": 0.9}))
}

/// The schema of a value that may be open.
fn open(plain: &Value) -> Schema {
    json_schema!({"anyOf": [plain, between(plain), one_of(plain)]})
}

fn between(plain: &Value) -> Value {
    let description = "A random value in this inclusive range, chosen once per run.";
    field("between", description, &pair(plain))
}

fn one_of(plain: &Value) -> Value {
    let description = "One of these values, chosen uniformly once per run.";
    field("one_of", description, &json!({"type": "array", "items": plain, "minItems": 1}))
}

fn pair(item: &Value) -> Value {
    json!({"type": "array", "prefixItems": [item, item], "items": false, "minItems": 2, "maxItems": 2})
}

/// An object with only this field.
fn field(name: &str, description: &str, value: &Value) -> Value {
    json!({
        "type": "object",
        "description": description,
        "properties": {name: value},
        "required": [name],
        "additionalProperties": false,
    })
}

impl<T: JsonSchema> JsonSchema for Draw<T> {
    fn schema_name() -> Cow<'static, str> {
        let name = T::schema_name();
        format!("Open{}", if name == u64::schema_name() { "Number".into() } else { name }).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        open(generator.subschema_for::<T>().as_value())
    }
}

impl JsonSchema for Time {
    fn schema_name() -> Cow<'static, str> {
        "Time".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A number and a unit (ns, us, ms, s, m or h), or several with the largest unit \
                            first. At most 24h.",
            "type": "string",
            "pattern": r"^\s*([0-9]+(\.[0-9]+)?\s*(ns|us|ms|s|m|h)\s*)+$",
            "examples": ["150ms", "1.5s", "10us", "1h30m"],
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
            "type": "number",
            "minimum": 0,
            "maximum": 1,
            "examples": [0.05],
        })
    }
}

impl JsonSchema for Rate {
    fn schema_name() -> Cow<'static, str> {
        "Rate".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "The rate of a clock, relative to virtual time.",
            "type": "number",
            "minimum": 0.1,
            "maximum": 10,
            "examples": [0.5, 1.2],
        })
    }
}

impl JsonSchema for Spread {
    fn schema_name() -> Cow<'static, str> {
        "Distribution".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let time = generator.subschema_for::<Draw<Time>>().to_value();
        let exponential = generator.subschema_for::<Exponential>().to_value();
        let lognormal = generator.subschema_for::<Lognormal>().to_value();
        json_schema!({
            "description": "A constant duration, or a distribution that is sampled for each event.",
            "anyOf": [
                time,
                field("uniform", "Uniform between a min and a max.", &pair(&time)),
                field("exponential", "Exponential: the intervals between independent events.", &exponential),
                field("lognormal", "Lognormal: mostly near the median, with a long tail.", &lognormal),
            ],
            "examples": [
                "5ms",
                {"uniform": ["1ms", "12ms"]},
                {"exponential": {"mean": "10ms"}},
                {"lognormal": {"median": "2ms", "p99": "40ms"}},
            ],
        })
    }
}

impl JsonSchema for Nodes {
    fn schema_name() -> Cow<'static, str> {
        "Nodes".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let node = json!({"type": "string", "pattern": NODE});
        json_schema!({
            "description": "A node name (n1 to n63), or a list of names.",
            "anyOf": [node, {"type": "array", "items": node, "minItems": 1, "uniqueItems": true}],
            "examples": ["n1", ["n1", "n2"]],
        })
    }
}

/// The names from n1 to n63.
const NODE: &str = "^n([1-9]|[1-5][0-9]|6[0-3])$";

impl JsonSchema for Aim {
    fn schema_name() -> Cow<'static, str> {
        "Target".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let roles: Vec<&str> = ROLES.iter().map(|(name, _)| *name).collect();
        json_schema!({
            "description": "The nodes that an action applies to, by name or by role. A role is resolved \
                            when the action is due; the action waits until a node has that role.",
            "anyOf": [{"enum": roles}, generator.subschema_for::<Nodes>()],
            "examples": ["leader", "n3", ["n1", "n2"]],
        })
    }
}

impl JsonSchema for Groups {
    fn schema_name() -> Cow<'static, str> {
        "Groups".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A list of groups, or `halves` for a random split each time the action runs. \
                            With an odd number of nodes, the larger half is a majority.",
            "anyOf": [{"enum": [HALVES]}, {"type": "array", "items": generator.subschema_for::<Nodes>()}],
            "examples": [HALVES, [["n1", "n2"], ["n3"]]],
        })
    }
}

impl JsonSchema for Condition {
    fn schema_name() -> Cow<'static, str> {
        "Predicate".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let description = format!(
            "A condition on the cluster: `leader elected`, `logs equal`, `count(leaders) > 1` (also \
             candidates, followers, up, down, voters, learners, outsiders), `term > 5` (also commit, applied, \
             last; the max over live nodes), `n3.commit >= 10`, `n3.commit >= leader.commit - 5`, \
             `n3.role == leader` (also candidate, follower, voter, learner, outsider), `joint`, or \
             `completed(ID)` and `answered(ID)` (a refusal counts), optionally followed by `within 100ms`. \
             Combine them with `and`, `or`, `not` and \
             parentheses. The name of a marker is true once that event has occurred: {}.",
            marker_names().join(", ")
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
        json_schema!({"description": "The name of a checked property.", "enum": names})
    }
}

impl JsonSchema for MeasureName {
    fn schema_name() -> Cow<'static, str> {
        "Measure".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let one = |measure: &Measure| json!({"const": measure.name(), "description": measure.about()});
        let all: Vec<Value> = Measure::ALL.iter().map(one).collect();
        json_schema!({"description": "A quantity recorded during a run.", "oneOf": all})
    }
}

impl JsonSchema for Amount {
    fn schema_name() -> Cow<'static, str> {
        "Amount".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let time = generator.subschema_for::<Time>();
        json_schema!({
            "description": "A duration, or a whole number for a rate per second.",
            "anyOf": [time, {"type": "integer", "minimum": 0}],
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
                generator.subschema_for::<Kind>(),
                {"type": "string", "pattern": "^[A-Z][A-Za-z0-9]{0,31}$", "not": {"enum": MessageName::OF_THE_PAPER}},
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
        open(&json!({"anyOf": [generator.subschema_for::<u64>(), {"type": "boolean"}]}))
    }
}

impl JsonSchema for System {
    fn schema_name() -> Cow<'static, str> {
        "System".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let option = generator.subschema_for::<OptionValue>();
        let bug = json!({"type": "string", "description": "A bug to plant. Join several with `+`."});
        let single = json!({
            "type": "object",
            "description": "Overrides for this node.",
            "properties": {"bug": bug},
            "additionalProperties": option,
        });
        let settings = json!({
            "type": "object",
            "properties": {"bug": bug},
            "patternProperties": {NODE: single},
            "additionalProperties": option,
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
                    "additionalProperties": settings,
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
    use crate::syntax::lexer::node_of_name;

    #[test]
    fn the_pattern_of_nodes_is_what_the_reader_takes() {
        let pattern = regex_lite::Regex::new(NODE).unwrap();
        let words =
            (0..200).map(|n| format!("n{n}")).chain(["n01", "N1", "n", "nn1", "n1 "].map(str::to_owned));
        for word in words {
            assert_eq!(pattern.is_match(&word), node_of_name(&word).is_some(), "{word}");
        }
    }
}
