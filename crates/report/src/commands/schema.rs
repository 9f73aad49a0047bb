//! Generates the Markdown reference manual for scenario files from the scenario JSON Schema.
//!
//! Each main definition becomes a chapter with a description, a table of fields and examples. The others are
//! items of two closing lists. All content comes from the schema, so the manual agrees with what an editor validates.

use crate::text::markdown_table::{self, Align};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use whitewater_scenario::join_with_or;

/// The introduction of the scenario reference manual, which precedes the generated chapters.
const INTRODUCTION: &str = include_str!("../scenarios.md");

/// The titles of the definitions that get a chapter, in the order in which a scenario's author needs them.
const CHAPTERS: [&str; 10] = [
    "Clients",
    "Network",
    "Disk",
    "Timeline entry",
    "Chaos",
    "Action",
    "Predicate",
    "Expectation",
    "Measure",
    "Capacity",
];

/// The titles of the types whose values can nearly always be random. The introduction says so once, and the
/// reference marks the exceptions as fixed.
const USUALLY_RANDOM_TYPES: [&str; 5] = ["Byte rate", "Clock rate", "Duration", "Probability", "Size"];

/// Renders the Markdown reference for a schema whose definitions are under `$defs`.
#[must_use]
pub fn reference(schema: &Value) -> String {
    let all_definitions = &schema["$defs"];
    let mut definitions = BTreeMap::new();
    for (name, definition) in all_definitions.as_object().into_iter().flatten() {
        if fixed_value_schema(definition).is_none() {
            definitions
                .insert(definition_title(name, definition), resolve_references(definition, all_definitions));
        }
    }
    let root = resolve_references(schema, all_definitions);
    let mut text = format!("{INTRODUCTION}\n## Scenario\n{}", render_chapter(&root));
    for (title, definition) in CHAPTERS.iter().filter_map(|title| definitions.remove_entry(title)) {
        text += &format!("\n## {title}\n{}", render_chapter(&definition));
    }
    let (arguments, types): (Vec<_>, Vec<_>) = definitions
        .iter()
        .partition(|(_, definition)| description(definition).starts_with("The arguments of"));
    for (heading, items) in [("Arguments of actions", arguments), ("Other types", types)] {
        text += &format!("\n## {heading}\n\n");
        text.extend(items.into_iter().map(|(title, definition)| render_item(title, definition)));
    }
    text
}

/// Copies a schema, and rewrites each `$ref` to use the title of the target definition. A definition that
/// only adds the random forms (`between`, `one_of`) to another type is inlined instead.
fn resolve_references(value: &Value, definitions: &Value) -> Value {
    if let Some(values) = value.as_array() {
        return values.iter().map(|value| resolve_references(value, definitions)).collect();
    }
    let Some(object) = value.as_object() else { return value.clone() };
    let mut resolved = Map::new();
    for (key, value) in object.iter().filter(|(key, _)| *key != "$defs") {
        match value.as_str().and_then(definition_name).filter(|_| key == "$ref") {
            Some(name) if fixed_value_schema(&definitions[name]).is_some() => resolved
                .insert("anyOf".to_owned(), resolve_references(&definitions[name]["anyOf"], definitions)),
            Some(name) => resolved.insert(
                key.clone(),
                format!("#/$defs/{}", definition_title(name, &definitions[name])).into(),
            ),
            None => resolved.insert(key.clone(), resolve_references(value, definitions)),
        };
    }
    Value::Object(resolved)
}

fn definition_title<'a>(name: &'a str, definition: &'a Value) -> &'a str {
    definition["title"].as_str().unwrap_or(name)
}

fn definition_name(reference: &str) -> Option<&str> {
    reference.strip_prefix("#/$defs/")
}

/// Renders the body of a chapter: description, fields or values, and examples.
fn render_chapter(schema: &Value) -> String {
    let mut text = format!("\n{}\n", summary(schema));
    if field_rows(schema).next().is_some() {
        text += &markdown_table_of(["Field", "Type", "Description"], field_rows(schema));
    } else if value_rows(schema).next().is_some() {
        text += &markdown_table_of(["Value", "Description"], value_rows(schema));
    }
    text
}

