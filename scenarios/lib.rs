//! Embeds the scenario files of this folder in the executable, so that an installed `whitewater`
//! can run them without a source checkout.

/// A scenario that comes with Whitewater.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BuiltIn {
    /// The scenario's folder and file stem, such as `campaign/small`.
    pub name: &'static str,
    /// The contents of the scenario file.
    pub text: &'static str,
}

/// All built-in scenarios, sorted by name.
pub const ALL: &[BuiltIn] = include!(concat!(env!("OUT_DIR"), "/all.rs"));

#[cfg(test)]
mod tests {
    use super::ALL;

    #[test]
    fn built_in_scenarios_are_sorted_and_uniquely_named() {
        assert!(ALL.is_sorted_by(|a, b| a.name < b.name));
        let small_scenario =
            ALL.iter().find(|scenario| scenario.name == "campaign/small").expect("it is there");
        assert!(small_scenario.text.contains(r#""name": "small""#));
    }
}
