//! Error recovery: repairs malformed values, so that the rest of the file can still be validated.
//!
//! The deserializer stops at the first malformed value. That value is reported and blanked out, or
//! replaced by a placeholder if its field is required, and the text is deserialized again. A
//! misspelled field is renamed to the closest known field, so that the typo does not hide errors in
//! the field's value. Placeholders are chosen to avoid further errors: for example, the node count
//! and the run duration are the largest allowed.

use crate::advice::{Advice, Mistake};
use crate::file::ScenarioFile;
use crate::syntax::deserialize::deserialize;
use crate::syntax::patch::PatchedText;
use crate::syntax::path::PathStep;
use crate::syntax::problem::{MAX_PROBLEMS, Problem};
use crate::syntax::repairs::{Repairs, shift_range};
use crate::syntax::spans::{JsonContents, JsonField, JsonNode, LocatedValue, MAX_JSON_DEPTH};
use crate::syntax::suggest::closest_match;
use crate::syntax::value_error::{ValueError, ValueErrorKind};
use crate::validate::is_valid_at;
use std::ops::Range;

/// The maximum number of deserialization passes. Repairing one error can take several passes, because
/// the values that enclose the error may have to be removed too. Few files reach this limit.
const MAX_REPAIR_PASSES: usize = 4 * MAX_PROBLEMS;

/// The value that error recovery inserts for each missing required field, by field name. The values
/// are chosen to cause as few further errors as possible, and errors inside them are suppressed.
const FIELD_PLACEHOLDERS: [(&str, &str); 30] = [
    ("buckets", "\"\""),
    ("sync", "\"1s\""),
    ("version", "1"),
    ("name", "\"x\""),
    ("nodes", "63"),
    ("run_for", "\"604800s\""),
    ("node", "\"n1\""),
    ("term", "1000000"),
    ("count", "1"),
    ("every", "\"1s\""),
    ("pick", "[]"),
    ("do", "\"ring\""),
    ("groups", "[]"),
    ("with", "\"n1\""),
    ("voters", "\"n1\""),
    ("mean", "\"1s\""),
    ("median", "\"1s\""),
    ("p99", "\"1s\""),
    ("rate", "1"),
    ("what", "\"election_time\""),
    ("property", "\"election_safety\""),
    ("cause", "\"x\""),
    ("takes", "\"1s\""),
    ("by", "\"1s\""),
    ("scenario", "\"x\""),
    ("seed", "1"),
    ("steps", "1"),
    ("faults", "1"),
    ("step", "1"),
    ("digest", "\"0x0\""),
];

/// Deserializes a scenario file, reporting each malformed value and repairing the text so that
/// deserialization can continue.
pub(crate) struct Repairer<'t> {
    text: &'t mut PatchedText,
    repairs: Repairs,
    problems: Vec<Problem>,
}

impl<'t> Repairer<'t> {
    pub(crate) fn new(text: &'t mut PatchedText) -> Self {
        Self { text, repairs: Repairs::default(), problems: Vec::new() }
    }

    /// Returns the errors and the repairs. All byte ranges refer to the repaired text.
    pub(crate) fn into_parts(self) -> (Vec<Problem>, Repairs) {
        (self.problems, self.repairs)
    }

    /// Deserializes the file and the byte ranges of its JSON values, reporting and repairing every
    /// malformed value. Returns `None` if there are too many errors, or if the text is not a scenario.
    pub(crate) fn deserialize(&mut self) -> Option<(ScenarioFile, JsonNode)> {
        for duplicate_field in self.parse_span_tree()?.duplicate_fields().into_iter().take(MAX_PROBLEMS) {
            self.report_error(
                duplicate_field.key_range.clone(),
                format!("duplicate field `{}`", duplicate_field.name),
            );
            self.remove_element(duplicate_field.key_range.start..duplicate_field.value.range.end, None);
        }
        for _ in 0..MAX_REPAIR_PASSES {
            if self.problems.len() >= MAX_PROBLEMS {
                break;
            }
            let span_tree = self.parse_span_tree()?;
            let error = match deserialize::<ScenarioFile>(&span_tree, self.text.text()) {
                Ok(file) => {
                    let span_tree =
                        if self.reject_nulls(&span_tree) { self.parse_span_tree()? } else { span_tree };
                    return Some((file, span_tree));
                }
                Err(error) => error,
            };
            self.report_and_repair(&ErrorLocation::new(self.text.text(), &span_tree, &error), &error)?;
        }
        None
    }

    /// Reports and removes every field whose value is `null`, which serde would silently treat as
    /// omitted. Returns true if any such field was found.
    fn reject_nulls(&mut self, span_tree: &JsonNode) -> bool {
        let is_null = |field: &JsonField| &self.text.text()[field.value.range.clone()] == "null";
        let null_fields: Vec<_> = span_tree
            .all_fields()
            .into_iter()
            .filter(|(_, field)| is_null(field))
            .take(MAX_PROBLEMS)
            .collect();
        for (parent_offset, JsonField { key_range, value, .. }) in &null_fields {
            self.report_error(
                value.range.clone(),
                "`null` is not allowed; omit the field instead".to_owned(),
            );
            self.remove_element(key_range.start..value.range.end, Some(*parent_offset));
        }
        !null_fields.is_empty()
    }

