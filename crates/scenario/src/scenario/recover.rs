//! Error recovery: repairs malformed values, so that the rest of the file can still be validated.
//!
//! The deserializer stops at the first malformed value. That value is reported and blanked out, or
//! replaced by a placeholder if it is required, and the text is deserialized again. A misspelled
//! field is renamed to the closest known one, so that a typo does not hide errors in its value.
//! Placeholders are chosen to avoid further errors: the largest cluster, the longest run.

use crate::file::ScenarioFile;
use crate::syntax::patch::PatchedText;
use crate::syntax::path::PathStep;
use crate::syntax::problem::{MAX_PROBLEMS, PAIR_MESSAGE, Problem, simplify_message};
use crate::syntax::repairs::{Repairs, shift_range};
use crate::syntax::spans::{Contents, JsonNode, Located, MAX_DEPTH, Member};
use crate::syntax::suggest::nearest;
use serde_path_to_error::Segment;
use std::ops::Range;

/// The maximum number of deserialization passes. One error can take several, because the enclosing
/// values may have to be removed too. Few files need this many.
const MAX_PASSES: usize = 4 * MAX_PROBLEMS;

/// A longer list of valid names is left out of an error that has a suggestion.
const MAX_LISTED: usize = 12;

/// The error message for an object that must have exactly one field.
const SINGLE_FIELD_MESSAGE: &str = "expected an object with a single field";

