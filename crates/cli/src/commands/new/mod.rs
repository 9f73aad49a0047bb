//! `whitewater new` writes a scenario, a new `project`, or a test for an `existing` repository.
//!
//! A copied scenario keeps the original's comments. Only the scenario's name changes, and also its
//! `$schema` path if the copy is in another folder.

mod changes;
mod existing;
mod project;
mod rust_crate;
pub(crate) mod write;

use crate::args::choices::Language;
use crate::args::{NewArgs, parse_crate_name, parse_scenario_name};
use crate::commands::new::existing::{Sources, add_test, create_lab_project};
use crate::commands::new::project::create_project;
use crate::commands::new::write::{create_file, path_argument, print_to_stdout, relative_path};
use crate::error::CliError;
use crate::exit::Exit;
use crate::files::{find_single_scenario, is_stdio};
use crate::input::load::from_text;
use crate::input::overrides::custom_default_system;
use crate::output::eprint;
use std::ops::Range;
use std::path::{Path, PathBuf};
use whitewater_scenario::scenario::{TopLevelField, top_level_fields};
use whitewater_systems::SystemEntry;

/// The scenario template that `whitewater new` uses without `--from`.
const STARTER_SCENARIO: &str = include_str!("../../../templates/starter.json");

/// The field that tells an editor which schema to use.
const SCHEMA_FIELD: &str = "$schema";

/// Runs the `whitewater new` subcommand. Never overwrites a file.
pub(crate) fn new_command(args: &NewArgs, program: &str, systems: &[SystemEntry]) -> Result<Exit, CliError> {
    let is_scenario = args.from.is_some() || args.output.is_some();
    let is_existing = !is_scenario && Path::new(&args.name).exists();
    let is_name = match parse_scenario_name(&args.name) {
        Err(reason) if !is_existing => {
            let help = match args.name.contains(std::path::is_separator) && !is_scenario {
                true => "a path must exist; for a new project, go to its parent folder and give only a name",
                false => reason,
            };
            return Err(CliError::usage(format!("`{}` is neither a valid name nor a folder", args.name))
                .with_help(help));
        }
        result => result.is_ok(),
    };
    if args.kit.as_deref() == Some("6.5840") && args.language.is_none_or(|language| language == Language::Go)
    {
        return create_lab_project(args, program).map(|()| Exit::Held);
    }
    let is_own_project = matches!(args.kit.as_deref(), Some("6.5840" | "hashicorp"));
    if is_existing && !is_own_project {
        let sources = Sources::read(args.name.as_ref(), args.language);
        // A plain name makes a scenario or a project, even if a folder has that name too.
        let is_folder = !is_name || args.type_name.is_some() || args.kit.is_some() && args.language.is_none();
        if is_folder && (args.language.is_none() || !sources.is_empty()) {
            return add_test(args, &sources, program).map(|()| Exit::Held);
        } else if !sources.is_empty() {
            eprint(format_args!(
                "note: to add a test to the code in {0}, run `{program} new ./{0}`",
                args.name
            ));
        }
    }
    if args.type_name.is_some() {
        return Err(CliError::usage(format!("--type selects from your code, and {} has none", args.name))
            .with_help("name its folder or its file"));
    }
    if args.language == Some(Language::Rust) && args.kit.as_deref().is_none_or(|kit| kit == "raft") {
        let name = parse_crate_name(&args.name).map_err(|reason| {
            CliError::usage(format!("`{}` cannot name a crate", args.name)).with_help(reason)
        })?;
        return rust_crate::create(&name, &args.dependency);
    }
    if let Some(language) = args.language {
        return create_project(args, language, program).map(|()| Exit::Held);
    }
    if args.kit.is_some() {
        return Err(CliError::usage("--kit needs --language for a new project")
            .with_help("or name a folder with your code"));
    }
    let path = args.output.clone().unwrap_or_else(|| PathBuf::from(format!("{}.json", args.name)));
    let writes_to_stdout = is_stdio(&path);
    let text = scenario_text(args, if writes_to_stdout { Path::new("") } else { &path });
    let result = text.map(|text| adapt_to_custom_binary(text, program, systems)).and_then(|text| {
        if writes_to_stdout {
            return print_to_stdout(&text);
        }
        create_file(&path, &text)?;
        let file = path.to_string_lossy();
        print_to_stdout(&format!("wrote {file}; to run it: {program} run {}\n", path_argument(&file)))
    });
    result.map(|()| Exit::Held)
}

/// Adapts a scenario to a user's own test binary. If the binary lacks the built-in Raft, adds a
/// `system` field. Also puts the binary's name into the commands that the scenario's comments
/// mention.
fn adapt_to_custom_binary(mut text: String, program: &str, systems: &[SystemEntry]) -> String {
    let about_field_end = find_top_level_field(&text, "about").map(|field| field.value.end);
    if let (Some(system), None, Some(end)) =
        (custom_default_system(systems), find_top_level_field(&text, "system"), about_field_end)
    {
        text.insert_str(end, &format!(",\n  \"system\": {}", json_string(system)));
    }
    ["whitewater schema", "whitewater list"]
        .iter()
        .fold(text, |text, command| text.replace(command, &command.replace("whitewater", program)))
}

