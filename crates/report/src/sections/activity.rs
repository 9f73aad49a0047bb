//! Says what runs did and what was checked in them, so that a pass comes with its evidence.

use crate::sections::totals::{pluralize_with_es, sum_totals};
use crate::text::format::{format_time, pluralize};
use crate::text::styled::StyledText;
use whitewater_campaign::summary::{Summary, Totals};
use whitewater_check::markers::Marker;
use whitewater_check::property::Property;
use whitewater_scenario::family::Family;

/// The properties of figure 3 of the Raft paper, under their names there.
const PAPER_PROPERTIES: [(Property, &str); 5] = [
    (Property::ElectionSafety, "Election Safety"),
    (Property::LogMatching, "Log Matching"),
    (Property::LeaderAppendOnly, "Leader Append-Only"),
    (Property::StateMachineSafety, "State Machine Safety"),
    (Property::LeaderCompleteness, "Leader Completeness"),
];

/// The kinds of fault that cut links.
const PARTITIONS: [Family; 6] =
    [Family::Partition, Family::Isolate, Family::OneWay, Family::Bridge, Family::Ring, Family::Flap];

/// Formats the work of a campaign. Empty if no cluster was simulated.
pub(crate) fn activity_lines(summaries: &[Summary]) -> StyledText {
    let effects = summaries.iter().flat_map(|summary| &summary.effects);
    let recovery_crashes = effects.map(|effects| effects.recovery_crashes).fold(0, u64::saturating_add);
    let (totals, mut output) = (sum_totals(summaries), StyledText::new());
    if totals.runs > 0 {
        output
            .plain(format!(
                "Simulated {}: {}.",
                format_time(totals.time),
                event_counts(&totals, recovery_crashes)
            ))
            .end_line();
        if recovery_crashes > 0 {
            output
                .plain(format!("The recovery check added {}.", pluralize_with_es(recovery_crashes, "crash")))
                .end_line();
        }
        output
            .plain(format!(
                "Committed {}; checked {} properties in {}.",
                pluralize(totals.commits, "command"),
                checked_properties(summaries).count(),
                pluralize(totals.steps, "step"),
            ))
            .end_line();
    }
    output
}

/// Counts the elections that a candidate won, the crashes without those of the recovery check, and the partitions.
pub(crate) fn event_counts(totals: &Totals, recovery_crashes: u64) -> String {
    let partitions: u64 = PARTITIONS.iter().map(|kind| totals.families[*kind as usize]).sum();
    format!(
        "{} won, {}, {}",
        pluralize(totals.markers.count(Marker::LeaderElected), "election"),
        pluralize_with_es(totals.markers.count(Marker::Crashes).saturating_sub(recovery_crashes), "crash"),
        pluralize(partitions, "partition")
    )
}

/// The properties that at least one step gave something to check.
pub(crate) fn checked_properties(summaries: &[Summary]) -> impl Iterator<Item = Property> {
    let was_checked = |property: &Property| {
        summaries.iter().any(|summary| {
            summary.totals.runs > 0
                && !summary.not_observed.contains(property)
                && !summary.waived.contains(property)
        })
    };
    // These two are outcomes of a whole run, not checks of a step.
    Property::ALL
        .into_iter()
        .filter(|property| !matches!(property, Property::Progress | Property::Panicked))
        .filter(was_checked)
}

/// Names the paper's properties that were checked and counts the others, in phrases that must not be wrapped. Also names
/// those of the paper that were not checked.
pub(crate) fn property_phrases(summary: &Summary) -> Vec<String> {
    let checked = Vec::from_iter(checked_properties(std::slice::from_ref(summary)));
    let (named, unchecked): (Vec<_>, Vec<_>) =
        PAPER_PROPERTIES.into_iter().partition(|(property, _)| checked.contains(property));
    let mut phrases = vec![format!("after each of {}:", pluralize(summary.totals.steps, "step"))];
    phrases.extend(named.iter().map(|(_, name)| format!("{name},")));
    phrases.push(format!(
        "{} {}",
        checked.len() - named.len(),
        if named.is_empty() { "invariants" } else { "more" }
    ));
    for (label, is_waived) in [("waived:", true), ("nothing to check for", false)] {
        let listed = unchecked.iter().filter(|(property, _)| summary.waived.contains(property) == is_waived);
        for (position, (_, name)) in listed.enumerate() {
            phrases
                .last_mut()
                .into_iter()
                .for_each(|phrase| phrase.push(if position == 0 { ';' } else { ',' }));
            phrases.extend((position == 0).then(|| label.to_owned()));
            phrases.push((*name).to_owned());
        }
    }
    phrases
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_use_the_two_largest_units() {
        let times = [0, 170, 1_250, 10_000, 125_000, 600_000, 12_000_000]
            .map(|millis| format_time(millis * 1_000_000));
        assert_eq!(times, ["0s", "170ms", "1.25s", "10s", "2m05s", "10m", "3h20m"]);
    }
}