/// The placeholder value for each required field, in any object. Placeholders cause as few further
/// errors as possible, and errors located inside them are suppressed.
const PLACEHOLDERS: [(&str, &str); 29] = [
    ("version", "1"),
    ("name", "\"x\""),
    ("about", "\"x\""),
    ("nodes", "63"),
    ("run_for", "\"86400s\""),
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

/// Deserializes a text, repairing each malformed value that it reports.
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

    /// Deserializes the file and its span tree, reporting and repairing every malformed value. Returns
    /// `None` if there are too many errors, or if the text is not a scenario at all.
    pub(crate) fn deserialize(&mut self) -> Option<(ScenarioFile, JsonNode)> {
        for duplicate in self.parse_tree()?.duplicate_fields().into_iter().take(MAX_PROBLEMS) {
            self.report(duplicate.key.clone(), format!("duplicate field `{}`", duplicate.name));
            self.remove(duplicate.key.start..duplicate.value.range.end, None);
        }
        for _ in 0..MAX_PASSES {
            if self.problems.len() >= MAX_PROBLEMS {
                break;
            }
            let tree = self.parse_tree()?;
            let mut deserializer = serde_json::Deserializer::from_str(self.text.text());
            let error = match serde_path_to_error::deserialize::<_, ScenarioFile>(&mut deserializer) {
                Ok(file) => {
                    let tree = if self.reject_nulls(&tree) { self.parse_tree()? } else { tree };
                    return Some((file, tree));
                }
                Err(error) => error,
            };
            let message = simplify_message(&error.inner().to_string());
            let location = ErrorLocation::new(self.text.text(), &tree, error.path(), &message);
            self.report_and_repair(&location, location.reword(self.text.text(), message))?;
        }
        None
    }

    /// Reports and removes every `null` field, which serde would treat as omitted. Returns true if
    /// there were any.
    fn reject_nulls(&mut self, tree: &JsonNode) -> bool {
        let is_null = |member: &Member| &self.text.text()[member.value.range.clone()] == "null";
        let nulls: Vec<_> =
            tree.all_fields().into_iter().filter(|(_, member)| is_null(member)).take(MAX_PROBLEMS).collect();
        for (parent, Member { key, value, .. }) in &nulls {
            self.report(value.range.clone(), "`null` is not allowed; omit the field instead".to_owned());
            self.remove(key.start..value.range.end, Some(*parent));
        }
        !nulls.is_empty()
    }

    fn parse_tree(&mut self) -> Option<JsonNode> {
        JsonNode::parse(self.text.text())
            .map_err(|offset| {
                self.report(
                    offset..offset + 1,
                    format!("values are nested too deeply (max {MAX_DEPTH} levels)"),
                )
            })
            .ok()
    }

    fn report(&mut self, range: Range<usize>, message: String) {
        let help = suggestion_for(&message).map(|suggestion| format!("did you mean `{suggestion}`?"));
        let message = match message.split_once(", expected one of ") {
            Some((unknown, names)) if help.is_some() && names.split(", ").count() > MAX_LISTED => {
                unknown.to_owned()
            }
            Some(_) | None => message,
        };
        self.problems.push(Problem { help, ..Problem::new(range, message) });
    }

    /// Reports an error and repairs it. Returns `None` if it affects the whole file and cannot be
    /// repaired.
    fn report_and_repair(&mut self, location: &ErrorLocation<'_>, message: String) -> Option<()> {
        let placeholder = self.placeholder_for(location.located.node, &message);
        let renamed = suggestion_for(&message).and_then(|name| Some((location.renamable_key(name)?, name)));
        if !self.is_cascading_error(location, &message) {
            self.report(location.highlight.clone(), message.clone());
        }
        match (placeholder, renamed) {
            (Some((offset, text)), _) => {
                let inserted = self.insert(offset, &text);
                self.repairs.record_placeholder(inserted);
            }
            (None, Some((key, name))) => self.rename(key, name),
            (None, None) => self.remove(location.located.full_range.clone()?, location.parent),
        }
        Some(())
    }

    /// Returns true if the error is only a consequence of an earlier removal.
    fn is_cascading_error(&self, location: &ErrorLocation<'_>, message: &str) -> bool {
        let start = location.located.node.range.start;
        match missing_field(message) {
            Some(name) => self.repairs.field_was_removed(start, name),
            None => location.located.full_range.is_some() && self.repairs.has_removal_in(start),
        }
    }

    /// Returns the offset and text to insert for a missing field. If a pair has only one value, that
    /// value is repeated.
    fn placeholder_for(&self, node: &JsonNode, message: &str) -> Option<(usize, String)> {
        match (missing_field(message), &node.contents) {
            (Some(name), Contents::Object(members)) => {
                let (_, value) = PLACEHOLDERS.iter().find(|(known, _)| *known == name)?;
                let comma = if members.is_empty() { "" } else { ", " };
                Some((node.range.start + 1, format!("\"{name}\": {value}{comma}")))
            }
            (None, Contents::List(nodes)) if message == PAIR_MESSAGE && nodes.len() == 1 => {
                let text = &self.text.text()[nodes[0].range.clone()];
                Some((node.range.end - 1, format!(", {text}")))
            }
            (_, Contents::Object(_) | Contents::List(_) | Contents::Leaf) => None,
        }
    }

    /// Inserts text, shifting the ranges of later errors. Returns the inserted range.
    fn insert(&mut self, offset: usize, text: &str) -> Range<usize> {
        let range = offset..offset + text.len();
        self.text.insert(offset, text.to_owned());
        self.problems.iter_mut().for_each(|problem| shift_range(&mut problem.range, &range));
        range
    }

    /// Renames a field. `quoted` is the byte range of the old name, including its quotes.
    fn rename(&mut self, quoted: Range<usize>, name: &str) {
        let end = quoted.end;
        self.text.blank(quoted);
        let inserted = self.insert(end, &format!("\"{name}\""));
        self.repairs.shift_after(&inserted);
    }

    /// Blanks out an element or field, and one adjacent comma, in the container that starts at
    /// `parent`.
    fn remove(&mut self, range: Range<usize>, parent: Option<usize>) {
        let text = self.text.text();
        let next = text[range.end..].trim_start();
        let comma = if next.starts_with(',') {
            Some(text.len() - next.len())
        } else {
            let before = text[..range.start].trim_end();
            before.ends_with(',').then(|| before.len() - 1)
        };
        let original = &text[range.clone()];
        let name = original.split('"').nth(1).filter(|_| original.starts_with('"')).map(str::to_owned);
        if let Some(comma) = comma {
            self.text.blank(comma..comma + 1);
        }
        self.text.blank(range.clone());
        self.repairs.record_removal(range, parent, name);
    }
}

/// The location of a deserialization error.
struct ErrorLocation<'a> {
    /// The value that caused the error.
    located: Located<'a>,
    /// The offset of the enclosing object or list, or `None` for the root.
    parent: Option<usize>,
    /// The fields of the enclosing object.
    siblings: &'a [Member],
    /// The byte range to underline.
    highlight: Range<usize>,
}

