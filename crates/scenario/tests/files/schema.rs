//! Tests that the checked-in JSON Schema is up to date, accepts every scenario and rejects invalid ones.
//!
//! The validator below supports only the keywords that the schema uses, and panics on any other, so
//! that no part of the schema goes unchecked.

use expect_test::expect_file;
use regex_lite::Regex;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use whitewater_scenario::scenario::{Scenario, schema};

/// Returns each schema violation in `value`, prefixed with its path.
fn validate(root_schema: &Value, schema: &Value, value: &Value, path: &str) -> Vec<String> {
    if let Some(accepts_any_value) = schema.as_bool() {
        return if accepts_any_value { Vec::new() } else { vec![format!("{path}: nothing is allowed here")] };
    }
    let schema_keywords = schema.as_object().expect("a schema is an object");
    let mut errors = Vec::new();
    for (keyword, keyword_value) in schema_keywords {
        errors.extend(validate_keyword(root_schema, schema_keywords, keyword, keyword_value, value, path));
    }
    errors
}

fn validate_keyword(
    root_schema: &Value,
    schema_keywords: &Map<String, Value>,
    keyword: &str,
    keyword_value: &Value,
    value: &Value,
    path: &str,
) -> Vec<String> {
    let is_valid = |schema: &Value| validate(root_schema, schema, value, path).is_empty();
    let size_limit = || keyword_value.as_u64().expect("a count is a whole number") as usize;
    let passed = match keyword {
        "$ref" => {
            let json_pointer = expect_str(keyword_value).strip_prefix("#").expect("references are local");
            return validate(
                root_schema,
                root_schema.pointer(json_pointer).expect("a reference leads somewhere"),
                value,
                path,
            );
        }
        "properties" | "patternProperties" | "additionalProperties" | "items" | "prefixItems" => {
            return validate_children(root_schema, schema_keywords, keyword, keyword_value, value, path);
        }
        "anyOf" => expect_array(keyword_value).iter().any(is_valid),
        "oneOf" => expect_array(keyword_value).iter().filter(|subschema| is_valid(subschema)).count() == 1,
        "not" => !is_valid(keyword_value),
        "if" => is_valid(keyword_value) || is_valid(&schema_keywords["else"]),
        "enum" => expect_array(keyword_value).contains(value),
        "const" => keyword_value == value,
        "type" => has_type(value, expect_str(keyword_value)),
        "pattern" => value.as_str().is_none_or(|text| regex_matches(expect_str(keyword_value), text)),
        "required" => value.as_object().is_none_or(|object| {
            expect_array(keyword_value).iter().all(|name| object.contains_key(expect_str(name)))
        }),
        "minimum" => value.as_f64().is_none_or(|actual| actual >= expect_number(keyword_value)),
        "maximum" => value.as_f64().is_none_or(|actual| actual <= expect_number(keyword_value)),
        "minItems" => value.as_array().is_none_or(|list| list.len() >= size_limit()),
        "maxItems" => value.as_array().is_none_or(|list| list.len() <= size_limit()),
        "minProperties" => value.as_object().is_none_or(|object| object.len() >= size_limit()),
        "maxProperties" => value.as_object().is_none_or(|object| object.len() <= size_limit()),
        "minLength" => value.as_str().is_none_or(|text| text.chars().count() >= size_limit()),
        "maxLength" => value.as_str().is_none_or(|text| text.chars().count() <= size_limit()),
        "uniqueItems" => value
            .as_array()
            .is_none_or(|list| (1..list.len()).all(|index| !list[..index].contains(&list[index]))),
        "else"
        | "$schema"
        | "$comment"
        | "$defs"
        | "title"
        | "description"
        | "examples"
        | "default"
        | "format"
        | "allowComments"
        | "allowTrailingCommas" => true,
        unknown_keyword => panic!("the judge does not know `{unknown_keyword}`"),
    };
    if passed { Vec::new() } else { vec![format!("{path}: {keyword} {keyword_value}")] }
}

