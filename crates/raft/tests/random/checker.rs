//! Checks the safety properties of figure 3, and durability, after every step.

use std::collections::BTreeMap;

use whitewater_raft::{Entry, Index, NodeId, NodeSet, Reason, Role, Stored, Term, Timer};

use crate::common::cluster::Cluster;
use crate::common::disk::WriteRecord;
use crate::common::machine::TestStateMachine;
use crate::common::{Command, Effect, Server};

/// Accumulates the history of a run, and records each violation of safety.
#[derive(Default)]
pub(crate) struct SafetyChecker {
    pub(crate) leaders: BTreeMap<Term, NodeId>,
    /// The first entry applied at each index, from index 1, with the resulting state.
    pub(crate) applied: Vec<(Entry<Command>, TestStateMachine)>,
    pub(crate) replies: usize,
    /// The violations found, oldest first.
    pub(crate) violations: Vec<String>,
    /// Every entry seen in any log, by index and term, with the term of the preceding entry.
    entries: BTreeMap<(Index, Term), (Option<Command>, Option<Term>)>,
    /// Each node's last applied index at the end of its previous step.
    last_applied: BTreeMap<NodeId, Index>,
}

/// Whether the node's last step was its start.
pub(crate) fn has_just_started(server: &Server) -> bool {
    server.sink.effects.contains(&Effect::SetTimer(Timer::Election, Reason::Started))
}

/// Whether a disk has the entry at `index`, or a snapshot that covers that index.
fn is_durable(stored: &Stored<Command>, index: Index, entry: &Entry<Command>) -> bool {
    match index.checked_sub(stored.snapshot.last_index + 1) {
        Some(offset) => stored.entries.get(usize::try_from(offset).unwrap()) == Some(entry),
        None => true,
    }
}

impl SafetyChecker {
    /// Checks a node right after its step.
    pub(crate) fn check_step(&mut self, cluster: &Cluster, id: NodeId) {
        let Some(server) = cluster.running(id) else { return };
        self.check_leader(server, id);
        for effect in &server.sink.effects {
            if let Effect::Apply(index, entry) = effect {
                self.check_apply(cluster, id, *index, entry);
            }
            if let Effect::Write(write) = effect {
                self.check_write(server, id, write);
            }
            self.replies += usize::from(matches!(effect, Effect::Reply(..)));
        }
        self.check_state_machine(server, id);
    }

    /// Checks election safety: at most one leader per term.
    fn check_leader(&mut self, server: &Server, id: NodeId) {
        if server.node.role() == Role::Leader {
            let leader = *self.leaders.entry(server.node.current_term()).or_insert(id);
            if leader != id {
                self.violations
                    .push(format!("{leader} and {id} lead in term {}", server.node.current_term()));
            }
        }
    }

    /// Checks state machine safety, and that a newly applied entry is durable on a majority.
    fn check_apply(&mut self, cluster: &Cluster, id: NodeId, index: Index, entry: &Entry<Command>) {
        let first_seen = self.applied.get(usize::try_from(index).unwrap() - 1);
        match first_seen.map(|(first_seen, _)| first_seen) {
            Some(first_seen) if first_seen != entry => {
                self.violations
                    .push(format!("{id} applies {entry:?} at {index}, others applied {first_seen:?}"));
            }
            Some(_) => {}
            None => {
                let replica_count = |voters: &NodeSet| {
                    voters.iter().filter(|id| is_durable(cluster.disk(*id), index, entry)).count()
                };
                let members = cluster.running(id).unwrap().node.state().members;
                let voter_sets =
                    [members.voters, members.outgoing].into_iter().filter(|voters| !voters.is_empty());
                for voters in voter_sets.filter(|voters| 2 * replica_count(voters) <= voters.len()) {
                    self.violations.push(format!(
                        "{id} applies {index}, durable on {} of {voters:?}",
                        replica_count(&voters)
                    ));
                }
                let mut machine = self.applied.last().map(|(_, machine)| *machine).unwrap_or_default();
                machine.apply(index, entry);
                self.applied.push((entry.clone(), machine));
            }
        }
    }

    /// Checks that a written snapshot matches the applied entries, and checks log matching.
    fn check_write(&mut self, server: &Server, id: NodeId, write: &WriteRecord) {
        if let Some(snapshot) = write.snapshot {
            if self.state_at(snapshot.last_index)
                != (snapshot.last_term, TestStateMachine::from_snapshot(&snapshot))
            {
                self.violations
                    .push(format!("{id} writes {snapshot:?}, which does not stand for what was applied"));
            }
            self.check_log_matching(server, id, snapshot.last_index + 1, 1);
        }
        if let Some((from, entries)) = &write.suffix {
            self.check_log_matching(server, id, *from, entries.len());
        }
    }

    /// The term of the entry applied at `index` and the state after it, or defaults if there is none.
    fn state_at(&self, index: Index) -> (Term, TestStateMachine) {
        let offset = usize::try_from(index).unwrap().checked_sub(1);
        let applied = offset.and_then(|offset| self.applied.get(offset));
        applied.map_or_else(Default::default, |(entry, machine)| (entry.term, *machine))
    }

    /// Checks log matching for `count` entries: logs that share an index and term agree up to there.
    fn check_log_matching(&mut self, server: &Server, id: NodeId, from: Index, count: usize) {
        let log = server.node.log();
        for index in (from..).take(count) {
            let Some(entry) = log.get(index) else { continue };
            let actual = (entry.command.clone(), log.term_at(index - 1));
            let first_seen = self.entries.entry((index, entry.term)).or_insert_with(|| actual.clone());
            if *first_seen != actual {
                let position = format!("{index}@{}", entry.term);
                self.violations.push(format!(
                    "{id} holds {actual:?} at {position}, which does not match {first_seen:?}"
                ));
            }
        }
    }

    /// Checks that a node's state machine matches the applied entries, and never moves backwards.
    fn check_state_machine(&mut self, server: &Server, id: NodeId) {
        let machine = server.sink.machine;
        if self.state_at(machine.last_applied).1 != machine {
            self.violations.push(format!("{id} has a {machine:?}, where the entries do not lead"));
        }
        if machine.last_applied != server.node.last_applied() {
            self.violations
                .push(format!("{id} has a {machine:?} and believes {}", server.node.last_applied()));
        }
        let before = self.last_applied.insert(id, machine.last_applied).unwrap_or_default();
        if machine.last_applied < before && !has_just_started(server) {
            self.violations.push(format!("the state machine of {id} goes back from {before}"));
        }
    }
}
