//! The scenarios in this folder as texts, so that an installed command has them without a checkout.

/// A scenario that comes with Whitewater.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BuiltIn {
    /// Its folder and its name, such as `campaign/small`.
    pub name: &'static str,
    /// The text of its file.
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
        let small = ALL.iter().find(|scenario| scenario.name == "campaign/small").expect("it is there");
        assert!(small.text.contains(r#""name": "small""#));
    }
}
