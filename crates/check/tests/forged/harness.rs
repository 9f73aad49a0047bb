//! A harness that feeds handwritten events to `Checks`, using fake nodes whose state the test sets.

use whitewater_check::checks::{Checks, StateMachineState};
use whitewater_check::finding::Finding;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Observation, Observe, Progress, Role};
use whitewater_check::operation::{Operation, Value};
use whitewater_check::property::Property;
use whitewater_check::types::{At, Command, Entry, Index, NodeId, Term};

/// A fake Raft node with no protocol logic. Tests set its fields directly.
#[derive(Clone, Debug, Default)]
pub(crate) struct FakeNode {
    pub(crate) role: Role,
    pub(crate) term: Term,
    pub(crate) commit_index: Index,
    pub(crate) last_applied: Index,
    /// The whole log, including compacted entries. Reading a compacted entry panics.
    pub(crate) log: Vec<Entry>,
    /// The index and term of the last entry that the snapshot covers.
    pub(crate) last_included: (Index, Term),
    /// If set, the node reports this value as its last log index instead of the real one.
    pub(crate) last_index_override: Option<Index>,
    /// The lowest log index that changed since the checker last observed the node.
    pub(crate) first_changed_index: Option<Index>,
    /// The match index and next index of each peer.
    pub(crate) peer_progress: Vec<Option<(Index, Index)>>,
    /// The active configuration, if the cluster supports membership changes.
    pub(crate) members: Option<Membership>,
    pub(crate) has_strict_lease: bool,
}

impl Observe for FakeNode {
    fn look(&self) -> Observation {
        Observation {
            role: self.role,
            term: self.term,
            commit_index: self.commit_index,
            last_applied: self.last_applied,
            last_index: self.last_index_override.unwrap_or(self.log.len() as Index),
            changed_from: self.first_changed_index,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        assert!(index > self.last_included.0, "entry {index} was compacted");
        self.log[index as usize - 1]
    }

    fn snapshot(&self) -> (Index, Term) {
        self.last_included
    }

    fn seen(&mut self) {
        self.first_changed_index = None;
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let (match_index, next_index) = self.peer_progress.get(peer.slot()).copied().flatten()?;
        Some(Progress { match_index, next_index })
    }

    fn has_strict_lease(&self) -> bool {
        self.has_strict_lease
    }

    fn membership(&self) -> Option<Membership> {
        self.members
    }
}

/// A log entry holding client 1's command with sequence number `serial`, or a no-op if that is 0.
pub(crate) fn entry(term: Term, serial: u64) -> Entry {
    Entry { term, command: (serial > 0).then(|| Command::new(0, serial)) }
}

/// Builds log entries from (term, command sequence number) pairs.
pub(crate) fn entries(term_serial_pairs: &[(Term, u64)]) -> Vec<Entry> {
    term_serial_pairs.iter().map(|&(term, serial)| entry(term, serial)).collect()
}

/// A cluster of fake nodes, observed by `Checks`. Node numbers start at 1, matching names like n1.
#[derive(Debug)]
pub(crate) struct Harness {
    pub(crate) checks: Checks,
    pub(crate) nodes: Vec<FakeNode>,
    pub(crate) current_step: u32,
    /// The number of operations that each client has invoked.
    invocation_counts: Vec<u64>,
}

impl Harness {
    /// A cluster that has not started.
    pub(crate) fn with_unstarted_nodes(voter_count: u32) -> Self {
        let mut checks = Checks::new();
        checks.reset(voter_count);
        Self {
            checks,
            nodes: vec![FakeNode::default(); voter_count as usize],
            current_step: 0,
            invocation_counts: vec![],
        }
    }

    /// A cluster in which every node has started with an empty disk.
    pub(crate) fn new(voter_count: u32) -> Self {
        let mut harness = Self::with_unstarted_nodes(voter_count);
        (1..=voter_count as u8).for_each(|n| harness.start(n));
        harness
    }

    pub(crate) fn node(&mut self, n: u8) -> &mut FakeNode {
        &mut self.nodes[usize::from(n) - 1]
    }

    /// Advances the step counter, and returns the time and step number for an event on node `n`.
    pub(crate) fn next_event_at(&mut self, n: u8) -> At {
        self.current_step += 1;
        At { time: u64::from(self.current_step) * 1000, step: self.current_step, node: NodeId(n - 1) }
    }

    pub(crate) fn start(&mut self, n: u8) {
        let at = self.next_event_at(n);
        self.checks.on_start(at, &self.nodes[usize::from(n) - 1]);
        self.node(n).seen();
    }

