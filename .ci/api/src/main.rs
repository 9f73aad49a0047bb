//! Fails if anything in the released public API is gone or has changed.
//!
//! Usage: `api-check [--write RELEASE] LISTINGS RUSTDOC_JSON_FOLDER`. Each release has a folder in `LISTINGS`, with a
//! listing `NAME.txt` for each crate. Additions are allowed, except where a listing says that a set is closed: the
//! variants or fields of an exhaustive type, and the required items of a trait. `--write` first records a new release.

#![expect(clippy::print_stdout, reason = "it is a command")]

mod listing;
mod renames;

use crate::listing::{CrateApi, Listing};
use crate::renames::Renames;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::{env, fs, io};

fn main() -> Result<ExitCode, Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let (new_release, listings, documents) = match &arguments[..] {
        [listings, documents] => (None, Path::new(listings), Path::new(documents)),
        [flag, release, listings, documents] if flag == "--write" => {
            (Some(release), Path::new(listings), Path::new(documents))
        }
        _ => return Err("usage: api-check [--write RELEASE] LISTINGS RUSTDOC_JSON_FOLDER".into()),
    };
    let current = current_apis(listings, documents)?;
    if let Some(folder) = new_release.map(|release| listings.join(release)) {
        // Overwriting a listing would withdraw what that release promised.
        fs::create_dir(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;
        for (file, api) in &current {
            fs::write(folder.join(file), api.listing(&Renames::default()).to_string())?;
        }
    }
    let mut has_passed = !current.is_empty();
    for release in entries(listings)? {
        has_passed &= check(&release, &current)?;
    }
    Ok(ExitCode::from(u8::from(!has_passed)))
}

/// Today's API of every published crate, by the name of its listing.
fn current_apis(listings: &Path, documents: &Path) -> Result<BTreeMap<OsString, CrateApi>, Box<dyn Error>> {
    let mut files = published_listings()?;
    // A released crate is still promised if it is no longer published.
    for release in entries(listings)? {
        files.extend(entries(&release)?.iter().filter_map(|file| file.file_name()).map(OsString::from));
    }
    let read = |file: OsString| {
        let json = documents.join(&file).with_extension("json");
        let api = CrateApi::from_rustdoc(&json).map_err(|error| format!("{}: {error}", json.display()))?;
        Ok((file, api))
    };
    files.into_iter().map(read).collect()
}

/// The name of the listing of each library that Whitewater's workspace publishes.
fn published_listings() -> Result<BTreeSet<OsString>, Box<dyn Error>> {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--no-deps", "--format-version=1"])
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
        .output()?;
    if !output.status.success() {
        return Err(format!("cargo metadata: {}", String::from_utf8_lossy(&output.stderr)).into());
    }
    let metadata: Value = serde_json::from_slice(&output.stdout)?;
    Ok(items(&metadata["packages"])
        // Cargo reports `publish = false` as an empty list of registries.
        .filter(|package| package["publish"] != json!([]))
        .flat_map(|package| items(&package["targets"]))
        .filter(|target| items(&target["kind"]).any(|kind| kind == "lib"))
        .filter_map(|target| Some(format!("{}.txt", target["name"].as_str()?).into()))
        .collect())
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Prints what a release declared and today's API lacks. Returns true if there is nothing.
fn check(release: &Path, current: &BTreeMap<OsString, CrateApi>) -> io::Result<bool> {
    let name = release.file_name().unwrap_or_default().display();
    let (mut checked, mut breaks) = (0, 0);
    let mut crates = Vec::new();
    for (file, api) in current.iter().filter(|(file, _)| release.join(file).exists()) {
        crates.push((Listing::parse(&fs::read_to_string(release.join(file))?), api));
    }
    let renames = Renames::between(crates.iter().map(|(released, api)| (released, *api)));
    for (released, api) in &crates {
        for (path, line) in released.missing_from(&api.listing(&renames)) {
            println!("{path}: removed or changed since {name}: {line}");
            breaks += 1;
        }
        checked += released.len();
    }
    println!("{name}: {checked} released declarations, {breaks} removed or changed");
    Ok(breaks == 0 && checked > 0)
}

fn entries(folder: &Path) -> io::Result<BTreeSet<PathBuf>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_published_libraries_get_a_listing() {
        let listings = published_listings().unwrap();
        let is_listed = |name: &str| listings.contains(&OsString::from(format!("whitewater_{name}.txt")));
        assert_eq!(["machine", "store", "bench", "playground"].map(is_listed), [true, true, false, false]);
    }
}
