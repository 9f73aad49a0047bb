//! A slow reference checker, which re-examines the whole history after every event.
//!
//! It shares only the property names with the real checks. It compares log prefixes entry by entry,
//! never by id.

#![expect(clippy::wildcard_enum_match_arm, reason = "each question is about a few kinds of event only")]

use crate::history::{Event, State, Verdict};
use std::collections::BTreeSet;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Term};

/// Returns the first violations in the history.
pub(crate) fn reference_verdict(nodes: usize, events: &[Event]) -> Verdict {
    let mut verdict = Verdict::default();
    for event_count in 1..=events.len() {
        let prefix = HistoryPrefix { nodes, events: &events[..event_count] };
        for (property, is_violated) in SAFETY_CHECKS {
            if verdict.safety_violation.is_none() && is_violated(&prefix) {
                verdict.safety_violation = Some((property, event_count));
            }
        }
        for (property, is_violated) in INVARIANT_CHECKS {
            if verdict.invariant_violations.iter().all(|&(reported, _)| reported != property)
                && is_violated(&prefix)
            {
                verdict.invariant_violations.push((property, event_count));
            }
        }
    }
    verdict.invariant_violations.sort_unstable();
    verdict
}

/// The prefix of the history in which a snapshot's last index and term identify one log: up to the
/// first log mismatch or forged snapshot. A history without snapshots is returned whole.
pub(crate) fn unambiguous_prefix(nodes: usize, events: &[Event]) -> &[Event] {
    let involves_snapshot =
        |event: &Event| matches!(event, Event::DiskSnapshot { .. }) || has_snapshot(event);
    if !events.iter().any(involves_snapshot) {
        return events;
    }
    let is_ambiguous = |event_count: &usize| {
        let prefix = HistoryPrefix { nodes, events: &events[..*event_count] };
        violates_log_matching(&prefix) || has_forged_snapshot(&prefix)
    };
    &events[..(1..=events.len()).find(is_ambiguous).unwrap_or(events.len())]
}

type ViolationCheck = fn(&HistoryPrefix<'_>) -> bool;

/// The safety properties, in the order in which the checks report them if one event breaks several.
const SAFETY_CHECKS: [(Property, ViolationCheck); 5] = [
    (Property::ElectionSafety, violates_election_safety),
    (Property::LeaderAppendOnly, violates_leader_append_only),
    (Property::LogMatching, violates_log_matching),
    (Property::LeaderCompleteness, violates_leader_completeness),
    (Property::StateMachineSafety, violates_state_machine_safety),
];

const INVARIANT_CHECKS: [(Property, ViolationCheck); 8] = [
    (Property::ElectedByAQuorum, violates_election_quorum),
    (Property::CommitDurability, violates_commit_durability),
    (Property::CommittedByTheRule, violates_commit_rule),
    (Property::OneVoteATerm, violates_one_vote_per_term),
    (Property::TermsGoUp, violates_term_monotonicity),
    (Property::PersistBeforeSend, violates_persist_before_send),
    (Property::Monotonicity, violates_monotonicity),
    (Property::Audit, violates_audit),
];

/// A history up to and including the event being checked.
struct HistoryPrefix<'a> {
    nodes: usize,
    events: &'a [Event],
}

/// A commit: the committed prefix, and the term of the node that first reported it.
struct Commit<'a> {
    term: Term,
    prefix: &'a [Entry],
    /// Whether it contradicts the longest committed log before it.
    is_conflicting: bool,
}