/// Validates the keywords that apply to object fields and array elements.
fn validate_children(
    root_schema: &Value,
    schema_keywords: &Map<String, Value>,
    keyword: &str,
    keyword_value: &Value,
    value: &Value,
    path: &str,
) -> Vec<String> {
    let tuple_length = schema_keywords.get("prefixItems").and_then(Value::as_array).map_or(0, Vec::len);
    let is_field_in_schema = |name: &String| {
        let entries_of_keyword =
            |keyword| schema_keywords.get(keyword).and_then(Value::as_object).into_iter().flatten();
        entries_of_keyword("properties").any(|(field, _)| field == name)
            || entries_of_keyword("patternProperties").any(|(pattern, _)| regex_matches(pattern, name))
    };
    let fields = value.as_object().into_iter().flatten();
    let elements = value.as_array().into_iter().flatten().enumerate();
    let validate_field = |schema: &Value, (name, child): (&String, &Value)| {
        validate(root_schema, schema, child, &format!("{path}.{name}"))
    };
    let validate_element = |schema: &Value, (index, child): (usize, &Value)| {
        validate(root_schema, schema, child, &format!("{path}[{index}]"))
    };
    match keyword {
        "properties" => fields
            .filter(|(name, _)| keyword_value.get(name).is_some())
            .flat_map(|field| validate_field(&keyword_value[field.0], field))
            .collect(),
        "patternProperties" => {
            let patterns = keyword_value.as_object().expect("patterns are fields");
            let mut errors = Vec::new();
            for (pattern, schema) in patterns {
                let fields = fields.clone().filter(|(name, _)| regex_matches(pattern, name));
                errors.extend(fields.flat_map(|field| validate_field(schema, field)));
            }
            errors
        }
        "additionalProperties" => fields
            .filter(|(name, _)| !is_field_in_schema(name))
            .flat_map(|field| validate_field(keyword_value, field))
            .collect(),
        "prefixItems" => elements
            .take(tuple_length)
            .flat_map(|(index, child)| validate_element(&keyword_value[index], (index, child)))
            .collect(),
        _ => {
            elements.skip(tuple_length).flat_map(|element| validate_element(keyword_value, element)).collect()
        }
    }
}

fn regex_matches(pattern: &str, text: &str) -> bool {
    static COMPILED: Mutex<BTreeMap<String, Regex>> = Mutex::new(BTreeMap::new());
    let mut compiled = COMPILED.lock().expect("every pattern is valid");
    compiled
        .entry(pattern.to_owned())
        .or_insert_with(|| Regex::new(pattern).expect("a pattern"))
        .is_match(text)
}

fn expect_array(keyword_value: &Value) -> &[Value] {
    keyword_value.as_array().expect("this keyword has a list")
}

fn expect_str(keyword_value: &Value) -> &str {
    keyword_value.as_str().expect("this keyword has a single word")
}

fn expect_number(keyword_value: &Value) -> f64 {
    keyword_value.as_f64().expect("a bound is a number")
}

fn has_type(value: &Value, type_name: &str) -> bool {
    match type_name {
        "object" => value.is_object(),
        "array" => value.is_array(),
        "string" => value.is_string(),
        "integer" => value.is_u64() || value.is_i64(),
        "number" => value.is_number(),
        "boolean" => value.is_boolean(),
        unknown_type => panic!("the judge does not know the type `{unknown_type}`"),
    }
}

fn parsed_schema() -> Value {
    serde_json::from_str(&schema()).expect("the schema is JSON")
}

fn scenarios_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios")
}

#[test]
fn checked_in_schema_matches_generated_schema() {
    expect_file![scenarios_dir().join("scenario.schema.json")].assert_eq(&schema());
}

