//! Expands the shorthands of timeline entries: a list of actions, and a name for the nodes of an action.

use crate::file::action::Action;
use crate::scenario::overrides::{SourcedProblem, problem_at};
use crate::syntax::patch::Piece::{Copy, New};
use crate::syntax::patch::{Edit, PatchedText};
use crate::syntax::spans::{JsonContents, JsonField, JsonNode};

/// Gives each action of a list an entry of its own. Returns the `origin` of each resulting entry.
pub(super) fn split_lists(
    text: &mut PatchedText,
    problems: &mut Vec<SourcedProblem>,
) -> Vec<(usize, Option<usize>)> {
    let Ok(file) = JsonNode::parse(text.text()) else { return Vec::new() };
    let mut positions = Vec::new();
    let mut edits = Vec::new();
    for (position, entry) in file.elements_of("timeline").iter().enumerate() {
        let count = entry.elements_of("do").len();
        positions.extend((0..count.max(1)).map(|index| (position, (count > 0).then_some(index))));
        if count > 0 {
            match split_entry(text, entry) {
                Ok(edit) => edits.push(edit),
                Err(problem) => problems.push(problem),
            }
        }
    }
    text.rearrange(edits);
    positions
}

fn split_entry(text: &PatchedText, entry: &JsonNode) -> Result<Edit, SourcedProblem> {
    let values = entry.elements_of("do");
    let actions = Vec::from_iter(values.iter().map(|value| value.read::<Action>(text.text())));
    let is_request = |action: &Option<Action>| action.as_ref().is_some_and(Action::is_request);
    // `completed(ID)` would seem to cover all requests.
    if let Some(id) =
        entry.field("id").filter(|_| is_request(&actions[0]) && actions[1..].iter().any(is_request))
    {
        let message = "`id` names only the first action of a list; give each request an entry of its own";
        return Err(problem_at(text, &id.range, message.to_owned()));
    }
    let lasts = |action: &Option<Action>| action.as_ref().is_none_or(Action::can_be_undone);
    let has_lasting_action = actions.iter().any(lasts);
    let mut pieces = Vec::new();
    for (index, value) in values.iter().enumerate() {
        let belongs_here = |field: &&JsonField| match field.name.as_str() {
            // A second `do` is left for the deserializer to report.
            "do" if field.value.range.contains(&value.range.start) => false,
            // With `after`, a later entry for the same time would run in between.
            "at" => true,
            "for" | "standing" if has_lasting_action => lasts(&actions[index]),
            _ => index == 0,
        };
        pieces.push(New(if index == 0 { "{" } else { ", {" }));
        pieces.extend((index > 0 && entry.field("at").is_none()).then_some(New(r#""after": "0s", "#)));
        for field in entry.object_fields().iter().filter(belongs_here) {
            pieces.extend([Copy(field.range()), New(", ")]);
        }
        pieces.extend([New(r#""do": "#), Copy(value.range.clone()), New("}")]);
    }
    Ok((entry.range.clone(), pieces))
}

/// Turns `"as": "a"` beside `"node": "follower"` into `"as": {"a": "follower"}` beside `"node": "a"`.
pub(super) fn expand_names(text: &mut PatchedText, problems: &mut Vec<SourcedProblem>) {
    let Ok(file) = JsonNode::parse(text.text()) else { return };
    let mut edits = Vec::new();
    for entry in file.elements_of("timeline") {
        let Some(name) = entry.field("as") else { continue };
        let Some(word) = name.read::<String>(text.text()) else { continue };
        let target = entry
            .fields_of("do")
            .first()
            .and_then(|action| action.value.field(if action.name == "transfer" { "to" } else { "node" }));
        let Some(target) = target.filter(|target| !matches!(target.contents, JsonContents::Object(_))) else {
            // A malformed action has an error of its own.
            if entry.field("do").is_none_or(|action| action.read::<Action>(text.text()).is_some()) {
                let message = if entry.field("do").and_then(|action| action.field("transfer")).is_some() {
                    r#"`as` names the `to` of a transfer; add "to": "follower""#.to_owned()
                } else {
                    format!(
                        r#"this entry has no `node` to name; say which you mean: "as": {{ "{word}": "leader" }}"#
                    )
                };
                problems.push(problem_at(text, &name.range, message));
            }
            edits.push((name.range.clone(), vec![New("{"), Copy(name.range.clone()), New(r#": "random"}"#)]));
            continue;
        };
        let (name, target) = (name.range.clone(), target.range.clone());
        let mut pieces = vec![New("{"), Copy(name.clone()), New(": "), Copy(target.clone()), New("}")];
        if name.start < target.start {
            pieces.extend([Copy(name.end..target.start), Copy(name.clone())]);
        } else {
            pieces.splice(..0, [Copy(name.clone()), Copy(target.end..name.start)]);
        }
        edits.push((name.start.min(target.start)..name.end.max(target.end), pieces));
    }
    text.rearrange(edits);
}
