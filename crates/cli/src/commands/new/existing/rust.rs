//! Adds a test, and one development dependency, to a Rust package.

use super::subject::{Addition, Kind, SourceFile, Subject, guess_kind, identifier, path_segments};
use crate::args::DependencyArgs;
use crate::error::CliError;
use crate::source::dependency_source;
use std::fs;
use std::path::{Path, PathBuf};
use toml_edit::{DocumentMut, Item, Value};

const OPENRAFT_0_9: &str = "openraft 0.9";
const OPENRAFT_0_10: &str = "openraft 0.10";

pub(super) fn find_subjects(files: &[SourceFile]) -> Vec<Subject<'_>> {
    let blocks = files.iter().flat_map(|file| impl_blocks(&file.text).map(move |block| (file, block)));
    let subjects = blocks.filter_map(|(file, ImplBlock { trait_name, type_name, body })| {
        let methods = Vec::from_iter(body.split("fn ").skip(1).map(identifier));
        let (kind, is_openraft) = match trait_name {
            _ if trait_name.contains("RaftStateMachine<") => (Kind::Machine, true),
            _ if trait_name.contains("RaftLogStorage<") => (Kind::Store, true),
            _ if trait_name.contains("RaftStorage<") && file.text.contains("openraft") => {
                (Kind::Machine, true)
            }
            _ => (guess_kind(type_name, &methods)?, false),
        };
        // A manifest may name only a Git revision, but the signatures always show the version.
        let is_new = ["EntryResponder", "IOFlushed"].iter().any(|name| file.text.contains(name));
        let library = is_openraft.then_some(if is_new { OPENRAFT_0_10 } else { OPENRAFT_0_9 });
        Some(Subject { kind, library, file, type_name: Some(type_name) })
    });
    subjects.collect()
}

struct ImplBlock<'a> {
    /// With its generic arguments. Empty for a type's own methods.
    trait_name: &'a str,
    type_name: &'a str,
    body: &'a str,
}

fn impl_blocks(text: &str) -> impl Iterator<Item = ImplBlock<'_>> {
    let text = text.split("mod tests {").next().unwrap_or(text);
    text.match_indices("impl").filter_map(move |(at, keyword)| {
        let indent = text[..at].rsplit('\n').next().filter(|indent| indent.trim().is_empty())?;
        let (header, rest) = text[at + keyword.len()..].split_once('{')?;
        let header = header.split("where").next()?.trim();
        let (trait_name, type_name) = header.rsplit_once(" for ").unwrap_or(("", header));
        let body = rest.split(&format!("\n{indent}}}")).next()?;
        (!type_name.starts_with('<')).then_some(ImplBlock { trait_name, type_name, body })
    })
}

pub(super) fn addition(subject: &Subject<'_>, source: &DependencyArgs) -> Result<Addition, CliError> {
    let mut notes = Vec::new();
    // The adapter's requirement could make Cargo refuse to build the user's package at all.
    let unsupported =
        subject.library.and_then(|_| openraft_version(subject.file)).filter(|version| !is_supported(version));
    notes.extend(unsupported.iter().map(|version| {
        format!("there is no adapter for openraft {version}, so the test must make the calls itself")
    }));
    let (template, feature) = match (subject.kind, subject.library.filter(|_| unsupported.is_none())) {
        (Kind::Machine, Some(OPENRAFT_0_9)) => (template!("openraft-0.9-machine.rs"), Some("openraft")),
        (Kind::Machine, Some(_)) => (template!("openraft-0.10-machine.rs"), Some("openraft-0-10")),
        (Kind::Machine, None) => (template!("machine.rs.txt"), None),
        (Kind::Store, Some(OPENRAFT_0_9)) => (template!("openraft-0.9-store.rs"), Some("openraft")),
        (Kind::Store, Some(_)) => (template!("openraft-0.10-store.rs"), Some("openraft-0-10")),
        (Kind::Store, None) => (template!("store.rs.txt"), None),
        (Kind::Raft, _) => {
            return Err(CliError::usage("a Raft in Rust is tested from a crate of its own")
                .with_help("run `whitewater init NAME`, and add your crate to its dependencies"));
        }
    };
    let (file, key) = (subject.file, subject.kind.key());
    let root = file.root(&["Cargo.toml"]).unwrap_or(file.folder());
    let (manifest_path, source) = (root.join("Cargo.toml"), dependency_source(source, key)?);
    let features = feature.map(|name| format!(", features = [\"{name}\"]")).unwrap_or_default();
    let manifest = add_dev_dependency(
        &manifest_path,
        &format!("whitewater-{key}"),
        &format!("{{ {source}{features} }}"),
    )
    .map_err(|reason| {
        CliError::usage(format!("{}: {reason}", manifest_path.display()))
            .with_help("correct it; nothing was changed")
    })?;
    if feature.is_some()
        && openraft_dependency(file).is_some_and(|item| item.get("git").or(item.get("path")).is_some())
    {
        notes.push(
            "repeat your source of openraft under [patch.crates-io], so that the adapter uses it too"
                .to_owned(),
        );
    }
    if source.starts_with("path") {
        notes.push("the dependency is a path on this machine; before you commit, point it at a Git repository with Whitewater".to_owned());
    }
    // As a child of the type's module, the test sees its imports and its private fields, also in a binary crate.
    let module = format!("whitewater_{key}_test");
    let (type_name, config) = type_and_config(subject);
    let test = template.replace("CONFIG", config).replace("TYPE", &type_name).replacen(
        "\nuse ",
        "\nuse super::*;\nuse ",
        1,
    );
    if impl_blocks(&file.text).any(|block| block.type_name == type_name && block.trait_name.starts_with('<'))
    {
        notes.push(format!("`{type_name}` is generic; in the test, replace its parameters with types"));
    }
    // That module may have its own `Result`.
    let test = test.replace("-> Result<", "-> std::result::Result<");
    let newline = if file.text.contains("\r\n") { "\r\n" } else { "\n" };
    let declaration = format!("\n#[cfg(test)]\nmod {module};\n").replace('\n', newline);
    let original =
        fs::read_to_string(&file.path).ok().filter(|text| !text.contains(&format!("mod {module};")));
    let extended = manifest.map(|text| (manifest_path, text)).into_iter();
    Ok(Addition {
        test: (module_folder(file, root).join(format!("{module}.rs")), test),
        extended: extended.chain(original.map(|text| (file.path.clone(), text + &declaration))).collect(),
        notes,
        command: (root.to_owned(), "cargo test whitewater".to_owned()),
        ..Addition::default()
    })
}

