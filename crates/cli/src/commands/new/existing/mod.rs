//! `new FOLDER`: finds a Raft, a state machine or a log store in the user's code, and adds a test for their own test runner.

macro_rules! template {
    ($name:literal) => {
        include_str!(concat!("../../../../templates/tests/", $name))
    };
}

mod cargo_test;
mod go;
mod go_inspect;
mod go_names;
mod go_raft;
mod gradle;
mod java;
mod lab_project;
mod manifest;
mod maven;
mod names;
mod openraft;
mod project_entry;
mod pytest;
mod python;
mod ranking;
mod rust;
mod subject;

use crate::args::NewArgs;
use crate::args::choices::Language;
use crate::commands::new::changes::{Change, apply};
use crate::commands::new::write::{display, path_argument, print_to_stdout};
use crate::error::CliError;
use crate::files::read;
use crate::project::discover::walk_folders;
use names::has_word;
use project_entry::ProjectEntry;
use ranking::{Medium, medium};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use subject::{Addition, Kind, SourceFile, Subject};
use whitewater_report::format::printable;
use whitewater_report::subject::shell_quote;

pub(super) use lab_project::create_lab_project;

const EXTENSIONS: [(Language, &str); 4] =
    [(Language::Go, "go"), (Language::Rust, "rs"), (Language::Java, "java"), (Language::Python, "py")];

/// These folders hold tests, copies of clients, and other people's code.
const FOREIGN_DIRS: [&str; 10] = [
    "vendor",
    "third_party",
    "testdata",
    "test",
    "tests",
    "build",
    "whitewater",
    "whitewater_asyncio",
    "whitewater_machine",
    "whitewater_store",
];

const MAX_DIR_ENTRIES: usize = 200_000;
const MAX_LISTED_SUBJECTS: usize = 5;

/// The user's source files in and below a folder, by language. The language with the most files comes first.
pub(super) struct Sources {
    by_language: Vec<(Language, Vec<SourceFile>)>,
    /// The folder or the file that the user has named.
    path: PathBuf,
}

