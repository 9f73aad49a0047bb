//! `new`: writes a scenario to start from, either a template or a copy of another scenario.
//!
//! Only the name changes, and the path of the schema if the new file is in another folder. Comments stay where they
//! are.

use crate::args::New;
use crate::args::choices::{Color, Language};
use crate::error::Error;
use crate::exit::Exit;
use crate::files::{is_standard, one};
use crate::input::load::from_text;
use crate::input::overrides::own_system;
use crate::output::{Output, verdict_on};
use crate::project::FILE_NAME;
use crate::project::scaffold::scaffold;
use std::borrow::Cow;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use whitewater_scenario::scenario::{Field, fields};
use whitewater_systems::{Listed, go_files, program};

/// The default template.
const STARTER: &str = include_str!("../../templates/starter.json");

/// The field that tells an editor which schema to use.
const SCHEMA: &str = "$schema";

/// Runs the command `new`. It never overwrites a file.
pub(crate) fn new(new: &New, program: &str, systems: &[Listed]) -> Result<Exit, Error> {
    if let Some(language) = new.language {
        return project(new, language, program).map(|()| Exit::Held);
    }
    let path = new.output.clone().unwrap_or_else(|| PathBuf::from(format!("{}.json", new.name)));
    let to_stdout = is_standard(&path);
    let text = text(new, if to_stdout { Path::new("") } else { &path });
    let told = text.map(|text| for_command(text, program, systems)).and_then(|text| {
        if to_stdout {
            return print(&text);
        }
        create(&path, &text)?;
        print(&format!("wrote {0}; to run it: {program} run {0}\n", path.display()))
    });
    told.map(|()| Exit::Held)
}

/// The contents of a new project.
struct Template {
    files: &'static [&'static [(&'static str, &'static str)]],
    /// The lines of the project file that say how to build and start the program.
    subject: &'static str,
    /// What Git should ignore.
    generated: &'static str,
    /// What the user does next.
    instruction: &'static str,
}

const PYTHON: Template = Template {
    files: &[program::PYTHON],
    subject: "program = \"python3 raft.py\"",
    generated: "__pycache__/",
    instruction: "to run it",
};

const GO: Template = Template {
    files: &[go_files::STARTER, go_files::CLIENT],
    subject: "program = \"./raft-sim\"\nbuild = \"go run whitewater/simbuild -o raft-sim .\"",
    generated: "/raft-sim",
    instruction: "to run it with Go 1.25 or 1.26",
};

const LAB: Template = Template {
    files: &[go_files::LAB, go_files::CLIENT],
    subject: "program = \"./raft-sim\"\nbuild = \"go run whitewater/simbuild -o raft-sim \
              -include ../raft1,../raftapi,../labgob -exclude test.go,server.go,proxy.go .\"\n\n\
              # These scenarios start from prepared disks, which the kit cannot encode in your format.\n\
              [profile.default]\nskip = [\"aged\", \"figure-7\", \"stale-log\"]\n\
              [profile.ci]\nskip = [\"aged\", \"figure-7\", \"stale-log\"]\n\
              [profile.nightly]\nskip = [\"aged\", \"figure-7\", \"stale-log\"]",
    generated: "/raft-sim",
    instruction: "complete its raft1/whitewater.go, then run it with Go 1.25 or 1.26",
};

const HASHICORP: Template = Template {
    files: &[go_files::HASHICORP, go_files::CLIENT],
    subject: go_files::HASHICORP_PROJECT,
    generated: "/raft-sim",
    instruction: "choose the library's version in go.mod, then run it with Go 1.25 or 1.26",
};

/// Writes a project. The folder may exist if it has none of the project's files and folders.
fn project(new: &New, language: Language, program: &str) -> Result<(), Error> {
    let template = match (language, new.kit.as_deref()) {
        (Language::Python, None) => PYTHON,
        (Language::Go, None) => GO,
        (Language::Go, Some("hashicorp")) => HASHICORP,
        (Language::Go, Some(_)) => LAB,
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
        fs::create_dir(folder).map_err(|error| not_created(name, &error))?;
    }
    for (file, text) in files {
        let path = folder.join(file);
        fs::create_dir_all(path.parent().unwrap_or(folder)).map_err(|error| verdict_on(name, &error))?;
        create(&path, text)?;
    }
    scaffold(folder, template.subject, template.generated).map_err(|error| verdict_on(name, &error))?;
    print(&format!(
        "wrote {} and .gitignore in {name}; {}:\n  cd {name}\n  \
         {program} run election/first-leader   # the first goal\n  \
         {program} test                        # everything\n",
        names.join(", "),
        template.instruction
    ))
}

/// Adapts the text to a command without the default system: adds its system, and replaces the name of the program in
/// comments.
fn for_command(mut text: String, program: &str, systems: &[Listed]) -> String {
    let about = field(&text, "about").map(|field| field.value.end);
    if let (Some(system), None, Some(end)) = (own_system(systems), field(&text, "system"), about) {
        text.insert_str(end, &format!(",\n  \"system\": {}", quoted(system)));
    }
    ["whitewater schema", "whitewater list"]
        .iter()
        .fold(text, |text, typed| text.replace(typed, &typed.replace("whitewater", program)))
}

fn print(text: &str) -> Result<(), Error> {
    let mut output = Output::open(None, Color::Never)?;
    output.text(text);
    output.finish()
}

