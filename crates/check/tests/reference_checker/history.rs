//! The event history of a model cluster, and functions that replay a history through `Checks`.

use whitewater_check::checks::{self, Checks};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observation, Observe, Progress, Role};
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;
use whitewater_check::types::{At, Command, Entry, Index, NodeId, Term};

/// The observable state of a node after a step.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct NodeState {
    pub(crate) role: Role,
    pub(crate) term: Term,
    pub(crate) commit_index: usize,
    pub(crate) last_applied: usize,
    /// The whole log, including the entries that the snapshot covers.
    pub(crate) log: Vec<Entry>,
    pub(crate) snapshot_index: usize,
    pub(crate) first_changed_index: Option<usize>,
    /// The match index and next index of each peer.
    pub(crate) peer_progress: Vec<(usize, usize)>,
    /// The active configuration, if the cluster has membership changes.
    pub(crate) members: Option<Membership>,
}

/// One event of a history. Nodes are identified by their zero-based index.
#[derive(Clone, Debug)]
pub(crate) enum Event {
    Start(usize, NodeState),
    Step(usize, NodeState),
    Crash(usize),
    Sent {
        from: usize,
        to: usize,
        message: MessageInfo,
    },
    Received {
        node: usize,
        from: usize,
        message: MessageInfo,
    },
    HardStatePersisted {
        node: usize,
        term: Term,
        voted_for: Option<usize>,
    },
    LogPersisted {
        node: usize,
        first_index: usize,
        entries: Vec<Entry>,
    },
    /// A node persists a snapshot that covers `log`, after which its disk holds the entries in
    /// `log_suffix`. If `rewrite_from` is set, the same write also rewrites the entries from that index
    /// onwards.
    SnapshotPersisted {
        node: usize,
        log: Vec<Entry>,
        log_suffix: Vec<Entry>,
        rewrite_from: Option<usize>,
    },
    EntryApplied {
        node: usize,
        index: usize,
        command: Option<Command>,
        state_hash: u64,
    },
    /// A node restores a snapshot that covers the log up to `index`. The restored state machine has the
    /// given applied index and state hash.
    SnapshotRestored {
        node: usize,
        index: usize,
        applied_index: usize,
        state_hash: u64,
    },
}

/// The last index and term of a log.
pub(crate) fn last_index_and_term(log: &[Entry]) -> (Index, Term) {
    (log.len() as Index, log.last().map_or(0, |last_entry| last_entry.term))
}

/// The first safety violation in a history, and the first violation of each protocol invariant.
/// Each is paired with the 1-based number of the event that caused it.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct FirstViolations {
    pub(crate) safety_violation: Option<(Property, usize)>,
    /// The first violation of each protocol invariant, sorted by property.
    pub(crate) invariant_violations: Vec<(Property, usize)>,
}

impl Observe for NodeState {
    fn look(&self) -> Observation {
        Observation {
            role: self.role,
            term: self.term,
            commit_index: self.commit_index as Index,
            last_applied: self.last_applied as Index,
            last_index: self.log.len() as Index,
            changed_from: self.first_changed_index.map(|from| from as Index),
        }
    }

    fn entry(&self, index: Index) -> Entry {
        assert!(index as usize > self.snapshot_index, "entry {index} was compacted");
        self.log[index as usize - 1]
    }

    fn snapshot(&self) -> (Index, Term) {
        last_index_and_term(&self.log[..self.snapshot_index])
    }

    fn seen(&mut self) {}

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let (match_index, next_index) = self.peer_progress[peer.slot()];
        Some(Progress { match_index: match_index as Index, next_index: next_index as Index })
    }

    fn membership(&self) -> Option<Membership> {
        self.members
    }
}

/// Feeds a history to the production checker, and returns the first violations that it reports.
pub(crate) fn replay_history(node_count: usize, history: &[Event]) -> FirstViolations {
    replay_with_config(None, node_count, history)
}

/// Like `replay_history`, but enables membership changes if an initial configuration is given.
pub(crate) fn replay_with_config(
    initial_config: Option<Membership>,
    node_count: usize,
    history: &[Event],
) -> FirstViolations {
    let mut checks = Checks::new();
    checks.reset(node_count as u32);
    initial_config.into_iter().for_each(|initial_config| checks.set_initial_members(initial_config));
    invoke_all_commands(&mut checks, history);
    for (i, event) in history.iter().enumerate() {
        feed_to_checker(&mut checks, i + 1, event);
    }
    let findings = checks.findings();
    let mut invariant_violations: Vec<_> = findings
        .invariant_violations()
        .iter()
        .map(|violation| (violation.finding.property, violation.finding.at.step as usize))
        .collect();
    invariant_violations.sort_unstable();
    FirstViolations {
        safety_violation: findings
            .safety_violation()
            .map(|finding| (finding.property, finding.at.step as usize)),
        invariant_violations,
    }
}

/// Reports a client invocation for every command that the history applies, so that no applied
/// command looks unrequested. Client replies are tested in other files.
fn invoke_all_commands(checks: &mut Checks, history: &[Event]) {
    let applied_command = |event: &Event| match event {
        Event::EntryApplied { command, .. } => *command,
        Event::Start(..)
        | Event::Step(..)
        | Event::Crash(..)
        | Event::Sent { .. }
        | Event::Received { .. }
        | Event::HardStatePersisted { .. }
        | Event::LogPersisted { .. }
        | Event::SnapshotPersisted { .. }
        | Event::SnapshotRestored { .. } => None,
    };
    let last_serial = history.iter().filter_map(applied_command).map(Command::serial).max().unwrap_or(0);
    for serial in 1..=last_serial {
        let command = Command::new(0, serial);
        checks.on_invoke(At::default(), command, Operation::Put { key: 0, value: command.word() });
    }
}

fn feed_to_checker(checks: &mut Checks, step: usize, event: &Event) {
    let to_node_id = |node: usize| NodeId(node as u8);
    let event_at = |n: usize| At { time: step as u64 * 1000, step: step as u32, node: to_node_id(n) };
    match event {
        Event::Start(n, state) => checks.on_start(event_at(*n), state),
        Event::Step(n, state) => checks.on_step(event_at(*n), state),
        Event::Crash(n) => checks.on_crash(event_at(*n)),
        Event::Sent { from, to, message } => checks.on_send(event_at(*from), to_node_id(*to), message),
        Event::Received { node: n, from, message } => {
            checks.on_receive(event_at(*n), to_node_id(*from), message)
        }
        Event::HardStatePersisted { node: n, term, voted_for: vote } => {
            checks.on_durable(event_at(*n), Some((*term, vote.map(to_node_id))), None);
        }
        Event::LogPersisted { node: n, first_index: from, entries } => {
            checks.on_durable(event_at(*n), None, Some((*from as Index, entries)));
        }
        Event::SnapshotPersisted { node: n, log, log_suffix, rewrite_from: from } => {
            let suffix = from.map(|from| (from as Index, &log_suffix[from - log.len() - 1..]));
            checks.on_durable_snapshot(event_at(*n), last_index_and_term(log), suffix, log_suffix);
        }
        Event::SnapshotRestored { node: n, index, applied_index: applied, state_hash: hash } => {
            let state = checks::StateMachineState { applied: *applied as Index, hash: *hash };
            checks.on_snapshot_restore(event_at(*n), *index as Index, state);
        }
        Event::EntryApplied { node: n, index, command, state_hash: hash } => {
            checks.on_apply(event_at(*n), *index as Index, *command, 0, *hash);
        }
    }
}
