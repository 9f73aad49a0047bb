//! Reproduces bugs in raftlog 0.6.0 without the simulator. One node receives a peer's messages late and
//! out of order, which the contract of raftlog's `Io` trait permits. Each test asserts the buggy
//! behaviour, so a test fails once raftlog fixes its bug.

use futures::future::{Empty, FutureResult, empty, ok};
use futures::{Async, Stream};
use prometrics::metrics::MetricBuilder;
use raftlog::election::{Ballot, Role, Term};
use raftlog::log::{Log, LogEntry, LogIndex, LogPosition, LogPrefix, LogSuffix};
use raftlog::message::{AppendEntriesReply, Message, MessageHeader, RequestVoteReply, SequenceNumber};
use raftlog::{Error, Io, ReplicatedLog, Result};
use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

/// The term in which the node under test is elected. The node starts with the previous term on disk.
const LEADER_TERM: u64 = 6;

type Inbox = Rc<RefCell<VecDeque<Message>>>;

/// An `Io` with an in-memory log and an inbox that the test fills.
struct TestIo {
    inbox: Inbox,
    log: Vec<LogEntry>,
}

impl Io for TestIo {
    type SaveBallot = FutureResult<(), Error>;
    type LoadBallot = FutureResult<Option<Ballot>, Error>;
    type SaveLog = FutureResult<(), Error>;
    type LoadLog = FutureResult<Log, Error>;
    type Timeout = Empty<(), Error>;

    fn try_recv_message(&mut self) -> Result<Option<Message>> {
        Ok(self.inbox.borrow_mut().pop_front())
    }

    fn send_message(&mut self, _: Message) {}

    fn save_ballot(&mut self, _: Ballot) -> Self::SaveBallot {
        ok(())
    }

    fn load_ballot(&mut self) -> Self::LoadBallot {
        ok(Some(Ballot { term: (LEADER_TERM - 1).into(), voted_for: "a".into() }))
    }

    fn save_log_prefix(&mut self, _: LogPrefix) -> Self::SaveLog {
        unreachable!("there are no snapshots")
    }

    fn save_log_suffix(&mut self, suffix: &LogSuffix) -> Self::SaveLog {
        self.log.truncate(suffix.head.index.as_u64() as usize);
        self.log.extend(suffix.entries.iter().cloned());
        ok(())
    }

    fn load_log(&mut self, start: LogIndex, end: Option<LogIndex>) -> Self::LoadLog {
        let first_index = start.as_u64() as usize;
        let prev_term =
            first_index.checked_sub(1).map_or(Term::new(0), |prev_index| self.log[prev_index].term());
        let end = end.map_or(self.log.len(), |end| end.as_u64() as usize);
        let suffix_start = LogPosition { prev_term, index: start };
        ok(Log::Suffix(LogSuffix { head: suffix_start, entries: self.log[first_index..end].to_vec() }))
    }

    fn create_timeout(&mut self, _: Role) -> Self::Timeout {
        empty()
    }
}

/// The node under test: node "a", which leads the cluster of "a", "b" and "c".
struct TestLeader {
    raft: ReplicatedLog<TestIo>,
    inbox: Inbox,
}

impl TestLeader {
    /// Starts node "a" with `log`, and elects it leader with the vote of node "b".
    fn elected_with_log(log: Vec<LogEntry>) -> Self {
        let inbox = Inbox::default();
        let io = TestIo { inbox: Rc::clone(&inbox), log };
        let members = ["a", "b", "c"].into_iter().map(Into::into).collect();
        let raft = ReplicatedLog::new("a".into(), members, io, &MetricBuilder::without_registry());
        let mut leader = Self { raft: raft.expect("the names of the metrics are valid"), inbox };
        leader.run_until_idle().expect("it starts");
        leader
            .receive(RequestVoteReply { header: header_from_follower(), voted: true }.into())
            .expect("it is elected");
        assert_eq!(leader.raft.local_node().role, Role::Leader);
        leader
    }

    fn run_until_idle(&mut self) -> Result<()> {
        while let Async::Ready(_) = self.raft.poll()? {}
        Ok(())
    }

    fn receive(&mut self, message: Message) -> Result<()> {
        self.inbox.borrow_mut().push_back(message);
        self.run_until_idle()
    }

    /// Delivers an AppendEntries reply from follower "b", which reports a log of `log_length` entries that ends in
    /// `last_term`.
    fn receive_append_reply(&mut self, log_length: u64, last_term: u64) -> Result<()> {
        let log_tail = LogPosition { prev_term: last_term.into(), index: log_length.into() };
        self.receive(AppendEntriesReply { header: header_from_follower(), log_tail, busy: false }.into())
    }

    fn commit_index(&self) -> u64 {
        self.raft.local_history().committed_tail().index.as_u64()
    }
}

fn header_from_follower() -> MessageHeader {
    let seq_no = SequenceNumber::new(0);
    MessageHeader { sender: "b".into(), destination: "a".into(), seq_no, term: LEADER_TERM.into() }
}

/// Follower "b" once had two entries from term 3, but has since dropped them. A delayed reply that still
/// reports those two entries reaches the leader.
#[test]
fn stale_reply_commits_entries_that_only_the_leader_has() {
    let mut leader = TestLeader::elected_with_log(Vec::new());
    leader.raft.propose_command(vec![1]).expect("it leads");
    leader.run_until_idle().expect("it runs");
    leader.receive_append_reply(0, 0).expect("it runs");
    assert_eq!(leader.commit_index(), 0);
    leader.receive_append_reply(2, 3).expect("it runs");
    assert_eq!(leader.commit_index(), 2);
}

/// Follower "b" acknowledges the whole log. Two of its older replies, which report a shorter log, then
/// reach the leader.
#[test]
fn reordered_replies_cause_a_fatal_leader_error() {
    let mut leader = TestLeader::elected_with_log(Vec::new());
    leader.raft.propose_command(vec![1]).expect("it leads");
    leader.run_until_idle().expect("it runs");
    leader.receive_append_reply(2, LEADER_TERM).expect("it runs");
    assert_eq!(leader.commit_index(), 2);
    leader.receive_append_reply(0, 0).expect("it runs");
    assert!(leader.receive_append_reply(1, LEADER_TERM).is_err());
}

/// Follower "b" has the two entries from term 1, but no entry from the leader's own term. By §5.4.2,
/// the leader must not commit the two entries yet.
#[test]
fn leader_commits_earlier_term_entries_by_counting_replicas() {
    let mut leader = TestLeader::elected_with_log(vec![
        LogEntry::Noop { term: 1.into() },
        LogEntry::Noop { term: 1.into() },
    ]);
    leader.receive_append_reply(2, 1).expect("it runs");
    assert_eq!(leader.commit_index(), 2);
}

/// Of any two logs, one must be at least as up to date as the other (§5.4.1). raftlog grants votes by
/// `is_newer_or_equal_than`, which leaves some pairs of logs unordered.
#[test]
fn log_up_to_date_comparison_is_not_a_total_order() {
    let longer_log_end = LogPosition { prev_term: 1.into(), index: 3.into() };
    let newer_log_end = LogPosition { prev_term: 2.into(), index: 2.into() };
    assert!(
        !newer_log_end.is_newer_or_equal_than(longer_log_end)
            && !longer_log_end.is_newer_or_equal_than(newer_log_end)
    );
}
