//! A harness for forged traces: fake nodes whose state the test sets, observed by the checks.

use whitewater_check::checks::{Checks, State};
use whitewater_check::finding::Finding;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Progress, Role};
use whitewater_check::operation::{Operation, Value};
use whitewater_check::property::Property;
use whitewater_check::types::{At, Command, Entry, Index, NodeId, Term};

/// A node without logic. The test sets its state directly.
#[derive(Clone, Debug, Default)]
pub(crate) struct FakeNode {
    pub(crate) role: Role,
    pub(crate) term: Term,
    pub(crate) commit: Index,
    pub(crate) applied: Index,
    /// The whole log. The checks must not read the entries that the snapshot covers.
    pub(crate) log: Vec<Entry>,
    /// The index and term of the last entry that the snapshot covers.
    pub(crate) snapshot: (Index, Term),
    /// If set, reported as the last log index instead of the log's length.
    pub(crate) claimed_last: Option<Index>,
    /// The lowest index that changed since the node was last observed.
    pub(crate) changed_from: Option<Index>,
    /// The match index and next index of each peer.
    pub(crate) progress: Vec<Option<(Index, Index)>>,
    /// The active configuration, if the cluster supports membership changes.
    pub(crate) members: Option<Membership>,
    pub(crate) has_strict_lease: bool,
}

impl Observe for FakeNode {
    fn look(&self) -> Observation {
        Observation {
            role: self.role,
            term: self.term,
            commit_index: self.commit,
            last_applied: self.applied,
            last_index: self.claimed_last.unwrap_or(self.log.len() as Index),
            changed_from: self.changed_from,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        assert!(index > self.snapshot.0, "nobody has [{index}] any more");
        self.log[index as usize - 1]
    }

    fn snapshot(&self) -> (Index, Term) {
        self.snapshot
    }

    fn seen(&mut self) {
        self.changed_from = None;
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let (match_index, next_index) = self.progress.get(peer.slot()).copied().flatten()?;
        Some(Progress { match_index, next_index })
    }

    fn has_strict_lease(&self) -> bool {
        self.has_strict_lease
    }

    fn membership(&self) -> Option<Membership> {
        self.members
    }
}

/// An entry with command number `serial` of the first client, or a no-op if `serial` is 0.
pub(crate) fn entry(term: Term, serial: u64) -> Entry {
    Entry { term, command: (serial > 0).then(|| Command::new(0, serial)) }
}

/// Entries of (term, serial) pairs.
pub(crate) fn entries(pairs: &[(Term, u64)]) -> Vec<Entry> {
    pairs.iter().map(|&(term, serial)| entry(term, serial)).collect()
}

/// A cluster of fake nodes observed by the checks. Nodes are numbered from 1, as in the output.
#[derive(Debug)]
pub(crate) struct Harness {
    pub(crate) checks: Checks,
    pub(crate) nodes: Vec<FakeNode>,
    step: u32,
    /// The number of operations that each client has invoked.
    invoked: Vec<u64>,
}

impl Harness {
    /// A cluster that has not started.
    pub(crate) fn unstarted(voters: u32) -> Self {
        let mut checks = Checks::new();
        checks.reset(voters);
        Self { checks, nodes: vec![FakeNode::default(); voters as usize], step: 0, invoked: vec![] }
    }

    /// A cluster in which every node has started with an empty disk.
    pub(crate) fn new(voters: u32) -> Self {
        let mut harness = Self::unstarted(voters);
        (1..=voters as u8).for_each(|n| harness.start(n));
        harness
    }

    pub(crate) fn node(&mut self, n: u8) -> &mut FakeNode {
        &mut self.nodes[usize::from(n) - 1]
    }

    /// Advances to the next step, and returns its location on node `n`.
    pub(crate) fn next_step(&mut self, n: u8) -> At {
        self.step += 1;
        At { time: u64::from(self.step) * 1000, step: self.step, node: NodeId(n - 1) }
    }

    pub(crate) fn start(&mut self, n: u8) {
        let at = self.next_step(n);
        self.checks.started(at, &self.nodes[usize::from(n) - 1]);
        self.node(n).seen();
    }

    pub(crate) fn step(&mut self, n: u8) {
        let at = self.next_step(n);
        self.checks.stepped(at, &self.nodes[usize::from(n) - 1]);
        self.node(n).seen();
    }

