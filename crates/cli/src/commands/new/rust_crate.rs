//! `new --language rust`: writes a crate in which users test their own Raft.
//!
//! The templates are in `templates/`. The crate `whitewater` builds and tests them.

use crate::args::DependencyArgs;
use crate::args::choices::ColorMode;
use crate::error::CliError;
use crate::exit::Exit;
use crate::output::Output;
use crate::project::scaffold::{raft_project_text, write_project_files};
use crate::source::dependency_source;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;

/// The crate name in the templates, which is replaced by the name that the user chose.
const NAME_PLACEHOLDER: &str = "my-raft";

/// The placeholder in the templates for where the `whitewater` dependency comes from: a Git URL, a
/// path or a version.
const DEPENDENCY_SOURCE_PLACEHOLDER: &str = "SOURCE";

/// The path and template text of each file in the new crate.
const TEMPLATE_FILES: [(&str, &str); 5] = [
    ("Cargo.toml", include_str!("../../../templates/manifest.toml")),
    ("src/main.rs", include_str!("../../../templates/main.rs")),
    ("src/adapter.rs", include_str!("../../../templates/adapter.rs")),
    ("src/raft.rs", include_str!("../../../templates/raft.rs")),
    ("scenarios/first.json", include_str!("../../../templates/first.json")),
];

/// Writes the new crate, and prints the commands for testing it.
pub(super) fn create(name: &str, dependency: &DependencyArgs) -> Result<Exit, CliError> {
    let source = dependency_source(dependency, "whitewater")?;
    create_crate(name, &source)?;
    let mut output = Output::open(None, ColorMode::Never)?;
    output.write_text(&format!(
        "created the crate {name} (Whitewater dependency: {source})\n\
         It tests a small example Raft; see src/adapter.rs to connect your own.\n\
         The first build takes a few minutes.\n\n  \
         cd {name}\n  cargo test\n"
    ));
    output.finish_with_exit(Exit::Held)
}

/// Creates the folder with all files, and removes it again if a write fails.
fn create_crate(name: &str, source: &str) -> Result<(), CliError> {
    let folder = Path::new(name);
    let write_template = |(file, text): &(&str, &str)| {
        let file = folder.join(file);
        file.parent().map_or(Ok(()), fs::create_dir_all)?;
        fs::write(file, text.replace(NAME_PLACEHOLDER, name).replace(DEPENDENCY_SOURCE_PLACEHOLDER, source))
    };
    let write_project =
        |()| write_project_files(folder, &raft_project_text(&format!("system = \"{name}\"")), &["/target"]);
    let write_files = |()| {
        TEMPLATE_FILES
            .iter()
            .try_for_each(write_template)
            .and_then(write_project)
            .inspect_err(|_| _ = fs::remove_dir_all(folder))
    };
    fs::create_dir(folder).and_then(write_files).map_err(|error| {
        if error.kind() == ErrorKind::AlreadyExists {
            return CliError::usage(format!("{name} already exists; choose another name"));
        }
        let hint = "run the command in a writable folder";
        CliError::new(Exit::Output, format!("cannot create the folder {name}: {error}; {hint}"))
    })
}