    fn parse_span_tree(&mut self) -> Option<JsonNode> {
        JsonNode::parse(self.text.text())
            .map_err(|offset| {
                self.report_error(
                    offset..offset + 1,
                    format!("values are nested too deeply (max {MAX_JSON_DEPTH} levels)"),
                )
            })
            .ok()
    }

    fn report_error(&mut self, range: Range<usize>, message: String) {
        self.problems.push(Problem::new(range, message));
    }

    /// Reports a deserialization error and repairs the text. Returns `None` if the error concerns the
    /// whole file and so cannot be repaired.
    fn report_and_repair(&mut self, location: &ErrorLocation<'_>, error: &ValueError<'_>) -> Option<()> {
        let fields = location.enclosing_fields.iter().map(|(name, ..)| *name).collect();
        let mistake = Mistake {
            text: self.text.text(),
            fields,
            value: location.located_value.node,
            message: &error.message,
            is_valid_at,
        };
        let Advice { message: better_message, help, meant, rewritten } = mistake.advise();
        let meant = meant.filter(|_| location.is_in_key());
        let placeholder = self.placeholder_for(location.located_value.node, error);
        let spelling_fix = suggestion_for(error)
            .filter(|name| meant.as_deref() == Some(name))
            .and_then(|name| Some((location.misspelled_key_range(name)?, name)));
        if !self.is_cascading_error(location, error) {
            self.problems.push(Problem {
                help,
                ..Problem::new(
                    location.underline_range.clone(),
                    better_message.unwrap_or(error.message.clone()),
                )
            });
        }
        if let Some((_, range, parent_offset)) =
            location.enclosing_fields.iter().find(|(name, ..)| Some(*name) == rewritten)
        {
            self.remove_element(range.clone(), Some(*parent_offset));
            return Some(());
        }
        match (placeholder, spelling_fix) {
            (Some((offset, text)), _) => {
                let inserted_range = self.insert_text(offset, &text);
                self.repairs.record_placeholder(inserted_range);
            }
            (None, Some((key_range, name))) => self.rename_field(key_range, name),
            (None, None) => {
                self.remove_as(meant, location.located_value.range_with_key.clone()?, location.parent_offset)
            }
        }
        Some(())
    }

    /// Returns true if the error occurs only because an earlier repair removed a malformed value.
    fn is_cascading_error(&self, location: &ErrorLocation<'_>, error: &ValueError<'_>) -> bool {
        let start = location.located_value.node.range.start;
        match error.missing_field_name() {
            Some(name) => self.repairs.field_was_removed(start, name),
            None => location.located_value.range_with_key.is_some() && self.repairs.has_removal_in(start),
        }
    }

    /// Returns the offset and text of the placeholder to insert for a missing field. For a `[min, max]`
    /// pair that has only one value, the placeholder is a copy of that value.
    fn placeholder_for(&self, json_node: &JsonNode, error: &ValueError<'_>) -> Option<(usize, String)> {
        match (error.missing_field_name(), &json_node.contents) {
            (Some(name), JsonContents::Object(fields)) => {
                let (_, value) = FIELD_PLACEHOLDERS.iter().find(|(field_name, _)| *field_name == name)?;
                let comma = if fields.is_empty() { "" } else { ", " };
                Some((json_node.range.start + 1, format!("\"{name}\": {value}{comma}")))
            }
            (None, JsonContents::List(elements))
                if error.kind == ValueErrorKind::WrongLength && elements.len() == 1 =>
            {
                let text = &self.text.text()[elements[0].range.clone()];
                Some((json_node.range.end - 1, format!(", {text}")))
            }
            (_, JsonContents::Object(_) | JsonContents::List(_) | JsonContents::Scalar) => None,
        }
    }

    /// Inserts text, shifting the ranges of later errors. Returns the inserted range.
    fn insert_text(&mut self, offset: usize, text: &str) -> Range<usize> {
        let range = offset..offset + text.len();
        self.text.insert(offset, text.to_owned());
        self.problems.iter_mut().for_each(|problem| shift_range(&mut problem.range, &range));
        range
    }

    /// Renames a field. `key_range` is the byte range of the old name, including its quotes.
    fn rename_field(&mut self, key_range: Range<usize>, name: &str) {
        let end = key_range.end;
        self.text.blank_out(key_range);
        let inserted_range = self.insert_text(end, &format!("\"{name}\""));
        self.repairs.shift_for_insertion(&inserted_range);
    }