    /// Ends a step of node `n`, so that the checker reads and checks the node's current state.
    pub(crate) fn finish_step(&mut self, n: u8) {
        let at = self.next_event_at(n);
        self.end_step(at);
    }

    /// Like `finish_step`, for a step that has already had effects.
    pub(crate) fn end_step(&mut self, at: At) {
        self.checks.on_step(at, &self.nodes[at.node.slot()]);
        self.nodes[at.node.slot()].seen();
    }

    pub(crate) fn crash(&mut self, n: u8) {
        let at = self.next_event_at(n);
        self.checks.on_crash(at);
    }

    /// Restarts node `n` with this term and log, which should match its disk.
    pub(crate) fn restart(&mut self, n: u8, term: Term, log: Vec<Entry>) {
        *self.node(n) = FakeNode { term, log, ..FakeNode::default() };
        self.start(n);
    }

    pub(crate) fn persist_term(&mut self, n: u8, term: Term, vote: Option<u8>) {
        let at = self.next_event_at(n);
        self.checks.on_durable(at, Some((term, vote.map(|vote| NodeId(vote - 1)))), None);
    }

    pub(crate) fn persist_log(&mut self, n: u8, first_index: Index, entries: &[Entry]) {
        let at = self.next_event_at(n);
        self.checks.on_durable(at, None, Some((first_index, entries)));
    }

    /// Persists on node `n` a snapshot that ends at `last_included` (index and term), followed by the log
    /// entries in `log_suffix`.
    pub(crate) fn persist_snapshot(
        &mut self,
        n: u8,
        last_included: (Index, Term),
        log_suffix: &[(Term, u64)],
    ) {
        let at = self.next_event_at(n);
        let log_suffix = entries(log_suffix);
        self.checks.on_durable_snapshot(
            at,
            last_included,
            Some((last_included.0.saturating_add(1), &log_suffix)),
            &log_suffix,
        );
    }

    /// Node `n` restores a snapshot that covers the log up to `index`. The restored state machine has
    /// the given applied index and state hash.
    pub(crate) fn restore_snapshot(&mut self, n: u8, index: Index, applied_index: Index, state_hash: u64) {
        let at = self.next_event_at(n);
        self.checks.on_snapshot_restore(
            at,
            index,
            StateMachineState { applied: applied_index, hash: state_hash },
        );
    }

    pub(crate) fn send(&mut self, n: u8, to: u8, message: MessageInfo) {
        let at = self.next_event_at(n);
        self.checks.on_send(at, NodeId(to - 1), &message);
    }

    pub(crate) fn receive(&mut self, n: u8, from: u8, message: MessageInfo) {
        let at = self.next_event_at(n);
        self.checks.on_receive(at, NodeId(from - 1), &message);
    }

    /// Node `n` applies client 1's command with sequence number `serial`. The command is invoked first
    /// if the client has not sent it yet.
    pub(crate) fn apply(&mut self, n: u8, index: Index, serial: u64, state_hash: u64) {
        while self.invocation_counts.first().is_none_or(|&invocation_count| invocation_count < serial) {
            self.invoke(1, Operation::Put { key: 1, value: serial });
        }
        let at = self.next_event_at(n);
        self.checks.on_apply(at, index, entry(0, serial).command, 0, state_hash);
    }

    /// Invokes a client's next operation. Client numbers start at 1, matching names like c1.
    pub(crate) fn invoke(&mut self, client_number: u32, operation: Operation) -> Command {
        let client = client_number as usize - 1;
        self.invocation_counts.resize(self.invocation_counts.len().max(client + 1), 0);
        self.invocation_counts[client] += 1;
        let command = Command::new(client_number - 1, self.invocation_counts[client]);
        let at = self.next_event_at(1);
        self.checks.on_invoke(at, command, operation);
        command
    }

    /// Node `n` applies `command` at `index`, producing `result` and a state with hash `state_hash`.
    pub(crate) fn apply_with_result(
        &mut self,
        n: u8,
        index: Index,
        command: Command,
        result: Value,
        state_hash: u64,
    ) {
        let at = self.next_event_at(n);
        self.checks.on_apply(at, index, Some(command), result, state_hash);
    }

    /// Node `n` answers a client.
    pub(crate) fn reply(&mut self, n: u8, command: Command, result: Value) {
        let at = self.next_event_at(n);
        self.checks.on_response(at, command, result, None);
    }

    /// Node `n` serves a read from its state machine as of log index `read_index`, bypassing the log.
    pub(crate) fn reply_to_local_read(&mut self, n: u8, command: Command, result: Value, read_index: Index) {
        let at = self.next_event_at(n);
        self.checks.on_response(at, command, result, Some(read_index));
    }