    pub(crate) fn crash(&mut self, n: u8) {
        let at = self.next_step(n);
        self.checks.crashed(at);
    }

    /// Restarts node `n` with this term and log, which should match its disk.
    pub(crate) fn restart(&mut self, n: u8, term: Term, log: Vec<Entry>) {
        *self.node(n) = FakeNode { term, log, ..FakeNode::default() };
        self.start(n);
    }

    pub(crate) fn persist_term(&mut self, n: u8, term: Term, vote: Option<u8>) {
        let at = self.next_step(n);
        self.checks.durable(at, Some((term, vote.map(|vote| NodeId(vote - 1)))), None);
    }

    pub(crate) fn persist_log(&mut self, n: u8, from: Index, entries: &[Entry]) {
        let at = self.next_step(n);
        self.checks.durable(at, None, Some((from, entries)));
    }

    /// Persists on node `n` a snapshot with this last index and term, followed by these entries.
    pub(crate) fn persist_snapshot(&mut self, n: u8, last: (Index, Term), tail: &[(Term, u64)]) {
        let at = self.next_step(n);
        let tail = entries(tail);
        self.checks.durable_snapshot(at, last, Some((last.0.saturating_add(1), &tail)), &tail);
    }

    /// Node `n` restores a snapshot up to `index`, whose state has this applied index and hash.
    pub(crate) fn restore(&mut self, n: u8, index: Index, applied: Index, hash: u64) {
        let at = self.next_step(n);
        self.checks.restored(at, index, State { applied, hash });
    }

    pub(crate) fn send(&mut self, n: u8, to: u8, message: MessageInfo) {
        let at = self.next_step(n);
        self.checks.sent(at, NodeId(to - 1), &message);
    }

    pub(crate) fn receive(&mut self, n: u8, from: u8, message: MessageInfo) {
        let at = self.next_step(n);
        self.checks.received(at, NodeId(from - 1), &message);
    }

    /// Applies command number `serial` of the first client, invoking it first if necessary.
    pub(crate) fn apply(&mut self, n: u8, index: Index, serial: u64, hash: u64) {
        while self.invoked.first().is_none_or(|&invoked| invoked < serial) {
            self.invoke(1, Operation::Put { key: 1, value: serial });
        }
        let at = self.next_step(n);
        self.checks.applied(at, index, entry(0, serial).command, 0, hash);
    }

    /// Invokes the next operation of a client. Clients are numbered from 1, as in the output.
    pub(crate) fn invoke(&mut self, client_number: u32, operation: Operation) -> Command {
        let client = client_number as usize - 1;
        self.invoked.resize(self.invoked.len().max(client + 1), 0);
        self.invoked[client] += 1;
        let command = Command::new(client_number - 1, self.invoked[client]);
        let at = self.next_step(1);
        self.checks.invoked(at, command, operation);
        command
    }

    /// Node `n` applies a command with this result, and its state is then `hash`.
    pub(crate) fn apply_with(&mut self, n: u8, index: Index, command: Command, result: Value, hash: u64) {
        let at = self.next_step(n);
        self.checks.applied(at, index, Some(command), result, hash);
    }

    /// Node `n` answers a client.
    pub(crate) fn reply(&mut self, n: u8, command: Command, result: Value) {
        let at = self.next_step(n);
        self.checks.answered(at, command, result, None);
    }

    /// Node `n` serves a read from its local state at an index, bypassing the log.
    pub(crate) fn reply_at(&mut self, n: u8, command: Command, result: Value, read_at: Index) {
        let at = self.next_step(n);
        self.checks.answered(at, command, result, Some(read_at));
    }

    pub(crate) fn wipe(&mut self, n: u8) {
        let at = self.next_step(n);
        self.checks.wiped(at);
    }

    /// Node `n` replaces its in-memory log from index `from` on, and ends its step.
    pub(crate) fn set_log(&mut self, n: u8, from: Index, new_entries: &[(Term, u64)]) {
        let node = self.node(n);
        node.log.truncate(from as usize - 1);
        node.log.extend(entries(new_entries));
        node.changed_from = Some(from);
        self.step(n);
    }

