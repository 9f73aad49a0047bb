//! `new FOLDER`: finds a state machine or a log store in the user's code, and adds a test for their own test runner.

macro_rules! template {
    ($name:literal) => {
        include_str!(concat!("../../../../templates/tests/", $name))
    };
}

mod go;
mod java;
mod manifest;
mod python;
mod rust;
mod subject;

use crate::args::NewArgs;
use crate::args::choices::Language;
use crate::atomic_file;
use crate::commands::new::write::{create_file, print_to_stdout, relative_path};
use crate::error::CliError;
use crate::files::read;
use crate::output::write_error;
use crate::project::discover::walk_folders;
use std::fmt::Write;
use std::path::Path;
use std::{env, fs};
use subject::{Addition, Kind, SourceFile, Subject};
use whitewater_report::format::printable;
use whitewater_report::subject::shell_quote;

const EXTENSIONS: [(Language, &str); 4] =
    [(Language::Go, "go"), (Language::Rust, "rs"), (Language::Java, "java"), (Language::Python, "py")];

/// These folders hold tests, copies of clients, and other people's code.
const FOREIGN_DIRS: [&str; 9] = [
    "vendor",
    "third_party",
    "testdata",
    "test",
    "tests",
    "build",
    "whitewater",
    "whitewater_machine",
    "whitewater_store",
];

const MAX_DIR_ENTRIES: usize = 200_000;
const MAX_LISTED_SUBJECTS: usize = 5;

/// The user's source files in and below a folder, by language. The language with the most files comes first.
pub(super) struct Sources(Vec<(Language, Vec<SourceFile>)>);