    pub(crate) fn wipe_disk(&mut self, n: u8) {
        let at = self.next_event_at(n);
        self.checks.on_wipe(at);
    }

    /// Node `n` replaces its in-memory log from index `first_index` onwards. The checker then observes it.
    pub(crate) fn set_log(&mut self, n: u8, first_index: Index, new_entries: &[(Term, u64)]) {
        let node = self.node(n);
        node.log.truncate(first_index as usize - 1);
        node.log.extend(entries(new_entries));
        node.first_changed_index = Some(first_index);
        self.finish_step(n);
    }

    /// Like `set_log`, but the entries are persisted before the step ends.
    pub(crate) fn set_durable_log(&mut self, n: u8, from: Index, new_entries: &[(Term, u64)]) {
        self.persist_log(n, from, &entries(new_entries));
        self.set_log(n, from, new_entries);
    }

    /// Node `n` compacts its log up to `index`. The checker then observes the node.
    pub(crate) fn compact(&mut self, n: u8, index: Index) {
        let node = self.node(n);
        (node.last_included, node.first_changed_index) =
            ((index, node.log[index as usize - 1].term), Some(index + 1));
        self.finish_step(n);
    }

    /// Node `n` replaces its log with a snapshot that covers all the entries in `log`.
    pub(crate) fn install_snapshot(&mut self, n: u8, log: &[(Term, u64)]) {
        self.node(n).log = entries(log);
        self.compact(n, log.len() as Index);
    }

    pub(crate) fn commit(&mut self, n: u8, index: Index) {
        self.node(n).commit_index = index;
        self.finish_step(n);
    }

    pub(crate) fn set_role(&mut self, n: u8, role: Role, term: Term) {
        (self.node(n).role, self.node(n).term) = (role, term);
        self.finish_step(n);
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
            self.send(voter, n, vote_reply(term, true));
            self.set_role(voter, Role::Follower, term);
        }
    }

    /// Elects node `n` with valid votes from `voters`.
    pub(crate) fn elect(&mut self, n: u8, term: Term, voters: &[u8]) {
        self.gather_votes(n, term, voters);
        self.set_role(n, Role::Leader, term);
    }

    /// Makes the checker reread the whole log of every node, to find changes that were not reported.
    pub(crate) fn recheck_full_logs(&mut self) {
        let at = self.next_event_at(1);
        let replicas: Vec<_> =
            self.nodes.iter().enumerate().map(|(i, node)| (NodeId(i as u8), node)).collect();
        self.checks.audit(at, &replicas);
    }

    /// Asserts that no violation was reported.
    #[track_caller]
    pub(crate) fn assert_no_violation(&self) {
        assert!(self.checks.findings().is_empty(), "{:#?}", self.checks.findings());
    }

    /// Asserts that `property` is the only violated property, and returns the violation.
    #[track_caller]
    pub(crate) fn assert_only_violation(&self, property: Property) -> &Finding {
        let findings = self.checks.findings();
        let mut violated_properties: Vec<_> =
            findings.invariant_violations().iter().map(|violation| violation.finding.property).collect();
        violated_properties.extend(findings.safety_violation().map(|finding| finding.property));
        assert_eq!(violated_properties, [property], "{findings:#?}");
        findings.violation_of(property).expect("it is among them")
    }

    /// Asserts that `property` is among the violated properties, and returns the violation.
    #[track_caller]
    pub(crate) fn assert_violated(&self, property: Property) -> &Finding {
        let findings = self.checks.findings();
        findings.violation_of(property).unwrap_or_else(|| panic!("{property} is not among {findings:#?}"))
    }
}

/// The lines of text that describe a violation.
pub(crate) fn violation_lines(finding: &Finding) -> Vec<&str> {
    finding.facts.iter().map(|fact| fact.text.as_str()).collect()
}

pub(crate) fn request_vote(term: Term) -> MessageInfo {
    MessageInfo { kind: Kind::RequestVote, term, ..MessageInfo::default() }
}

pub(crate) fn vote_reply(term: Term, granted: bool) -> MessageInfo {
    MessageInfo { kind: Kind::RequestVoteReply, term, granted: Some(granted), ..MessageInfo::default() }
}

pub(crate) fn append_entries(term: Term, prev_log_index: Index, entry_count: u32) -> MessageInfo {
    MessageInfo {
        kind: Kind::AppendEntries,
        term,
        prev_log_index,
        entries: entry_count,
        ..MessageInfo::default()
    }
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

pub(crate) fn named(name: &str, term: u64, granted: Option<bool>) -> MessageInfo {
    MessageInfo {
        kind: Kind::Named(MessageName::new(name).expect("the name is short")),
        term,
        granted,
        ..MessageInfo::default()
    }
}
