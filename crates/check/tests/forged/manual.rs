//! The manual's page on properties lists every property and marker as the code defines it.

use whitewater_check::markers::Marker;
use whitewater_check::property::{Class, Property};

fn assert_listed(heading: &str, row: &str) {
    let page = include_str!("../../../whitewater/docs/reference/properties.md");
    let section = page.split("\n## ").find(|section| section.starts_with(heading)).unwrap_or_default();
    assert!(section.lines().any(|line| line == row), "properties.md, `{heading}`, lacks:\n{row}");
}

#[test]
fn every_property_is_documented_under_its_class() {
    for property in Property::ALL {
        let heading = match property.class() {
            Class::Outcome if property == Property::Progress => "Liveness",
            Class::Outcome => "Safety properties",
            Class::Early => "Protocol invariants",
        };
        let cells = [property.heading(), property.description(), property.section()].join(" | ");
        assert_listed(heading, &format!("| `{}` | {cells} |", property.name()));
    }
}

#[test]
fn every_marker_is_documented() {
    for marker in Marker::ALL {
        assert_listed("Coverage markers", &format!("| `{}` | {} |", marker.name(), marker.description()));
    }
}
