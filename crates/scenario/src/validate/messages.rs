//! Validates the triggers that wait for a message, and the filters for the messages of clients.

use crate::advice::MESSAGE_TRIGGER;
use crate::file::message::MessageFilter;
use crate::file::references::end_named;
use crate::file::trigger::MessageTriggerSpec;
use crate::model::action::ClientMessage;
use crate::model::action::node_names::{NodeReference, TargetField};
use crate::model::plan::Target;
use crate::syntax::path::JsonPath;
use crate::validate::Validator;

impl Validator<'_> {
    pub(super) fn check_message_trigger(&mut self, trigger: &MessageTriggerSpec, path: &JsonPath<'_>) {
        let Some((stage, filter)) = trigger.filter() else {
            if self.parsed_cleanly(path) {
                self.report_with_help(
                    path,
                    "expected either `sent` or `delivered`".to_owned(),
                    format!("write {MESSAGE_TRIGGER}"),
                );
            }
            return;
        };
        let path = path.field(stage.name());
        self.require_object(&path);
        self.check_message_filter(filter, &path);
        if filter.from_nth.is_some() {
            self.report_problem(&path.field("from_nth"), "an entry runs once; use `nth`".to_owned());
        }
        for (field, target) in [(TargetField::From, filter.from), (TargetField::To, filter.to)] {
            let path = path.field(field.name());
            if let Some((_, references)) = trigger.names.uses.iter().find(|(other, _)| *other == field) {
                self.check_references(references, Some(field), &path);
            } else if target.is_some_and(|target| {
                matches!(target.0, Target::Random | Target::Minority | Target::Majority)
            }) {
                self.report_problem(
                    &path,
                    "a trigger cannot choose nodes at random; name them with `as` in an earlier entry"
                        .to_owned(),
                );
            }
        }
        if let Some(name) = self.scenario.regions.keys().find(|name| end_named(name).is_some()) {
            self.report_problem(
                &path,
                format!("`{name}` is one end of this message; give the region another name"),
            );
        }
    }

    /// Requires each `sender` and `receiver` to stand for a node.
    pub(super) fn check_message_ends(&mut self, timeline_path: &JsonPath<'_>) {
        let mut awaited = None;
        for (index, entry) in self.scenario.timeline.iter().enumerate() {
            awaited = entry.awaited_message().or(awaited);
            let client_message = awaited.and_then(|trigger| trigger.filter()?.1.client_message());
            let used = entry.names.uses.iter().flat_map(|(_, references)| references);
            for reference in used.chain(entry.names.definitions.iter().flat_map(|(_, references)| references))
            {
                let NodeReference::End(end) = *reference else { continue };
                let path = timeline_path.item(index);
                if awaited.is_none() && self.parsed_cleanly(timeline_path) {
                    self.report_with_help(
                        &path,
                        format!(
                            "`{}` needs a message that this entry or an earlier one waits for",
                            end.name()
                        ),
                        format!("write {MESSAGE_TRIGGER}"),
                    );
                } else if let Some(message) = client_message.filter(|message| message.end_of_client() == end)
                {
                    self.report_problem(
                        &path,
                        format!(
                            "the `{}` of a {} is a client; its other end is the node",
                            end.name(),
                            message.name()
                        ),
                    );
                }
            }
        }
    }

    pub(super) fn check_client_filter(&mut self, filter: &MessageFilter, path: &JsonPath<'_>) {
        let Some(message) = filter.client_message() else { return };
        let (client_field, is_set, node_field) = match message {
            ClientMessage::Request => ("from", filter.from.is_some(), "to"),
            ClientMessage::Reply => ("to", filter.to.is_some(), "from"),
        };
        if is_set {
            self.report_problem(&path.field(client_field), format!("a filter cannot select the client of a {}; remove `{client_field}`, and select the node with `{node_field}`", message.name()));
        }
        if filter.term.is_some() {
            self.report_problem(
                &path.field("term"),
                format!("a {} has no term; remove `term`", message.name()),
            );
        }
    }

    pub(super) fn require_peer_messages(&mut self, filter: &MessageFilter, path: &JsonPath<'_>) {
        if filter.client_message().is_some() {
            let message =
                "this action takes only messages between nodes; use `drop`, `hold`, `delay` or `duplicate`";
            self.report_problem(&path.field("kind"), message.to_owned());
        }
    }
}
