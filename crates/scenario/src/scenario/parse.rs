//! Parses a file's text into a scenario, or returns every error in it.
//!
//! JSON5 is converted to JSON, and comments and trailing commas are blanked out. A syntax error
//! stops parsing. Otherwise `recover` reports and repairs malformed values, and `validate` checks
//! the semantics of everything that needed no repair. One pass thus finds all errors of both kinds.

use crate::file::ScenarioFile;
use crate::scenario::recover::Repairer;
use crate::scenario::system_config::{ConfigPart, part_ranges};
use crate::syntax::diagnostic::{Diagnostic, Severity, Source};
use crate::syntax::json5::replacements;
use crate::syntax::patch::PatchedText;
use crate::syntax::path::Path;
use crate::syntax::problem::{MAX_PROBLEMS, Problem, error_offset, simplify_message};
use crate::syntax::setting::Setting;
use crate::syntax::spans::{Contents, JsonNode, Member};
use crate::validate::{check, warnings};
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::ops::Range;

/// The maximum file size, in bytes.
const MAX_FILE_SIZE: usize = 1 << 20;

/// A file that has passed validation.
#[derive(Debug)]
pub(crate) struct ParsedFile {
    pub(crate) file: ScenarioFile,
    /// The source text, with overrides applied and comments blanked out.
    pub(crate) text: String,
    pub(crate) warnings: Vec<Diagnostic>,
    /// The 1-based line of each timeline entry, or `None` for an entry from a `--set` override.
    pub(crate) timeline_lines: Vec<Option<usize>>,
    /// The positions of the system, its options and its bugs.
    pub(crate) config_locations: BTreeMap<ConfigPart, Diagnostic>,
}

/// Applies the overrides to a file, then parses and validates it.
///
/// # Errors
///
/// Every error, in source order. Errors in overrides come last.
pub(crate) fn parse(source: Source<'_>, settings: &[Setting]) -> Result<ParsedFile, Vec<Diagnostic>> {
    let mut patched = normalize_json(source.text).map_err(|problem| vec![to_diagnostic(source, problem)])?;
    let apply = |(source_index, setting): (usize, &Setting)| {
        patched.apply(source_index, setting).err().map(|problem| to_diagnostic(setting.source(), problem))
    };
    let setting_errors: Vec<Diagnostic> = (1..).zip(settings).filter_map(apply).collect();
    if !setting_errors.is_empty() {
        return Err(setting_errors);
    }
    let (parsed, problems) = deserialize_and_validate(&mut patched);
    let is_valid = problems.iter().all(|problem| problem.severity == Severity::Warning);
    let source_at = |source_index| match source_index {
        0 => source,
        source_index => settings[source_index - 1].source(),
    };
    let diagnostics = to_diagnostics(problems, &patched, source_at);
    match parsed.filter(|_| is_valid) {
        Some((file, tree)) => {
            let timeline_lines = timeline_entry_lines(source.text, &patched, &tree);
            let config_locations = part_ranges(&file, &tree).into_iter().map(|(part, range)| {
                let (source_index, range) = patched.origin(&range);
                (part, source_at(source_index).diagnostic(range, "", None))
            });
            let config_locations = config_locations.collect();
            Ok(ParsedFile {
                file,
                text: patched.into_text(),
                warnings: diagnostics,
                timeline_lines,
                config_locations,
            })
        }
        None => Err(diagnostics),
    }
}

/// The line on which each entry of the timeline begins, if it is in the file.
fn timeline_entry_lines(text: &str, patched: &PatchedText, tree: &JsonNode) -> Vec<Option<usize>> {
    let newlines: Vec<usize> = text.match_indices('\n').map(|(position, _)| position).collect();
    let line = |entry: &JsonNode| {
        let (source_index, range) = patched.origin(&entry.range);
        (source_index == 0).then(|| 1 + newlines.partition_point(|&position| position < range.start))
    };
    let path = Path::Root.field("timeline").steps();
    match &tree.locate(&path).node.contents {
        Contents::List(entries) => entries.iter().map(line).collect(),
        Contents::Object(_) | Contents::Leaf => Vec::new(),
    }
}