    /// Like `set_log`, but the entries are persisted before the step ends.
    pub(crate) fn set_durable_log(&mut self, n: u8, from: Index, new_entries: &[(Term, u64)]) {
        self.persist_log(n, from, &entries(new_entries));
        self.set_log(n, from, new_entries);
    }

    /// Node `n` compacts its log up to `index`, and ends its step.
    pub(crate) fn compact(&mut self, n: u8, index: Index) {
        let node = self.node(n);
        (node.snapshot, node.changed_from) = ((index, node.log[index as usize - 1].term), Some(index + 1));
        self.step(n);
    }

    /// Node `n` replaces its log with a snapshot that covers these entries, and ends its step.
    pub(crate) fn install(&mut self, n: u8, log: &[(Term, u64)]) {
        self.node(n).log = entries(log);
        self.compact(n, log.len() as Index);
    }

    pub(crate) fn commit(&mut self, n: u8, index: Index) {
        self.node(n).commit = index;
        self.step(n);
    }

    pub(crate) fn set_role(&mut self, n: u8, set_role: Role, term: Term) {
        (self.node(n).role, self.node(n).term) = (set_role, term);
        self.step(n);
    }

    /// Node `n` starts an election in `term` and receives valid votes from `voters`, but does not
    /// become leader yet.
    pub(crate) fn gather_votes(&mut self, n: u8, term: Term, voters: &[u8]) {
        self.persist_term(n, term, Some(n));
        for &voter in voters {
            self.send(n, voter, request_vote(term));
        }
        self.set_role(n, Role::Candidate, term);
        for &voter in voters {
            self.persist_term(voter, term, Some(n));
            self.send(voter, n, granted(term, true));
            self.set_role(voter, Role::Follower, term);
        }
    }

    /// Elects node `n` with valid votes from `voters`.
    pub(crate) fn elect(&mut self, n: u8, term: Term, voters: &[u8]) {
        self.gather_votes(n, term, voters);
        self.set_role(n, Role::Leader, term);
    }

    pub(crate) fn audit(&mut self) {
        let at = self.next_step(1);
        let replicas: Vec<_> =
            self.nodes.iter().enumerate().map(|(i, node)| (NodeId(i as u8), node)).collect();
        self.checks.audit(at, &replicas);
    }

    /// Asserts that no violation was reported.
    #[track_caller]
    pub(crate) fn assert_no_violation(&self) {
        assert!(self.checks.findings().is_empty(), "{:#?}", self.checks.findings());
    }

    /// Asserts that this property was violated, and no other.
    #[track_caller]
    pub(crate) fn assert_only(&self, property: Property) -> &Finding {
        let findings = self.checks.findings();
        let mut violated: Vec<_> =
            findings.early().iter().map(|invariant| invariant.finding.property).collect();
        violated.extend(findings.outcome().map(|finding| finding.property));
        assert_eq!(violated, [property], "{findings:#?}");
        findings.of(property).expect("it is among them")
    }

    /// Asserts that this property was violated, possibly with others.
    #[track_caller]
    pub(crate) fn assert_violated(&self, property: Property) -> &Finding {
        let findings = self.checks.findings();
        findings.of(property).unwrap_or_else(|| panic!("{property} is not among {findings:#?}"))
    }
}

/// The text of each fact of a violation.
pub(crate) fn fact_texts(finding: &Finding) -> Vec<&str> {
    finding.facts.iter().map(|fact| fact.text.as_str()).collect()
}

pub(crate) fn request_vote(term: Term) -> MessageInfo {
    MessageInfo { kind: Kind::RequestVote, term, ..MessageInfo::default() }
}

pub(crate) fn granted(term: Term, granted: bool) -> MessageInfo {
    MessageInfo { kind: Kind::RequestVoteReply, term, granted: Some(granted), ..MessageInfo::default() }
}

pub(crate) fn append(term: Term, prev_log_index: Index, entries: u32) -> MessageInfo {
    MessageInfo { kind: Kind::AppendEntries, term, prev_log_index, entries, ..MessageInfo::default() }
}

pub(crate) fn append_ack(term: Term, index: Index) -> MessageInfo {
    MessageInfo {
        kind: Kind::AppendEntriesReply,
        term,
        granted: Some(true),
        acknowledged: Some(index),
        ..MessageInfo::default()
    }
}
