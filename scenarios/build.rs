//! Writes the list of scenarios that `lib.rs` includes: every `.json` file in a folder beside this file.

use std::env;
use std::fs;
use std::io;
use std::path::Path;

fn main() -> io::Result<()> {
    let manifest_dir = env::var("CARGO_MANIFEST_DIR").expect("cargo sets it");
    println!("cargo::rerun-if-changed=build.rs");
    let mut list_items = Vec::new();
    for folder in sorted_dir_paths(Path::new(&manifest_dir))?.iter().filter(|path| path.is_dir()) {
        println!("cargo::rerun-if-changed={}", folder.display());
        for file in sorted_dir_paths(folder)?
            .iter()
            .filter(|path| path.extension().is_some_and(|extension| extension == "json"))
        {
            let stem_of =
                |path: &Path| path.file_stem().expect("an entry has a name").to_string_lossy().into_owned();
            let name = format!("{}/{}", stem_of(folder), stem_of(file));
            list_items.push(format!("BuiltIn {{ name: {name:?}, text: include_str!({file:?}) }},\n"));
        }
    }
    list_items.sort();
    let out_dir = env::var("OUT_DIR").expect("cargo sets it");
    fs::write(Path::new(&out_dir).join("all.rs"), format!("&[\n{}]\n", list_items.concat()))
}

fn sorted_dir_paths(folder: &Path) -> io::Result<Vec<std::path::PathBuf>> {
    let mut paths =
        fs::read_dir(folder)?.map(|dir_entry| Ok(dir_entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}