impl<'a> ErrorLocation<'a> {
    /// Locates an error about the value at `path`. Underlines the name of an unknown field, or the
    /// opening brace of an object with a missing field.
    fn new(text: &str, tree: &'a JsonNode, path: &serde_path_to_error::Path, message: &str) -> Self {
        let unknown_name = message.strip_prefix("unknown ").and_then(|rest| rest.split('`').nth(1));
        let mut steps: Vec<PathStep<'_>> = path.iter().filter_map(to_step).collect();
        steps.extend(unknown_name.map(PathStep::Field));
        let mut located = Located { node: tree, full_range: None };
        let (mut parent, mut last_step) = (None, None);
        let mut siblings: &[Member] = &[];
        for step in steps {
            if let Some(child) = located.node.child(step) {
                (parent, last_step) = (Some(located.node.range.start), Some(step));
                siblings = located.node.members();
                located = child;
            }
        }
        let mut highlight = located.node.range.clone();
        if let (Some(unknown_name), Some(whole)) = (unknown_name, &located.full_range) {
            let quoted = format!("\"{unknown_name}\"");
            if last_step == Some(PathStep::Field(unknown_name)) && text[highlight.clone()] != quoted {
                highlight = whole.start..whole.start + quoted.len();
            }
        }
        if missing_field(message).is_some() {
            highlight.end = highlight.start + 1;
        }
        Self { located, parent, siblings, highlight }
    }

    /// The byte range of the field's key, if the error is in the key and no sibling is called `name`.
    fn renamable_key(&self, name: &str) -> Option<Range<usize>> {
        let error_is_in_key = self.highlight.end <= self.located.node.range.start;
        let name_is_unused = self.siblings.iter().all(|member| member.name != name);
        let field = self.siblings.iter().find(|member| member.value.range == self.located.node.range);
        field.filter(|_| error_is_in_key && name_is_unused).map(|member| member.key.clone())
    }

    /// Rewords serde's less clear messages, about pairs and about enum variants with arguments.
    fn reword(&self, text: &str, message: String) -> String {
        let snippet = &text[self.highlight.clone()];
        match (message.as_str(), &self.located.node.contents) {
            ("expected value", Contents::Leaf) => {
                "expected a string, or an object with a single field".to_owned()
            }
            ("expected value", Contents::Object(_) | Contents::List(_)) => SINGLE_FIELD_MESSAGE.to_owned(),
            ("invalid type: unit variant, expected newtype variant", _) => {
                format!("{snippet} requires arguments: write {{{snippet}: ...}}")
            }
            (message, Contents::Object(_)) if message.starts_with("trailing") => {
                SINGLE_FIELD_MESSAGE.to_owned()
            }
            (message, _) if message.starts_with("trailing") => PAIR_MESSAGE.to_owned(),
            (message, _) if message.ends_with(", expected unit") => {
                "this name takes no arguments; write it as a plain string".to_owned()
            }
            _ => message,
        }
    }
}

fn to_step(segment: &Segment) -> Option<PathStep<'_>> {
    match segment {
        Segment::Seq { index } => Some(PathStep::Item(*index)),
        Segment::Map { key } => Some(PathStep::Field(key)),
        Segment::Enum { variant } => Some(PathStep::Field(variant)),
        Segment::Unknown => None,
    }
}

/// The name in a message such as "missing field `a`".
fn missing_field(message: &str) -> Option<&str> {
    message.strip_prefix("missing field `")?.strip_suffix('`')
}

/// Suggests a correction, given a message such as "unknown ... `a`, expected one of `b`, `c`".
fn suggestion_for(message: &str) -> Option<&str> {
    let quoted = message.strip_prefix("unknown ")?.split('`').skip(1).step_by(2);
    let words: Vec<&str> = quoted.collect();
    let (word, known) = words.split_first()?;
    nearest(word, known.iter().copied())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file::schema::schema;
    use std::collections::BTreeSet;

    #[test]
    fn every_required_field_has_a_placeholder() {
        let schema: serde_json::Value = serde_json::from_str(&schema()).unwrap();
        let types = schema["$defs"].as_object().unwrap().values().chain([&schema]);
        let required: BTreeSet<&str> = types
            .filter_map(|definition| definition["required"].as_array())
            .flatten()
            .filter_map(|name| name.as_str())
            .collect();
        let placeholders: BTreeSet<&str> = PLACEHOLDERS.iter().map(|(name, _)| *name).collect();
        assert_eq!(placeholders, required);
    }
}
