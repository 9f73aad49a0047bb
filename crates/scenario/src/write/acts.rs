//! Writes the acts of a plan, for the timeline and for chaos.

use crate::file::action::written;
use crate::file::to_json::{list, number, object, spread, time};
use crate::model::annotations::{DecodedAction, chaos_actions, timeline_actions};
use crate::model::plan::{Act, Chaos, Due, Pick, Plan, Strikes};
use crate::syntax::json::Json;

/// The note for an act that does nothing and has no note, because a file cannot contain such an act.
const SILENCE: &str = "...";

/// Returns true if anything in a plan wipes disks.
pub(super) fn does_wipe(plan: &Plan) -> bool {
    let picks = chaos_actions(plan).map(|(_, action)| action);
    timeline_actions(plan).map(|one| one.action).chain(picks).any(|action| matches!(action, Act::Wipe(_)))
}

/// One act of the timeline.
pub(super) fn entry(decoded: DecodedAction<'_>) -> Json {
    let DecodedAction { action, id, entry: act, .. } = decoded;
    let mut json = object([]);
    id.iter().for_each(|id| json.push("id", Json::text(id)));
    match &act.due {
        Due::At(at) => json.push("at", time(*at)),
        Due::When(_, after) | Due::Whenever(_, after) => {
            act.trigger().iter().for_each(|when| json.push("when", Json::text(&when.to_string())));
            if *after != 0 {
                json.push("after", time(*after));
            }
        }
    }
    if matches!(act.due, Due::Whenever(..)) {
        json.push("waits", Json::Leaf("false".to_owned()));
    }
    let silent = *action == Act::Nothing && act.note.is_none();
    let note = act.note.as_deref().or(silent.then_some(SILENCE));
    note.iter().for_each(|note| json.push("note", Json::text(note)));
    if *action != Act::Nothing {
        json.push("do", written(action));
    }
    act.lasts.iter().for_each(|lasts| json.push("for", time(*lasts)));
    if act.standing {
        json.push("standing", Json::Leaf("true".to_owned()));
    }
    json
}

/// One entry of `chaos`. Faults that swarm mode has switched off have weight 0.
pub(super) fn chaos(chaos: &Chaos) -> Json {
    let picks = ("pick", list(chaos.pick.iter().map(pick)));
    match &chaos.pace {
        Strikes::Every(time) => object([("every", spread(time)), picks]),
        Strikes::When(when, after) => {
            let when = chaos.trigger().unwrap_or_else(|| when.clone().into());
            object([("when", Json::text(&when.to_string())), ("after", spread(after)), picks])
        }
    }
}

fn pick(pick: &Pick) -> Json {
    let mut json = object([]);
    if pick.weight != 1 {
        json.push("weight", number(pick.weight.into()));
    }
    json.push("do", written(&pick.act));
    pick.lasts.iter().for_each(|lasts| json.push("for", spread(lasts)));
    json
}