/// All scenario files in a directory tree.
fn scenario_files(folder: &Path) -> Vec<PathBuf> {
    let dir_entries = folder.read_dir().expect("the folder of scenarios is there");
    let paths = dir_entries.map(|dir_entry| dir_entry.expect("its entries can be read").path());
    let file_paths = paths.flat_map(|path| if path.is_dir() { scenario_files(&path) } else { vec![path] });
    file_paths
        .filter(|path| path.extension().is_some_and(|extension| extension == "json"))
        .filter(|path| !path.to_string_lossy().ends_with(".schema.json"))
        .collect()
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test reads the committed files; the world does not")]
fn checked_in_scenarios_reference_and_satisfy_the_schema() {
    let (schema, folder) = (parsed_schema(), scenarios_dir());
    let files = scenario_files(&folder);
    assert!(files.len() >= 6, "{files:?}");
    for path in files {
        let mut text = std::fs::read_to_string(&path).unwrap();
        json_strip_comments::strip(&mut text).unwrap();
        let value: Value = serde_json::from_str(&text).unwrap();
        assert_eq!(validate(&schema, &schema, &value, ""), Vec::<String>::new(), "{}", path.display());
        let schema_ref =
            value["$schema"].as_str().unwrap_or_else(|| panic!("{} names no $schema", path.display()));
        let schema_path = path.parent().unwrap().join(schema_ref).canonicalize().unwrap();
        assert_eq!(
            schema_path,
            folder.join("scenario.schema.json").canonicalize().unwrap(),
            "{}",
            path.display()
        );
    }
}

/// A valid scenario that uses parts of the file format that the checked-in scenarios might not.
fn feature_rich_scenario() -> Value {
    json!({
        "version": 1, "name": "rich", "about": "b", "nodes": {"between": [3, 7]}, "seed": 1, "seeds": "fixed",
        "run_for": {"one_of": ["5s", "10s"]},
        "system": {"whitewater": {"n1": {"bug": "x", "a": 1}, "entries": {"one_of": [1, 2]},
            "on": true, "n2": {"on": {"one_of": [false, 1]}}}},
        "election_timeout": ["150ms", {"between": ["200ms", "300ms"]}], "heartbeat": "50ms",
        "network": {"latency": {"exponential": {"mean": "1ms"}}, "loss": 0.5, "links": [{"from": "n1", "loss": 1}]},
        "disk": {"sync": {"lognormal": {"median": "1ms", "p99": {"one_of": ["2ms", "9ms"]}}}},
        "start": [{"node": ["n1", "n2"], "term": 3, "log": [1, 1, 3]}],
        "timeline": [
            {"at": "1s", "do": "release", "note": "a"}, {"when": "leader elected", "after": "1s", "note": "b"},
            {"at": "1s", "do": {"drop": {"kind": "append_entries", "from": "n1", "nth": 1}}, "for": "1s"},
            {"at": "1s", "do": {"request": {"node": "n1", "count": 2}}},
            {"at": "1s", "do": {"timeout": {"node": "n1"}}}, {"at": "1s", "do": {"hold": {"kind": "PreVote"}}},
            {"at": "1s", "do": {"crash": {"node": "all", "after_effects": {"between": [0, 3]}}}},
            {"at": "1s", "do": {"partition": {"groups": [["n1", "n2"], "n3"]}}}, {"at": "2s", "do": "ring"},
            {"at": "2s", "do": {"clog": {"node": "n1", "one_way": "in"}}, "standing": true},
            {"at": "2s", "do": {"flap": {"node": "all", "every": "1s"}}, "for": "2s"},
            {"at": "2s", "do": {"drift": {"node": "n1", "rate": {"between": [0.5, 2]}}}},
            {"at": "2s", "do": {"wipe": {"node": "n1"}}},
        ],
        "clients": [{"count": 1, "every": "1s"}, {"count": 2, "think": {"uniform": ["1ms", "2ms"]}, "keys": 7,
            "reads": 0, "skew": {"one_of": [0, 0.5]}, "timeout": "1s"}],
        "clock": {"drift": 0.1, "offset": "1h30m"}, "beyond_raft": true, "measure": ["throughput"],
        "found": {"property": "log_matching", "step": 1, "time": "1s", "digest": "0xC0ffee", "version": "0.1.0-a.1",
            "system": "noraft", "facts": ["a"], "ladder": "AAAAAA=="},
        "chaos": [{"every": "1s", "swarm": true, "pick": [{"do": {"pause": {"node": "random"}}, "for": "1s"}]}],
        "expect": [{"violates": "election_safety"}, {"never": "term > 5"}, {"committed_at_least": 0},
            {"measured": {"what": "throughput", "percent": 0, "at_least": 5}}],
    })
}

#[test]
fn feature_rich_scenario_passes_both_schema_and_parser() {
    let schema = parsed_schema();
    assert_eq!(validate(&schema, &schema, &feature_rich_scenario(), ""), Vec::<String>::new());
    Scenario::parse("rich.json", &feature_rich_scenario().to_string())
        .unwrap_or_else(|errors| panic!("{}", errors[0]));
}

/// Invalid values for the cluster and its environment, each with the JSON pointer to overwrite.
fn invalid_environment_values() -> Vec<(&'static str, Value)> {
    vec![
        ("/version", json!(2)),
        ("/name", json!("Not A Name")),
        ("/about", json!(" ")),
        ("/nodes", json!(64)),
        ("/nodes", json!({"between": [0, 3]})),
        ("/nodes", json!({"betwen": [1, 3]})),
        ("/seed", json!(-1)),
        ("/seeds", json!("sometimes")),
        ("/run_for", json!(5)),
        ("/run_for", json!("5")),
        ("/run_for", json!("-5s")),
        ("/run_for", json!({"between": ["1s"]})),
        ("/run_for", json!({"one_of": []})),
        ("/system", json!({})),
        ("/system", json!({"a": {}, "b": {}})),
        ("/system/whitewater", json!({"n1": 5})),
        ("/system/whitewater", json!({"n63": {"a": "b"}})),
        ("/system/whitewater/on", json!("true")),
        ("/system/whitewater/on", json!(-1)),
        ("/system/whitewater/on", json!({"one_of": [{"one_of": [true]}]})),
        ("/nodes", json!(true)),
        ("/clock/offset", json!("1h30")),
        ("/election_timeout", json!(["1s"])),
        ("/election_timeout", json!(["1s", "2s", "3s"])),
        ("/network/loss", json!(7)),
        ("/network/latency", json!({"unifrom": ["1ms", "2ms"]})),
        ("/network/links/0", json!({"form": "n1"})),
        ("/start/0/node", json!("n64")),
        ("/start/0/node", json!("leader")),
        ("/start/0", json!({"node": "n1"})),
        ("/start/0/log", json!(["a"])),
        ("/clients/0", json!({"count": 1})),
        ("/clients/0", json!({"count": 1, "every": "1s", "think": "1s"})),
        ("/clients/1/keys", json!(0)),
        ("/clients/1/keys", json!({"one_of": [65537]})),
        ("/clients/1/reads", json!(1.5)),
        ("/clock/drift", json!(0.95)),
        ("/clock/drift", json!({"between": [0, 1]})),
        ("/clock", json!({"skew": 1})),
        ("/network", json!({"asymmetry": 1})),
    ]
}

/// Invalid actions, expectations and recorded failures, each with the JSON pointer to overwrite.
fn invalid_action_values() -> Vec<(&'static str, Value)> {
    vec![
        ("/timeline/0", json!({"at": "1s"})),
        ("/timeline/0", json!({"do": "heal"})),
        ("/timeline/0", json!({"at": "1s", "when": "leader elected", "do": "heal"})),
        ("/timeline/0/do", json!("crash")),
        ("/timeline/0/do", json!({"heal": {}})),
        ("/timeline/2/do/drop/kind", json!("appendEntries")),
        ("/timeline/6/do/crash/node", json!("leeder")),
        ("/timeline/6/do/crash/node", json!(["n1", "n1"])),
        ("/chaos/0/pick/0", json!({"weight": 1})),
        ("/expect/0/violates", json!("nothing")),
        ("/expect/0", json!({"finaly": "logs equal"})),
        ("/expect/1/never", json!("")),
        ("/timeline/9/do/clog", json!({"node": "n1", "one_way": "both"})),
        ("/timeline/9/standing", json!("yes")),
        ("/timeline/10/do/flap", json!({"node": "n1"})),
        ("/timeline/11/do/drift/rate", json!(0.05)),
        ("/timeline/11/do/drift/rate", json!({"between": [1, 11]})),
        ("/beyond_raft", json!("yes")),
        ("/measure", json!(["throughput", "throughput"])),
        ("/measure", json!(["speed"])),
        ("/found", json!({"property": "log_matching", "step": 1})),
        ("/found/property", json!("log matcing")),
        ("/found/step", json!(0)),
        ("/found/step", json!(4_294_967_296_u64)),
        ("/found/time", json!(5)),
        ("/found/digest", json!("c0ffee")),
        ("/found/digest", json!("0x00000000000000000")),
        ("/found/version", json!("1.0")),
        ("/found/system", json!(" ")),
        ("/found/facts", json!([1])),
        ("/found/ladder", json!("A-")),
        ("/expect/3/measured", json!({"what": "throughput"})),
        ("/expect/3/measured", json!({"what": "throughput", "at_most": 1, "at_least": 1})),
        ("/expect/3/measured/percent", json!(101)),
        ("/expect/3/measured/at_least", json!(-1)),
    ]
}

#[test]
fn invalid_values_fail_both_schema_and_parser() {
    let schema = parsed_schema();
    for (json_pointer, invalid_value) in
        invalid_environment_values().into_iter().chain(invalid_action_values())
    {
        let mut value = feature_rich_scenario();
        *value.pointer_mut(json_pointer).unwrap_or_else(|| panic!("there is no {json_pointer}")) =
            invalid_value.clone();
        assert_ne!(
            validate(&schema, &schema, &value, ""),
            Vec::<String>::new(),
            "{json_pointer} may be {invalid_value}"
        );
        assert!(
            Scenario::parse("wrong.json", &value.to_string()).is_err(),
            "{json_pointer} is read as {invalid_value}"
        );
    }
    let mut value = feature_rich_scenario();
    value["nodse"] = json!(3);
    assert_eq!(validate(&schema, &schema, &value, ""), [".nodse: nothing is allowed here"]);
}

/// The JSON pointer of every object within a value.
fn object_paths(value: &Value, path: &str) -> Vec<String> {
    let nested_paths: Vec<String> = match value {
        Value::Object(fields) => {
            fields.iter().flat_map(|(name, child)| object_paths(child, &format!("{path}/{name}"))).collect()
        }
        Value::Array(list) => list
            .iter()
            .enumerate()
            .flat_map(|(index, child)| object_paths(child, &format!("{path}/{index}")))
            .collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
    };
    value.is_object().then(|| path.to_owned()).into_iter().chain(nested_paths).collect()
}

/// The name and subschema of every field that a schema declares, at any depth.
fn declared_fields(schema: &Value) -> Vec<(&str, &Value)> {
    let top_level_fields = schema.get("properties").and_then(Value::as_object).into_iter().flatten();
    let top_level_fields = top_level_fields.map(|(name, field_schema)| (name.as_str(), field_schema));
    let children: Vec<&Value> = match schema {
        Value::Object(schema_keywords) => schema_keywords.values().collect(),
        Value::Array(list) => list.iter().collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
    };
    top_level_fields.chain(children.into_iter().flat_map(declared_fields)).collect()
}

#[test]
fn schema_and_parser_reject_null_fields() {
    let schema = parsed_schema();
    let fields = declared_fields(&schema);
    let allows_null = |field_schema: &Value| validate(&schema, field_schema, &Value::Null, "").is_empty();
    let nullable_fields: Vec<&str> =
        fields.iter().filter(|(_, field_schema)| allows_null(field_schema)).map(|(name, _)| *name).collect();
    assert_eq!(nullable_fields, [""; 0], "by the schema");
    let field_names: BTreeSet<&str> = fields.iter().map(|(name, _)| *name).collect();
    let object_pointers = object_paths(&feature_rich_scenario(), "");
    let fields_to_set_null = object_pointers
        .iter()
        .flat_map(|json_pointer| field_names.iter().map(move |name| (json_pointer, *name)));
    let accepted_nulls: Vec<(&String, &str)> = fields_to_set_null
        .step_by(if std::env::var_os("LARGE_SAMPLES").is_some() { 1 } else { 11 })
        .filter(|(json_pointer, name)| {
            let mut value = feature_rich_scenario();
            value.pointer_mut(json_pointer).expect("it is there")[name] = Value::Null;
            Scenario::parse("null.json", &value.to_string()).is_ok()
        })
        .collect();
    assert_eq!(accepted_nulls, [], "by the reader");
}

#[test]
fn schema_definitions_have_stable_keys_and_titles() {
    let schema = parsed_schema();
    for (key, title) in [("Act", "Action"), ("Wish", "Operation"), ("OpenTime", "Duration")] {
        assert_eq!(schema["$defs"][key]["title"], title);
    }
}

pub(crate) fn schema_errors_of(text: &str) -> Vec<String> {
    let [schema, file]: [Value; 2] =
        [&schema(), text].map(|text| serde_json::from_str(text).expect("it is JSON"));
    validate(&schema, &schema, &file, "")
}
