//! `new`: writes a scenario to start from, either a template or a copy of another scenario.
//!
//! Only the name changes, and the path of the schema if the new file is in another folder. Comments stay where they
//! are.

use crate::args::New;
use crate::args::choices::{Color, Language};
use crate::error::Error;
use crate::exit::Exit;
use crate::files::{find_one, is_stdio};
use crate::input::load::from_text;
use crate::input::overrides::custom_system;
use crate::output::{Output, report_write_error};
use crate::project::FILE_NAME;
use crate::project::scaffold::scaffold;
use std::borrow::Cow;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use whitewater_scenario::scenario::{Field, fields};
use whitewater_systems::{SystemEntry, go_files, program};

/// The default template.
const STARTER: &str = include_str!("../../templates/starter.json");

/// The field that tells an editor which schema to use.
const SCHEMA_FIELD: &str = "$schema";

/// Runs the command `new`. It never overwrites a file.
pub(crate) fn new(new: &New, program: &str, systems: &[SystemEntry]) -> Result<Exit, Error> {
    if let Some(language) = new.language {
        return create_project(new, language, program).map(|()| Exit::Held);
    }
    let path = new.output.clone().unwrap_or_else(|| PathBuf::from(format!("{}.json", new.name)));
    let to_stdout = is_stdio(&path);
    let text = scenario_text(new, if to_stdout { Path::new("") } else { &path });
    let result = text.map(|text| adapt_to_command(text, program, systems)).and_then(|text| {
        if to_stdout {
            return print(&text);
        }
        create_file(&path, &text)?;
        print(&format!("wrote {0}; to run it: {program} run {0}\n", path.display()))
    });
    result.map(|()| Exit::Held)
}

/// The contents of a new project.
struct Template {
    files: &'static [&'static [(&'static str, &'static str)]],
    /// The lines of the project file that build and start the program.
    project_config: &'static str,
    /// The `.gitignore` entry for generated files.
    gitignore: &'static str,
    /// The next step, printed after the project is created.
    next_step: &'static str,
}

const PYTHON: Template = Template {
    files: &[program::PYTHON],
    project_config: "program = \"python3 raft.py\"",
    gitignore: "__pycache__/",
    next_step: "to run it",
};

const GO: Template = Template {
    files: &[go_files::STARTER, go_files::CLIENT],
    project_config: "program = \"./raft-sim\"\nbuild = \"go run whitewater/simbuild -o raft-sim .\"",
    gitignore: "/raft-sim",
    next_step: "to run it with Go 1.25 or 1.26",
};

const MIT_LAB: Template = Template {
    files: &[go_files::LAB, go_files::CLIENT],
    project_config: "program = \"./raft-sim\"\nbuild = \"go run whitewater/simbuild -o raft-sim \
              -include ../raft1,../raftapi,../labgob -exclude test.go,server.go,proxy.go .\"\n\n\
              # These scenarios start from prepared disks, which the kit cannot encode in your format.\n\
              [profile.default]\nskip = [\"aged\", \"figure-7\", \"stale-log\"]\n\
              [profile.ci]\nskip = [\"aged\", \"figure-7\", \"stale-log\"]\n\
              [profile.nightly]\nskip = [\"aged\", \"figure-7\", \"stale-log\"]",
    gitignore: "/raft-sim",
    next_step: "complete its raft1/whitewater.go, then run it with Go 1.25 or 1.26",
};

const HASHICORP: Template = Template {
    files: &[go_files::HASHICORP, go_files::CLIENT],
    project_config: go_files::HASHICORP_PROJECT,
    gitignore: "/raft-sim",
    next_step: "choose the library's version in go.mod, then run it with Go 1.25 or 1.26",
};

/// Writes a project. The folder may exist if it has none of the project's files and folders.
fn create_project(new: &New, language: Language, program: &str) -> Result<(), Error> {
    let template = match (language, new.kit.as_deref()) {
        (Language::Python, None) => PYTHON,
        (Language::Go, None) => GO,
        (Language::Go, Some("hashicorp")) => HASHICORP,
        (Language::Go, Some(_)) => MIT_LAB,
        (Language::Python, Some(kit)) => {
            return Err(Error::usage(format!("the kit for {kit} is written in Go; pass --language go")));
        }
    };
    let (name, files) = (&new.name, template.files.concat());
    let folder = Path::new(name);
    let mut names: Vec<&str> =
        files.iter().filter_map(|(file, _)| file.split('/').next()).chain([FILE_NAME]).collect();
    names.dedup();
    if !folder.is_dir() || names.iter().any(|file| folder.join(file).symlink_metadata().is_ok()) {
        fs::create_dir(folder).map_err(|error| creation_error(name, &error))?;
    }
    for (file, text) in files {
        let path = folder.join(file);
        fs::create_dir_all(path.parent().unwrap_or(folder))
            .map_err(|error| report_write_error(name, &error))?;
        create_file(&path, text)?;
    }
    scaffold(folder, template.project_config, template.gitignore)
        .map_err(|error| report_write_error(name, &error))?;
    print(&format!(
        "wrote {} and .gitignore in {name}; {}:\n  cd {name}\n  \
         {program} run election/first-leader   # the first goal\n  \
         {program} test                        # everything\n",
        names.join(", "),
        template.next_step
    ))
}

/// Adapts the text to a command without the default system: adds its system, and replaces the name of the program in
/// comments.
fn adapt_to_command(mut text: String, program: &str, systems: &[SystemEntry]) -> String {
    let about_end = find_field(&text, "about").map(|field| field.value.end);
    if let (Some(system), None, Some(end)) = (custom_system(systems), find_field(&text, "system"), about_end)
    {
        text.insert_str(end, &format!(",\n  \"system\": {}", json_string(system)));
    }
    ["whitewater schema", "whitewater list"]
        .iter()
        .fold(text, |text, command| text.replace(command, &command.replace("whitewater", program)))
}

