//! Writes the list of scenarios that `lib.rs` includes: every `.json` file in a folder beside this file.

use std::env;
use std::fs;
use std::io;
use std::path::Path;

fn main() -> io::Result<()> {
    let root = env::var("CARGO_MANIFEST_DIR").expect("cargo sets it");
    println!("cargo::rerun-if-changed=build.rs");
    let mut entries = Vec::new();
    for folder in sorted_entries(Path::new(&root))?.iter().filter(|path| path.is_dir()) {
        println!("cargo::rerun-if-changed={}", folder.display());
        for file in sorted_entries(folder)?
            .iter()
            .filter(|path| path.extension().is_some_and(|extension| extension == "json"))
        {
            let stem =
                |path: &Path| path.file_stem().expect("an entry has a name").to_string_lossy().into_owned();
            let name = format!("{}/{}", stem(folder), stem(file));
            entries.push(format!("BuiltIn {{ name: {name:?}, text: include_str!({file:?}) }},\n"));
        }
    }
    entries.sort();
    let out = env::var("OUT_DIR").expect("cargo sets it");
    fs::write(Path::new(&out).join("all.rs"), format!("&[\n{}]\n", entries.concat()))
}

fn sorted_entries(folder: &Path) -> io::Result<Vec<std::path::PathBuf>> {
    let mut paths = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}
