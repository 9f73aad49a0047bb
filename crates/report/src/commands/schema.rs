//! Writes the reference of scenario files from their JSON Schema, as Markdown.
//!
//! Each definition has a chapter under its title, with a description, a table of its fields and examples. A
//! chapter is followed by those that it refers to. Everything comes from the schema, so the reference agrees
//! with what an editor checks.

use crate::text::markdown_table::{self, Align};
use serde_json::{Map, Value};

/// The text before the chapters.
const INTRODUCTION: &str = include_str!("../scenarios.md");

/// Renders the Markdown reference for a schema whose definitions are under `$defs`.
#[must_use]
pub fn reference(schema: &Value) -> String {
    let mut referenced = Vec::new();
    let root = resolve(schema, &schema["$defs"], &mut referenced);
    let mut text = format!("{INTRODUCTION}\n## Scenario\n{}", chapter(&root));
    let mut written = Vec::new();
    referenced.reverse();
    while let Some(name) = referenced.pop() {
        let Some(definition) = schema["$defs"].get(name).filter(|_| !written.contains(&name)) else {
            continue;
        };
        written.push(name);
        let mut children = Vec::new();
        let body = chapter(&resolve(definition, &schema["$defs"], &mut children));
        text += &format!("\n## {}\n{body}", title(name, definition));
        referenced.extend(children.into_iter().rev());
    }
    text
}

/// Copies a schema, with references that name titles instead of keys, and adds the keys to `referenced`. A
/// definition that only allows `between` and `one_of` for another type is inlined, because it needs no chapter.
fn resolve<'a>(value: &'a Value, definitions: &'a Value, referenced: &mut Vec<&'a str>) -> Value {
    if let Some(values) = value.as_array() {
        return values.iter().map(|value| resolve(value, definitions, referenced)).collect();
    }
    let Some(object) = value.as_object() else { return value.clone() };
    let mut copy = Map::new();
    for (key, value) in object.iter().filter(|(key, _)| *key != "$defs") {
        match value.as_str().and_then(definition_name).filter(|_| key == "$ref") {
            Some(name) if fixed_value_schema(&definitions[name]).is_some() => {
                copy.insert("anyOf".to_owned(), resolve(&definitions[name]["anyOf"], definitions, referenced))
            }
            Some(name) => {
                referenced.push(name);
                copy.insert(key.clone(), format!("#/$defs/{}", title(name, &definitions[name])).into())
            }
            None => copy.insert(key.clone(), resolve(value, definitions, referenced)),
        };
    }
    Value::Object(copy)
}

fn title<'a>(name: &'a str, definition: &'a Value) -> &'a str {
    definition["title"].as_str().unwrap_or(name)
}

fn definition_name(reference: &str) -> Option<&str> {
    reference.strip_prefix("#/$defs/")
}

/// Renders the body of a chapter: description, fields or values, and examples.
fn chapter(schema: &Value) -> String {
    let mut text = match description(schema) {
        "" => String::new(),
        intro => format!("\n{intro}\n"),
    };
    let choices = choices(schema);
    if let Some(fields) = schema["properties"].as_object().filter(|fields| !fields.is_empty()) {
        text += &table(
            ["Field", "Type", "Description"],
            fields.iter().map(|(name, field)| field_row(schema, name, field)),
        );
        text += &exactly_one_note(choices);
    } else if fixed_value_schema(schema).is_none()
        && choices.iter().any(|choice| !description(choice).is_empty())
    {
        text += &table(
            ["Value", "Description"],
            choices.iter().map(|choice| [describe_type(choice), one_line_description(choice)]),
        );
    } else {
        text += &format!("\nType: {}.\n", describe_type(schema));
    }
    let examples: Vec<String> = elements(&schema["examples"]).iter().map(inline_code).collect();
    match examples.is_empty() {
        true => text,
        false => text + &format!("\nExamples: {}.\n", examples.join(", ")),
    }
}

