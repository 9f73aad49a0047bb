//! Converts entries and snapshots between Whitewater's form and openraft's.
//!
//! The types of openraft implement serde's traits only with a feature that puts bounds on the user's
//! types, so snapshot metadata is encoded here, with nodes as their numbers.

use super::openraft::entry::RaftEntry;
use super::spec::OpenraftSpec;
use super::types::{self, EntryOf, LogIdOf, MetaOf, log_id, membership_entry};
use crate::client::machine::BoxError;
use crate::protocol::Entry;
use serde::{Deserialize, Serialize};

const INITIAL_VOTERS: [u8; 3] = [1, 2, 3];

/// The entry at an index that Whitewater's log skips: the first membership, or a new leader's blank.
pub(super) fn skipped_entry<S: OpenraftSpec>(term: u64, index: u64) -> EntryOf<S> {
    match index {
        0 => membership_entry::<S>(log_id::<S>(0, 0), &INITIAL_VOTERS),
        _ => RaftEntry::new_blank(log_id::<S>(term, index)),
    }
}

pub(super) fn entry<S: OpenraftSpec>(entry: &Entry) -> Result<EntryOf<S>, BoxError> {
    let log_id = log_id::<S>(entry.term(), entry.index());
    if let Some(voters) = entry.voters() {
        let voters: Vec<u8> = voters.iter().map(|&voter| voter.try_into()).collect::<Result<_, _>>()?;
        return Ok(membership_entry::<S>(log_id, &voters));
    }
    let command =
        S::decode(entry.command()).map_err(|error| format!("cannot decode the command: {error}"))?;
    Ok(types::command_entry::<S>(log_id, command))
}

/// A snapshot as it travels between replicas.
pub(super) struct Transfer<S: OpenraftSpec> {
    /// The number of the node that sends it.
    pub(super) source: u64,
    pub(super) meta: MetaOf<S>,
    pub(super) data: Vec<u8>,
}

/// The first line of an encoded [`Transfer`]. A log ID is a term and an index.
#[derive(Serialize, Deserialize)]
struct Header {
    source: u64,
    snapshot_id: String,
    last_log_id: Option<(u64, u64)>,
    membership_log_id: Option<(u64, u64)>,
    voters: Vec<u8>,
}

impl Header {
    fn meta<S: OpenraftSpec>(&self) -> MetaOf<S> {
        let convert = |id: Option<(u64, u64)>| id.map(|(term, index)| log_id::<S>(term, index));
        let entry = convert(self.membership_log_id).map(|id| membership_entry::<S>(id, &self.voters));
        let membership = entry.as_ref().and_then(types::membership_in::<S>).unwrap_or_default();
        types::meta::<S>(convert(self.last_log_id), membership, &self.snapshot_id)
    }
}

impl<S: OpenraftSpec> Transfer<S> {
    pub(super) fn encode(&self) -> Result<Vec<u8>, BoxError> {
        let convert = |id: &Option<LogIdOf<S>>| id.as_ref().map(|id| (types::term::<S>(id), id.index));
        let number = |id| (1..=u8::MAX).find(|&number| S::node_id(number) == id);
        let header = Header {
            source: self.source,
            snapshot_id: types::snapshot_id::<S>(&self.meta).to_owned(),
            last_log_id: convert(&self.meta.last_log_id),
            membership_log_id: convert(self.meta.last_membership.log_id()),
            voters: self.meta.last_membership.voter_ids().filter_map(number).collect(),
        };
        // The header can express every log ID and membership that the machine was given.
        if header.meta::<S>() != self.meta {
            return Err(format!(
                "the snapshot's meta has a log ID or a membership that is not in the log: {}; \
                 copy both from the applied entries",
                self.meta
            )
            .into());
        }
        Ok([&serde_json::to_vec(&header)?[..], b"\n", &self.data].concat())
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, BoxError> {
        let end = bytes.iter().position(|&byte| byte == b'\n').ok_or("the snapshot has no header")?;
        let header: Header = serde_json::from_slice(&bytes[..end])?;
        Ok(Self { source: header.source, meta: header.meta::<S>(), data: bytes[end + 1..].to_vec() })
    }
}
