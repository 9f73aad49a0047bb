//! Trace records of every kind, for tests.

use whitewater_check::observe::{Kind, MessageName, Role};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Direction;
use whitewater_sim::trace::{DiskState, PartitionShape, Record, RecordKind};

/// Returns sample trace records for every `RecordKind`. Each kind appears with several combinations
/// of numeric field values: zero, equal and distinct.
pub(crate) fn records_of_every_kind() -> Vec<Record> {
    use DiskState::*;
    use Kind::*;
    use PartitionShape::*;
    use RecordKind::*;
    let mut kinds = vec![
        Started,
        ElectionTimeout,
        Interval,
        Wrote,
        WroteSnapshot,
        Restored,
        Syncing,
        Synced,
        Durable,
        Applied,
        Requested,
        Replied,
        Refused,
        Asked,
        AskedAgain,
        RequestLost,
        AnswerLost,
        Answered,
        Committed,
        Truncated,
        Crashed,
        Torn,
        Paused,
        Resumed,
        Failed,
        Halted,
        DidNotStart,
        Unclogged,
        ClockRate,
        Healed,
        Released,
        Act,
        Settling,
    ];
    for kind in [RequestVote, RequestVoteReply, AppendEntries, AppendEntriesReply, InstallSnapshot, Other] {
        kinds.extend(
            [Received, Sent, Lost, Cut, Severed, Dropped, Held, Missed]
                .map(|to_record_kind| to_record_kind(kind)),
        );
    }
    kinds.extend([Role::Follower, Role::Candidate, Role::Leader].map(Became));
    kinds.extend([Isolated, Deaf, Mute, Groups, Bridge, Ring].map(Partitioned));
    kinds.extend([Works, Stalled, Failing, Full, Damaged, Wiped].map(Disk));
    kinds.extend([Direction::Both, Direction::In, Direction::Out].map(Clogged));
    let named_kind = |name| Named(MessageName::new(name).expect("the name is valid"));
    kinds.extend(["TransferLeadership", "ChangeMembers", "TakeSnapshot"].map(named_kind).map(Received));
    kinds.extend(["TransferDone", "TransferGivenUp", "TransferRefused"].map(named_kind).map(Sent));
    kinds.extend(["MembersChanged", "ChangeRefused"].map(named_kind).map(Sent));
    let (node, peer) = (NodeId(0), NodeId(2));
    let field_values = [(0, 0, 0), (0, 4, 0), (1, 1, 1), (3, 12, 2)];
    let records_of_kind = |kind| {
        field_values.map(|(term, a, b)| Record {
            time: 7,
            step: 1,
            cause: 0,
            term,
            a,
            b,
            node,
            peer,
            what: kind,
        })
    };
    kinds.into_iter().flat_map(records_of_kind).collect()
}
