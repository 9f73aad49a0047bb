//! A `when` that waits for a message.

use crate::model::action::late_message::Endpoint;
use crate::model::action::node_names::NodeNames;
use crate::model::action::{ClientMessage, MessageSelector};
use std::fmt;

/// A point in the life of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MessageStage {
    /// It has left its sender, whether or not it will arrive.
    Sent,
    /// Its receiver has begun to handle it.
    Delivered,
}

impl MessageStage {
    /// Its keyword in a scenario file.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Sent => "sent",
            Self::Delivered => "delivered",
        }
    }
}

/// The message that an entry of the timeline waits for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MessageTrigger {
    /// How far the message must get.
    pub stage: MessageStage,
    /// It selects one message. A role stands for every node that has it at that moment.
    pub selector: MessageSelector,
    /// The names in the selector's `from` and `to`.
    pub names: NodeNames,
}

impl ClientMessage {
    /// The end that is not a node.
    #[must_use]
    pub fn end_of_client(self) -> Endpoint {
        match self {
            Self::Request => Endpoint::Sender,
            Self::Reply => Endpoint::Receiver,
        }
    }
}

impl fmt::Display for MessageTrigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is {}", self.selector.describe(&self.names), self.stage.name())
    }
}
