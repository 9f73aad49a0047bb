//! What members add to every message, to recognise other clusters and lost storage.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::members::Members;
use crate::service::identity::cluster_id::ClusterId;
use crate::service::identity::version::{Admission, StorageVersion};
use crate::types::{Index, NodeId};

#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Stamp {
    pub(crate) cluster: Option<ClusterId>,
    /// The durable version of the sender's storage; `None` if it is empty.
    pub(crate) sender: Option<StorageVersion>,
    /// The latest version of the recipient's storage that the sender has seen.
    pub(crate) recipient: Option<StorageVersion>,
    pub(crate) note: Option<Note>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub(crate) enum Note {
    /// The versions that a leader has seen. Followers do not hear from each other, and need them after an election.
    Versions(Vec<(NodeId, StorageVersion)>),
    /// An empty node asks whether it may join.
    JoinRequest { run_id: u64 },
    /// The run ID shows that the reply was decided after the storage was empty, and is not a delayed one.
    JoinReply { run_id: u64, reply: JoinReply },
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub(crate) enum JoinReply {
    /// From a leader: the node is a learner. `last_index` is the end of the leader's log.
    Admitted { admission: Admission, last_index: Index },
    /// From a leader: the node is a voter, so it has lost its state.
    Voter,
    /// From a leader: the node has not been added.
    NotMember,
    /// From any other node: its configuration, which may be outdated.
    NotLeader(Box<Members>),
}
