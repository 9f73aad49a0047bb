//! Serializes a plan's scripted timeline and its random faults (`"chaos"`).

use crate::file::action::{action_to_json, selector_to_json};
use crate::file::references::{references_to_json, with_references};
use crate::file::to_json::{distribution_to_json, duration_to_json, json_list, json_object, number_to_json};
use crate::model::plan::{Action, Awaited, Chaos, ChaosTrigger, FaultChoice, TimelineEntry, Trigger};
use crate::predicate::Condition;
use crate::syntax::json::Json;

/// The `"note"` text written for a timeline entry that has neither an action nor a note, because
/// validation rejects empty timeline entries.
const PLACEHOLDER_NOTE: &str = "...";

/// Serializes a timeline entry.
pub(super) fn timeline_entry_to_json(timeline_entry: &TimelineEntry) -> Json {
    let TimelineEntry { action, names, .. } = timeline_entry;
    let mut json = json_object([]);
    if let Some(id) = &timeline_entry.id {
        json.push_field("id", Json::string(id));
    }
    match &timeline_entry.trigger {
        Trigger::At(start_time) => json.push_field("at", duration_to_json(*start_time)),
        Trigger::When(Awaited::Condition(condition), delay) if *condition == Condition::ALWAYS => {
            json.push_field("after", duration_to_json(*delay));
        }
        Trigger::When(awaited, delay) | Trigger::Whenever(awaited, delay) => {
            let when = match awaited {
                Awaited::Condition(condition) => Json::string(&condition.to_string()),
                Awaited::Message(trigger) => {
                    let filter = json_object([(trigger.stage.name(), selector_to_json(trigger.selector))]);
                    with_references(filter, &trigger.names)
                }
            };
            json.push_field("when", when);
            if *delay != 0 {
                json.push_field("after", duration_to_json(*delay));
            }
        }
    }
    if matches!(timeline_entry.trigger, Trigger::Whenever(..)) {
        json.push_field("waits", Json::Scalar("false".to_owned()));
    }
    let definitions = &names.definitions;
    if !definitions.is_empty() {
        let fields =
            definitions.iter().map(|(name, references)| (name.clone(), references_to_json(references)));
        json.push_field("as", Json::Object(fields.collect()));
    }
    let is_empty = *action == Action::Nothing && definitions.is_empty();
    let note = timeline_entry.note.as_deref().or(is_empty.then_some(PLACEHOLDER_NOTE));
    note.iter().for_each(|note| json.push_field("note", Json::string(note)));
    if *action != Action::Nothing {
        json.push_field("do", with_references(action_to_json(action), names));
    }
    timeline_entry.duration.iter().for_each(|duration| json.push_field("for", duration_to_json(*duration)));
    if timeline_entry.standing {
        json.push_field("standing", Json::Scalar("true".to_owned()));
    }
    json
}

/// Serializes one source of random faults as an element of the `"chaos"` list. Faults that swarm
/// testing (a random subset of fault kinds per seed) has disabled get weight 0.
pub(super) fn chaos_to_json(chaos: &Chaos) -> Json {
    let choices_field = ("pick", json_list(chaos.pick.iter().map(fault_choice_to_json)));
    match &chaos.pace {
        ChaosTrigger::Every(interval) => {
            json_object([("every", distribution_to_json(interval)), choices_field])
        }
        ChaosTrigger::When(condition, delay) => json_object([
            ("when", Json::string(&condition.to_string())),
            ("after", distribution_to_json(delay)),
            choices_field,
        ]),
    }
}

fn fault_choice_to_json(fault_choice: &FaultChoice) -> Json {
    let mut json = json_object([]);
    if fault_choice.weight != 1 {
        json.push_field("weight", number_to_json(fault_choice.weight.into()));
    }
    json.push_field("do", with_references(action_to_json(&fault_choice.action), &fault_choice.names));
    fault_choice.duration.iter().for_each(|duration| json.push_field("for", distribution_to_json(duration)));
    json
}
