//! Trace records of every kind, for tests.

use whitewater_check::observe::{Kind, MessageName, Role};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Direction;
use whitewater_sim::trace::{DiskState, Record, RecordKind, Shape};

/// Returns records of every kind, each with zero, equal and distinct field values.
pub(crate) fn records_of_every_kind() -> Vec<Record> {
    use DiskState::*;
    use Kind::*;
    use RecordKind::*;
    use Shape::*;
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
        kinds
            .extend([Received, Sent, Lost, Cut, Severed, Dropped, Held, Missed].map(|variant| variant(kind)));
    }
    kinds.extend([Role::Follower, Role::Candidate, Role::Leader].map(Became));
    kinds.extend([Isolated, Deaf, Mute, Groups, Bridge, Ring].map(Partitioned));
    kinds.extend([Works, Stalled, Failing, Full, Damaged, Wiped].map(Disk));
    kinds.extend([Direction::Both, Direction::In, Direction::Out].map(Clogged));
    let named = |name| Named(MessageName::new(name).expect("the name is valid"));
    kinds.extend(["TransferLeadership", "ChangeMembers", "TakeSnapshot"].map(named).map(Received));
    kinds.extend(["TransferDone", "TransferGivenUp", "TransferRefused"].map(named).map(Sent));
    kinds.extend(["MembersChanged", "ChangeRefused"].map(named).map(Sent));
    let (node, peer) = (NodeId(0), NodeId(2));
    let details = [(0, 0, 0), (0, 4, 0), (1, 1, 1), (3, 12, 2)];
    let records = |kind| {
        details.map(|(term, a, b)| Record { time: 7, step: 1, cause: 0, term, a, b, node, peer, what: kind })
    };
    kinds.into_iter().flat_map(records).collect()
}
