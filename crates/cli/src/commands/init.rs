//! `init`: writes a crate in which users test their own Raft.
//!
//! The templates are in `templates/`. The crate `whitewater` builds and tests them.

use crate::args::Init;
use crate::args::choices::Color;
use crate::error::Error;
use crate::exit::Exit;
use crate::output::Output;
use crate::project::scaffold::scaffold;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The name in the templates that is replaced by the user's name.
const NAME_PLACEHOLDER: &str = "my-raft";

/// The word in the templates that is replaced by the source of Whitewater.
const SOURCE_PLACEHOLDER: &str = "SOURCE";

/// The files of the new crate.
const FILES: [(&str, &str); 5] = [
    ("Cargo.toml", include_str!("../../templates/manifest.toml")),
    ("src/main.rs", include_str!("../../templates/main.rs")),
    ("src/adapter.rs", include_str!("../../templates/adapter.rs")),
    ("src/raft.rs", include_str!("../../templates/raft.rs")),
    ("scenarios/first.json", include_str!("../../templates/first.json")),
];

/// Writes the crate, and prints the next commands.
pub(crate) fn init(init: &Init) -> Result<Exit, Error> {
    let name = &init.name;
    let source = dependency_source(init)?;
    create(name, &source)?;
    let mut output = Output::open(None, Color::Never)?;
    output.text(&format!(
        "created the crate {name} (Whitewater dependency: {source})\n\
         It tests a small example Raft; see src/adapter.rs to connect your own.\n\
         The first build takes a few minutes.\n\n  \
         cd {name}\n  cargo test\n"
    ));
    output.finish_with(Exit::Held)
}

/// The source of Whitewater, in the form for `Cargo.toml`.
fn dependency_source(init: &Init) -> Result<String, Error> {
    let field = |key: &str, value: &str| format!("{key} = {}", serde_json::Value::from(value));
    if let Some(url) = &init.git {
        return Ok(field("git", url));
    }
    if let Some(folder) = &init.path {
        let checkout = [folder.join("crates/whitewater"), folder.clone()].into_iter().find_map(checkout_path);
        let not_found = || {
            let hint = "pass a checkout of the Whitewater repository, or its crates/whitewater folder";
            Error::usage(format!("{} does not contain the crate whitewater; {hint}", folder.display()))
        };
        return checkout.map(|path| field("path", &path)).ok_or_else(not_found);
    }
    // The release workflow sets this.
    if let Some(repository) = option_env!("WHITEWATER_REPOSITORY") {
        return Ok(field("git", repository));
    }
    // A crate from a registry has no such sibling folder, because folder names there end in a version.
    let sibling = Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("whitewater");
    Ok(checkout_path(sibling)
        .map_or_else(|| field("version", env!("CARGO_PKG_VERSION")), |path| field("path", &path)))
}

/// The absolute path of a folder, if it holds the crate `whitewater`.
fn checkout_path(folder: PathBuf) -> Option<String> {
    let manifest = fs::read_to_string(folder.join("Cargo.toml")).ok()?;
    let path = std::path::absolute(folder).ok()?.into_os_string().into_string().ok()?;
    manifest.lines().any(|line| line == "name = \"whitewater\"").then_some(path)
}

/// Creates the folder with all files, and removes it again if a write fails.
fn create(name: &str, source: &str) -> Result<(), Error> {
    let folder = Path::new(name);
    let write = |(file, text): &(&str, &str)| {
        let file = folder.join(file);
        file.parent().map_or(Ok(()), fs::create_dir_all)?;
        fs::write(file, text.replace(NAME_PLACEHOLDER, name).replace(SOURCE_PLACEHOLDER, source))
    };
    let write_project = |()| scaffold(folder, &format!("system = \"{name}\""), "/target");
    let write_files = |()| {
        FILES
            .iter()
            .try_for_each(write)
            .and_then(write_project)
            .inspect_err(|_| _ = fs::remove_dir_all(folder))
    };
    fs::create_dir(folder).and_then(write_files).map_err(|error| {
        if error.kind() == ErrorKind::AlreadyExists {
            return Error::usage(format!("{name} already exists; choose another name"));
        }
        let hint = "run the command in a writable folder";
        Error::new(Exit::Output, format!("cannot create the folder {name}: {error}; {hint}"))
    })
}