    /// Replaces a list element or object field, and one adjacent comma, with spaces. `parent_offset` is the byte
    /// offset of the enclosing list or object.
    fn remove_element(&mut self, range: Range<usize>, parent_offset: Option<usize>) {
        self.remove_as(None, range, parent_offset);
    }

    /// Like `remove_element`, for a field whose author has `meant` another name.
    fn remove_as(&mut self, meant: Option<String>, range: Range<usize>, parent_offset: Option<usize>) {
        let removed_text = self.text.text()[range.clone()].to_owned();
        let field_name =
            removed_text.split('"').nth(1).filter(|_| removed_text.starts_with('"')).map(str::to_owned);
        self.text.remove_element(range.clone());
        self.repairs.record_removal(range, parent_offset, meant.or(field_name), removed_text);
    }
}

/// The location of a deserialization error.
struct ErrorLocation<'a> {
    /// The value that caused the error.
    located_value: LocatedValue<'a>,
    /// The offset of the enclosing object or list, or `None` for the root.
    parent_offset: Option<usize>,
    /// The fields of the enclosing object.
    sibling_fields: &'a [JsonField],
    /// The known fields from the root to the value, each with its byte range and the offset of its object.
    enclosing_fields: Vec<(&'a str, Range<usize>, usize)>,
    /// The byte range to underline.
    underline_range: Range<usize>,
}

impl<'a> ErrorLocation<'a> {
    /// Locates the value of an error. Underlines the name of an unknown field, or the
    /// opening brace of an object with a missing field.
    fn new(text: &str, span_tree: &'a JsonNode, error: &'a ValueError<'a>) -> Self {
        let unknown_name = error.unknown_name();
        let mut path_steps = error.path.clone();
        path_steps.extend(unknown_name.map(PathStep::Field));
        let mut located_value = LocatedValue { node: span_tree, range_with_key: None };
        let (mut parent_offset, mut last_step) = (None, None);
        let mut sibling_fields: &[JsonField] = &[];
        let mut enclosing_fields = Vec::new();
        for path_step in path_steps {
            if let Some(child) = located_value.node.child(path_step) {
                (parent_offset, last_step) = (Some(located_value.node.range.start), Some(path_step));
                sibling_fields = located_value.node.object_fields();
                if let (PathStep::Field(name), Some(range)) = (path_step, &child.range_with_key) {
                    enclosing_fields.push((name, range.clone(), located_value.node.range.start));
                }
                located_value = child;
            }
        }
        let mut underline_range = located_value.node.range.clone();
        if let (Some(unknown_name), Some(field_range)) = (unknown_name, &located_value.range_with_key) {
            let quoted_name = format!("\"{unknown_name}\"");
            if last_step == Some(PathStep::Field(unknown_name))
                && text[underline_range.clone()] != quoted_name
            {
                underline_range = field_range.start..field_range.start + quoted_name.len();
                enclosing_fields.pop();
            }
        }
        if error.missing_field_name().is_some() {
            underline_range.end = underline_range.start + 1;
        }
        Self { located_value, parent_offset, sibling_fields, enclosing_fields, underline_range }
    }

    fn is_in_key(&self) -> bool {
        self.underline_range.end <= self.located_value.node.range.start
    }

    /// Returns the byte range of a misspelled field name that can be corrected to `name`. Returns `None`
    /// if the error is in the field's value, or if the object already has a field called `name`.
    fn misspelled_key_range(&self, name: &str) -> Option<Range<usize>> {
        let name_is_unused = self.sibling_fields.iter().all(|field| field.name != name);
        let error_field =
            self.sibling_fields.iter().find(|field| field.value.range == self.located_value.node.range);
        error_field.filter(|_| self.is_in_key() && name_is_unused).map(|field| field.key_range.clone())
    }
}

/// Suggests a correction for an unknown name.
fn suggestion_for<'e>(error: &'e ValueError<'_>) -> Option<&'e str> {
    let ValueErrorKind::UnknownName { name, known } = &error.kind else { return None };
    // People also lengthen a name, as in `transfer_leadership`.
    let first_part = name.split_once('_').map(|(first_part, _)| first_part);
    closest_match(name, known.iter().map(String::as_str))
        .or_else(|| first_part.filter(|part| known.iter().any(|known_name| known_name == part)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use whitewater_scenario::scenario::schema;

    #[test]
    fn every_required_schema_field_has_an_error_recovery_placeholder() {
        let schema: serde_json::Value = serde_json::from_str(&schema()).unwrap();
        let definitions = schema["$defs"].as_object().unwrap().values().chain([&schema]);
        let required_fields: BTreeSet<&str> = definitions
            .filter_map(|definition| definition["required"].as_array())
            .flatten()
            .filter_map(|name| name.as_str())
            .collect();
        let placeholder_fields: BTreeSet<&str> = FIELD_PLACEHOLDERS.iter().map(|(name, _)| *name).collect();
        assert_eq!(placeholder_fields, required_fields);
    }
}
