//! Imports run one way: between crates, and between the modules of each folder. A module may use the one that contains it.
//! The modules in `cli/src/commands` do not use each other at all.

use crate::ROOT;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The crates from the bottom to the top. Each may use those before it, in its tests, too.
const FLOORS: [&str; 13] = [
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

/// What each name uses.
type Uses = BTreeMap<String, BTreeSet<String>>;

fn entries(folder: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

/// The path of a module within its crate.
type Module = Vec<String>;

/// The source of every module in a folder, without comments and unit tests.
fn sources(path: &Path, module: &[String], all: &mut BTreeMap<Module, String>) {
    for path in entries(path) {
        let name = path.file_stem().unwrap().to_str().unwrap();
        let inner = [module, &[name.to_owned()]].concat();
        if path.is_dir() {
            sources(&path, &inner, all);
        } else if path.extension().is_some_and(|end| end == "rs") && !["tests", "main"].contains(&name) {
            let text = fs::read_to_string(&path).unwrap();
            let lines = text.split("#[cfg(test)]\nmod tests {").next().unwrap().lines();
            // Attributes of derive macros name functions in strings.
            let code =
                lines.filter(|line| !["//", "#["].iter().any(|start| line.trim_start().starts_with(start)));
            all.insert(
                if ["mod", "lib"].contains(&name) { module.to_vec() } else { inner },
                code.collect::<Vec<_>>().join(" "),
            );
        }
    }
}

/// The paths within the crate that the source of a module names.
fn named(module: &[String], text: &str) -> Vec<Module> {
    let path = |text: &str| {
        text.trim().split(|c: char| !c.is_alphanumeric() && !"_:".contains(c)).next().unwrap().to_owned()
    };
    let mut paths = Vec::new();
    let starts = text.match_indices("crate::").chain(text.match_indices("super::"));
    for (start, _) in starts.filter(|(start, _)| !text[..*start].ends_with(':')) {
        let head = path(&text[start..]);
        let group =
            text[start + head.len()..].strip_prefix('{').map_or("", |rest| rest.split(';').next().unwrap());
        for tail in group.split(',') {
            let mut full = module.to_vec();
            for part in (head.clone() + &path(tail)).split("::") {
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
fn siblings_used(sources: &BTreeMap<Module, String>) -> Uses {
    let mut uses = Uses::new();
    for (module, text) in sources {
        for path in named(module, text) {
            if let Some(level) = module.iter().zip(&path).position(|(a, b)| a != b) {
                uses.entry(module[..=level].join("::")).or_default().insert(path[..=level].join("::"));
            }
        }
    }
    uses
}

/// What is left when names that use no other are taken away, again and again: the circles, and what leads into them.
fn circles(mut uses: Uses) -> Uses {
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
fn no_modules_of_a_folder_import_each_other_in_a_circle() {
    let crates =
        entries(&Path::new(ROOT).join("crates")).into_iter().filter(|path| path.join("src").is_dir());
    let mut seen = 0;
    for folder in crates {
        let mut modules = BTreeMap::new();
        sources(&folder.join("src"), &[], &mut modules);
        seen += modules.len();
        assert_eq!(circles(siblings_used(&modules)), Uses::new(), "{}", folder.display());
    }
    assert!(seen > 300, "only {seen} modules were read");
}

/// For each module in `commands` that uses others in that folder, those others.
fn imports_between_commands(sources: &BTreeMap<Module, String>) -> Uses {
    let mut uses = siblings_used(sources);
    uses.retain(|name, _| name.strip_prefix("commands::").is_some_and(|rest| !rest.contains("::")));
    uses
}

#[test]
fn no_command_imports_another_command() {
    let mut modules = BTreeMap::new();
    sources(&Path::new(ROOT).join("crates/cli/src"), &[], &mut modules);
    let seen = modules.keys().filter(|module| module.len() == 2 && module[0] == "commands").count();
    assert!(seen > 15, "only {seen} commands were read");
    assert_eq!(imports_between_commands(&modules), Uses::new());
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
fn a_crate_uses_only_crates_below_it() {
    for folder in entries(&Path::new(ROOT).join("crates")).into_iter().filter(|path| path.is_dir()) {
        let name = folder.file_name().unwrap().to_str().unwrap();
        let floor = |name: &str| FLOORS.iter().position(|floor| *floor == name);
        let own = floor(name).unwrap_or_else(|| panic!("{name} has no floor"));
        let manifest = fs::read_to_string(folder.join("Cargo.toml")).unwrap();
        let used = manifest.lines().filter_map(|line| line.strip_prefix("whitewater-"));
        for other in used.filter_map(|line| line.split(['.', ' ', '=']).next()) {
            assert!(floor(other).is_some_and(|floor| floor < own), "{name} uses {other}");
        }
    }
}

#[test]
fn a_circle_is_found_with_what_leads_into_it() {
    let uses = |pairs: &[(&str, &[&str])]| -> Uses {
        let owned = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        pairs.iter().map(|(name, used)| ((*name).to_owned(), owned(used))).collect()
    };
    assert_eq!(circles(uses(&[("a", &["b"]), ("b", &["c", "std"]), ("c", &[])])), Uses::new());
    let circle = uses(&[("a", &["b"]), ("b", &["c"]), ("c", &["b"])]);
    assert_eq!(circles(circle.clone()), circle);
}

#[test]
fn a_circle_between_nested_modules_is_found() {
    let has_circle = |back: &str| {
        let files = [("a/b/x", "use super::super::c::C;"), ("a/c", back)];
        let sources =
            files.map(|(path, text)| (path.split('/').map(str::to_owned).collect(), text.to_owned()));
        !circles(siblings_used(&sources.into())).is_empty()
    };
    assert!(["use crate::a::b::y::Y;", "use crate::a::{d, b};", "super::b::f()"].into_iter().all(has_circle));
    assert!(!["use crate::a::A;", "use crate::b::B;"].into_iter().any(has_circle));
}

#[test]
fn no_folder_has_more_than_25_source_files() {
    let mut folders = vec![Path::new(ROOT).join("crates")];
    while let Some(folder) = folders.pop() {
        let (inner, files): (Vec<_>, Vec<_>) = entries(&folder).into_iter().partition(|path| path.is_dir());
        let count = files.iter().filter(|file| file.extension().is_some_and(|end| end == "rs")).count();
        assert!(count <= 25, "{} has {count} source files", folder.display());
        folders.extend(inner);
    }
}