/// Maps problems to diagnostics in their original sources, sorted and limited to `MAX_PROBLEMS`.
fn to_diagnostics<'a>(
    problems: Vec<Problem>,
    text: &PatchedText,
    source: impl Fn(usize) -> Source<'a>,
) -> Vec<Diagnostic> {
    let located = problems.into_iter().map(|problem| {
        let (source_index, range) = text.origin(&problem.range);
        (source_index, Problem { range, ..problem })
    });
    let mut located: Vec<(usize, Problem)> = located.collect();
    located.sort_by_key(|(source_index, problem)| (*source_index, problem.range.start, problem.range.end));
    located
        .into_iter()
        .take(MAX_PROBLEMS)
        .map(|(source_index, problem)| to_diagnostic(source(source_index), problem))
        .collect()
}

fn to_diagnostic(source: Source<'_>, problem: Problem) -> Diagnostic {
    let severity = problem.severity;
    Diagnostic { severity, ..source.diagnostic(problem.range, &problem.message, problem.help) }
}

/// Returns the file, its span tree and all errors. Warnings are returned only if there is no error.
fn deserialize_and_validate(text: &mut PatchedText) -> (Option<(ScenarioFile, JsonNode)>, Vec<Problem>) {
    let mut repairer = Repairer::new(text);
    let parsed = repairer.deserialize();
    let (mut problems, repairs) = repairer.into_parts();
    if let Some((file, tree)) = &parsed {
        problems.extend(check(file, text.text(), tree, &repairs));
        if problems.is_empty() {
            problems = warnings(file, text.text(), tree, &repairs);
        }
    }
    (parsed, problems)
}

/// A top-level field of a scenario file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field {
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
pub fn fields(text: &str) -> Result<Vec<Field>, String> {
    let patched = normalize_json(text).map_err(|problem| problem.message)?;
    let tree = JsonNode::parse(patched.text()).map_err(|_| "values are nested too deeply".to_owned())?;
    let source_range = |range: &Range<usize>| patched.origin(range).1;
    let field = |member: &Member| Field {
        name: member.name.clone(),
        key: source_range(&member.key),
        value: source_range(&member.value.range),
    };
    Ok(tree.members().iter().map(field).collect())
}

/// Converts the text to plain JSON, without comments or trailing commas.
fn normalize_json(text: &str) -> Result<PatchedText, Problem> {
    let problem = |start: usize, message: &str| Problem::new(start..start + 1, message);
    if text.len() > MAX_FILE_SIZE {
        return Err(problem(
            0,
            &format!("the file is too large: {} bytes (max {MAX_FILE_SIZE})", text.len()),
        ));
    }
    let mut patched = PatchedText::new(text.to_owned());
    if text.starts_with('\u{feff}') {
        patched.blank(0..'\u{feff}'.len_utf8());
    }
    for (range, json) in replacements(text).into_iter().rev() {
        patched.replace(range, json);
    }
    patched
        .strip_comments()
        .map_err(|start| problem(start, "expected a comment (`//` or `/*`) after this `/`"))?;
    let json_text = patched.text();
    if json_text.trim().is_empty() {
        return Err(problem(0, "the file is empty; expected a JSON object"));
    }
    let Err(error) = serde_json::from_str::<IgnoredAny>(json_text) else { return Ok(patched) };
    let error_offset = match json_text.trim_end().len() {
        end if error.is_eof() => patched.origin(&(end - 1..end)).1.end,
        _ => patched.origin(&(error_offset(json_text, &error)..json_text.len())).1.start,
    };
    Err(problem(error_offset, &simplify_message(&error.to_string())))
}
