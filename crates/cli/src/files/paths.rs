//! Takes paths apart, without asking the file system.

use std::path::{Component, Path};

/// Returns the last component of a path, as a string.
pub(crate) fn file_name(path: impl AsRef<Path>) -> String {
    path.as_ref().file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// The parts of a path, with every `..` resolved.
pub(crate) fn normalized_components(path: &Path) -> Vec<String> {
    let mut names = Vec::new();
    for component in path.components() {
        match component {
            Component::ParentDir => _ = names.pop(),
            Component::CurDir | Component::RootDir => {}
            Component::Normal(_) | Component::Prefix(_) => {
                names.push(component.as_os_str().to_string_lossy().into_owned());
            }
        }
    }
    names
}
