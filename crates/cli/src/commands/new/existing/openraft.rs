//! Finds the version and the source of the openraft that a Rust package uses.

use super::manifest::{declarations, read_document};
use super::subject::SourceFile;
use std::path::{Path, PathBuf};
use toml_edit::{DocumentMut, Item};

const NAME: &str = "openraft";

/// The files of this name in and above a folder, each with its folder, nearest first.
fn documents<'a>(folder: &'a Path, name: &'a str) -> impl Iterator<Item = (PathBuf, DocumentMut)> + 'a {
    folder.ancestors().filter_map(move |folder| Some((folder.to_owned(), read_document(&folder.join(name))?)))
}

/// The manifest of the workspace to which the package around a folder belongs.
fn workspace(folder: &Path) -> Option<(PathBuf, DocumentMut)> {
    let (root, manifest) = documents(folder, "Cargo.toml").next()?;
    let named = manifest.get("package").and_then(|package| package.get("workspace")?.as_str());
    let start = root.join(named.unwrap_or_default());
    documents(&start, "Cargo.toml").find(|(workspace_root, manifest)| {
        let Some(workspace) = manifest.get("workspace") else { return false };
        let lists_package = |key| {
            let paths = workspace.get(key).and_then(Item::as_array).into_iter().flatten();
            paths.filter_map(|path| path.as_str()).any(|path| root.starts_with(workspace_root.join(path)))
        };
        // An excluded package has its own dependencies and lock file.
        !lists_package("exclude") || lists_package("members")
    })
}

/// The declaration that says where openraft comes from, and the folder of its manifest.
pub(super) fn dependency(file: &SourceFile) -> Option<(PathBuf, Item)> {
    let (root, manifest) = documents(file.folder(), "Cargo.toml").next()?;
    let mut own = declarations(manifest.as_item(), NAME).into_iter().map(|(_, item)| item);
    if let Some(item) = own.rfind(|item| item.get("workspace").is_none()) {
        return Some((root, item.clone()));
    }
    let (root, manifest) = workspace(file.folder())?;
    Some((root, declarations(manifest.get("workspace")?, NAME).first()?.1.clone()))
}

/// The locked version, or else the required one. A lock file can be outdated, and can have several versions.
pub(super) fn version(file: &SourceFile) -> Option<String> {
    let required = dependency(file).and_then(|(root, item)| required_version(&root, &item));
    let mut locked = locked_versions(file).unwrap_or_default();
    locked.retain(|version| required.as_deref().is_none_or(|required| series(required) == series(version)));
    if locked.len() == 1 { locked.pop() } else { required }
}

/// Returns `None` for a range, which may span several series.
fn required_version(root: &Path, dependency: &Item) -> Option<String> {
    let Some(requirement) = dependency.get("version").unwrap_or(dependency).as_str() else {
        let folder = root.join(dependency.get("path")?.as_str()?);
        let version = |parent: &Item| Some(parent.get("package")?.get("version")?.as_str()?.to_owned());
        return version(read_document(&folder.join("Cargo.toml"))?.as_item())
            .or_else(|| version(workspace(&folder)?.1.get("workspace")?));
    };
    let version = requirement.split(',').next()?.trim_start_matches(['=', '^', '~', ' ']).trim_end();
    series(version).map(|_| version.to_owned())
}

fn locked_versions(file: &SourceFile) -> Option<Vec<String>> {
    let (root, manifest) = documents(file.folder(), "Cargo.toml").next()?;
    let root = workspace(file.folder()).map_or(root, |(root, _)| root);
    let lock = read_document(&root.join("Cargo.lock"))?;
    let packages = lock.get("package")?.as_array_of_tables()?;
    let named =
        |name| packages.iter().filter(move |package| package.get("name").and_then(Item::as_str) == name);
    // If there are several, the package's own entry names one, as in "openraft 0.9.25".
    let own = named(manifest.get("package").and_then(|package| package.get("name")?.as_str()));
    let mut used = own.filter_map(|package| package.get("dependencies")?.as_array()).flatten();
    if let Some(version) = used.find_map(|entry| entry.as_str()?.strip_prefix("openraft ")?.split(' ').next())
    {
        return Some(vec![version.to_owned()]);
    }
    Some(named(Some(NAME)).filter_map(|package| Some(package.get("version")?.as_str()?.to_owned())).collect())
}

/// The major and the minor version.
pub(super) fn series(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.split('.').map(|number| number.parse().ok());
    numbers.next()?.zip(numbers.next()?)
}

pub(super) fn is_supported(version: &str) -> bool {
    const FIRST_SUPPORTED_ALPHA: u32 = 33;
    match version.strip_prefix("0.10.0-alpha.") {
        Some(alpha) => alpha.parse().is_ok_and(|alpha: u32| alpha >= FIRST_SUPPORTED_ALPHA),
        None => matches!(series(version), Some((0, 9 | 10))),
    }
}