/// Renders a definition as a list item, with its fields or values below it.
fn render_item(title: &str, schema: &Value) -> String {
    // For the arguments of one action, this sentence would only repeat the title and the heading of the list.
    let repeated_title = format!("The arguments of `{}`.", title.to_lowercase().replace(' ', "_"));
    let about = format!(" {}", summary(schema)).replace(&format!(" {repeated_title}"), "");
    let mut text = format!("- <a id=\"{}\"></a>**{title}.**{about}\n", anchor(title));
    let fields = field_rows(schema).map(|[name, kind, about]| [format!("{name}, {kind}"), about]);
    for [label, about] in fields.chain(value_rows(schema)) {
        text += &format!("  - {label}{}{about}\n", if about.is_empty() { "" } else { ": " });
    }
    text
}

/// Says everything about a definition except its fields and values.
fn summary(schema: &Value) -> String {
    let mut text = one_line_description(schema);
    if field_rows(schema).next().is_some() {
        text += &one_required_field_note(schema_alternatives(schema));
    } else if value_rows(schema).next().is_none() {
        text += &format!(" Type: {}.", describe_type(schema));
    }
    let examples: Vec<String> = array_elements(&schema["examples"]).iter().map(inline_code).collect();
    if examples.is_empty() { text } else { format!("{text} Examples: {}.", examples.join(", ")) }
}

fn field_rows(schema: &Value) -> impl Iterator<Item = [String; 3]> {
    schema["properties"].as_object().into_iter().flatten().map(|(name, field)| field_row(schema, name, field))
}

/// Returns the type and description of each alternative, unless none has a description.
fn value_rows(schema: &Value) -> impl Iterator<Item = [String; 2]> {
    let values = schema_alternatives(schema);
    let is_described = values.iter().any(|value| !description(value).is_empty());
    values
        .iter()
        .filter(move |_| is_described)
        .map(|value| [describe_type(value), one_line_description(value)])
}

fn anchor(title: &str) -> String {
    title.to_lowercase().replace(' ', "-")
}

/// Returns the table cells for one field of an object schema: name, type and description.
fn field_row(schema: &Value, name: &str, field: &Value) -> [String; 3] {
    let required_suffix =
        if required_fields(schema).any(|required_name| required_name == name) { " (required)" } else { "" };
    let default_suffix = field
        .get("default")
        .map_or_else(String::new, |default_value| format!(" Default: {}.", inline_code(default_value)));
    [
        format!("`{name}`{required_suffix}"),
        describe_type(field),
        one_line_description(field) + &default_suffix,
    ]
}

/// Formats the note that exactly one of several fields is required. Empty if there is no such rule.
fn one_required_field_note(alternatives: &[Value]) -> String {
    let quoted = |name: &str| format!("`{name}`");
    let fields: Vec<String> = alternatives.iter().flat_map(required_fields).map(quoted).collect();
    // One alternative can itself be a choice of fields, which may be combined.
    let combinable: Vec<String> =
        alternatives.iter().flat_map(schema_alternatives).flat_map(required_fields).map(quoted).collect();
    if !combinable.is_empty() {
        return format!(
            " Give either {}, or at least one of {}.",
            join_with_or(&fields),
            combinable.join(" and ")
        );
    }
    match fields.is_empty() {
        true => String::new(),
        false => format!(" Exactly one of {} is required.", join_with_or(&fields)),
    }
}

fn markdown_table_of<const N: usize>(headings: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let header = markdown_table::header(headings.map(|heading| (heading, Align::Left)));
    format!("\n{header}{}", rows.map(markdown_table::row).collect::<String>())
}

