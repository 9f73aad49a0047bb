//! The `when` of a timeline entry: a predicate, or a message as in `{"sent": {"kind": "install_snapshot"}}`.

use crate::file::condition::ConditionSpec;
use crate::file::message::MessageFilter;
use crate::file::random_value::Sampler;
use crate::model::action::message_trigger::{MessageStage, MessageTrigger};
use crate::model::action::node_names::NodeNames;
use crate::model::plan::Nth;
use crate::syntax::path::JsonPath;
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, Deserializer, IntoDeserializer, MapAccess, Visitor};
use std::fmt;

#[derive(Clone, Debug, JsonSchema)]
#[schemars(untagged, inline)]
pub(crate) enum WhenSpec {
    Condition(ConditionSpec),
    Message(MessageTriggerSpec),
}

/// Waits for the first message that a filter selects, or for its `nth`. Here a role stands for every node that has it at
/// that moment. This entry and those after it can use the targets `sender` and `receiver`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "MessageTrigger", extend("oneOf" = [{"required": ["sent"]}, {"required": ["delivered"]}], "examples" = [{"sent": {"kind": "install_snapshot"}}]))]
pub(crate) struct MessageTriggerSpec {
    /// The message has left its sender, whether or not it will arrive.
    pub(crate) sent: Option<MessageFilter>,
    /// Its receiver has begun to handle it.
    pub(crate) delivered: Option<MessageFilter>,
    #[serde(skip)]
    pub(crate) names: NodeNames,
}

impl MessageTriggerSpec {
    /// Returns `None` unless there is exactly one.
    pub(crate) fn filter(&self) -> Option<(MessageStage, &MessageFilter)> {
        let sent = self.sent.as_ref().map(|filter| (MessageStage::Sent, filter));
        sent.xor(self.delivered.as_ref().map(|filter| (MessageStage::Delivered, filter)))
    }

    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> MessageTrigger {
        let (stage, filter) = self.filter().expect("a valid trigger has one filter");
        let mut selector = filter.resolve(sampler, &path.field(stage.name()));
        selector.nth = match selector.nth {
            Nth::Every => Nth::Only(1),
            Nth::Only(nth) | Nth::From(nth) => Nth::Only(nth),
        };
        MessageTrigger { stage, selector, names: self.names.clone() }
    }
}

impl<'de> Deserialize<'de> for WhenSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(WhenVisitor)
    }
}

struct WhenVisitor;

impl<'de> Visitor<'de> for WhenVisitor {
    type Value = WhenSpec;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a predicate such as \"leader elected\", or an object with `sent` or `delivered`")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<WhenSpec, E> {
        ConditionSpec::deserialize(text.into_deserializer()).map(WhenSpec::Condition)
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<WhenSpec, A::Error> {
        MessageTriggerSpec::deserialize(MapAccessDeserializer::new(map)).map(WhenSpec::Message)
    }
}