impl<'a> HistoryPrefix<'a> {
    /// The history up to and including the event at a position.
    fn until(&self, position: usize) -> HistoryPrefix<'a> {
        HistoryPrefix { nodes: self.nodes, events: &self.events[..=position] }
    }

    /// The node and state of the last event, if that event is a start or a step.
    fn last_observation(&self) -> Option<(usize, &'a State)> {
        observation(self.events.last()?)
    }

    /// All observed states so far, each with its event's position and its node.
    fn observations(&self) -> impl DoubleEndedIterator<Item = (usize, usize, &'a State)> + Clone {
        self.events
            .iter()
            .enumerate()
            .filter_map(|(i, event)| observation(event).map(|(n, state)| (i, n, state)))
    }

    /// A node's last observed state before the last event, unless it has restarted since.
    fn previous_state(&self, node: usize) -> Option<&'a State> {
        let (last, earlier) = self.events.split_last()?;
        if matches!(last, Event::Start(..)) {
            return None;
        }
        HistoryPrefix { nodes: self.nodes, events: earlier }.last_state(node)
    }

    /// A node's last observed state, unless it has crashed since.
    fn last_state(&self, node: usize) -> Option<&'a State> {
        for event in self.events.iter().rev() {
            match event {
                Event::Crash(n) if *n == node => return None,
                Event::Start(n, state) | Event::Step(n, state) if *n == node => return Some(state),
                _ => {}
            }
        }
        None
    }

    /// Term, vote and log on a node's disk.
    fn disk(&self, node: usize) -> (Term, Option<usize>, Vec<Entry>) {
        let (mut hard_state, mut log) = ((0, None), vec![]);
        for event in self.events {
            match event {
                Event::HardState { node: n, term, vote } if *n == node => hard_state = (*term, *vote),
                Event::Disk { node: n, from, entries } if *n == node => {
                    log.truncate(from - 1);
                    log.extend_from_slice(entries);
                }
                Event::DiskSnapshot { node: n, log: snapshot_log, tail, .. } if *n == node => {
                    log.clone_from(snapshot_log);
                    log.extend_from_slice(tail);
                }
                _ => {}
            }
        }
        (hard_state.0, hard_state.1, log)
    }

    fn durable_on_quorum(&self, prefix: &[Entry]) -> bool {
        let replica_count = (0..self.nodes).filter(|&n| self.disk(n).2.starts_with(prefix)).count();
        2 * replica_count > self.nodes
    }

    /// The term and prefix that the last event commits, if it raises the node's commit index above any
    /// value since the node's last start.
    fn committed(&self) -> Option<(Term, &'a [Entry])> {
        let (node, state) = self.last_observation()?;
        let prefix = state.log.get(..state.commit)?;
        let last_start =
            self.events.iter().rposition(|event| matches!(event, Event::Start(n, _) if *n == node))?;
        let is_valid_earlier = |position: usize, n: usize, observed: &State| {
            position + 1 < self.events.len()
                && position >= last_start
                && n == node
                && observed.commit <= observed.log.len()
        };
        let highest = self
            .observations()
            .filter(|&(position, n, observed)| is_valid_earlier(position, n, observed))
            .map(|(_, _, observed)| observed.commit)
            .max();
        (state.commit > highest.unwrap_or(0)).then_some((state.term, prefix))
    }

    /// All commits so far, each listed once, at the event that first reported it.
    fn commits(&self) -> Vec<(usize, Commit<'a>)> {
        let mut commits: Vec<(usize, Commit<'a>)> = vec![];
        let mut longest: &[Entry] = &[];
        for (position, _, _) in self.observations() {
            let Some((term, prefix)) = self.until(position).committed() else { continue };
            let is_conflicting = !prefix.starts_with(longest) && !longest.starts_with(prefix);
            if is_conflicting {
                if commits.iter().any(|(_, commit)| commit.is_conflicting && commit.prefix == prefix) {
                    continue;
                }
            } else if longest.starts_with(prefix) {
                continue;
            } else {
                longest = prefix;
            }
            commits.push((position, Commit { term, prefix, is_conflicting }));
        }
        commits
    }

    /// The node and state of the last event, if it shows a leader that did not lead this term before.
    fn elected(&self) -> Option<(usize, &'a State)> {
        let (node, state) = self.last_observation().filter(|(_, state)| state.role == Role::Leader)?;
        let was_leader = self
            .previous_state(node)
            .is_some_and(|previous| previous.role == Role::Leader && previous.term == state.term);
        (!was_leader).then_some((node, state))
    }
}

fn observation(event: &Event) -> Option<(usize, &State)> {
    match event {
        Event::Start(node, state) | Event::Step(node, state) => Some((*node, state)),
        _ => None,
    }
}

/// Whether the event observes a log that has a snapshot.
fn has_snapshot(event: &Event) -> bool {
    observation(event).is_some_and(|(_, state)| state.snapshot_index > 0)
}

/// Whether the last event has a snapshot whose last entry was never observed in any log.
fn has_forged_snapshot(history: &HistoryPrefix<'_>) -> bool {
    let log = match history.events.last() {
        Some(Event::DiskSnapshot { log, .. }) => log,
        Some(Event::Start(_, state) | Event::Step(_, state)) => &state.log[..state.snapshot_index],
        _ => return false,
    };
    let Some(last) = log.last() else { return false };
    let previous =
        HistoryPrefix { nodes: history.nodes, events: &history.events[..history.events.len() - 1] };
    !previous
        .observations()
        .any(|(_, _, state)| state.log.get(log.len() - 1).is_some_and(|entry| entry.term == last.term))
}

