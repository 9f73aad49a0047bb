//! Adds a pytest file to a Python project. The wheel has the clients.

use super::names::{fill, has_word, identifier, words};
use super::pytest;
use super::subject::{Addition, Kind, SourceFile, Subject, guess_kind, path_segments};
use crate::commands::new::write::{path_argument, relative_path};
use crate::project::test_id::PYTHON_ROOT_MARKERS;
use std::path::{Path, PathBuf};

const KEYWORDS: &str = "False None True and as assert async await break class continue def del elif else except \
    finally for from global if import in is lambda nonlocal not or pass raise return try while with yield";

/// The names that the templates import or define.
const TEMPLATE_NAMES: &str = "Adapter Check Entry State Store command";

pub(super) const ASYNCIO: &str = "asyncio";

/// The name and the text of each class at the top level of a file.
fn classes(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let starts = text.match_indices("class ").filter(|(at, _)| *at == 0 || text[..*at].ends_with('\n'));
    starts.map(|(at, keyword)| {
        let rest = &text[at + keyword.len()..];
        let end = ["\nclass ", "\ndef "].iter().filter_map(|next| rest.find(next)).min();
        (identifier(rest), &rest[..end.unwrap_or(rest.len())])
    })
}

pub(super) fn uses_asyncio(files: &[SourceFile]) -> bool {
    files.iter().any(|file| file.text.contains("import asyncio") || file.text.contains("from asyncio"))
}

/// Whether a class holds elections. One that only stores the vote or forwards RPCs does not.
fn is_raft(body: &str) -> bool {
    let body = body.to_lowercase().replace('_', "");
    ["votedfor", "term", "elect", "leader"].iter().all(|word| body.contains(word))
}

pub(super) fn find_subjects(files: &[SourceFile]) -> Vec<Subject<'_>> {
    let is_async = uses_asyncio(files);
    let all_classes = files.iter().flat_map(|file| classes(&file.text).map(move |class| (file, class)));
    let subjects = all_classes.filter_map(|(file, (name, body))| {
        if is_async && is_raft(body) {
            return Some(Subject { kind: Kind::Raft, library: Some(ASYNCIO), file, type_name: Some(name) });
        }
        let decorators = || body.lines().map(str::trim).filter(|line| line.starts_with('@'));
        let library = decorators().any(|line| line.contains("replicated")).then_some("PySyncObj");
        let methods = Vec::from_iter(body.split(" def ").skip(1).map(identifier));
        let kind = library.map(|_| Kind::Machine).or_else(|| guess_kind(name, &methods))?;
        let is_abstract = decorators().any(|line| line.contains("abstractmethod"))
            || body.lines().next().is_some_and(|bases| bases.contains("Protocol"));
        (!is_abstract).then_some(Subject { kind, library, file, type_name: Some(name) })
    });
    subjects.collect()
}

pub(super) fn addition(subject: &Subject<'_>) -> Addition {
    let template = match (subject.kind, subject.library) {
        (Kind::Machine, Some(_)) => template!("pysyncobj-machine.py.txt"),
        (Kind::Machine, None) => template!("machine.py.txt"),
        (Kind::Store, _) => template!("store.py.txt"),
        (Kind::Raft, Some(_)) => template!("asyncio-raft.py.txt"),
        (Kind::Raft, None) => template!("raft.py.txt"),
    };
    let file = subject.file;
    let Layout { root, import_root, tests_dir, test_paths } = Layout::of(file);
    let patterns = pytest::setting(root, "python_files");
    let test_path =
        |label: &str| tests_dir.join(pytest::file_name(&patterns, &format!("whitewater_{label}")));
    let module = module_segments(&file.path, import_root);
    let class = subject.type_name.unwrap_or("YourClass");
    let alias = if has_word(TEMPLATE_NAMES, class) { format!("Your{class}") } else { class.to_owned() };
    let is_own =
        |test: &str| has_word(test, &alias) && words(&module.join(".")).all(|word| has_word(test, word));
    let path = test_path(&subject.test_label(test_path, is_own));
    let import = match subject.type_name {
        Some(_) => import_statement(&module, &relative_path(&file.path, &tests_dir), class, &alias),
        None => "# TODO: import your class.".to_owned(),
    };
    let constructor = constructor(&file.text, class, &alias);
    let relative_test = path_segments(&path, root).join("/");
    let mut notes = vec!["add Whitewater's wheel to the project's test dependencies".to_owned()];
    if !test_paths.is_empty() && !test_paths.iter().any(|folder| path.starts_with(folder)) {
        notes.push(format!("add {relative_test} to pytest's `testpaths`, or it runs only when you name it"));
    }
    // A Raft's campaign takes minutes, so its progress is worth seeing.
    let flags = if subject.kind == Kind::Raft { " -s" } else { "" };
    Addition {
        command: (root.to_owned(), format!("python -m pytest{flags} {}", path_argument(&relative_test))),
        test: (path, fill(template, &[("TYPE", class), ("IMPORT", &import), ("CONSTRUCTOR", &constructor)])),
        notes,
        test_id: Some(format!("{relative_test}::test_{}", subject.kind.key())),
        ..Addition::default()
    }
}

