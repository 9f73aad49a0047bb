//! Adds a pytest file to a Python project. The wheel has the clients.

use super::subject::{Addition, Kind, SourceFile, Subject, guess_kind, identifier, path_segments};
use std::path::Path;

/// `whitewater_testing` looks for the same entries.
const ROOT_MARKERS: [&str; 5] = ["whitewater.toml", "pyproject.toml", "setup.py", "setup.cfg", ".git"];

/// The name and the text of each class at the top level of a file.
fn classes(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let starts = text.match_indices("class ").filter(|(at, _)| *at == 0 || text[..*at].ends_with('\n'));
    starts.map(|(at, keyword)| {
        let rest = &text[at + keyword.len()..];
        let end = ["\nclass ", "\ndef "].iter().filter_map(|next| rest.find(next)).min();
        (identifier(rest), &rest[..end.unwrap_or(rest.len())])
    })
}

pub(super) fn find_subjects(files: &[SourceFile]) -> Vec<Subject<'_>> {
    let all_classes = files.iter().flat_map(|file| classes(&file.text).map(move |class| (file, class)));
    let subjects = all_classes.filter_map(|(file, (name, body))| {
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
        (Kind::Raft, _) => template!("raft.py.txt"),
    };
    let file = subject.file;
    let import_root = file.folder().ancestors().find(|folder| !folder.join("__init__.py").exists());
    let import_root = import_root.unwrap_or(file.folder());
    let root = file.root(&ROOT_MARKERS).filter(|root| import_root.starts_with(root)).unwrap_or(import_root);
    // Code elsewhere is not installed, but pytest lets a test import what is beside it.
    let is_importable =
        import_root == root || import_root == root.join("src") && import_root != file.folder();
    let tests_dir =
        ["tests", "test"].map(|name| root.join(name)).into_iter().find(|dir| is_importable && dir.is_dir());
    let path = subject.test_path(|word| {
        tests_dir.as_deref().unwrap_or(import_root).join(format!("test_whitewater_{word}.py"))
    });
    let (class, import) = match subject.type_name {
        Some(class) => (class, format!("from {} import {class}", module_name(&file.path, import_root))),
        None => ("YourClass", "# TODO: import your class.".to_owned()),
    };
    let test = template.replace("TYPE", class).replace("IMPORT", &import);
    Addition {
        command: (root.to_owned(), format!("python -m pytest {}", path_segments(&path, root).join("/"))),
        test: (path, test.replace("CONSTRUCTOR", &constructor(&file.text, class))),
        notes: vec!["add Whitewater's wheel to the project's test dependencies".to_owned()],
        ..Addition::default()
    }
}

fn module_name(file: &Path, import_root: &Path) -> String {
    path_segments(&file.with_extension(""), import_root).join(".").trim_end_matches(".__init__").to_owned()
}

/// The class itself, or a call with a gap for each required argument.
fn constructor(text: &str, class: &str) -> String {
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
        arguments if arguments.is_empty() => class.to_owned(),
        arguments => format!("lambda: {class}({})", arguments.join(", ")),
    }
}
