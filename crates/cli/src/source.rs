//! Locates Whitewater's source on this machine. It has the manual, and the crates for tests in Rust.

use crate::args::DependencyArgs;
use crate::error::CliError;
use crate::output::write_error;
use std::path::{Path, PathBuf};
use std::{env, fs, io};
use whitewater_machine::internal::copy_folder;

/// The release workflow sets this at compile time.
pub(crate) const REPOSITORY: Option<&str> = option_env!("WHITEWATER_REPOSITORY");

/// An executable for other machines must not contain a path of the one that built it.
const BUILD_DIR: Option<&str> =
    if option_env!("WHITEWATER_DISTRIBUTED").is_some() { None } else { Some(env!("CARGO_MANIFEST_DIR")) };

/// The checkout in which this executable was built, if that still exists. A registry's download is none.
pub(crate) fn checkout() -> Option<PathBuf> {
    Path::new(BUILD_DIR?).ancestors().nth(2).map(Path::to_owned).filter(|root| has_crates(root))
}

/// The copy that a wheel installs beside this executable.
pub(crate) fn installed_copy() -> Option<PathBuf> {
    let executable = env::current_exe().and_then(|path| path.canonicalize()).ok()?;
    // On Windows, the scripts of `pip install --user` are one folder deeper.
    executable
        .ancestors()
        .skip(2)
        .take(2)
        .map(|prefix| prefix.join("share").join("whitewater"))
        .find(|root| has_crates(root))
}

fn has_crates(root: &Path) -> bool {
    root.join("crates").join("whitewater").join("Cargo.toml").is_file()
}

/// Returns the `git`, `path` or `version` key with which `Cargo.toml` finds the crate in this folder of `crates`.
///
/// # Errors
///
/// Returns an error if `--path` is no checkout, or if the wheel's source cannot be copied.
pub(crate) fn dependency_source(args: &DependencyArgs, crate_folder: &str) -> Result<String, CliError> {
    let field = |key: &str, value: &str| format!("{key} = {}", serde_json::Value::from(value));
    let path_field = |crates: PathBuf| field("path", &crates.join(crate_folder).to_string_lossy());
    if let Some(folder) = &args.path {
        let facade = [folder.join("crates/whitewater"), folder.clone()].into_iter().find_map(facade_path);
        let facade = facade.ok_or_else(|| {
            let hint = "pass a checkout of the Whitewater repository, or its crates/whitewater folder";
            CliError::usage(format!("{} does not contain the crate whitewater; {hint}", folder.display()))
        })?;
        // The folder of an unpacked package has a version in its name.
        let is_facade = crate_folder == "whitewater";
        return Ok(if is_facade {
            field("path", &facade.to_string_lossy())
        } else {
            path_field(facade.with_file_name(""))
        });
    }
    if let Some(url) = args.git.as_deref().or(REPOSITORY) {
        return Ok(field("git", url));
    }
    let copy = installed_copy().map(|root| copy_for_cargo(&root)).transpose();
    let root =
        copy.map_err(|error| write_error("Whitewater's crates to CARGO_HOME", &error))?.or_else(checkout);
    Ok(root
        .map_or_else(|| field("version", env!("CARGO_PKG_VERSION")), |root| path_field(root.join("crates"))))
}

/// The absolute path of a folder, if it holds the crate `whitewater`.
fn facade_path(folder: PathBuf) -> Option<PathBuf> {
    let manifest = fs::read_to_string(folder.join("Cargo.toml")).ok()?;
    std::path::absolute(folder).ok().filter(|_| manifest.lines().any(|line| line == "name = \"whitewater\""))
}

/// Copies the wheel's source to Cargo's home. A virtual environment is often deleted, and is often inside the user's
/// workspace, of which Cargo would make the crates members.
fn copy_for_cargo(root: &Path) -> io::Result<PathBuf> {
    let home = env::var_os("CARGO_HOME").map(PathBuf::from).or_else(|| Some(env::home_dir()?.join(".cargo")));
    let folder = std::path::absolute(home.ok_or(io::ErrorKind::NotFound)?)?.join("whitewater");
    let checksum = crc32fast::hash(&fs::read(env::current_exe()?)?);
    let copy = folder.join(format!("{}-{checksum:08x}", env!("CARGO_PKG_VERSION")));
    let marker = copy.join(".complete");
    if !marker.exists() {
        // An interrupted copy may be there.
        fs::create_dir_all(&copy).and_then(|()| fs::remove_dir_all(&copy))?;
        copy_folder(root, &copy).and_then(|()| fs::write(marker, ""))?;
    }
    Ok(copy)
}
