//! Generates the parts of the reference whose facts are in the code. `UPDATE_EXPECT=1` rewrites them.

use super::{MANUAL_DIR, empty_folder, read_page, run_whitewater};
use crate::REPO_ROOT;
use expect_test::expect_file;
use whitewater_check::markers::all_markers;
use whitewater_check::property::{Property, PropertyClass};
use whitewater_systems::SYSTEMS;

const MARKER: &str = "<!-- generated table -->\n\n";

/// Compares the rows of each marked table of a page, in order. The page supplies the headings.
fn assert_tables(page: &str, tables: &[Vec<String>]) {
    let path = format!("{MANUAL_DIR}/reference/{page}");
    let mut parts = Vec::from_iter(read_page(&path).split(MARKER).map(str::to_owned));
    assert_eq!(parts.len(), tables.len() + 1, "{page}");
    for (part, rows) in parts[1..].iter_mut().zip(tables) {
        assert!(!rows.is_empty(), "{page}");
        let headings = String::from_iter(part.split_inclusive('\n').take(2));
        let rest = String::from_iter(part.split_inclusive('\n').skip_while(|line| line.starts_with('|')));
        *part = format!("{headings}| {} |\n{rest}", rows.join(" |\n| "));
    }
    expect_file![format!("{REPO_ROOT}/{path}")].assert_eq(&parts.join(MARKER));
}

#[test]
fn properties_and_markers_are_up_to_date() {
    let mut tables: [Vec<String>; 4] = Default::default();
    for property in Property::ALL {
        let table = match property.class() {
            PropertyClass::Outcome if property == Property::Progress => 1,
            PropertyClass::Outcome => 0,
            PropertyClass::Early => 2,
        };
        let cells = [property.violation_heading(), property.description(), property.paper_section()];
        tables[table].push(format!("`{}` | {}", property.name(), cells.join(" | ")));
    }
    tables[3].extend(all_markers().map(|(name, description)| format!("`{name}` | {description}")));
    assert_tables("properties.md", &tables);
}

#[test]
fn options_of_the_systems_are_up_to_date() {
    // The other systems depend on Cargo features.
    let systems =
        SYSTEMS.iter().filter(|system| ["whitewater", "whitewater-service", "noraft"].contains(&system.name));
    let rows = systems.map(|system| format!("`{}` | {}", system.name, system.supports.join("; ")));
    assert_tables("options.md", &[rows.collect()]);
}

#[test]
fn exit_codes_are_up_to_date() {
    let output = run_whitewater(&empty_folder("generated"), "test --help");
    let run_help = String::from_utf8(output.stdout).unwrap().replace("\n       ", " ");
    let codes = run_help.lines().skip_while(|line| *line != "Exit codes:").skip(1);
    let codes = codes
        .map_while(|line| line.trim().split_once(' '))
        .map(|(code, text)| format!("{code} | {}", text.trim()));
    assert_tables("results.md", &[codes.collect()]);
}