/// Describes the values that a schema allows.
fn describe_type(schema: &Value) -> String {
    if let Some(title) = referenced_title(schema) {
        let prefix = if USUALLY_RANDOM_TYPES.contains(&title) { "fixed " } else { "" };
        return format!("{prefix}{}", link(title));
    }
    if let Some(constant) = schema.get("const") {
        return inline_code(constant);
    }
    if let Some(non_random_schema) = fixed_value_schema(schema) {
        return match referenced_title(non_random_schema) {
            Some(title) if USUALLY_RANDOM_TYPES.contains(&title) => link(title),
            _ => format!("{} or [random](#random-values)", describe_type(non_random_schema)),
        };
    }
    let allowed_values: Vec<String> = match array_elements(&schema["enum"]) {
        [] => schema_alternatives(schema).iter().map(describe_type).collect(),
        values => values.iter().map(inline_code).collect(),
    };
    match schema["type"].as_str() {
        _ if !allowed_values.is_empty() => join_with_or(&allowed_values),
        Some("array") => describe_array(schema),
        Some("object") => describe_object(schema),
        Some("integer" | "number") => describe_number(schema),
        Some("boolean") => "boolean".to_owned(),
        Some(_) | None => "string".to_owned(),
    }
}

fn referenced_title(schema: &Value) -> Option<&str> {
    schema["$ref"].as_str().and_then(definition_name)
}

fn link(title: &str) -> String {
    format!("[{title}](#{})", anchor(title))
}

fn describe_array(schema: &Value) -> String {
    let element_types: Vec<String> =
        array_elements(&schema["prefixItems"]).iter().map(describe_type).collect();
    match element_types.is_empty() {
        true => format!("list of {}", describe_type(&schema["items"])),
        false => format!("\\[{}\\]", element_types.join(", ")),
    }
}

fn describe_object(schema: &Value) -> String {
    let describe_field = |(name, field): (&String, &Value)| format!("\"{name}\": {}", describe_type(field));
    match schema["properties"].as_object() {
        Some(fields) => format!("{{{}}}", fields.iter().map(describe_field).collect::<Vec<_>>().join(", ")),
        None => "object".to_owned(),
    }
}

fn describe_number(schema: &Value) -> String {
    let type_name = if schema["type"] == "integer" { "integer" } else { "number" };
    match (schema.get("minimum"), schema.get("maximum")) {
        (Some(min), Some(max)) => format!("{type_name} from {min} to {max}"),
        (Some(min), None) if min.as_u64() != Some(0) => format!("{type_name} from {min}"),
        (_, Some(max)) => format!("{type_name} up to {max}"),
        (_, None) => type_name.to_owned(),
    }
}

/// If `schema` allows a fixed value or a random one (`between`, `one_of`), returns the schema of the
/// fixed value.
fn fixed_value_schema(schema: &Value) -> Option<&Value> {
    let [non_random_schema, between_schema, one_of_schema] = schema_alternatives(schema) else { return None };
    let has_property = |schema: &Value, name| schema["properties"].get(name).is_some();
    (has_property(between_schema, "between") && has_property(one_of_schema, "one_of"))
        .then_some(non_random_schema)
}

fn one_line_description(schema: &Value) -> String {
    description(schema).replace('\n', " ")
}

fn description(schema: &Value) -> &str {
    schema["description"].as_str().unwrap_or_default()
}

fn schema_alternatives(schema: &Value) -> &[Value] {
    let alternatives = match array_elements(&schema["oneOf"]) {
        [] => array_elements(&schema["anyOf"]),
        alternatives => alternatives,
    };
    // A last one with a comment is another spelling of the others. The introduction lists those.
    match alternatives {
        [others @ .., last] if last.get("$comment").is_some() => others,
        all => all,
    }
}

fn required_fields(schema: &Value) -> impl Iterator<Item = &str> {
    array_elements(&schema["required"]).iter().filter_map(Value::as_str)
}

fn array_elements(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Formats a JSON value as Markdown inline code.
fn inline_code(value: &Value) -> String {
    format!("`{value}`")
}
