//! Bugs in raftlog 0.6.0, reproduced with the crate alone. One node receives a peer's messages late
//! and out of order, which its `Io` contract permits. Each test fails once its bug is fixed.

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

/// The leader's term. It starts with the previous term on disk.
const TERM: u64 = 6;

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
        ok(Some(Ballot { term: (TERM - 1).into(), voted_for: "a".into() }))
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
        let first = start.as_u64() as usize;
        let prev_term = first.checked_sub(1).map_or(Term::new(0), |last| self.log[last].term());
        let end = end.map_or(self.log.len(), |end| end.as_u64() as usize);
        let head = LogPosition { prev_term, index: start };
        ok(Log::Suffix(LogSuffix { head, entries: self.log[first..end].to_vec() }))
    }

    fn create_timeout(&mut self, _: Role) -> Self::Timeout {
        empty()
    }
}

/// Node a, the leader of the cluster {a, b, c}.
struct Leader {
    raft: ReplicatedLog<TestIo>,
    inbox: Inbox,
}

impl Leader {
    /// Starts a node with `log` and elects it with b's vote.
    fn newer(log: Vec<LogEntry>) -> Self {
        let inbox = Inbox::default();
        let io = TestIo { inbox: Rc::clone(&inbox), log };
        let members = ["a", "b", "c"].into_iter().map(Into::into).collect();
        let raft = ReplicatedLog::new("a".into(), members, io, &MetricBuilder::without_registry());
        let mut leader = Self { raft: raft.expect("the names of the metrics are valid"), inbox };
        leader.run_until_idle().expect("it starts");
        leader.receive(RequestVoteReply { header: header(), voted: true }.into()).expect("it is elected");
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

    /// Delivers a reply from b that reports a log of `len` entries whose last term is `term`.
    fn receive_append_reply(&mut self, len: u64, term: u64) -> Result<()> {
        let log_tail = LogPosition { prev_term: term.into(), index: len.into() };
        self.receive(AppendEntriesReply { header: header(), log_tail, busy: false }.into())
    }

    fn commit_index(&self) -> u64 {
        self.raft.local_history().committed_tail().index.as_u64()
    }
}

fn header() -> MessageHeader {
    let seq_no = SequenceNumber::new(0);
    MessageHeader { sender: "b".into(), destination: "a".into(), seq_no, term: TERM.into() }
}

/// b once had two entries from term 3 but has since dropped them. Its old reply arrives late.
#[test]
fn stale_reply_commits_entries_that_only_the_leader_has() {
    let mut leader = Leader::newer(Vec::new());
    leader.raft.propose_command(vec![1]).expect("it leads");
    leader.run_until_idle().expect("it runs");
    leader.receive_append_reply(0, 0).expect("it runs");
    assert_eq!(leader.commit_index(), 0);
    leader.receive_append_reply(2, 3).expect("it runs");
    assert_eq!(leader.commit_index(), 2);
}

/// Two replies that b sent before it had the whole log arrive late.
#[test]
fn reordered_replies_cause_a_fatal_leader_error() {
    let mut leader = Leader::newer(Vec::new());
    leader.raft.propose_command(vec![1]).expect("it leads");
    leader.run_until_idle().expect("it runs");
    leader.receive_append_reply(2, TERM).expect("it runs");
    assert_eq!(leader.commit_index(), 2);
    leader.receive_append_reply(0, 0).expect("it runs");
    assert!(leader.receive_append_reply(1, TERM).is_err());
}

/// §5.4.2: b has the entries from term 1, but none from the leader's own term.
#[test]
fn leader_commits_earlier_term_entries_by_counting_replicas() {
    let mut leader =
        Leader::newer(vec![LogEntry::Noop { term: 1.into() }, LogEntry::Noop { term: 1.into() }]);
    leader.receive_append_reply(2, 1).expect("it runs");
    assert_eq!(leader.commit_index(), 2);
}

/// §5.4.1: of any two logs, one must be at least as up to date as the other. raftlog's voters use
/// this function.
#[test]
fn up_to_date_check_is_not_a_total_order() {
    let longer = LogPosition { prev_term: 1.into(), index: 3.into() };
    let newer = LogPosition { prev_term: 2.into(), index: 2.into() };
    assert!(!newer.is_newer_or_equal_than(longer) && !longer.is_newer_or_equal_than(newer));
}
