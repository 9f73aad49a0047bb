//! Warns of values that are valid, but are not taken as they read.

use crate::duration::{DisplayDuration, DurationSpec};
use crate::file::action::Action;
use crate::file::probability::Probability;
use crate::file::random_value::MaybeRandom;
use crate::file::{LinkOverride, TimelineEntrySpec};
use crate::syntax::path::JsonPath;
use crate::validate::Validator;

/// How many random bits of a message decide each fault of the network.
const CHANCE_BITS: [(&str, u32); 3] = [("loss", 16), ("duplicate", 12), ("reorder", 12)];

impl Validator<'_> {
    pub(super) fn warn_about_ambiguous_values(&mut self, root_path: &JsonPath<'_>) {
        let file = self.scenario;
        // A capsule has drawn values, and is not meant to be edited.
        if file.found.is_some() {
            return;
        }
        self.check_each(&file.timeline, &root_path.field("timeline"), Self::warn_if_start_reads_as_period);
        let path = root_path.field("network");
        self.warn_if_rounded_up([&file.network.loss, &file.network.duplicate, &file.network.reorder], &path);
        self.check_each(&file.network.links, &path.field("links"), |validator, link: &LinkOverride, path| {
            validator.warn_if_rounded_up([&link.loss, &link.duplicate, &link.reorder], path);
        });
    }

    fn warn_if_start_reads_as_period(&mut self, entry: &TimelineEntrySpec, path: &JsonPath<'_>) {
        if entry.duration.is_some()
            || entry.standing
            || !entry.action.as_ref().is_some_and(Action::can_be_undone)
        {
            return;
        }
        for (field, start) in [("at", &entry.at), ("after", &entry.after)] {
            let path = path.field(field);
            if let Some((min, max)) = start.as_ref().and_then(MaybeRandom::<DurationSpec>::possible_range)
                && min < max
                && self.text[self.byte_range_of(&path)].starts_with('"')
            {
                let [length, min, max] = [max - min, min, max].map(DisplayDuration);
                self.report_with_help(&path, "this range is a random start, and does not end the fault".to_owned(),
                    format!(r#"for a period, write "{field}": "{min}", "for": "{length}"; for a random start, "{field}": {{ "between": ["{min}", "{max}"] }}"#));
            }
        }
    }

    fn warn_if_rounded_up(&mut self, chances: [&Option<MaybeRandom<Probability>>; 3], path: &JsonPath<'_>) {
        for ((field, bits), chance) in CHANCE_BITS.into_iter().zip(chances) {
            let Some((_, per_billion)) = chance.as_ref().and_then(MaybeRandom::possible_range) else {
                continue;
            };
            let steps = (per_billion << bits).div_ceil(1_000_000_000);
            let rounded = (steps * 1_000_000_000) >> bits;
            if rounded > per_billion + per_billion / 4 {
                self.report_with_help(
                    &path.field(field),
                    format!("`{field}` is rounded up to {steps} in {}", 1 << bits),
                    format!(
                        r#"write "{field}": {} to accept that, or "{field}": 0"#,
                        Probability::from_per_billion(rounded)
                    ),
                );
            }
        }
    }
}