impl Sources {
    /// `path` may also be one file.
    pub(super) fn read(path: &Path, language: Option<Language>) -> Self {
        let Ok(path) = path.canonicalize() else {
            return Self { by_language: Vec::new(), path: path.to_owned() };
        };
        let is_own = |folder: &Path| {
            let name = folder.file_name().unwrap_or_default().to_string_lossy();
            !name.starts_with('.') && !FOREIGN_DIRS.contains(&&*name) && !folder.join("pyvenv.cfg").exists()
        };
        // The methods of a Go type can be in any file of its package.
        let is_go_file = path.is_file() && path.extension().is_some_and(|extension| extension == "go");
        let others = match is_go_file {
            true => walk_folders(path.parent().unwrap_or(&path), MAX_DIR_ENTRIES, |_| false),
            false => walk_folders(&path, MAX_DIR_ENTRIES, is_own),
        };
        let others = others.map(|file| file.path);
        let others =
            others.filter(|other| *other != path && (!is_go_file || other.extension() == path.extension()));
        let paths = [path.clone()].into_iter().chain(others);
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
            (language, Vec::from_iter(files.filter(|file| language != Language::Go || go::is_built(file))))
        }));
        sources.retain(|(_, files)| files.first().is_some_and(|file| file.path.starts_with(&path)));
        sources.sort_by_key(|(_, files)| usize::MAX - files.len());
        Self { by_language: sources, path }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_language.is_empty()
    }

    /// Everything that could be tested, the likeliest first.
    fn subjects(&self) -> Vec<(Language, Subject<'_>)> {
        let mut subjects = Vec::from_iter(self.by_language.iter().flat_map(|(language, files)| {
            let found = match language {
                Language::Go => go::find_subjects(files),
                Language::Java => java::find_subjects(files),
                Language::Python => python::find_subjects(files),
                Language::Rust => rust::find_subjects(files),
            };
            found.into_iter().map(|subject| (*language, subject))
        }));
        subjects.retain(|(_, subject)| subject.file.path.starts_with(&self.path));
        subjects.sort_by_cached_key(|(_, subject)| {
            let label = describe(subject).to_lowercase();
            let is_sample =
                ["example", "bench", "mock", "fake", "noop"].iter().any(|word| label.contains(word));
            let (medium, depth) = (medium(subject), subject.file.path.components().count());
            // A repository may keep the stages of one Raft, of which the longest is the most complete.
            let length = Reverse(if subject.kind == Kind::Raft { subject.file.text.len() } else { 0 });
            (
                subject.file.is_generated(),
                is_sample,
                medium == Medium::Memory,
                subject.library.is_none(),
                subject.kind,
                medium,
                length,
                depth,
            )
        });
        // A Rust type can have several `impl` blocks.
        let mut seen = BTreeSet::new();
        subjects.retain(|(_, subject)| seen.insert((&subject.file.path, subject.kind, subject.type_name)));
        subjects
    }

    /// Says where a Raft in Rust is, and how to test it. No test beside its source can do that.
    fn rust_raft_advice(&self, program: &str) -> Option<(String, String)> {
        let (_, files) = self.by_language.iter().find(|(language, _)| *language == Language::Rust)?;
        Some((
            printable(&format!(
                "{} looks like a Raft, which needs a Rust adapter",
                display(&rust::find_raft(files)?.path)
            )),
            format!(
                "run `{program} new NAME --language rust`, and add your crate to its dependencies; see `{program} manual rust`"
            ),
        ))
    }

    /// What the user has named, if nothing like it was recognized.
    fn unrecognized_subject<'a>(
        &'a self,
        args: &'a NewArgs,
        kind: Option<Kind>,
        program: &str,
    ) -> Result<(Language, Subject<'a>), CliError> {
        let (folder, type_name) = (&args.name, args.type_name.as_deref());
        let files =
            self.by_language.iter().flat_map(|(language, files)| files.iter().map(|file| (*language, file)));
        let declares = |file: &SourceFile, name: &str| {
            let keywords = ["class", "struct", "enum", "type", "record"];
            let words = Vec::from_iter(names::words(&file.text));
            words.windows(2).any(|pair| keywords.contains(&pair[0]) && pair[1] == name)
        };
        let mut files = files.filter(|(_, file)| type_name.is_none_or(|name| declares(file, name)));
        match (files.next(), kind, type_name) {
            (Some((language, file)), Some(kind), _) => {
                let mut all_files = self.by_language.iter().map(|(_, files)| &files[..]);
                let library = match (language, kind) {
                    (Language::Go, Kind::Raft) => {
                        all_files.any(go_raft::uses_net_rpc).then_some(go_raft::NET_RPC)
                    }
                    (Language::Python, Kind::Raft) => {
                        all_files.any(python::uses_asyncio).then_some(python::ASYNCIO)
                    }
                    _ => None,
                };
                Ok((language, Subject { kind, library, file, type_name }))
            }
            (Some(_), None, Some(name)) => Err(CliError::usage(format!("cannot tell what `{name}` is"))
                .with_help("add `--kit machine`, or store, or raft")),
            (Some(_), None, None) => {
                if let Some((message, help)) = self.rust_raft_advice(program) {
                    return Err(CliError::usage(message).with_help(help));
                }
                let help = format!(
                    "name its file and its kind: `{program} new FILE --kit machine`, or store, or raft"
                );
                Err(CliError::usage(format!("recognised no Raft, state machine or log store in {folder}"))
                    .with_help(help))
            }
            (None, _, Some(name)) => Err(CliError::usage(format!("{folder} declares no type `{name}`"))
                .with_help("correct --type, or name the file that declares it")),
            (None, _, None) => {
                Err(CliError::usage(format!("{folder} has no source in Go, Java, Python or Rust"))
                    .with_help("name the folder with your code, or pass --language to create a new project"))
            }
        }
    }
}

