//! Items that only the other crates of the workspace use. They are not part of the stable API.

pub use crate::model::annotations::{
    DecodedAction, DecodedEntry, chaos_actions, timeline_actions, timeline_entries,
};
