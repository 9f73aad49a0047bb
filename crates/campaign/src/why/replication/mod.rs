//! Explains how entries reached a log or left it.
//!
//! | event to explain | file |
//! |---|---|
//! | a log gained an entry | `entry_origin` |
//! | a log lost an entry | `lost_entry` |
//! | a node handled an AppendEntries | `append_entries` |
//! | a matchIndex without an ack, a replaced disk | `state` |

pub(super) mod append_entries;
mod entry_origin;
mod lost_entry;
mod state;
