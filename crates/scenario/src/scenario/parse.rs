//! Parses a file's text into a scenario, or returns every error in it.
//!
//! JSON5 is converted to JSON, and comments and trailing commas are blanked out. A syntax error
//! stops parsing. Otherwise the `recover` module reports and repairs malformed values, and the
//! `validate` module checks the semantics of every value that needed no repair. A single call thus
//! finds both the malformed values and the semantic errors.

use crate::advice;
use crate::file::ScenarioFile;
use crate::file::pasted;
use crate::file::references::read_references;
use crate::migrate::write_implied_settings;
use crate::scenario::entries;
use crate::scenario::overrides::{Overrider, VARIANT_PATH, variant_names};
use crate::scenario::recover::Repairer;
use crate::scenario::shorthands;
use crate::scenario::system_config::{ConfigPart, config_part_ranges};
use crate::syntax::diagnostic::{Diagnostic, Severity, Source};
use crate::syntax::json5::json5_replacements;
use crate::syntax::patch::PatchedText;
use crate::syntax::path::JsonPath;
use crate::syntax::problem::{MAX_PROBLEMS, Problem, error_offset, syntax_message};
use crate::syntax::setting::Setting;
use crate::syntax::spans::{JsonContents, JsonField, JsonNode};
use crate::validate::{find_errors, find_warnings};
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::ops::Range;

/// The maximum file size, in bytes.
const MAX_FILE_SIZE: usize = 1 << 20;

/// Returns true if a text is over the limit for a scenario. A saved run spells out what its file
/// abbreviates, so it is exempt. It always states its seed.
#[must_use]
pub fn is_too_large(text: &str) -> bool {
    text.len() > MAX_FILE_SIZE && !text.contains("\"seed\":")
}

/// A file that has passed validation.
#[derive(Debug)]
pub(crate) struct ParsedFile {
    pub(crate) file: ScenarioFile,
    /// The source text, with overrides applied and comments blanked out.
    pub(crate) text: String,
    /// The same with its shorthands expanded.
    pub(crate) expanded_text: String,
    pub(crate) warnings: Vec<Diagnostic>,
    /// The 1-based line of each timeline entry, or `None` for an entry from a `--set` override.
    pub(crate) timeline_entry_lines: Vec<Option<usize>>,
    /// The source positions of the name, options and bugs of the system under test.
    pub(crate) system_config_locations: BTreeMap<ConfigPart, Diagnostic>,
    /// The names of the variants, in the file's order.
    pub(crate) variants: Vec<String>,
    /// Whether an override set an option of the system by its short name.
    pub(crate) has_short_options: bool,
}

/// Applies the `--set` overrides to a scenario file's text, then parses and validates the result.
///
/// # Errors
///
/// Every error, in source order. Errors in overrides come last.
pub(crate) fn parse(source: Source<'_>, overrides: &[Setting]) -> Result<ParsedFile, Vec<Diagnostic>> {
    let parsed_file = parse_without_variants(source, overrides)?;
    let mut variant_errors = Vec::new();
    for name in &parsed_file.variants {
        let selection = Setting::parse(&format!("{VARIANT_PATH}={}", serde_json::Value::from(name.as_str())));
        let settings = [overrides, &[selection.expect("the value is JSON")]].concat();
        // A variant can make another part of the file wrong, so the place alone does not identify it.
        let errors = parse_without_variants(source, &settings).err().into_iter().flatten();
        variant_errors.extend(
            errors.map(|error| Diagnostic {
                message: format!("in variant `{name}`: {}", error.message),
                ..error
            }),
        );
    }
    if variant_errors.is_empty() { Ok(parsed_file) } else { Err(variant_errors) }
}

