//! Checks the Raft paper's safety properties (figure 3) and the durability of applied entries,
//! after every event that a node handles.

use std::collections::BTreeMap;

use whitewater_raft::{Entry, Index, NodeId, NodeSet, Reason, Role, Stored, Term, Timer};

use crate::common::cluster::TestCluster;
use crate::common::disk::WriteRecord;
use crate::common::machine::TestStateMachine;
use crate::common::{Command, Effect, TestServer};

/// Remembers the leaders, log entries and applied entries of a run so far, and records each safety
/// violation that it finds in them.
#[derive(Default)]
pub(crate) struct SafetyChecker {
    pub(crate) leader_by_term: BTreeMap<Term, NodeId>,
    /// The entry that was first applied at each log index, starting at index 1, paired with the state
    /// machine after that entry.
    pub(crate) applied_entries: Vec<(Entry<Command>, TestStateMachine)>,
    pub(crate) client_reply_count: usize,
    /// The violations found, oldest first.
    pub(crate) violations: Vec<String>,
    /// Maps the (index, term) of every entry seen in any log to that entry's command and the term of
    /// the preceding entry.
    seen_entries: BTreeMap<(Index, Term), (Option<Command>, Option<Term>)>,
    /// Each node's last applied index at the previous check.
    last_applied_by_node: BTreeMap<NodeId, Index>,
}

/// Whether the last event that the node handled was its own startup.
pub(crate) fn has_just_started(server: &TestServer) -> bool {
    server.sink.effects.contains(&Effect::SetTimer(Timer::Election, Reason::Started))
}

/// Whether a disk has the entry at `index`, or a snapshot that covers that index.
fn is_entry_durable(stored_state: &Stored<Command>, index: Index, entry: &Entry<Command>) -> bool {
    match index.checked_sub(stored_state.snapshot.last_index + 1) {
        Some(offset) => stored_state.entries.get(usize::try_from(offset).unwrap()) == Some(entry),
        None => true,
    }
}

impl SafetyChecker {
    /// Runs all safety checks on node `id`, right after it has handled an event.
    pub(crate) fn check_step(&mut self, cluster: &TestCluster, id: NodeId) {
        let Some(server) = cluster.running_server(id) else { return };
        self.check_election_safety(server, id);
        for effect in &server.sink.effects {
            if let Effect::Apply(index, entry) = effect {
                self.check_apply(cluster, id, *index, entry);
            }
            if let Effect::Write(write_record) = effect {
                self.check_write(server, id, write_record);
            }
            self.client_reply_count += usize::from(matches!(effect, Effect::Reply(..)));
        }
        self.check_state_machine(server, id);
    }

    /// Checks election safety: at most one leader per term.
    fn check_election_safety(&mut self, server: &TestServer, id: NodeId) {
        if server.node.role() == Role::Leader {
            let leader = *self.leader_by_term.entry(server.node.current_term()).or_insert(id);
            if leader != id {
                self.violations
                    .push(format!("{leader} and {id} lead in term {}", server.node.current_term()));
            }
        }
    }

    /// Checks state machine safety, and that a newly applied entry is durable on a majority.
    fn check_apply(&mut self, cluster: &TestCluster, id: NodeId, index: Index, entry: &Entry<Command>) {
        let first_applied_entry = self.applied_entries.get(usize::try_from(index).unwrap() - 1);
        match first_applied_entry.map(|(first_applied_entry, _)| first_applied_entry) {
            Some(first_applied_entry) if first_applied_entry != entry => {
                self.violations.push(format!(
                    "{id} applies {entry:?} at {index}, others applied {first_applied_entry:?}"
                ));
            }
            Some(_) => {}
            None => {
                let replica_count = |voters: &NodeSet| {
                    voters
                        .iter()
                        .filter(|id| is_entry_durable(cluster.durable_state(*id), index, entry))
                        .count()
                };
                let members = cluster.running_server(id).unwrap().node.state().members;
                let voter_sets =
                    [members.voters, members.outgoing].into_iter().filter(|voters| !voters.is_empty());
                for voters in voter_sets.filter(|voters| 2 * replica_count(voters) <= voters.len()) {
                    self.violations.push(format!(
                        "{id} applies {index}, durable on {} of {voters:?}",
                        replica_count(&voters)
                    ));
                }
                let mut state_machine =
                    self.applied_entries.last().map(|(_, state_machine)| *state_machine).unwrap_or_default();
                state_machine.apply(index, entry);
                self.applied_entries.push((entry.clone(), state_machine));
            }
        }
    }

    /// Checks that a written snapshot matches the applied entries, and checks log matching.
    fn check_write(&mut self, server: &TestServer, id: NodeId, write_record: &WriteRecord) {
        if let Some(snapshot) = write_record.snapshot {
            if self.applied_term_and_state(snapshot.last_index)
                != (snapshot.last_term, TestStateMachine::from_snapshot(&snapshot))
            {
                self.violations
                    .push(format!("{id} writes {snapshot:?}, which does not stand for what was applied"));
            }
            self.check_log_matching(server, id, snapshot.last_index + 1, 1);
        }
        if let Some((first_index, entries)) = &write_record.log_suffix {
            self.check_log_matching(server, id, *first_index, entries.len());
        }
    }

    /// The term of the entry applied at `index`, and the state machine after that entry. Returns
    /// default values if no entry has been applied at `index`.
    fn applied_term_and_state(&self, index: Index) -> (Term, TestStateMachine) {
        let offset = usize::try_from(index).unwrap().checked_sub(1);
        let entry_and_state = offset.and_then(|offset| self.applied_entries.get(offset));
        entry_and_state.map_or_else(Default::default, |(entry, state_machine)| (entry.term, *state_machine))
    }

    /// Checks the Log Matching property for `entry_count` entries starting at index `first_index`: two entries with
    /// the same index and term must have the same command and the same preceding term.
    fn check_log_matching(
        &mut self,
        server: &TestServer,
        id: NodeId,
        first_index: Index,
        entry_count: usize,
    ) {
        let log = server.node.log();
        for index in (first_index..).take(entry_count) {
            let Some(entry) = log.get(index) else { continue };
            let command_and_prev_term = (entry.command.clone(), log.term_at(index - 1));
            let first_seen_entry =
                self.seen_entries.entry((index, entry.term)).or_insert_with(|| command_and_prev_term.clone());
            if *first_seen_entry != command_and_prev_term {
                let index_and_term = format!("{index}@{}", entry.term);
                self.violations.push(format!(
                    "{id} holds {command_and_prev_term:?} at {index_and_term}, which does not match {first_seen_entry:?}"
                ));
            }
        }
    }

    /// Checks that a node's state machine matches the applied entries, and never moves backwards.
    fn check_state_machine(&mut self, server: &TestServer, id: NodeId) {
        let state_machine = server.sink.state_machine;
        if self.applied_term_and_state(state_machine.last_applied).1 != state_machine {
            self.violations.push(format!("{id} has a {state_machine:?}, where the entries do not lead"));
        }
        if state_machine.last_applied != server.node.last_applied() {
            self.violations
                .push(format!("{id} has a {state_machine:?} and believes {}", server.node.last_applied()));
        }
        let previous_last_applied =
            self.last_applied_by_node.insert(id, state_machine.last_applied).unwrap_or_default();
        if state_machine.last_applied < previous_last_applied && !has_just_started(server) {
            self.violations.push(format!("the state machine of {id} goes back from {previous_last_applied}"));
        }
    }
}
