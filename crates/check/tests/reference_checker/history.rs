//! A complete history of events, and its replay through the checks.

use whitewater_check::checks::{self, Checks};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observation, Observe, Progress, Role};
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;
use whitewater_check::types::{At, Command, Entry, Index, NodeId, Term};

/// The observable state of a node after a step.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct State {
    pub(crate) role: Role,
    pub(crate) term: Term,
    pub(crate) commit: usize,
    pub(crate) applied: usize,
    /// The whole log, and the number of its entries that the snapshot covers.
    pub(crate) log: Vec<Entry>,
    pub(crate) snapshot_index: usize,
    pub(crate) changed_from: Option<usize>,
    /// The match index and next index of each peer.
    pub(crate) progress: Vec<(usize, usize)>,
    /// The active configuration, if the cluster has membership changes.
    pub(crate) members: Option<Membership>,
}

/// One event of a history. Nodes are identified by their zero-based index.
#[derive(Clone, Debug)]
pub(crate) enum Event {
    Start(usize, State),
    Step(usize, State),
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
    HardState {
        node: usize,
        term: Term,
        vote: Option<usize>,
    },
    Disk {
        node: usize,
        from: usize,
        entries: Vec<Entry>,
    },
    /// A snapshot covering `log` becomes durable, followed by `tail`. The entries from index `from` on
    /// are written with it.
    DiskSnapshot {
        node: usize,
        log: Vec<Entry>,
        tail: Vec<Entry>,
        from: Option<usize>,
    },
    Applied {
        node: usize,
        index: usize,
        command: Option<Command>,
        hash: u64,
    },
    /// A node restores a snapshot up to `index`, whose state has the given applied index and hash.
    Restored {
        node: usize,
        index: usize,
        applied: usize,
        hash: u64,
    },
}

/// The last index and term of a log.
pub(crate) fn last_index_and_term(log: &[Entry]) -> (Index, Term) {
    (log.len() as Index, log.last().map_or(0, |last| last.term))
}

/// The first violations, each with the number of its event (counted from 1).
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Verdict {
    pub(crate) safety_violation: Option<(Property, usize)>,
    /// Sorted by property.
    pub(crate) invariant_violations: Vec<(Property, usize)>,
}

impl Observe for State {
    fn look(&self) -> Observation {
        Observation {
            role: self.role,
            term: self.term,
            commit_index: self.commit as Index,
            last_applied: self.applied as Index,
            last_index: self.log.len() as Index,
            changed_from: self.changed_from.map(|from| from as Index),
        }
    }

    fn entry(&self, index: Index) -> Entry {
        assert!(index as usize > self.snapshot_index, "nobody has [{index}] any more");
        self.log[index as usize - 1]
    }

    fn snapshot(&self) -> (Index, Term) {
        last_index_and_term(&self.log[..self.snapshot_index])
    }

    fn seen(&mut self) {}

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let (matched, next) = self.progress[peer.slot()];
        Some(Progress { match_index: matched as Index, next_index: next as Index })
    }

    fn membership(&self) -> Option<Membership> {
        self.members
    }
}

/// The checks' verdict on a history.
pub(crate) fn replay(nodes: usize, history: &[Event]) -> Verdict {
    replay_with(None, nodes, history)
}

/// Like `replay`, but enables membership changes if an initial configuration is given.
pub(crate) fn replay_with(initial_config: Option<Membership>, nodes: usize, history: &[Event]) -> Verdict {
    let mut checks = Checks::new();
    checks.reset(nodes as u32);
    initial_config.into_iter().for_each(|initial_config| checks.set_initial_members(initial_config));
    invoke_all_commands(&mut checks, history);
    for (i, event) in history.iter().enumerate() {
        report_event(&mut checks, i + 1, event);
    }
    let findings = checks.findings();
    let mut invariant_violations: Vec<_> = findings
        .early()
        .iter()
        .map(|invariant| (invariant.finding.property, invariant.finding.at.step as usize))
        .collect();
    invariant_violations.sort_unstable();
    Verdict {
        safety_violation: findings.outcome().map(|finding| (finding.property, finding.at.step as usize)),
        invariant_violations,
    }
}

/// Invokes every command before the history begins. Client replies are tested elsewhere.
fn invoke_all_commands(checks: &mut Checks, history: &[Event]) {
    let command = |event: &Event| match event {
        Event::Applied { command, .. } => *command,
        Event::Start(..)
        | Event::Step(..)
        | Event::Crash(..)
        | Event::Sent { .. }
        | Event::Received { .. }
        | Event::HardState { .. }
        | Event::Disk { .. }
        | Event::DiskSnapshot { .. }
        | Event::Restored { .. } => None,
    };
    let last_serial = history.iter().filter_map(command).map(Command::serial).max().unwrap_or(0);
    for serial in 1..=last_serial {
        let command = Command::new(0, serial);
        checks.invoked(At::default(), command, Operation::Put { key: 0, value: command.word() });
    }
}

fn report_event(checks: &mut Checks, step: usize, event: &Event) {
    let node = |node: usize| NodeId(node as u8);
    let at = |n: usize| At { time: step as u64 * 1000, step: step as u32, node: node(n) };
    match event {
        Event::Start(n, state) => checks.started(at(*n), state),
        Event::Step(n, state) => checks.stepped(at(*n), state),
        Event::Crash(n) => checks.crashed(at(*n)),
        Event::Sent { from, to, message } => checks.sent(at(*from), node(*to), message),
        Event::Received { node: n, from, message } => checks.received(at(*n), node(*from), message),
        Event::HardState { node: n, term, vote } => {
            checks.durable(at(*n), Some((*term, vote.map(node))), None);
        }
        Event::Disk { node: n, from, entries } => {
            checks.durable(at(*n), None, Some((*from as Index, entries)));
        }
        Event::DiskSnapshot { node: n, log, tail, from } => {
            let suffix = from.map(|from| (from as Index, &tail[from - log.len() - 1..]));
            checks.durable_snapshot(at(*n), last_index_and_term(log), suffix, tail);
        }
        Event::Restored { node: n, index, applied, hash } => {
            let state = checks::State { applied: *applied as Index, hash: *hash };
            checks.restored(at(*n), *index as Index, state);
        }
        Event::Applied { node: n, index, command, hash } => {
            checks.applied(at(*n), *index as Index, *command, 0, *hash);
        }
    }
}