/// The table row of a field.
fn field_row(schema: &Value, name: &str, field: &Value) -> [String; 3] {
    let required = if required_fields(schema).any(|required| required == name) { " (required)" } else { "" };
    let default = field
        .get("default")
        .map_or_else(String::new, |default| format!(" Default: {}.", inline_code(default)));
    [format!("`{name}`{required}"), describe_type(field), one_line_description(field) + &default]
}

/// Formats the note that exactly one of several fields is required. Empty if there is no such rule.
fn exactly_one_note(choices: &[Value]) -> String {
    let fields: Vec<String> =
        choices.iter().flat_map(required_fields).map(|name| format!("`{name}`")).collect();
    match fields.is_empty() {
        true => String::new(),
        false => format!("\nExactly one of {} is required.\n", join_with_or(&fields)),
    }
}

fn table<const N: usize>(headings: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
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
    if let Some(fixed) = fixed_value_schema(schema) {
        return format!("{} or [random](#random-values)", describe_type(fixed));
    }
    let alternatives: Vec<String> = match elements(&schema["enum"]) {
        [] => choices(schema).iter().map(describe_type).collect(),
        values => values.iter().map(inline_code).collect(),
    };
    match schema["type"].as_str() {
        _ if !alternatives.is_empty() => join_with_or(&alternatives),
        Some("array") => describe_array(schema),
        Some("object") => describe_object(schema),
        Some("integer" | "number") => describe_number(schema),
        Some("boolean") => "boolean".to_owned(),
        Some(_) | None => "string".to_owned(),
    }
}

fn describe_array(schema: &Value) -> String {
    let positions: Vec<String> = elements(&schema["prefixItems"]).iter().map(describe_type).collect();
    match positions.is_empty() {
        true => format!("list of {}", describe_type(&schema["items"])),
        false => format!("\\[{}\\]", positions.join(", ")),
    }
}

fn describe_object(schema: &Value) -> String {
    let field = |(name, field): (&String, &Value)| format!("\"{name}\": {}", describe_type(field));
    match schema["properties"].as_object() {
        Some(fields) => format!("{{{}}}", fields.iter().map(field).collect::<Vec<_>>().join(", ")),
        None => "object".to_owned(),
    }
}

fn describe_number(schema: &Value) -> String {
    let kind = if schema["type"] == "integer" { "integer" } else { "number" };
    match (schema.get("minimum"), schema.get("maximum")) {
        (Some(min), Some(max)) => format!("{kind} from {min} to {max}"),
        (Some(min), None) if min.as_u64() != Some(0) => format!("{kind} from {min}"),
        (_, Some(max)) => format!("{kind} up to {max}"),
        (_, None) => kind.to_owned(),
    }
}

/// If `schema` allows a fixed value or a random one (`between`, `one_of`), returns the schema of the
/// fixed value.
fn fixed_value_schema(schema: &Value) -> Option<&Value> {
    let [fixed, between, one_of] = choices(schema) else { return None };
    let has_property = |form: &Value, name| form["properties"].get(name).is_some();
    (has_property(between, "between") && has_property(one_of, "one_of")).then_some(fixed)
}

fn one_line_description(schema: &Value) -> String {
    description(schema).replace('\n', " ")
}

fn description(schema: &Value) -> &str {
    schema["description"].as_str().unwrap_or_default()
}

fn choices(schema: &Value) -> &[Value] {
    match elements(&schema["oneOf"]) {
        [] => elements(&schema["anyOf"]),
        choices => choices,
    }
}

fn required_fields(schema: &Value) -> impl Iterator<Item = &str> {
    elements(&schema["required"]).iter().filter_map(Value::as_str)
}

fn elements(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Joins items with commas and `or`.
fn join_with_or(items: &[String]) -> String {
    match items.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} or {last}", rest.join(", ")),
        Some((only, _)) => only.clone(),
        None => String::new(),
    }
}

/// Formats a JSON value as Markdown inline code.
fn inline_code(value: &Value) -> String {
    format!("`{value}`")
}
