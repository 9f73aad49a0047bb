//! Scenario files in JSON5 syntax.

use crate::invalid::{VALID_SCENARIO, parse_errors};
use whitewater_scenario::scenario::Scenario;

#[test]
fn json5_parses_and_errors_point_at_original_text() {
    for (original_text, replacement) in [
        ("\"nodes\": 5", "nodes: 5"),
        ("\"nodes\": 5", "'nodes': +5"),
        ("\"nodes\": 5", "\"nodes\": 0x5"),
        ("{\n  \"version\"", "\u{feff}{\n  \"version\""),
    ] {
        let scenario =
            Scenario::parse("right.json5", &VALID_SCENARIO.replacen(original_text, replacement, 1))
                .expect(replacement);
        assert_eq!(
            scenario.plan(7),
            Scenario::parse("right.json", VALID_SCENARIO).expect("it is right").plan(7),
            "{replacement}"
        );
    }
    let errors = parse_errors(&VALID_SCENARIO.replacen("\"nodes\": 5", "'name': 'x', nodes: 64", 1));
    let error_positions: Vec<_> =
        errors.iter().map(|error| (error.line, error.column, error.width)).collect();
    assert_eq!(error_positions, [(5, 3, 6), (5, 23, 2)], "{}", errors[0]);
}
