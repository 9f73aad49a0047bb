//! Generates the Markdown reference manual for scenario files from the scenario JSON Schema.
//!
//! Each schema definition becomes a chapter with a description, a table of fields and examples.
//! Chapters appear in depth-first order of their references. All content comes from the schema, so
//! the manual agrees with what an editor validates.

use crate::text::markdown_table::{self, Align};
use serde_json::{Map, Value};

/// The introduction of the scenario reference manual, which precedes the generated chapters.
const INTRODUCTION: &str = include_str!("../scenarios.md");

/// Renders the Markdown reference for a schema whose definitions are under `$defs`.
#[must_use]
pub fn reference(schema: &Value) -> String {
    let mut pending_definitions = Vec::new();
    let root = resolve_references(schema, &schema["$defs"], &mut pending_definitions);
    let mut text = format!("{INTRODUCTION}\n## Scenario\n{}", render_chapter(&root));
    let mut rendered_definitions = Vec::new();
    pending_definitions.reverse();
    while let Some(name) = pending_definitions.pop() {
        let Some(definition) = schema["$defs"].get(name).filter(|_| !rendered_definitions.contains(&name))
        else {
            continue;
        };
        rendered_definitions.push(name);
        let mut child_definitions = Vec::new();
        let body = render_chapter(&resolve_references(definition, &schema["$defs"], &mut child_definitions));
        text += &format!("\n## {}\n{body}", definition_title(name, definition));
        pending_definitions.extend(child_definitions.into_iter().rev());
    }
    text
}

/// Copies a schema, rewrites each `$ref` to use the title of the target definition, and appends the
/// target's name to `referenced_names`. A definition that only adds the random forms (`between`, `one_of`)
/// to another type is inlined instead, so that it gets no chapter.
fn resolve_references<'a>(
    value: &'a Value,
    definitions: &'a Value,
    referenced_names: &mut Vec<&'a str>,
) -> Value {
    if let Some(values) = value.as_array() {
        return values.iter().map(|value| resolve_references(value, definitions, referenced_names)).collect();
    }
    let Some(object) = value.as_object() else { return value.clone() };
    let mut resolved = Map::new();
    for (key, value) in object.iter().filter(|(key, _)| *key != "$defs") {
        match value.as_str().and_then(definition_name).filter(|_| key == "$ref") {
            Some(name) if fixed_value_schema(&definitions[name]).is_some() => resolved.insert(
                "anyOf".to_owned(),
                resolve_references(&definitions[name]["anyOf"], definitions, referenced_names),
            ),
            Some(name) => {
                referenced_names.push(name);
                resolved.insert(
                    key.clone(),
                    format!("#/$defs/{}", definition_title(name, &definitions[name])).into(),
                )
            }
            None => resolved.insert(key.clone(), resolve_references(value, definitions, referenced_names)),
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
    let mut text = match description(schema) {
        "" => String::new(),
        intro => format!("\n{intro}\n"),
    };
    let alternatives = schema_alternatives(schema);
    if let Some(fields) = schema["properties"].as_object().filter(|fields| !fields.is_empty()) {
        text += &markdown_table_of(
            ["Field", "Type", "Description"],
            fields.iter().map(|(name, field)| field_row(schema, name, field)),
        );
        text += &one_required_field_note(alternatives);
    } else if fixed_value_schema(schema).is_none()
        && alternatives.iter().any(|alternative| !description(alternative).is_empty())
    {
        text += &markdown_table_of(
            ["Value", "Description"],
            alternatives
                .iter()
                .map(|alternative| [describe_type(alternative), one_line_description(alternative)]),
        );
    } else {
        text += &format!("\nType: {}.\n", describe_type(schema));
    }
    let examples: Vec<String> = array_elements(&schema["examples"]).iter().map(inline_code).collect();
    match examples.is_empty() {
        true => text,
        false => text + &format!("\nExamples: {}.\n", examples.join(", ")),
    }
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
    let fields: Vec<String> =
        alternatives.iter().flat_map(required_fields).map(|name| format!("`{name}`")).collect();
    match fields.is_empty() {
        true => String::new(),
        false => format!("\nExactly one of {} is required.\n", join_with_or(&fields)),
    }
}

fn markdown_table_of<const N: usize>(headings: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let header = markdown_table::header(headings.map(|heading| (heading, Align::Left)));
    format!("\n{header}{}", rows.map(markdown_table::row).collect::<String>())
}

/// Describes the values that a schema allows.
fn describe_type(schema: &Value) -> String {
    if let Some(name) = schema["$ref"].as_str().and_then(definition_name) {
        return format!("[{name}](#{})", name.to_lowercase().replace(' ', "-"));
    }
    if let Some(constant) = schema.get("const") {
        return inline_code(constant);
    }
    if let Some(non_random_schema) = fixed_value_schema(schema) {
        return format!("{} or [random](#random-values)", describe_type(non_random_schema));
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
    match array_elements(&schema["oneOf"]) {
        [] => array_elements(&schema["anyOf"]),
        alternatives => alternatives,
    }
}

fn required_fields(schema: &Value) -> impl Iterator<Item = &str> {
    array_elements(&schema["required"]).iter().filter_map(Value::as_str)
}

fn array_elements(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Joins items with commas and `or`.
fn join_with_or(items: &[String]) -> String {
    match items.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} or {last}", rest.join(", ")),
        Some((only_item, _)) => only_item.clone(),
        None => String::new(),
    }
}

/// Formats a JSON value as Markdown inline code.
fn inline_code(value: &Value) -> String {
    format!("`{value}`")
}