/// Like [`parse`], but does not try the overrides of the variants that are not selected.
fn parse_without_variants(source: Source<'_>, overrides: &[Setting]) -> Result<ParsedFile, Vec<Diagnostic>> {
    let mut patched_text =
        normalize_json(source.text).map_err(|problem| vec![to_diagnostic(source, problem)])?;
    let source_by_index = |source_index| match source_index {
        0 => source,
        source_index => overrides[source_index - 1].source(),
    };
    let mut overrider = Overrider::new(&mut patched_text);
    let override_errors: Vec<Diagnostic> = overrider
        .move_short_names()
        .into_iter()
        .chain(
            (1..).zip(overrides).filter_map(|(position, setting)| overrider.apply(position, setting).err()),
        )
        .map(|(source_index, problem)| to_diagnostic(source_by_index(source_index), problem))
        .collect();
    if !override_errors.is_empty() {
        return Err(override_errors);
    }
    let has_short_options = overrider.has_short_options;
    let text = patched_text.text().to_owned();
    pasted::json::quote_objects(&mut patched_text);
    let mut shorthand_errors = Vec::new();
    let origins = entries::split_lists(&mut patched_text, &mut shorthand_errors);
    entries::expand_names(&mut patched_text, &mut shorthand_errors);
    shorthand_errors.extend(shorthands::expand(&mut patched_text));
    if !shorthand_errors.is_empty() {
        let locate = |(source_index, problem)| to_diagnostic(source_by_index(source_index), problem);
        return Err(shorthand_errors.into_iter().map(locate).collect());
    }
    let (parsed_file, problems) = deserialize_and_validate(&mut patched_text);
    let is_valid = problems.iter().all(|problem| problem.severity == Severity::Warning);
    let diagnostics = to_diagnostics(problems, &patched_text, source_by_index);
    match parsed_file.filter(|_| is_valid) {
        Some((mut file, span_tree)) => {
            let timeline_entry_lines = find_timeline_entry_lines(source.text, &patched_text, &span_tree);
            let system_config_locations = config_part_ranges(&file, &span_tree, &patched_text)
                .into_iter()
                .map(|(config_part, range)| {
                    let (source_index, range) = patched_text.source_range_of(&range);
                    (config_part, source_by_index(source_index).diagnostic(range, "", None))
                });
            let system_config_locations = system_config_locations.collect();
            file.system.decide_disruption(file.found.is_some());
            file.record_bounded_measures();
            for (entry, origin) in file.timeline.iter_mut().zip(origins) {
                entry.origin = origin;
            }
            Ok(ParsedFile {
                file,
                text,
                expanded_text: patched_text.into_text(),
                warnings: diagnostics
                    .into_iter()
                    .chain(overrides.iter().filter_map(Setting::ambiguity))
                    .collect(),
                timeline_entry_lines,
                system_config_locations,
                variants: variant_names(&span_tree),
                has_short_options,
            })
        }
        None => Err(diagnostics),
    }
}

/// The 1-based line on which each timeline entry starts, or `None` for an entry that comes from a
/// `--set` override.
fn find_timeline_entry_lines(
    text: &str,
    patched_text: &PatchedText,
    span_tree: &JsonNode,
) -> Vec<Option<usize>> {
    let newline_offsets: Vec<usize> = text.match_indices('\n').map(|(offset, _)| offset).collect();
    let line_of = |entry_node: &JsonNode| {
        let (source_index, range) = patched_text.source_range_of(&entry_node.range);
        (source_index == 0).then(|| 1 + newline_offsets.partition_point(|&offset| offset < range.start))
    };
    let path = JsonPath::Root.field("timeline").path_steps();
    match &span_tree.find_by_path(&path).node.contents {
        JsonContents::List(entry_nodes) => entry_nodes.iter().map(line_of).collect(),
        JsonContents::Object(_) | JsonContents::Scalar => Vec::new(),
    }
}

/// Converts errors and warnings, whose byte ranges refer to the text with `--set` overrides
/// applied, to diagnostics that point into the original file or `--set` argument. Returns the
/// first `MAX_PROBLEMS` in source order.
fn to_diagnostics<'a>(
    problems: Vec<Problem>,
    text: &PatchedText,
    source_by_index: impl Fn(usize) -> Source<'a>,
) -> Vec<Diagnostic> {
    let located_problems = problems.into_iter().map(|problem| {
        let (source_index, range) = text.source_range_of(&problem.range);
        (source_index, Problem { range, ..problem })
    });
    let mut located_problems: Vec<(usize, Problem)> = located_problems.collect();
    located_problems
        .sort_by_key(|(source_index, problem)| (*source_index, problem.range.start, problem.range.end));
    // A shorthand can put one value in several places.
    located_problems.dedup_by(|(a_source, a), (b_source, b)| {
        (a_source, &a.range, &a.message) == (b_source, &b.range, &b.message)
    });
    located_problems
        .into_iter()
        .take(MAX_PROBLEMS)
        .map(|(source_index, problem)| to_diagnostic(source_by_index(source_index), problem))
        .collect()
}

