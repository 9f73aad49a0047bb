//! Validates the number and the names of a scenario's variants. Each variant's overrides are checked by parsing it.

use crate::syntax::path::JsonPath;
use crate::validate::Validator;

/// The most variants in a comparison, which is as many as fit on one screen.
pub const MAX_VARIANTS: usize = 12;

impl Validator<'_> {
    pub(super) fn check_variants(&mut self, path: &JsonPath<'_>) {
        let variants = &self.scenario.variants;
        if variants.len() > MAX_VARIANTS {
            let message = format!(
                "too many variants: {} (max {MAX_VARIANTS}); split them into several files",
                variants.len()
            );
            self.report_problem(path, message);
        }
        for name in variants.keys().filter(|name| name.trim().is_empty() || name.contains(char::is_control)) {
            self.report_problem(&path.field(name), "a variant needs a name on one line".to_owned());
        }
    }
}