/// The voter, the candidate and the term of a vote that an event shows.
fn vote(event: &Event) -> Option<(usize, usize, Term)> {
    let Event::Sent { from, to, message } = event else { return None };
    let candidate = match message.kind {
        Kind::RequestVote => *from,
        Kind::RequestVoteReply if message.granted == Some(true) => *to,
        _ => return None,
    };
    Some((*from, candidate, message.term))
}

fn violates_election_safety(history: &HistoryPrefix<'_>) -> bool {
    let is_leader_of = |state: &State, term| state.role == Role::Leader && state.term == term;
    history.last_observation().is_some_and(|(node, state)| {
        is_leader_of(state, state.term)
            && history.observations().any(|(_, n, observed)| n != node && is_leader_of(observed, state.term))
    })
}

fn violates_leader_append_only(history: &HistoryPrefix<'_>) -> bool {
    let Some((node, state)) = history.last_observation() else { return false };
    let Some(previous) = history.previous_state(node) else { return false };
    let is_same_leader =
        state.role == Role::Leader && previous.role == Role::Leader && state.term == previous.term;
    is_same_leader && !state.log.starts_with(&previous.log)
}

fn violates_log_matching(history: &HistoryPrefix<'_>) -> bool {
    let Some((_, state)) = history.last_observation() else { return false };
    let conflicts_with = |other: &State| {
        let shared_len = state.log.len().min(other.log.len());
        (0..shared_len).any(|i| state.log[i].term == other.log[i].term && state.log[..=i] != other.log[..=i])
    };
    history.observations().any(|(_, _, other)| conflicts_with(other))
}

fn violates_leader_completeness(history: &HistoryPrefix<'_>) -> bool {
    let Some((node, state)) = history.last_observation() else { return false };
    let commits = history.commits();
    let lacks_commit = |state: &State, commit: &Commit<'_>| {
        state.role == Role::Leader && commit.term < state.term && !state.log.starts_with(commit.prefix)
    };
    let new_leader_lacks =
        history.elected().is_some() && commits.iter().any(|(_, commit)| lacks_commit(state, commit));
    let new_commits = commits.iter().filter(|(position, _)| position + 1 == history.events.len());
    let mut others = (0..history.nodes).filter(|&n| n != node).filter_map(|n| history.last_state(n));
    new_leader_lacks
        || new_commits.into_iter().any(|(_, commit)| others.any(|leader| lacks_commit(leader, commit)))
}

fn violates_state_machine_safety(history: &HistoryPrefix<'_>) -> bool {
    let Some((last, earlier)) = history.events.split_last() else { return false };
    if let Event::Restored { index, applied, hash, .. } = last {
        let differs = |event: &Event| matches!(event, Event::Applied { index: i, hash: other_hash, .. } if i == applied && other_hash != hash);
        return index != applied || earlier.iter().any(differs);
    }
    let Event::Applied { node, index, command, hash } = last else { return false };
    let mut last_applied = 0;
    for event in earlier {
        match event {
            Event::Crash(n) if n == node => last_applied = 0,
            Event::Applied { node: n, index, .. } if n == node => last_applied = *index,
            Event::Restored { node: n, applied, .. } if n == node => last_applied = *applied,
            _ => {}
        }
    }
    let differs = |event: &Event| {
        let Event::Applied { index: i, command: other_command, hash: other_hash, .. } = event else {
            return false;
        };
        i == index && (other_command != command || other_hash != hash)
    };
    *index != last_applied + 1 || earlier.iter().any(differs)
}

fn violates_election_quorum(history: &HistoryPrefix<'_>) -> bool {
    let Some((node, state)) = history.elected() else { return false };
    let is_vote_reply = |event: &Event| matches!(event, Event::Sent { message, .. } if message.kind == Kind::RequestVoteReply && message.granted.is_some());
    let votes = history.events.iter().filter_map(vote);
    let mut voters: BTreeSet<_> = votes
        .filter(|&(_, candidate, term)| (candidate, term) == (node, state.term))
        .map(|(voter, _, _)| voter)
        .collect();
    voters.insert(node);
    2 * voters.len() <= history.nodes && (history.nodes == 1 || history.events.iter().any(is_vote_reply))
}