impl Sources {
    /// `path` may also be one file.
    pub(super) fn read(path: &Path, language: Option<Language>) -> Self {
        let Ok(path) = path.canonicalize() else { return Self(Vec::new()) };
        let is_own = |folder: &Path| {
            let name = folder.file_name().unwrap_or_default().to_string_lossy();
            !name.starts_with('.') && !FOREIGN_DIRS.contains(&&*name) && !folder.join("pyvenv.cfg").exists()
        };
        let paths = walk_folders(&path, MAX_DIR_ENTRIES, is_own).map(|file| file.path).chain([path.clone()]);
        let paths = Vec::from_iter(paths.filter(|path| {
            let stem = path.file_stem().unwrap_or_default().to_string_lossy();
            !stem.ends_with("_test")
                && !stem.starts_with("test_")
                && !stem.starts_with("whitewater")
                && stem != "build"
        }));
        let languages =
            EXTENSIONS.into_iter().filter(|(other, _)| language.is_none_or(|wanted| wanted == *other));
        let mut sources = Vec::from_iter(languages.map(|(language, extension)| {
            let paths = paths.iter().filter(|path| path.extension().is_some_and(|other| other == extension));
            let files =
                paths.filter_map(|path| Some(SourceFile { text: read(path).ok()?, path: path.clone() }));
            (language, Vec::from_iter(files))
        }));
        sources.retain(|(_, files)| !files.is_empty());
        sources.sort_by_key(|(_, files)| usize::MAX - files.len());
        Self(sources)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Everything that could be tested, the likeliest first.
    fn subjects(&self) -> Vec<(Language, Subject<'_>)> {
        let mut subjects = Vec::from_iter(self.0.iter().flat_map(|(language, files)| {
            let found = match language {
                Language::Go => go::find_subjects(files),
                Language::Java => java::find_subjects(files),
                Language::Python => python::find_subjects(files),
                Language::Rust => rust::find_subjects(files),
            };
            found.into_iter().map(|subject| (*language, subject))
        }));
        subjects.sort_by_cached_key(|(_, subject)| {
            let label = describe(subject).to_lowercase();
            let is_sample =
                ["example", "bench", "mock", "fake", "noop"].iter().any(|word| label.contains(word));
            (is_sample, subject.library.is_none(), subject.kind, subject.file.path.components().count())
        });
        subjects
    }
}

/// Adds one test. It replaces no file, and only appends to a manifest and to a Rust module.
pub(super) fn add_test(args: &NewArgs, sources: &Sources, program: &str) -> Result<(), CliError> {
    let kind = Kind::ALL.into_iter().find(|kind| args.kit.as_deref() == Some(kind.key()));
    let mut subjects = sources.subjects();
    let position = subjects.iter().position(|(_, subject)| kind.is_none_or(|kind| kind == subject.kind));
    let (language, subject) = match (position, kind, sources.0.first()) {
        (Some(position), _, _) => subjects.remove(position),
        (None, Some(kind), Some((language, files))) => {
            (*language, Subject { kind, library: None, file: &files[0], type_name: None })
        }
        (None, None, Some(_)) => {
            return Err(CliError::usage(format!(
                "recognised no state machine or log store in {}",
                args.name
            ))
            .with_help(format!(
                "name its file and its kind: `{program} new FILE --kit machine`, or store, or raft"
            )));
        }
        (None, _, None) => {
            return Err(CliError::usage(format!("{} has no source in Go, Java, Python or Rust", args.name))
                .with_help("name the folder with your code, or pass --language to create a new project"));
        }
    };
    let addition = match language {
        Language::Go => go::addition(&subject),
        Language::Java => java::addition(&subject)?,
        Language::Python => python::addition(&subject),
        Language::Rust => rust::addition(&subject, &args.dependency)?,
    };
    let mut text = subject.type_name.map(|_| format!("found {}\n", describe(&subject))).unwrap_or_default();
    text += &write_files(&addition)?;
    // A guess is worth listing only if nothing implements a library's interface.
    let others = subjects.iter().filter(|(_, other)| other.library.is_some() || subject.library.is_none());
    for (_, other) in others.take(MAX_LISTED_SUBJECTS) {
        let (file, key) = (display(&other.file.path), other.kind.key());
        _ = writeln!(
            text,
            "also found {}; for its test: {program} new {} --kit {key}",
            describe(other),
            shell_quote(&file)
        );
    }
    addition.notes.iter().for_each(|note| _ = writeln!(text, "note: {note}"));
    let (folder, command) = (display(&addition.command.0), &addition.command.1);
    let change_dir = if folder.is_empty() { folder } else { format!("cd {} && ", shell_quote(&folder)) };
    print_to_stdout(&format!(
        "{text}Complete each TODO in {}, then run:\n  {change_dir}{command}\n",
        display(&addition.test.0)
    ))
}

/// Returns a line for each change.
fn write_files(addition: &Addition) -> Result<String, CliError> {
    if addition.test.0.symlink_metadata().is_ok() {
        return Err(CliError::usage(format!(
            "{} already exists, so nothing was changed",
            display(&addition.test.0)
        ))
        .with_help("for a further test, copy that file, or choose another --kit or folder"));
    }
    let support =
        Vec::from_iter(addition.support.iter().filter(|(path, _)| path.symlink_metadata().is_err()));
    let mut lines = match support[..] {
        [] => String::new(),
        [(path, _)] => format!("wrote {}, which needs no edits\n", display(path)),
        [(path, _), ..] => format!("wrote the client in {}\n", display(&path.with_file_name(""))),
    };
    for (path, text) in support.into_iter().chain([&addition.test]) {
        fs::create_dir_all(path.with_file_name("")).map_err(|error| write_error(&display(path), &error))?;
        create_file(path, text)?;
    }
    _ = writeln!(lines, "wrote {}", display(&addition.test.0));
    for (path, text) in &addition.extended {
        let write = |file| {
            let permissions = fs::metadata(&file)?.permissions();
            atomic_file::write(Path::new(&file), text).and_then(|()| fs::set_permissions(file, permissions))
        };
        path.canonicalize().and_then(write).map_err(|error| write_error(&display(path), &error))?;
        let item = if path.ends_with("Cargo.toml") { "a development dependency" } else { "its `mod` line" };
        _ = writeln!(lines, "added {item} to {}", display(path));
    }
    Ok(lines)
}

fn describe(subject: &Subject<'_>) -> String {
    let library = subject.library.map(|name| format!("{name} ")).unwrap_or_default();
    let (noun, name) = (subject.kind.noun(), subject.type_name.unwrap_or_default());
    printable(&format!("the {library}{noun} `{name}` in {}", display(&subject.file.path)))
}

/// The path from the current folder.
fn display(path: &Path) -> String {
    relative_path(path, &env::current_dir().and_then(|folder| folder.canonicalize()).unwrap_or_default())
}
