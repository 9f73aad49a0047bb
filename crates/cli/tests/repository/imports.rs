//! Dependencies are acyclic, both between crates and between the modules of each folder. A module
//! may use its parent.
//! The modules in `cli/src/commands` do not use each other at all.

use crate::ROOT;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The crates from the lowest layer to the highest. A crate, including its tests, may depend only
/// on earlier ones.
const LAYERS: [&str; 13] = [
    "built-in",
    "clients",
    "raft",
    "check",
    "scenario",
    "sim",
    "systems",
    "campaign",
    "report",
    "bench",
    "playground",
    "cli",
    "whitewater",
];

/// Maps each module to the modules that it uses.
type ImportGraph = BTreeMap<String, BTreeSet<String>>;

fn sorted_entries(folder: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

/// The path of a module within its crate.
type Module = Vec<String>;

/// Collects the source of every module under `path`, without comments, unit tests and the aliases of old names.
fn collect_sources(path: &Path, module: &[String], modules: &mut BTreeMap<Module, String>) {
    for path in sorted_entries(path) {
        let name = path.file_stem().unwrap().to_str().unwrap();
        let submodule = [module, &[name.to_owned()]].concat();
        if path.is_dir() {
            collect_sources(&path, &submodule, modules);
        } else if path.extension().is_some_and(|extension| extension == "rs")
            && !["tests", "main", "compat"].contains(&name)
        {
            let text = fs::read_to_string(&path).unwrap();
            let lines = text.split("#[cfg(test)]\nmod tests {").next().unwrap().lines();
            // Skip attributes too, because those of derive macros name functions in strings.
            let code =
                lines.filter(|line| !["//", "#["].iter().any(|start| line.trim_start().starts_with(start)));
            modules.insert(
                if ["mod", "lib"].contains(&name) { module.to_vec() } else { submodule },
                code.collect::<Vec<_>>().join(" "),
            );
        }
    }
}

/// The absolute form of every `crate::` and `super::` path in a module's source.
fn referenced_paths(module: &[String], text: &str) -> Vec<Module> {
    let leading_path = |text: &str| {
        text.trim().split(|c: char| !c.is_alphanumeric() && !"_:".contains(c)).next().unwrap().to_owned()
    };
    let mut paths = Vec::new();
    let starts = text.match_indices("crate::").chain(text.match_indices("super::"));
    for (start, _) in starts.filter(|(start, _)| !text[..*start].ends_with(':')) {
        let head = leading_path(&text[start..]);
        let group =
            text[start + head.len()..].strip_prefix('{').map_or("", |rest| rest.split(';').next().unwrap());
        for tail in group.split(',') {
            let mut full = module.to_vec();
            for part in (head.clone() + &leading_path(tail)).split("::") {
                match part {
                    "crate" => full.clear(),
                    "super" => _ = full.pop(),
                    _ => full.push(part.to_owned()),
                }
            }
            paths.push(full);
        }
    }
    paths
}

/// For each module, the modules of the same folder that it or its submodules use.
fn siblings_used(sources: &BTreeMap<Module, String>) -> ImportGraph {
    let mut uses = ImportGraph::new();
    for (module, text) in sources {
        for path in referenced_paths(module, text) {
            if let Some(level) = module.iter().zip(&path).position(|(a, b)| a != b) {
                uses.entry(module[..=level].join("::")).or_default().insert(path[..=level].join("::"));
            }
        }
    }
    uses
}

/// Repeatedly removes modules that use no other. What remains are the cycles and the modules that
/// depend on them.
fn find_cycles(mut uses: ImportGraph) -> ImportGraph {
    loop {
        let names: BTreeSet<String> = uses.keys().cloned().collect();
        uses.values_mut().for_each(|used| used.retain(|name| names.contains(name)));
        uses.retain(|_, used| !used.is_empty());
        if uses.len() == names.len() {
            return uses;
        }
    }
}

#[test]
fn sibling_modules_have_no_import_cycles() {
    let crates =
        sorted_entries(&Path::new(ROOT).join("crates")).into_iter().filter(|path| path.join("src").is_dir());
    let mut module_count = 0;
    for folder in crates {
        let mut modules = BTreeMap::new();
        collect_sources(&folder.join("src"), &[], &mut modules);
        module_count += modules.len();
        assert_eq!(find_cycles(siblings_used(&modules)), ImportGraph::new(), "{}", folder.display());
    }
    assert!(module_count > 300, "only {module_count} modules were read");
}

/// For each module in `commands` that uses others in that folder, those others.
fn imports_between_commands(sources: &BTreeMap<Module, String>) -> ImportGraph {
    let mut uses = siblings_used(sources);
    uses.retain(|name, _| name.strip_prefix("commands::").is_some_and(|rest| !rest.contains("::")));
    uses
}

#[test]
fn no_command_imports_another_command() {
    let mut modules = BTreeMap::new();
    collect_sources(&Path::new(ROOT).join("crates/cli/src"), &[], &mut modules);
    let seen = modules.keys().filter(|module| module.len() == 2 && module[0] == "commands").count();
    assert!(seen > 15, "only {seen} commands were read");
    assert_eq!(imports_between_commands(&modules), ImportGraph::new());
}

#[test]
fn an_import_between_commands_is_found() {
    let is_found = |text: &str| {
        let module = ["commands", "run", "printer"].map(str::to_owned).to_vec();
        !imports_between_commands(&[(module, text.to_owned())].into()).is_empty()
    };
    let siblings =
        ["use crate::commands::why::why;", "use crate::commands::{run, why};", "super::super::why::f()"];
    assert!(siblings.into_iter().all(is_found));
    assert!(
        !["use crate::commands::run::event_files;", "use crate::replay::capsule;"].into_iter().any(is_found)
    );
}

#[test]
fn crates_depend_only_on_lower_layers() {
    for folder in sorted_entries(&Path::new(ROOT).join("crates")).into_iter().filter(|path| path.is_dir()) {
        let name = folder.file_name().unwrap().to_str().unwrap();
        let layer_of = |name: &str| LAYERS.iter().position(|layer_of| *layer_of == name);
        let own_layer = layer_of(name).unwrap_or_else(|| panic!("{name} has no floor"));
        let manifest = fs::read_to_string(folder.join("Cargo.toml")).unwrap();
        let used = manifest.lines().filter_map(|line| line.strip_prefix("whitewater-"));
        for dependency in used.filter_map(|line| line.split(['.', ' ', '=']).next()) {
            assert!(layer_of(dependency).is_some_and(|layer| layer < own_layer), "{name} uses {dependency}");
        }
    }
}

#[test]
fn cycle_detection_returns_the_cycle_and_its_dependents() {
    let uses = |pairs: &[(&str, &[&str])]| -> ImportGraph {
        let owned = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        pairs.iter().map(|(name, used)| ((*name).to_owned(), owned(used))).collect()
    };
    assert_eq!(find_cycles(uses(&[("a", &["b"]), ("b", &["c", "std"]), ("c", &[])])), ImportGraph::new());
    let cycle = uses(&[("a", &["b"]), ("b", &["c"]), ("c", &["b"])]);
    assert_eq!(find_cycles(cycle.clone()), cycle);
}

#[test]
fn import_cycle_between_nested_modules_is_detected() {
    let has_cycle = |back_import: &str| {
        let files = [("a/b/x", "use super::super::c::C;"), ("a/c", back_import)];
        let sources =
            files.map(|(path, text)| (path.split('/').map(str::to_owned).collect(), text.to_owned()));
        !find_cycles(siblings_used(&sources.into())).is_empty()
    };
    assert!(["use crate::a::b::y::Y;", "use crate::a::{d, b};", "super::b::f()"].into_iter().all(has_cycle));
    assert!(!["use crate::a::A;", "use crate::b::B;"].into_iter().any(has_cycle));
}

#[test]
fn no_folder_has_more_than_25_source_files() {
    let mut folders = vec![Path::new(ROOT).join("crates")];
    while let Some(folder) = folders.pop() {
        let (subfolders, files): (Vec<_>, Vec<_>) =
            sorted_entries(&folder).into_iter().partition(|path| path.is_dir());
        let count =
            files.iter().filter(|file| file.extension().is_some_and(|extension| extension == "rs")).count();
        assert!(count <= 25, "{} has {count} source files", folder.display());
        folders.extend(subfolders);
    }
}
