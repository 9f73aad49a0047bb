//! Checks that dependencies are acyclic, both between crates and between the sibling modules in
//! each folder. A module may import from its parent. The subcommand modules in `cli/src/commands`
//! may not import from each other at all.

use crate::REPO_ROOT;
use crate::sources::{matching_lines, rust_files};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The crates from the lowest layer to the highest. A crate, including its tests, may depend only
/// on earlier ones.
const CRATE_LAYERS: &[&str] = &[
    "built-in",
    "clients",
    "raft",
    "machine",
    "store",
    "host",
    "check",
    "scenario",
    "sim",
    "systems",
    "campaign",
    "components",
    "report",
    "bench",
    "playground",
    "cli",
    "whitewater",
    "canonical",
];

/// Maps each module to the modules that it uses.
type ImportGraph = BTreeMap<String, BTreeSet<String>>;

fn sorted_dir_entries(folder: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

/// The path of a module within its crate, as one string per `::` segment.
type ModulePath = Vec<String>;

/// Collects the source of every module under `path` into `modules`. Omits comments and unit tests.
fn collect_sources(path: &Path, module: &[String], modules: &mut BTreeMap<ModulePath, String>) {
    for path in sorted_dir_entries(path) {
        let name = path.file_stem().unwrap().to_str().unwrap();
        let submodule = [module, &[name.to_owned()]].concat();
        if path.is_dir() {
            collect_sources(&path, &submodule, modules);
        } else if path.extension().is_some_and(|extension| extension == "rs")
            && !["tests", "main"].contains(&name)
        {
            let text = fs::read_to_string(&path).unwrap();
            let lines = text.split("#[cfg(test)]\nmod tests {").next().unwrap().lines();
            // Skip attributes too, because derive attributes can contain function paths in strings.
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
fn referenced_paths(module: &[String], text: &str) -> Vec<ModulePath> {
    let path_at_start = |text: &str| {
        text.trim().split(|c: char| !c.is_alphanumeric() && !"_:".contains(c)).next().unwrap().to_owned()
    };
    let mut paths = Vec::new();
    let path_starts = text.match_indices("crate::").chain(text.match_indices("super::"));
    for (start, _) in path_starts.filter(|(start, _)| !text[..*start].ends_with(':')) {
        let path_prefix = path_at_start(&text[start..]);
        let braced_imports = text[start + path_prefix.len()..]
            .strip_prefix('{')
            .map_or("", |rest| rest.split(';').next().unwrap());
        for braced_import in braced_imports.split(',') {
            let mut absolute_path = module.to_vec();
            for segment in (path_prefix.clone() + &path_at_start(braced_import)).split("::") {
                match segment {
                    "crate" => absolute_path.clear(),
                    "super" => _ = absolute_path.pop(),
                    _ => absolute_path.push(segment.to_owned()),
                }
            }
            paths.push(absolute_path);
        }
    }
    paths
}

/// Maps each module to the sibling modules that the module, or any of its submodules, imports from.
fn sibling_imports(sources: &BTreeMap<ModulePath, String>) -> ImportGraph {
    let mut graph = ImportGraph::new();
    for (module, text) in sources {
        for path in referenced_paths(module, text) {
            if let Some(common_prefix_len) = module.iter().zip(&path).position(|(a, b)| a != b) {
                graph
                    .entry(module[..=common_prefix_len].join("::"))
                    .or_default()
                    .insert(path[..=common_prefix_len].join("::"));
            }
        }
    }
    graph
}

/// Repeatedly removes from the graph the modules that import no remaining module. Returns what is
/// left: the modules on a cycle, and the modules that depend on a cycle.
fn modules_reaching_cycles(mut graph: ImportGraph) -> ImportGraph {
    loop {
        let remaining_modules: BTreeSet<String> = graph.keys().cloned().collect();
        graph.values_mut().for_each(|imports| imports.retain(|name| remaining_modules.contains(name)));
        graph.retain(|_, imports| !imports.is_empty());
        if graph.len() == remaining_modules.len() {
            return graph;
        }
    }
}

#[test]
fn sibling_modules_have_no_import_cycles() {
    let crates = sorted_dir_entries(&Path::new(REPO_ROOT).join("crates"))
        .into_iter()
        .filter(|path| path.join("src").is_dir());
    let mut module_count = 0;
    for folder in crates {
        let mut modules = BTreeMap::new();
        collect_sources(&folder.join("src"), &[], &mut modules);
        module_count += modules.len();
        assert_eq!(
            modules_reaching_cycles(sibling_imports(&modules)),
            ImportGraph::new(),
            "{}",
            folder.display()
        );
    }
    assert!(module_count > 300, "only {module_count} modules were read");
}

#[test]
fn view_monitors_and_recovery_know_neither_the_world_nor_the_system() {
    for folder in ["view", "monitors", "recovery"] {
        let mut modules = BTreeMap::new();
        collect_sources(&Path::new(REPO_ROOT).join("crates/sim/src").join(folder), &[], &mut modules);
        assert!(modules.len() > 5, "only {} modules of {folder} were read", modules.len());
        for (module, text) in modules {
            let mut words = text.split(|c: char| !c.is_alphanumeric() && c != '_');
            let name = words.find(|word| ["World", "world", "System", "Replica"].contains(word));
            assert_eq!(name, None, "in {folder}::{}", module.join("::"));
        }
    }
}

/// Maps each subcommand module in `cli/src/commands` to the other subcommand modules that it
/// imports from. Modules without such imports are omitted.
fn imports_between_commands(sources: &BTreeMap<ModulePath, String>) -> ImportGraph {
    let mut graph = sibling_imports(sources);
    graph.retain(|name, _| name.strip_prefix("commands::").is_some_and(|rest| !rest.contains("::")));
    graph
}

#[test]
fn no_subcommand_module_imports_another_subcommand_module() {
    let mut modules = BTreeMap::new();
    collect_sources(&Path::new(REPO_ROOT).join("crates/cli/src"), &[], &mut modules);
    let subcommand_count =
        modules.keys().filter(|module| module.len() == 2 && module[0] == "commands").count();
    assert!(subcommand_count > 15, "only {subcommand_count} commands were read");
    assert_eq!(imports_between_commands(&modules), ImportGraph::new());
}

#[test]
fn import_between_subcommand_modules_is_detected() {
    let is_detected = |text: &str| {
        let module = ["commands", "run", "printer"].map(str::to_owned).to_vec();
        !imports_between_commands(&[(module, text.to_owned())].into()).is_empty()
    };
    let sibling_import_lines =
        ["use crate::commands::why::why;", "use crate::commands::{run, why};", "super::super::why::f()"];
    assert!(sibling_import_lines.into_iter().all(is_detected));
    assert!(
        !["use crate::commands::run::event_files;", "use crate::replay::capsule;"]
            .into_iter()
            .any(is_detected)
    );
}

#[test]
fn crates_depend_only_on_lower_layers() {
    for folder in
        sorted_dir_entries(&Path::new(REPO_ROOT).join("crates")).into_iter().filter(|path| path.is_dir())
    {
        let name = folder.file_name().unwrap().to_str().unwrap();
        let layer_of = |name: &str| CRATE_LAYERS.iter().position(|crate_name| *crate_name == name);
        let crate_layer = layer_of(name).unwrap_or_else(|| panic!("{name} has no floor"));
        let manifest = fs::read_to_string(folder.join("Cargo.toml")).unwrap();
        let dependency_lines = manifest.lines().filter_map(|line| line.strip_prefix("whitewater-"));
        for dependency in dependency_lines.filter_map(|line| line.split(['.', ' ', '=']).next()) {
            assert!(
                layer_of(dependency).is_some_and(|layer| layer <= crate_layer),
                "{name} uses {dependency}"
            );
        }
    }
}

#[test]
fn cycle_detection_returns_the_cycle_and_its_dependents() {
    let graph_from = |pairs: &[(&str, &[&str])]| -> ImportGraph {
        let to_name_set = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        pairs.iter().map(|(name, imports)| ((*name).to_owned(), to_name_set(imports))).collect()
    };
    assert_eq!(
        modules_reaching_cycles(graph_from(&[("a", &["b"]), ("b", &["c", "std"]), ("c", &[])])),
        ImportGraph::new()
    );
    let cyclic_graph = graph_from(&[("a", &["b"]), ("b", &["c"]), ("c", &["b"])]);
    assert_eq!(modules_reaching_cycles(cyclic_graph.clone()), cyclic_graph);
}

#[test]
fn import_cycle_between_nested_modules_is_detected() {
    let has_cycle = |cycle_closing_import: &str| {
        let files = [("a/b/x", "use super::super::c::C;"), ("a/c", cycle_closing_import)];
        let sources =
            files.map(|(path, text)| (path.split('/').map(str::to_owned).collect(), text.to_owned()));
        !modules_reaching_cycles(sibling_imports(&sources.into())).is_empty()
    };
    assert!(["use crate::a::b::y::Y;", "use crate::a::{d, b};", "super::b::f()"].into_iter().all(has_cycle));
    assert!(!["use crate::a::A;", "use crate::b::B;"].into_iter().any(has_cycle));
}

/// `Payload` has 0 for a field that the system omits.
#[test]
fn explanations_read_message_fields_in_one_place() {
    let mut files = rust_files();
    files.retain(|(path, _)| path.starts_with("campaign/src/why/") && !path.ends_with("/message_fields.rs"));
    let reads =
        files.iter().flat_map(|(path, text)| matching_lines(path, text, |line| line.contains("Payload")));
    assert_eq!(Vec::from_iter(reads), [""; 0]);
}
