//! Serializes a plan's timeline and `chaos` entries.

use crate::file::action::action_to_json;
use crate::file::to_json::{distribution, list, number, object, time};
use crate::model::annotations::{DecodedAction, chaos_actions, timeline_actions};
use crate::model::plan::{Action, Chaos, ChaosTrigger, FaultChoice, Plan, Trigger};
use crate::syntax::json::Json;

/// The note for a no-op entry that has none, because a file cannot contain an empty entry.
const PLACEHOLDER_NOTE: &str = "...";

/// Returns true if anything in a plan wipes disks.
pub(super) fn has_wipe(plan: &Plan) -> bool {
    let choices = chaos_actions(plan).map(|(_, action)| action);
    timeline_actions(plan)
        .map(|one| one.action)
        .chain(choices)
        .any(|action| matches!(action, Action::Wipe(_)))
}

/// Serializes a timeline entry.
pub(super) fn entry_to_json(decoded: DecodedAction<'_>) -> Json {
    let DecodedAction { action, id, entry, .. } = decoded;
    let mut json = object([]);
    id.iter().for_each(|id| json.push("id", Json::string(id)));
    match &entry.due {
        Trigger::At(at) => json.push("at", time(*at)),
        Trigger::When(_, delay) | Trigger::Whenever(_, delay) => {
            entry.trigger().iter().for_each(|when| json.push("when", Json::string(&when.to_string())));
            if *delay != 0 {
                json.push("after", time(*delay));
            }
        }
    }
    if matches!(entry.due, Trigger::Whenever(..)) {
        json.push("waits", Json::Leaf("false".to_owned()));
    }
    let is_empty = *action == Action::Nothing && entry.note.is_none();
    let note = entry.note.as_deref().or(is_empty.then_some(PLACEHOLDER_NOTE));
    note.iter().for_each(|note| json.push("note", Json::string(note)));
    if *action != Action::Nothing {
        json.push("do", action_to_json(action));
    }
    entry.lasts.iter().for_each(|duration| json.push("for", time(*duration)));
    if entry.standing {
        json.push("standing", Json::Leaf("true".to_owned()));
    }
    json
}

/// Serializes a `chaos` entry. Faults disabled by swarm testing have weight 0.
pub(super) fn chaos(chaos: &Chaos) -> Json {
    let choices = ("pick", list(chaos.pick.iter().map(pick)));
    match &chaos.pace {
        ChaosTrigger::Every(interval) => object([("every", distribution(interval)), choices]),
        ChaosTrigger::When(when, delay) => {
            let when = chaos.trigger().unwrap_or_else(|| when.clone().into());
            object([("when", Json::string(&when.to_string())), ("after", distribution(delay)), choices])
        }
    }
}

fn pick(pick: &FaultChoice) -> Json {
    let mut json = object([]);
    if pick.weight != 1 {
        json.push("weight", number(pick.weight.into()));
    }
    json.push("do", action_to_json(&pick.act));
    pick.lasts.iter().for_each(|duration| json.push("for", distribution(duration)));
    json
}