struct Layout<'a> {
    /// Where pytest is started.
    root: &'a Path,
    /// The folder in which the name of the user's module starts.
    import_root: &'a Path,
    tests_dir: PathBuf,
    /// Where pytest looks for tests. Empty if it looks everywhere.
    test_paths: Vec<PathBuf>,
}

impl<'a> Layout<'a> {
    fn of(file: &'a SourceFile) -> Self {
        let project = file.root(&PYTHON_ROOT_MARKERS);
        let has_relative_import = file.text.lines().any(|line| line.starts_with("from ."));
        // A project's own folder is often no valid name. pytest then does not take it for a package either.
        let is_package = |folder: &Path| {
            let is_valid = folder.file_name().is_some_and(|name| is_identifier(&name.to_string_lossy()));
            let has_init = |folder: &Path| folder.join("__init__.py").exists();
            // A subpackage needs no `__init__.py` of its own.
            let is_below_root =
                |outer: &&Path| project.is_some_and(|root| outer.starts_with(root) && *outer != root);
            has_init(folder) && (is_valid || Some(folder) != project)
                || folder.ancestors().take_while(is_below_root).any(has_init)
                || folder == file.folder() && is_valid && has_relative_import
        };
        let import_root =
            file.folder().ancestors().find(|folder| !is_package(folder)).unwrap_or(file.folder());
        let root = project.unwrap_or(import_root);
        let test_paths =
            Vec::from_iter(pytest::setting(root, "testpaths").iter().map(|path| root.join(path)));
        // Code elsewhere is not installed, but pytest lets a test import what is beside it.
        let is_importable =
            import_root == root || import_root == root.join("src") && import_root != file.folder();
        let mut usual_dirs = test_paths.iter().cloned().chain(["tests", "test"].map(|name| root.join(name)));
        let fallback = if import_root.starts_with(root) { import_root } else { root };
        let tests_dir =
            usual_dirs.find(|dir| is_importable && dir.is_dir()).unwrap_or_else(|| fallback.to_owned());
        Self { root, import_root, tests_dir: tests_dir.components().collect(), test_paths }
    }
}

fn is_identifier(name: &str) -> bool {
    identifier(name) == name && !name.starts_with(char::is_numeric)
}

fn module_segments(file: &Path, import_root: &Path) -> Vec<String> {
    let stem = if file.ends_with("__init__.py") { file.with_file_name("") } else { file.with_extension("") };
    path_segments(&stem, import_root).into_iter().map(str::to_owned).collect()
}

/// Python code that gives `class` the name `alias`. `file` is the path of its module from the test's folder.
fn import_statement(module: &[String], file: &str, class: &str, alias: &str) -> String {
    let (name, quote) = (module.join("."), |text: &str| serde_json::Value::from(text).to_string());
    if module.is_empty() || module.iter().any(|segment| segment.contains('.')) {
        // No name of a module leads to this file.
        let (name, file) = (quote(&format!("_{}", name.replace('.', "_"))), quote(file));
        return format!(
            "import importlib.util\nimport pathlib\nimport sys\n\n\
             spec = importlib.util.spec_from_file_location({name}, pathlib.Path(__file__).parent / {file})\n\
             module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)\n\
             spec.loader.exec_module(module)\n{alias} = module.{class}"
        );
    }
    if !module.iter().all(|segment| is_identifier(segment) && !has_word(KEYWORDS, segment)) {
        return format!("import importlib\n\n{alias} = importlib.import_module({}).{class}", quote(&name));
    }
    let renaming = if alias == class { String::new() } else { format!(" as {alias}") };
    format!("from {name} import {class}{renaming}")
}

/// The class itself, or a call with a gap for each required argument.
fn constructor(text: &str, class: &str, alias: &str) -> String {
    let body = classes(text).find(|(name, _)| *name == class).map_or("", |(_, body)| body);
    let mut depth = 0;
    // Annotations and default values have brackets and commas of their own.
    let top_level = body.split_once("def __init__(").map_or("", |(_, rest)| rest).chars().map_while(|c| {
        depth += i32::from("([{".contains(c)) - i32::from(")]}".contains(c));
        (depth >= 0).then_some(if depth == 0 { c } else { ' ' })
    });
    let parameters = String::from_iter(top_level);
    let required =
        parameters.split(',').skip(1).filter(|text| !text.contains('=')).map(|text| identifier(text.trim()));
    match Vec::from_iter(required.filter(|name| !name.is_empty()).map(|name| format!("{name}=TODO"))) {
        arguments if arguments.is_empty() => alias.to_owned(),
        arguments => format!("lambda: {alias}({})", arguments.join(", ")),
    }
}