fn to_diagnostic(source: Source<'_>, problem: Problem) -> Diagnostic {
    let severity = problem.severity;
    Diagnostic { severity, ..source.diagnostic(problem.range, &problem.message, problem.help) }
}

/// Returns the deserialized file with the byte ranges of its JSON values, and all errors. Warnings
/// are returned only if there is no error.
fn deserialize_and_validate(text: &mut PatchedText) -> (Option<(ScenarioFile, JsonNode)>, Vec<Problem>) {
    let mut repairer = Repairer::new(text);
    let mut parsed_file = repairer.deserialize();
    let (mut problems, repairs) = repairer.into_parts();
    if let Some((file, span_tree)) = &mut parsed_file {
        write_implied_settings(file);
        read_references(file, text.text(), span_tree);
        problems.extend(find_errors(file, text.text(), span_tree, &repairs));
        if problems.iter().all(|problem| problem.severity == Severity::Warning) {
            problems.extend(find_warnings(file, text.text(), span_tree, &repairs));
        } else {
            problems.retain(|problem| problem.severity != Severity::Warning);
        }
    }
    (parsed_file, problems)
}

/// A top-level field of a scenario file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopLevelField {
    /// The name of the field.
    pub name: String,
    /// The byte range of the name, including its quotes.
    pub key: Range<usize>,
    /// The byte range of the value.
    pub value: Range<usize>,
}

/// Returns a file's top-level fields, or an empty list if the file is not an object.
///
/// # Errors
///
/// The syntax error, if the text is neither JSON with comments nor JSON5.
pub fn top_level_fields(text: &str) -> Result<Vec<TopLevelField>, String> {
    let patched_text = normalize_json(text).map_err(|problem| problem.message)?;
    let span_tree =
        JsonNode::parse(patched_text.text()).map_err(|_| "values are nested too deeply".to_owned())?;
    let source_range = |range: &Range<usize>| patched_text.source_range_of(range).1;
    let to_field = |json_field: &JsonField| TopLevelField {
        name: json_field.name.clone(),
        key: source_range(&json_field.key_range),
        value: source_range(&json_field.value.range),
    };
    Ok(span_tree.object_fields().iter().map(to_field).collect())
}

/// Converts the text to plain JSON, without comments or trailing commas.
fn normalize_json(text: &str) -> Result<PatchedText, Problem> {
    let problem_at = |start: usize, message: &str| Problem::new(start..start + 1, message);
    if is_too_large(text) {
        return Err(problem_at(
            0,
            &format!("the file is too large: {} bytes (max {MAX_FILE_SIZE})", text.len()),
        ));
    }
    let mut patched_text = PatchedText::new(text.to_owned());
    if text.starts_with('\u{feff}') {
        patched_text.blank_out(0..'\u{feff}'.len_utf8());
    }
    patched_text.substitute(json5_replacements(text));
    patched_text.strip_comments().map_err(|start| {
        advice::for_syntax(text, start)
            .unwrap_or_else(|| problem_at(start, "expected a comment (`//` or `/*`) after this `/`"))
    })?;
    let json_text = patched_text.text();
    if json_text.trim().is_empty() {
        return Err(problem_at(0, "the file is empty; expected a JSON object"));
    }
    let Err(error) = serde_json::from_str::<IgnoredAny>(json_text) else { return Ok(patched_text) };
    let source_offset = match json_text.trim_end().len() {
        end if error.is_eof() => patched_text.source_range_of(&(end - 1..end)).1.end,
        _ => patched_text.source_range_of(&(error_offset(json_text, &error)..json_text.len())).1.start,
    };
    Err(advice::for_syntax(text, source_offset)
        .unwrap_or_else(|| problem_at(source_offset, &syntax_message(&error))))
}
