//! Scenario files in JSON5 syntax.

use crate::invalid::{VALID, parse_errors};
use whitewater_scenario::scenario::Scenario;

#[test]
fn json5_parses_and_errors_point_at_original_text() {
    for (original, replacement) in [
        ("\"nodes\": 5", "nodes: 5"),
        ("\"nodes\": 5", "'nodes': +5"),
        ("\"nodes\": 5", "\"nodes\": 0x5"),
        ("{\n  \"version\"", "\u{feff}{\n  \"version\""),
    ] {
        let scenario =
            Scenario::parse("right.json5", &VALID.replacen(original, replacement, 1)).expect(replacement);
        assert_eq!(
            scenario.plan(7),
            Scenario::parse("right.json", VALID).expect("it is right").plan(7),
            "{replacement}"
        );
    }
    let errors = parse_errors(&VALID.replacen("\"nodes\": 5", "'name': 'x', nodes: 64", 1));
    let positions: Vec<_> = errors.iter().map(|error| (error.line, error.column, error.width)).collect();
    assert_eq!(positions, [(5, 3, 6), (5, 23, 2)], "{}", errors[0]);
}