fn violates_commit_durability(history: &HistoryPrefix<'_>) -> bool {
    if let Some((_, prefix)) = history.committed() {
        let earlier_commits =
            HistoryPrefix { nodes: history.nodes, events: &history.events[..history.events.len() - 1] }
                .commits();
        let is_known = earlier_commits
            .iter()
            .any(|(_, commit)| !commit.is_conflicting && commit.prefix.starts_with(prefix));
        return !is_known && !history.durable_on_quorum(prefix);
    }
    // The longest prefix that was durable on a quorum when it was committed must still be.
    let replaced = matches!(history.events.last(), Some(Event::Disk { .. } | Event::DiskSnapshot { .. }));
    if !replaced || has_forged_snapshot(history) {
        return false;
    }
    let commits = history.commits();
    let durable = commits.iter().rfind(|(position, commit)| {
        !commit.is_conflicting && history.until(*position).durable_on_quorum(commit.prefix)
    });
    durable.is_some_and(|(_, commit)| !history.durable_on_quorum(commit.prefix))
}

fn violates_commit_rule(history: &HistoryPrefix<'_>) -> bool {
    let Some((node, state)) = history.last_observation().filter(|(_, state)| state.role == Role::Leader)
    else {
        return false;
    };
    let Some((term, prefix)) = history.committed() else { return false };
    let is_known = |(position, commit): &(usize, Commit<'_>)| {
        position + 1 < history.events.len() && !commit.is_conflicting && commit.prefix.starts_with(prefix)
    };
    let stores = |n: usize| {
        history.disk(n).2.starts_with(prefix) && (n == node || state.progress[n].0 >= prefix.len())
    };
    prefix.last().is_some_and(|last| last.term != term)
        && !history.commits().iter().any(is_known)
        && !(0..history.nodes).all(stores)
}

/// For a RequestVote at position `position`: the later events until the candidate's own vote became durable.
fn until_own_vote_is_durable<'a>(history: &HistoryPrefix<'a>, position: usize) -> &'a [Event] {
    let Some((node, _, term)) =
        vote(&history.events[position]).filter(|(voter, candidate, _)| voter == candidate)
    else {
        return &[];
    };
    let is_durable = |end: &usize| {
        let (stored_term, voted_for, _) = history.until(*end).disk(node);
        stored_term > term || (stored_term, voted_for) == (term, Some(node))
    };
    &history.events
        [position..(position..history.events.len()).find(is_durable).unwrap_or(history.events.len())]
}

fn has_crash(events: &[Event], node: usize) -> bool {
    events.iter().any(|event| matches!(event, Event::Crash(n) if *n == node))
}

/// Whether the last event is a message whose term and vote must be durable.
fn requires_durability(history: &HistoryPrefix<'_>) -> bool {
    let Some(Event::Sent { from, message, .. }) = history.events.last() else { return false };
    if message.kind != Kind::RequestVote {
        return message.granted != Some(false);
    }
    let (term, _, disk) = history.disk(*from);
    term < message.term && history.last_state(*from).is_some_and(|state| !disk.starts_with(&state.log))
}

/// Whether the last event shows a new leader that needed its own vote, which is not durable.
fn counts_unsynced_vote(history: &HistoryPrefix<'_>) -> bool {
    let Some((node, state)) = history.elected() else { return false };
    let vote_position =
        |voter| history.events.iter().rposition(|event| vote(event) == Some((voter, node, state.term)));
    let Some(position) = vote_position(node) else { return false };
    let unsynced = until_own_vote_is_durable(history, position);
    let others = (0..history.nodes).filter(|&n| n != node).filter_map(vote_position).count();
    position + unsynced.len() == history.events.len()
        && !has_crash(unsynced, node)
        && 2 * others <= history.nodes
}

/// Whether the last event erases a node's first vote of a term from its disk, while that vote can count.
fn erases_vote(history: &HistoryPrefix<'_>) -> bool {
    let [earlier @ .., Event::HardState { node, term, vote: None }] = history.events else { return false };
    let (stored_term, Some(candidate), _) = HistoryPrefix { events: earlier, ..*history }.disk(*node) else {
        return false;
    };
    let first_vote =
        earlier.iter().filter_map(vote).find(|(voter, _, vote_term)| (voter, vote_term) == (node, term));
    let leader =
        history.observations().find(|(_, _, state)| state.role == Role::Leader && state.term == *term);
    first_vote == Some((*node, candidate, stored_term))
        && leader.map_or(candidate != *node, |(_, leader, _)| leader == candidate)
        && history
            .last_state(*node)
            .is_some_and(|state| state.log.last().is_none_or(|last| last.term < *term))
}