/// The files of this name around a source file, nearest first.
fn documents<'a>(file: &'a SourceFile, name: &'a str) -> impl Iterator<Item = DocumentMut> + 'a {
    file.folder()
        .ancestors()
        .filter_map(move |folder| fs::read_to_string(folder.join(name)).ok()?.parse().ok())
}

fn openraft_dependency(file: &SourceFile) -> Option<Item> {
    documents(file, "Cargo.toml").find_map(|manifest| {
        let tables = [Some(manifest.as_item()), manifest.get("workspace")].into_iter().flatten();
        let mut dependencies = tables.filter_map(|table| table.get("dependencies")?.get("openraft"));
        dependencies.find(|item| item.get("workspace").is_none()).cloned()
    })
}

/// The locked version, or else the required one.
fn openraft_version(file: &SourceFile) -> Option<String> {
    let locked = documents(file, "Cargo.lock").next().and_then(|lock| {
        let mut packages = lock.get("package")?.as_array_of_tables()?.iter();
        packages
            .find(|package| package.get("name").and_then(Item::as_str) == Some("openraft"))?
            .get("version")
            .cloned()
    });
    let item = locked.or_else(|| openraft_dependency(file))?;
    Some(item.get("version").unwrap_or(&item).as_str()?.trim_start_matches(['=', '^', '~', ' ']).to_owned())
}

fn is_supported(version: &str) -> bool {
    const FIRST_SUPPORTED_ALPHA: u32 = 33;
    match version.strip_prefix("0.10.0-alpha.") {
        Some(alpha) => alpha.parse().is_ok_and(|alpha: u32| alpha >= FIRST_SUPPORTED_ALPHA),
        None => version.starts_with("0.9") || version.starts_with("0.10"),
    }
}

/// The type to test and its `RaftTypeConfig`, as the subject's module names them.
fn type_and_config<'a>(subject: &Subject<'a>) -> (String, &'a str) {
    let Some(type_name) = subject.type_name else { return ("() /* TODO: your type */".to_owned(), "") };
    let traits = impl_blocks(&subject.file.text).filter(|block| block.type_name == type_name);
    let traits = Vec::from_iter(traits.map(|block| block.trait_name.trim_end()));
    let config_of = |name| traits.iter().find_map(|text| text.split_once(name)?.1.strip_suffix('>'));
    match (config_of("RaftStateMachine<").or(config_of("RaftLogStorage<")), config_of("RaftStorage<")) {
        (None, Some(config)) if subject.library.is_some() => {
            (format!("openraft::storage::Adaptor<{config}, {type_name}>"), config)
        }
        (config, _) => (type_name.to_owned(), config.unwrap_or_default()),
    }
}

/// The folder in which Rust looks for the submodules of a file.
fn module_folder(file: &SourceFile, root: &Path) -> PathBuf {
    match path_segments(&file.path, root)[..] {
        [.., "lib.rs" | "main.rs" | "mod.rs"] | ["src", "bin", _] | ["examples", _] => {
            file.folder().to_owned()
        }
        _ => file.path.with_extension(""),
    }
}

/// Returns the manifest's new text, or `None` if it has the dependency.
fn add_dev_dependency(manifest: &Path, name: &str, source: &str) -> Result<Option<String>, String> {
    let text = fs::read_to_string(manifest).map_err(|error| error.to_string())?;
    let mut document = text.parse::<DocumentMut>().map_err(|error| error.to_string())?;
    let has_dependency = |table| document.get(table).is_some_and(|table| table.get(name).is_some());
    if has_dependency("dependencies") || has_dependency("dev-dependencies") {
        return Ok(None);
    }
    let table = document.entry("dev-dependencies").or_insert_with(toml_edit::table).as_table_like_mut();
    let source = source.parse::<Value>().map_err(|error| error.to_string())?.decorated(" ", "");
    table.ok_or("`dev-dependencies` is not a table")?.insert(name, Item::Value(source));
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    Ok(Some(document.to_string().replace("\r\n", "\n").replace('\n', newline)))
}