/// The text of the new scenario for the file `path`.
fn text(new: &New, path: &Path) -> Result<String, Error> {
    let (file, mut text) = match &new.from {
        None => ("starter.json".to_owned(), STARTER.to_owned()),
        Some(from) => {
            let found = one(from).map_err(|trouble| Error::diagnostics([trouble]))?;
            (found.path.display().to_string(), found.read().map_err(|trouble| Error::diagnostics([trouble]))?)
        }
    };
    judge(&file, &text)?;
    let name = field(&text, "name").expect("what was read as a scenario has a name");
    text.replace_range(name.value, &quoted(&new.name));
    if new.from.is_some() {
        text = with_schema_of(text, folder(file.as_ref()), folder(path));
    }
    judge(&file, &text)?;
    Ok(text)
}

/// The folder of a file.
fn folder(file: &Path) -> &Path {
    file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Changes the path of the schema so that it leads from folder `to` to the same file as from folder `from`. Removes the
/// field if there is no such file.
fn with_schema_of(mut text: String, from: &Path, to: &Path) -> String {
    let Some(place) = field(&text, SCHEMA) else { return text };
    let schema = text[place.value.clone()].trim_matches(['"', '\'']);
    if schema.contains("://") || Path::new(schema).is_absolute() {
        return text;
    }
    match from.join(schema).canonicalize().and_then(|file| Ok(relative(&file, &to.canonicalize()?))) {
        Ok(path) => text.replace_range(place.value, &quoted(&path)),
        Err(_) => {
            let field = whole_field(&text, &place);
            text.replace_range(field, "");
        }
    }
    text
}

/// The relative path from `folder` to `file`. Both must be absolute and without links.
fn relative(file: &Path, folder: &Path) -> String {
    let common = file.iter().zip(folder).take_while(|(a, b)| a == b).count();
    let up = folder.iter().skip(common).map(|_| "..".into());
    let down = file.iter().skip(common).map(OsStr::to_string_lossy);
    up.chain(down).collect::<Vec<Cow<'_, str>>>().join("/")
}

/// The range of a field, from its key to the comma after it. Includes the rest of the line if it is empty.
fn whole_field(text: &str, field: &Field) -> Range<usize> {
    let blank = |c: char| c.is_ascii_whitespace() && c != '\n';
    let start = text[..field.key.start].trim_end_matches(blank).len();
    let mut end = field.value.end;
    // Comments before the comma belong to the field.
    let after = text[end..].trim_start();
    let uncommented = match after.strip_prefix("/*").and_then(|rest| rest.split_once("*/")) {
        Some((_, rest)) => rest.trim_start(),
        None => after,
    };
    if let Some(rest) = uncommented.strip_prefix(',') {
        end = text.len() - rest.trim_start_matches(blank).len();
    }
    match (text[..start].ends_with('\n'), text[end..].starts_with('\n')) {
        (true, true) => start..end + 1,
        (_, _) => field.key.start..end,
    }
}

fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

fn judge(file: &str, text: &str) -> Result<(), Error> {
    from_text(file, text, false, None).map(drop).map_err(Error::diagnostics)
}

/// Finds a field in the text.
fn field(text: &str, name: &str) -> Option<Field> {
    fields(text).ok()?.into_iter().find(|field| field.name == name)
}

fn not_created(name: &str, error: &io::Error) -> Error {
    if error.kind() == ErrorKind::AlreadyExists {
        return Error::usage(format!("{name} already exists; choose another name or remove it"));
    }
    verdict_on(name, error)
}

/// Writes a new file. Returns an error if the file exists.
fn create(path: &Path, text: &str) -> Result<(), Error> {
    let name = path.display().to_string();
    let mut file = File::create_new(path).map_err(|error| not_created(&name, &error))?;
    file.write_all(text.as_bytes()).map_err(|error| {
        let _ = fs::remove_file(path);
        verdict_on(&name, &error)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_schema_that_is_gone_takes_its_field_with_it() {
        let from = folder(Path::new("there.json"));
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
            assert_eq!(with_schema_of(text.to_owned(), from, from), expected);
        }
    }

    #[test]
    fn a_path_leads_up_as_far_as_it_must_and_then_down() {
        let table = [
            ("/a/b/s.json", "/a/b", "s.json"),
            ("/a/s.json", "/a/b/c", "../../s.json"),
            ("/a/x/s.json", "/a/b", "../x/s.json"),
        ];
        for (file, folder, expected) in table {
            assert_eq!(relative(Path::new(file), Path::new(folder)), expected);
        }
    }

    #[test]
    fn the_name_is_found_among_comments_and_other_names() {
        let text = r#"{ // "name": "no"
            "about": "\"name\": \"no\"", /* { "name": 1 } */ "nested": { "name": "no" }, "name": "é-yes", }"#;
        assert_eq!(&text[field(text, "name").unwrap().value], "\"é-yes\"");
        let json5 = "{ nested: { name: 'no' }, 'name': 'yes' }";
        assert_eq!(&json5[field(json5, "name").unwrap().value], "'yes'");
        assert_eq!(field(r#"{ "na\u006de": "odd" }"#, "name").unwrap().value, 15..20);
        assert_eq!(field("{", "name"), None);
        assert_eq!(field("{}", "name"), None);
    }
}
