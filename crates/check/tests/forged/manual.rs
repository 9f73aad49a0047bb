//! Tests that the manual's `properties.md` lists every checked property and coverage marker, with
//! the same text as the code.

use whitewater_check::markers::all_markers;
use whitewater_check::property::{Property, PropertyClass};

fn assert_manual_has_row(heading: &str, row: &str) {
    let properties_page = include_str!("../../../whitewater/docs/reference/properties.md");
    let section =
        properties_page.split("\n## ").find(|section| section.starts_with(heading)).unwrap_or_default();
    assert!(section.lines().any(|line| line == row), "properties.md, `{heading}`, lacks:\n{row}");
}

#[test]
fn manual_lists_every_checked_property_under_the_right_heading() {
    for property in Property::ALL {
        let heading = match property.class() {
            PropertyClass::Outcome if property == Property::Progress => "Liveness",
            PropertyClass::Outcome => "Safety properties",
            PropertyClass::Early => "Protocol invariants",
        };
        let table_cells =
            [property.violation_heading(), property.description(), property.paper_section()].join(" | ");
        assert_manual_has_row(heading, &format!("| `{}` | {table_cells} |", property.name()));
    }
}

#[test]
fn manual_lists_every_coverage_marker() {
    for (name, description) in all_markers() {
        assert_manual_has_row("Coverage markers", &format!("| `{name}` | {description} |"));
    }
}