fn violates_one_vote_per_term(history: &HistoryPrefix<'_>) -> bool {
    let Some((voter, candidate, term)) = history.events.last().and_then(vote) else {
        return erases_vote(history);
    };
    let mut observations = history.observations();
    let leader = observations.find(|(_, _, state)| state.role == Role::Leader && state.term == term);
    if leader.is_some_and(|(_, node, _)| node == candidate) {
        return false;
    }
    history.events.iter().enumerate().any(|(position, event)| {
        vote(event).is_some_and(|(other_voter, other, other_term)| {
            (other_voter, other_term) == (voter, term) && other != candidate
        }) && !has_crash(until_own_vote_is_durable(history, position), voter)
    })
}

fn violates_term_monotonicity(history: &HistoryPrefix<'_>) -> bool {
    let Some((node, state)) = history.last_observation() else { return false };
    let min_term = |position: usize| match &history.events[position] {
        Event::Sent { from, message, .. }
            if *from == node
                && message.term > state.term
                && requires_durability(&history.until(position)) =>
        {
            message.term
        }
        Event::HardState { node: n, term, .. } if *n == node => *term,
        _ => 0,
    };
    match history.previous_state(node) {
        Some(previous) => state.term < previous.term,
        None => (0..history.events.len()).any(|position| min_term(position) > state.term),
    }
}

fn violates_persist_before_send(history: &HistoryPrefix<'_>) -> bool {
    if let Some(event @ Event::Sent { from, message, .. }) = history.events.last() {
        let (term, voted_for, _) = history.disk(*from);
        let is_unpersisted = |(_, candidate, _)| term <= message.term && voted_for != Some(candidate);
        return (message.term > term || vote(event).is_some_and(is_unpersisted))
            && requires_durability(history);
    }
    if counts_unsynced_vote(history) {
        return true;
    }
    let Some((node, state)) = history.last_observation() else { return false };
    // Check the acknowledgements sent in this step, that is, since the node was last observed or
    // crashed.
    let earlier = history.events.len() - 1;
    for position in (0..earlier).rev() {
        match &history.events[position] {
            Event::Start(n, _) | Event::Step(n, _) | Event::Crash(n) if *n == node => return false,
            Event::Sent { from, message, .. } if *from == node => {
                let Some(index) = message.acknowledged.map(|index| index as usize) else { continue };
                let disk = history.until(position).disk(node).2;
                let is_gone = index < state.snapshot_index
                    || state.log.get(index.saturating_sub(1)).is_none_or(|entry| entry.term > message.term);
                let is_superseded =
                    (1..state.term).contains(&message.term) && (index <= disk.len() || is_gone);
                if !is_superseded && (index > disk.len() || disk.get(..index) != state.log.get(..index)) {
                    return true;
                }
            }
            _ => {}
        }
    }
    false
}

fn violates_monotonicity(history: &HistoryPrefix<'_>) -> bool {
    let Some((node, state)) = history.last_observation() else { return false };
    if state.applied > state.commit || state.commit > state.log.len() {
        return true;
    }
    let previous = history.previous_state(node);
    if previous.is_some_and(|previous| state.commit < previous.commit || state.applied < previous.applied) {
        return true;
    }
    if state.role != Role::Leader || history.elected().is_some() {
        return false;
    }
    // Compare each peer's progress with every earlier observation of this leadership term.
    let earlier = history.observations().rev().filter(|&(_, n, _)| n == node);
    let leadership =
        earlier.take_while(|(_, _, observed)| observed.role == Role::Leader && observed.term == state.term);
    let highest =
        |peer: usize| leadership.clone().map(|(_, _, observed)| observed.progress[peer].0).max().unwrap_or(0);
    let peers = contacted_peers(history, node);
    peers.into_iter().any(|peer| {
        let (matched, next) = state.progress[peer];
        matched < highest(peer) || next <= matched
    })
}

/// The peers that the last step of a node heard from or sent to.
fn contacted_peers(history: &HistoryPrefix<'_>, node: usize) -> BTreeSet<usize> {
    let mut peers = BTreeSet::new();
    for event in history.events[..history.events.len() - 1].iter().rev() {
        match event {
            Event::Start(n, _) | Event::Step(n, _) | Event::Crash(n) if *n == node => break,
            Event::Sent { from, to, .. } if *from == node => drop(peers.insert(*to)),
            Event::Received { node: n, from, .. } if *n == node => drop(peers.insert(*from)),
            _ => {}
        }
    }
    peers
}

fn violates_audit(history: &HistoryPrefix<'_>) -> bool {
    if has_forged_snapshot(history) {
        return true;
    }
    let Some(Event::Start(node, state)) = history.events.last() else { return false };
    let disk = history.disk(*node).2;
    match state.changed_from {
        None => state.log != disk,
        Some(from) => state.log.get(..from - 1) != disk.get(..from - 1),
    }
}