fn print(text: &str) -> Result<(), Error> {
    let mut output = Output::open(None, Color::Never)?;
    output.text(text);
    output.finish()
}

/// The text of the new scenario for the file `path`.
fn scenario_text(new: &New, path: &Path) -> Result<String, Error> {
    let (file, mut text) = match &new.from {
        None => ("starter.json".to_owned(), STARTER.to_owned()),
        Some(from) => {
            let source = find_one(from).map_err(|error| Error::diagnostics([error]))?;
            (source.path.display().to_string(), source.read().map_err(|error| Error::diagnostics([error]))?)
        }
    };
    validate(&file, &text)?;
    let name = find_field(&text, "name").expect("what was read as a scenario has a name");
    text.replace_range(name.value, &json_string(&new.name));
    if new.from.is_some() {
        text = rebase_schema_path(text, parent_dir(file.as_ref()), parent_dir(path));
    }
    validate(&file, &text)?;
    Ok(text)
}

/// The folder of a file.
fn parent_dir(file: &Path) -> &Path {
    file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Rewrites the schema path, which is relative to folder `from`, to be relative to folder `to`.
/// Removes the field if the schema file does not exist.
fn rebase_schema_path(mut text: String, from: &Path, to: &Path) -> String {
    let Some(schema_field) = find_field(&text, SCHEMA_FIELD) else { return text };
    let schema = text[schema_field.value.clone()].trim_matches(['"', '\'']);
    if schema.contains("://") || Path::new(schema).is_absolute() {
        return text;
    }
    match from.join(schema).canonicalize().and_then(|file| Ok(relative_path(&file, &to.canonicalize()?))) {
        Ok(path) => text.replace_range(schema_field.value, &json_string(&path)),
        Err(_) => {
            let field = field_span(&text, &schema_field);
            text.replace_range(field, "");
        }
    }
    text
}

/// The relative path from `folder` to `file`. Both must be absolute and without links.
fn relative_path(file: &Path, folder: &Path) -> String {
    let shared_len = file.iter().zip(folder).take_while(|(a, b)| a == b).count();
    let up = folder.iter().skip(shared_len).map(|_| "..".into());
    let down = file.iter().skip(shared_len).map(OsStr::to_string_lossy);
    up.chain(down).collect::<Vec<Cow<'_, str>>>().join("/")
}

/// The range of a field, from its key to the comma after it. Includes the rest of the line if it is empty.
fn field_span(text: &str, field: &Field) -> Range<usize> {
    let is_blank = |c: char| c.is_ascii_whitespace() && c != '\n';
    let start = text[..field.key.start].trim_end_matches(is_blank).len();
    let mut end = field.value.end;
    // Comments before the comma belong to the field.
    let after = text[end..].trim_start();
    let uncommented = match after.strip_prefix("/*").and_then(|rest| rest.split_once("*/")) {
        Some((_, rest)) => rest.trim_start(),
        None => after,
    };
    if let Some(rest) = uncommented.strip_prefix(',') {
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

fn validate(file: &str, text: &str) -> Result<(), Error> {
    from_text(file, text, false, None).map(drop).map_err(Error::diagnostics)
}

/// Finds a field in the text.
fn find_field(text: &str, name: &str) -> Option<Field> {
    fields(text).ok()?.into_iter().find(|field| field.name == name)
}

fn creation_error(name: &str, error: &io::Error) -> Error {
    if error.kind() == ErrorKind::AlreadyExists {
        return Error::usage(format!("{name} already exists; choose another name or remove it"));
    }
    report_write_error(name, error)
}

/// Writes a new file. Returns an error if the file exists.
fn create_file(path: &Path, text: &str) -> Result<(), Error> {
    let name = path.display().to_string();
    let mut file = File::create_new(path).map_err(|error| creation_error(&name, &error))?;
    file.write_all(text.as_bytes()).map_err(|error| {
        let _ = fs::remove_file(path);
        report_write_error(&name, &error)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schema_field_is_removed_if_its_file_is_missing() {
        let from = parent_dir(Path::new("there.json"));
        let table = [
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
        for (text, expected) in table {
            assert_eq!(rebase_schema_path(text.to_owned(), from, from), expected);
        }
    }

    #[test]
    fn relative_path_goes_through_the_common_ancestor() {
        let table = [
            ("/a/b/s.json", "/a/b", "s.json"),
            ("/a/s.json", "/a/b/c", "../../s.json"),
            ("/a/x/s.json", "/a/b", "../x/s.json"),
        ];
        for (file, folder, expected) in table {
            assert_eq!(relative_path(Path::new(file), Path::new(folder)), expected);
        }
    }

    #[test]
    fn field_lookup_ignores_comments_strings_and_nested_fields() {
        let text = r#"{ // "name": "no"
            "about": "\"name\": \"no\"", /* { "name": 1 } */ "nested": { "name": "no" }, "name": "é-yes", }"#;
        assert_eq!(&text[find_field(text, "name").unwrap().value], "\"é-yes\"");
        let json5 = "{ nested: { name: 'no' }, 'name': 'yes' }";
        assert_eq!(&json5[find_field(json5, "name").unwrap().value], "'yes'");
        assert_eq!(find_field(r#"{ "na\u006de": "odd" }"#, "name").unwrap().value, 15..20);
        assert_eq!(find_field("{", "name"), None);
        assert_eq!(find_field("{}", "name"), None);
    }
}
