//! Fails if anything in the released public API is gone or has changed.
//!
//! Usage: `api-check [--write] LISTINGS RUSTDOC_JSON_FOLDER`. Each crate has a listing `NAME.txt`. Additions are allowed,
//! except where the listing says that a set is closed: the variants or fields of an exhaustive type, and the required
//! items of a trait. `--write` replaces the listings, which is done for a release.

#![expect(clippy::print_stdout, reason = "it is a command")]

mod listing;

use crate::listing::Listing;
use std::error::Error;
use std::path::Path;
use std::process::ExitCode;
use std::{env, fs};

fn main() -> Result<ExitCode, Box<dyn Error>> {
    let (write, folders): (Vec<String>, Vec<String>) =
        env::args().skip(1).partition(|word| word == "--write");
    let [listings, documents] = &folders[..] else { return Err("expected two folders".into()) };
    let (mut checked, mut breaks) = (0, 0);
    for entry in fs::read_dir(listings)? {
        let entry = entry?;
        let json = Path::new(documents).join(entry.file_name()).with_extension("json");
        let current = Listing::from_rustdoc(&json).map_err(|error| format!("{}: {error}", json.display()))?;
        if !write.is_empty() {
            fs::write(entry.path(), current.to_string())?;
        }
        let released = Listing::parse(&fs::read_to_string(entry.path())?);
        for (path, line) in released.missing_from(&current) {
            println!("{path}: removed or changed: {line}");
            breaks += 1;
        }
        checked += released.len();
    }
    println!("{checked} released declarations, {breaks} removed or changed");
    Ok(ExitCode::from(u8::from(breaks > 0 || checked == 0)))
}