/// The text of the new scenario for the file `path`.
fn scenario_text(args: &NewArgs, path: &Path) -> Result<String, CliError> {
    let (file, mut text) = match &args.from {
        None => ("starter.json".to_owned(), STARTER_SCENARIO.to_owned()),
        Some(source_path) => {
            let source = find_single_scenario(source_path).map_err(|error| CliError::diagnostics([error]))?;
            (
                source.path.display().to_string(),
                source.read().map_err(|error| CliError::diagnostics([error]))?,
            )
        }
    };
    validate_scenario(&file, &text)?;
    let name = find_top_level_field(&text, "name").expect("what was read as a scenario has a name");
    text.replace_range(name.value, &json_string(&args.name));
    if args.from.is_some() {
        text = rebase_schema_path(text, parent_dir(file.as_ref()), parent_dir(path));
    }
    validate_scenario(&file, &text)?;
    Ok(text)
}

fn parent_dir(file: &Path) -> &Path {
    file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Rewrites the schema path, which is relative to folder `from_dir`, to be relative to folder `to_dir`.
/// Removes the field if the schema file does not exist.
fn rebase_schema_path(mut text: String, from_dir: &Path, to_dir: &Path) -> String {
    let Some(schema_field) = find_top_level_field(&text, SCHEMA_FIELD) else { return text };
    let schema = text[schema_field.value.clone()].trim_matches(['"', '\'']);
    if schema.contains("://") || Path::new(schema).is_absolute() {
        return text;
    }
    match from_dir
        .join(schema)
        .canonicalize()
        .and_then(|file| Ok(relative_path(&file, &to_dir.canonicalize()?)))
    {
        Ok(path) => text.replace_range(schema_field.value, &json_string(&path)),
        Err(_) => {
            let field = field_removal_range(&text, &schema_field);
            text.replace_range(field, "");
        }
    }
    text
}

/// Returns the byte range to delete in order to remove a JSON field: from its key through the
/// comma after its value. If nothing else is on the line, the range covers the whole line.
fn field_removal_range(text: &str, field: &TopLevelField) -> Range<usize> {
    let is_blank = |c: char| c.is_ascii_whitespace() && c != '\n';
    let start = text[..field.key.start].trim_end_matches(is_blank).len();
    let mut end = field.value.end;
    // A block comment between the value and the comma is removed with the field.
    let after_value = text[end..].trim_start();
    let after_comment = match after_value.strip_prefix("/*").and_then(|rest| rest.split_once("*/")) {
        Some((_, rest)) => rest.trim_start(),
        None => after_value,
    };
    if let Some(rest) = after_comment.strip_prefix(',') {
        end = text.len() - rest.trim_start_matches(is_blank).len();
    }
    match (text[..start].ends_with('\n'), text[end..].starts_with('\n')) {
        (true, true) => start..end + 1,
        (_, _) => field.key.start..end,
    }
}

fn json_string(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

fn validate_scenario(file: &str, text: &str) -> Result<(), CliError> {
    from_text(file, text, false, None).map(drop).map_err(CliError::diagnostics)
}

fn find_top_level_field(text: &str, name: &str) -> Option<TopLevelField> {
    top_level_fields(text).ok()?.into_iter().find(|field| field.name == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schema_reference_is_removed_if_the_schema_file_is_missing() {
        let dir = parent_dir(Path::new("there.json"));
        let cases = [
            ("{\n  // A.\n  \"$schema\": \"gone.json\",\n  \"a\": 1,\n}", "{\n  // A.\n  \"a\": 1,\n}"),
            (r#"{ "$schema": "gone.json", "a": 1 }"#, r#"{ "a": 1 }"#),
            (r#"{ "a": 1, "$schema": "gone.json" }"#, r#"{ "a": 1,  }"#),
            (
                r#"{ /* "$schema", */ "$schema": "gone.json" /* , */, "a": 1 }"#,
                r#"{ /* "$schema", */ "a": 1 }"#,
            ),
            (
                r#"{ "$schema": "https://example.com/a.json" }"#,
                r#"{ "$schema": "https://example.com/a.json" }"#,
            ),
        ];
        for (text, expected) in cases {
            assert_eq!(rebase_schema_path(text.to_owned(), dir, dir), expected);
        }
    }

    #[test]
    fn relative_path_goes_through_the_common_ancestor() {
        let cases = [
            ("/a/b/s.json", "/a/b", "s.json"),
            ("/a/s.json", "/a/b/c", "../../s.json"),
            ("/a/x/s.json", "/a/b", "../x/s.json"),
        ];
        for (file, folder, expected) in cases {
            assert_eq!(relative_path(Path::new(file), Path::new(folder)), expected);
        }
    }

    #[test]
    fn top_level_json_field_lookup_ignores_comments_strings_and_nesting() {
        let text = r#"{ // "name": "no"
            "about": "\"name\": \"no\"", /* { "name": 1 } */ "nested": { "name": "no" }, "name": "é-yes", }"#;
        assert_eq!(&text[find_top_level_field(text, "name").unwrap().value], "\"é-yes\"");
        let json5 = "{ nested: { name: 'no' }, 'name': 'yes' }";
        assert_eq!(&json5[find_top_level_field(json5, "name").unwrap().value], "'yes'");
        assert_eq!(find_top_level_field(r#"{ "na\u006de": "odd" }"#, "name").unwrap().value, 15..20);
        assert_eq!(find_top_level_field("{", "name"), None);
        assert_eq!(find_top_level_field("{}", "name"), None);
    }
}