/// Adds one test. It replaces no file, and only adds to a manifest, a Rust module, the project file and `.gitignore`.
pub(super) fn add_test(args: &NewArgs, sources: &Sources, program: &str) -> Result<(), CliError> {
    let kind = Kind::ALL.into_iter().find(|kind| args.kit.as_deref() == Some(kind.key()));
    let mut subjects = sources.subjects();
    let is_wanted = |subject: &Subject<'_>| {
        // A Rust type may be wrapped, as in `Arc<Store>`.
        let is_named =
            |wanted| subject.type_name.is_some_and(|name| name == wanted || has_word(name, wanted));
        kind.is_none_or(|kind| kind == subject.kind) && args.type_name.as_deref().is_none_or(is_named)
    };
    let (language, subject) = match subjects.iter().position(|(_, subject)| is_wanted(subject)) {
        Some(position) => subjects.remove(position),
        None => sources.unrecognized_subject(args, kind, program)?,
    };
    let mut addition = match language {
        Language::Go => go::addition(&subject, program)?,
        Language::Java => java::addition(&subject)?,
        Language::Python => python::addition(&subject),
        Language::Rust => rust::addition(&subject, &args.dependency)?,
    };
    if medium(&subject) == Medium::Memory {
        addition.notes.push("the test restarts the store, so it fails one that is only in memory".to_owned());
    }
    if kind.is_none()
        && let Some((message, help)) = sources.rust_raft_advice(program)
    {
        addition.notes.push(format!("{message}: {help}"));
    }
    let mut text = subject.type_name.map(|_| format!("found {}\n", describe(&subject))).unwrap_or_default();
    let entry = ProjectEntry::new(&addition, subject.kind);
    text += &write_files(&addition, entry.as_ref())?;
    if let Some(entry) = &entry {
        _ = writeln!(text, "named the test in {}, so `{program} test` runs it", display(&entry.project.0));
    }
    // A guess is worth listing only if nothing implements a library's interface.
    let others = subjects.iter().filter(|(_, other)| other.library.is_some() || subject.library.is_none());
    for (_, other) in others.take(MAX_LISTED_SUBJECTS) {
        let (file, key) = (path_argument(&display(&other.file.path)), other.kind.key());
        let name = shell_quote(other.type_name.unwrap_or_default());
        let command = format!("{program} new {file} --kit {key} --type {name}");
        _ = writeln!(text, "also found {}; for its test: {command}", describe(other));
    }
    addition.notes.iter().for_each(|note| _ = writeln!(text, "note: {note}"));
    let (folder, command) = (display(&addition.command.0), &addition.command.1);
    let change_dir = if folder.is_empty() { folder } else { format!("cd {} && ", path_argument(&folder)) };
    print_to_stdout(&format!("{text}{}, then run:\n  {change_dir}{command}\n", next_step(&addition)))
}

fn next_step(addition: &Addition) -> String {
    let (path, text) = &addition.test;
    let verb = if text.to_uppercase().contains("TODO") { "Complete each TODO in" } else { "Review" };
    format!("{verb} {}", display(path))
}

/// Returns a line for each change.
fn write_files(addition: &Addition, entry: Option<&ProjectEntry>) -> Result<String, CliError> {
    let Addition { test: (test_path, test), support, extended, .. } = addition;
    let test_exists = test_path.symlink_metadata().is_ok();
    // A test from an earlier command may lack what runs it.
    let is_ours = read(test_path).is_ok_and(|text| text.contains("whitewater"));
    if test_exists && (!is_ours || support.is_empty() && extended.is_empty() && entry.is_none()) {
        return Err(CliError::usage(format!(
            "{} already exists, so nothing was changed",
            display(test_path)
        ))
        .with_help("for a further test, name another type with --type, or another --kit or folder"));
    }
    let mut changes =
        Vec::from_iter(support.iter().map(|(path, text)| Change::Create(path, text.as_bytes())));
    changes.extend(extended.iter().map(|(path, text)| Change::Edit(path, text.as_bytes())));
    changes.extend(entry.into_iter().flat_map(ProjectEntry::changes));
    // The test comes last, so that even a killed process leaves none that does not run.
    changes.extend((!test_exists).then(|| Change::Create(test_path, test.as_bytes())));
    apply(&changes)?;
    let mut lines = match &support[..] {
        [] => String::new(),
        [(path, _)] => format!("wrote {}, which needs no edits\n", display(path)),
        [(path, _), ..] => format!("wrote the client in {}\n", display(&path.with_file_name(""))),
    };
    _ = writeln!(lines, "{} {}", if test_exists { "kept" } else { "wrote" }, display(test_path));
    for (path, _) in extended {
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
