//! A slow reference checker, which re-examines the whole history after every event.
//!
//! This checker shares only the property names with the production checker. It compares log
//! prefixes entry by entry, never by prefix hash.

#![expect(clippy::wildcard_enum_match_arm, reason = "each question is about a few kinds of event only")]

use crate::history::{Event, FirstViolations, NodeState};
use std::collections::BTreeSet;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Term};

/// Returns the first violations in the history.
pub(crate) fn reference_verdict(node_count: usize, events: &[Event]) -> FirstViolations {
    let mut verdict = FirstViolations::default();
    for event_count in 1..=events.len() {
        let prefix = HistoryPrefix { node_count, events: &events[..event_count] };
        for (property, is_violated) in SAFETY_CHECKS {
            if verdict.safety_violation.is_none() && is_violated(&prefix) {
                verdict.safety_violation = Some((property, event_count));
            }
        }
        for (property, is_violated) in INVARIANT_CHECKS {
            if verdict
                .invariant_violations
                .iter()
                .all(|&(reported_property, _)| reported_property != property)
                && is_violated(&prefix)
            {
                verdict.invariant_violations.push((property, event_count));
            }
        }
    }
    verdict.invariant_violations.sort_unstable();
    verdict
}

/// Cuts the history after the first Log Matching violation or fabricated snapshot. Beyond that
/// event, a snapshot's last index and term no longer identify a unique log. A history without
/// snapshots is returned whole.
pub(crate) fn truncate_at_ambiguous_snapshot(node_count: usize, events: &[Event]) -> &[Event] {
    let involves_snapshot =
        |event: &Event| matches!(event, Event::SnapshotPersisted { .. }) || has_snapshot(event);
    if !events.iter().any(involves_snapshot) {
        return events;
    }
    let has_ambiguous_logs = |event_count: &usize| {
        let prefix = HistoryPrefix { node_count, events: &events[..*event_count] };
        violates_log_matching(&prefix) || has_fabricated_snapshot(&prefix)
    };
    &events[..(1..=events.len()).find(has_ambiguous_logs).unwrap_or(events.len())]
}

type ViolationCheck = fn(&HistoryPrefix<'_>) -> bool;

/// The safety checks, in the production checker's order of precedence for an event that violates
/// several properties.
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
    (Property::Audit, violates_log_tracking),
];

/// The events of a history up to and including the one being checked, which the comments below
/// call the last event.
struct HistoryPrefix<'a> {
    node_count: usize,
    events: &'a [Event],
}

/// A committed log prefix, and the term of the node that first reported the prefix as committed.
struct CommittedPrefix<'a> {
    term: Term,
    prefix: &'a [Entry],
    /// Whether this prefix conflicts with the longest log that was committed earlier.
    is_conflicting: bool,
}

impl<'a> HistoryPrefix<'a> {
    /// The history up to and including the event at `position`.
    fn up_to_event(&self, position: usize) -> HistoryPrefix<'a> {
        HistoryPrefix { node_count: self.node_count, events: &self.events[..=position] }
    }

    /// The node and its state, if the last event is an `Event::Start` or an `Event::Step`.
    fn last_observation(&self) -> Option<(usize, &'a NodeState)> {
        observed_node_state(self.events.last()?)
    }

    /// Every observed node state so far, as (event position, node, state).
    fn observations(&self) -> impl DoubleEndedIterator<Item = (usize, usize, &'a NodeState)> + Clone {
        self.events
            .iter()
            .enumerate()
            .filter_map(|(i, event)| observed_node_state(event).map(|(n, state)| (i, n, state)))
    }

    /// A node's last observed state before the last event, unless it has restarted since.
    fn previous_state(&self, node: usize) -> Option<&'a NodeState> {
        let (last_event, earlier_events) = self.events.split_last()?;
        if matches!(last_event, Event::Start(..)) {
            return None;
        }
        HistoryPrefix { node_count: self.node_count, events: earlier_events }.last_state(node)
    }

    /// A node's last observed state, unless it has crashed since.
    fn last_state(&self, node: usize) -> Option<&'a NodeState> {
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
    fn durable_state(&self, node: usize) -> (Term, Option<usize>, Vec<Entry>) {
        let (mut hard_state, mut log) = ((0, None), vec![]);
        for event in self.events {
            match event {
                Event::HardStatePersisted { node: n, term, voted_for: vote } if *n == node => {
                    hard_state = (*term, *vote)
                }
                Event::LogPersisted { node: n, first_index: from, entries } if *n == node => {
                    log.truncate(from - 1);
                    log.extend_from_slice(entries);
                }
                Event::SnapshotPersisted { node: n, log: snapshot_log, log_suffix, .. } if *n == node => {
                    log.clone_from(snapshot_log);
                    log.extend_from_slice(log_suffix);
                }
                _ => {}
            }
        }
        (hard_state.0, hard_state.1, log)
    }

    fn is_durable_on_quorum(&self, prefix: &[Entry]) -> bool {
        let replica_count =
            (0..self.node_count).filter(|&n| self.durable_state(n).2.starts_with(prefix)).count();
        2 * replica_count > self.node_count
    }

    /// If the last event raises a node's commit index to its highest value since that node started,
    /// returns the node's term and its committed log prefix.
    fn newly_committed_prefix(&self) -> Option<(Term, &'a [Entry])> {
        let (node, state) = self.last_observation()?;
        let prefix = state.log.get(..state.commit_index)?;
        let last_start =
            self.events.iter().rposition(|event| matches!(event, Event::Start(n, _) if *n == node))?;
        let is_prior_valid_observation = |position: usize, n: usize, observed_state: &NodeState| {
            position + 1 < self.events.len()
                && position >= last_start
                && n == node
                && observed_state.commit_index <= observed_state.log.len()
        };
        let max_commit_index = self
            .observations()
            .filter(|&(position, n, observed_state)| is_prior_valid_observation(position, n, observed_state))
            .map(|(_, _, observed_state)| observed_state.commit_index)
            .max();
        (state.commit_index > max_commit_index.unwrap_or(0)).then_some((state.term, prefix))
    }

    /// Every distinct committed prefix so far, with the position of the event that first reported it.
    fn commits(&self) -> Vec<(usize, CommittedPrefix<'a>)> {
        let mut commits: Vec<(usize, CommittedPrefix<'a>)> = vec![];
        let mut longest_committed: &[Entry] = &[];
        for (position, _, _) in self.observations() {
            let Some((term, prefix)) = self.up_to_event(position).newly_committed_prefix() else { continue };
            let is_conflicting =
                !prefix.starts_with(longest_committed) && !longest_committed.starts_with(prefix);
            if is_conflicting {
                if commits.iter().any(|(_, commit)| commit.is_conflicting && commit.prefix == prefix) {
                    continue;
                }
            } else if longest_committed.starts_with(prefix) {
                continue;
            } else {
                longest_committed = prefix;
            }
            commits.push((position, CommittedPrefix { term, prefix, is_conflicting }));
        }
        commits
    }

    /// If the last event shows that a node has just become leader, returns that node and its state.
    fn newly_elected_leader(&self) -> Option<(usize, &'a NodeState)> {
        let (node, state) = self.last_observation().filter(|(_, state)| state.role == Role::Leader)?;
        let was_leader = self.previous_state(node).is_some_and(|previous_state| {
            previous_state.role == Role::Leader && previous_state.term == state.term
        });
        (!was_leader).then_some((node, state))
    }
}

fn observed_node_state(event: &Event) -> Option<(usize, &NodeState)> {
    match event {
        Event::Start(node, state) | Event::Step(node, state) => Some((*node, state)),
        _ => None,
    }
}

/// Whether the event shows the state of a node that has a snapshot.
fn has_snapshot(event: &Event) -> bool {
    observed_node_state(event).is_some_and(|(_, state)| state.snapshot_index > 0)
}

/// Whether the last event shows a snapshot whose last included entry never appeared in any log.
fn has_fabricated_snapshot(history: &HistoryPrefix<'_>) -> bool {
    let log = match history.events.last() {
        Some(Event::SnapshotPersisted { log, .. }) => log,
        Some(Event::Start(_, state) | Event::Step(_, state)) => &state.log[..state.snapshot_index],
        _ => return false,
    };
    let Some(last_entry) = log.last() else { return false };
    let earlier_history =
        HistoryPrefix { node_count: history.node_count, events: &history.events[..history.events.len() - 1] };
    !earlier_history
        .observations()
        .any(|(_, _, state)| state.log.get(log.len() - 1).is_some_and(|entry| entry.term == last_entry.term))
}

/// The (voter, candidate, term) of the vote that an event casts, if any. A RequestVote counts as
/// the sender's vote for itself.
fn vote_cast_by(event: &Event) -> Option<(usize, usize, Term)> {
    let Event::Sent { from, to, message } = event else { return None };
    let candidate = match message.kind {
        Kind::RequestVote => *from,
        Kind::RequestVoteReply if message.granted == Some(true) => *to,
        _ => return None,
    };
    Some((*from, candidate, message.term))
}

fn violates_election_safety(history: &HistoryPrefix<'_>) -> bool {
    let is_leader_of = |state: &NodeState, term| state.role == Role::Leader && state.term == term;
    history.last_observation().is_some_and(|(node, state)| {
        is_leader_of(state, state.term)
            && history
                .observations()
                .any(|(_, n, observed_state)| n != node && is_leader_of(observed_state, state.term))
    })
}

fn violates_leader_append_only(history: &HistoryPrefix<'_>) -> bool {
    let Some((node, state)) = history.last_observation() else { return false };
    let Some(previous_state) = history.previous_state(node) else { return false };
    let is_same_leader = state.role == Role::Leader
        && previous_state.role == Role::Leader
        && state.term == previous_state.term;
    is_same_leader && !state.log.starts_with(&previous_state.log)
}

fn violates_log_matching(history: &HistoryPrefix<'_>) -> bool {
    let Some((_, state)) = history.last_observation() else { return false };
    let conflicts_with = |other_state: &NodeState| {
        let shared_len = state.log.len().min(other_state.log.len());
        (0..shared_len)
            .any(|i| state.log[i].term == other_state.log[i].term && state.log[..=i] != other_state.log[..=i])
    };
    history.observations().any(|(_, _, other_state)| conflicts_with(other_state))
}

fn violates_leader_completeness(history: &HistoryPrefix<'_>) -> bool {
    let Some((node, state)) = history.last_observation() else { return false };
    let commits = history.commits();
    let lacks_committed_entry = |state: &NodeState, commit: &CommittedPrefix<'_>| {
        state.role == Role::Leader && commit.term < state.term && !state.log.starts_with(commit.prefix)
    };
    let new_leader_lacks_commit = history.newly_elected_leader().is_some()
        && commits.iter().any(|(_, commit)| lacks_committed_entry(state, commit));
    let new_commits = commits.iter().filter(|(position, _)| position + 1 == history.events.len());
    let mut other_states =
        (0..history.node_count).filter(|&n| n != node).filter_map(|n| history.last_state(n));
    new_leader_lacks_commit
        || new_commits
            .into_iter()
            .any(|(_, commit)| other_states.any(|leader| lacks_committed_entry(leader, commit)))
}

fn violates_state_machine_safety(history: &HistoryPrefix<'_>) -> bool {
    let Some((last_event, earlier_events)) = history.events.split_last() else { return false };
    if let Event::SnapshotRestored { index, applied_index: applied, state_hash: hash, .. } = last_event {
        let has_different_hash = |event: &Event| matches!(event, Event::EntryApplied { index: i, state_hash: other_hash, .. } if i == applied && other_hash != hash);
        return index != applied || earlier_events.iter().any(has_different_hash);
    }
    let Event::EntryApplied { node, index, command, state_hash: hash } = last_event else { return false };
    let mut last_applied = 0;
    for event in earlier_events {
        match event {
            Event::Crash(n) if n == node => last_applied = 0,
            Event::EntryApplied { node: n, index, .. } if n == node => last_applied = *index,
            Event::SnapshotRestored { node: n, applied_index: applied, .. } if n == node => {
                last_applied = *applied
            }
            _ => {}
        }
    }
    let applies_differently = |event: &Event| {
        let Event::EntryApplied { index: i, command: other_command, state_hash: other_hash, .. } = event
        else {
            return false;
        };
        i == index && (other_command != command || other_hash != hash)
    };
    *index != last_applied + 1 || earlier_events.iter().any(applies_differently)
}

fn violates_election_quorum(history: &HistoryPrefix<'_>) -> bool {
    let Some((node, state)) = history.newly_elected_leader() else { return false };
    let is_vote_reply = |event: &Event| matches!(event, Event::Sent { message, .. } if message.kind == Kind::RequestVoteReply && message.granted.is_some());
    let votes = history.events.iter().filter_map(vote_cast_by);
    let mut voters: BTreeSet<_> = votes
        .filter(|&(_, candidate, term)| (candidate, term) == (node, state.term))
        .map(|(voter, _, _)| voter)
        .collect();
    voters.insert(node);
    2 * voters.len() <= history.node_count
        && (history.node_count == 1 || history.events.iter().any(is_vote_reply))
}

fn violates_commit_durability(history: &HistoryPrefix<'_>) -> bool {
    if let Some((_, prefix)) = history.newly_committed_prefix() {
        let earlier_commits = HistoryPrefix {
            node_count: history.node_count,
            events: &history.events[..history.events.len() - 1],
        }
        .commits();
        let is_already_committed = earlier_commits
            .iter()
            .any(|(_, commit)| !commit.is_conflicting && commit.prefix.starts_with(prefix));
        return !is_already_committed && !history.is_durable_on_quorum(prefix);
    }
    // A disk write must not leave the latest durably committed prefix on fewer nodes than a quorum.
    let is_disk_write =
        matches!(history.events.last(), Some(Event::LogPersisted { .. } | Event::SnapshotPersisted { .. }));
    if !is_disk_write || has_fabricated_snapshot(history) {
        return false;
    }
    let commits = history.commits();
    let last_durable_commit = commits.iter().rfind(|(position, commit)| {
        !commit.is_conflicting && history.up_to_event(*position).is_durable_on_quorum(commit.prefix)
    });
    last_durable_commit.is_some_and(|(_, commit)| !history.is_durable_on_quorum(commit.prefix))
}

fn violates_commit_rule(history: &HistoryPrefix<'_>) -> bool {
    let Some((node, state)) = history.last_observation().filter(|(_, state)| state.role == Role::Leader)
    else {
        return false;
    };
    let Some((term, prefix)) = history.newly_committed_prefix() else { return false };
    let is_already_committed = |(position, commit): &(usize, CommittedPrefix<'_>)| {
        position + 1 < history.events.len() && !commit.is_conflicting && commit.prefix.starts_with(prefix)
    };
    let stores_prefix = |n: usize| {
        history.durable_state(n).2.starts_with(prefix)
            && (n == node || state.peer_progress[n].0 >= prefix.len())
    };
    prefix.last().is_some_and(|last_entry| last_entry.term != term)
        && !history.commits().iter().any(is_already_committed)
        && !(0..history.node_count).all(stores_prefix)
}

/// Returns the events from the RequestVote at `position` until the candidate's vote for itself
/// becomes durable. Returns no events if the event at `position` is not a RequestVote.
fn events_until_self_vote_durable<'a>(history: &HistoryPrefix<'a>, position: usize) -> &'a [Event] {
    let Some((node, _, term)) =
        vote_cast_by(&history.events[position]).filter(|(voter, candidate, _)| voter == candidate)
    else {
        return &[];
    };
    let is_durable = |end_position: &usize| {
        let (stored_term, voted_for, _) = history.up_to_event(*end_position).durable_state(node);
        stored_term > term || (stored_term, voted_for) == (term, Some(node))
    };
    &history.events
        [position..(position..history.events.len()).find(is_durable).unwrap_or(history.events.len())]
}

fn has_crash(events: &[Event], node: usize) -> bool {
    events.iter().any(|event| matches!(event, Event::Crash(n) if *n == node))
}

/// Whether the last event sends a message that requires the sender's term and vote to be durable.
fn needs_durable_hard_state(history: &HistoryPrefix<'_>) -> bool {
    let Some(Event::Sent { from, message, .. }) = history.events.last() else { return false };
    if message.kind != Kind::RequestVote {
        return message.granted != Some(false);
    }
    let (term, _, disk_log) = history.durable_state(*from);
    term < message.term && history.last_state(*from).is_some_and(|state| !disk_log.starts_with(&state.log))
}

/// Whether the last event shows a new leader whose majority depends on its vote for itself,
/// although that vote is not durable yet.
fn counts_unsynced_vote(history: &HistoryPrefix<'_>) -> bool {
    let Some((node, state)) = history.newly_elected_leader() else { return false };
    let vote_position = |voter| {
        history.events.iter().rposition(|event| vote_cast_by(event) == Some((voter, node, state.term)))
    };
    let Some(position) = vote_position(node) else { return false };
    let events_before_fsync = events_until_self_vote_durable(history, position);
    let other_vote_count = (0..history.node_count).filter(|&n| n != node).filter_map(vote_position).count();
    position + events_before_fsync.len() == history.events.len()
        && !has_crash(events_before_fsync, node)
        && 2 * other_vote_count <= history.node_count
}

/// Whether the last event clears a node's durable `votedFor` while that vote can still count
/// towards electing a leader. Only the node's first vote of the term is considered.
fn clears_needed_vote(history: &HistoryPrefix<'_>) -> bool {
    let [earlier_events @ .., Event::HardStatePersisted { node, term, voted_for: None }] = history.events
    else {
        return false;
    };
    let (stored_term, Some(candidate), _) =
        HistoryPrefix { events: earlier_events, ..*history }.durable_state(*node)
    else {
        return false;
    };
    let first_vote = earlier_events
        .iter()
        .filter_map(vote_cast_by)
        .find(|(voter, _, vote_term)| (voter, vote_term) == (node, term));
    let leader =
        history.observations().find(|(_, _, state)| state.role == Role::Leader && state.term == *term);
    first_vote == Some((*node, candidate, stored_term))
        && leader.map_or(candidate != *node, |(_, leader, _)| leader == candidate)
        && history
            .last_state(*node)
            .is_some_and(|state| state.log.last().is_none_or(|last_entry| last_entry.term < *term))
}

fn violates_one_vote_per_term(history: &HistoryPrefix<'_>) -> bool {
    let Some((voter, candidate, term)) = history.events.last().and_then(vote_cast_by) else {
        return clears_needed_vote(history);
    };
    let mut observations = history.observations();
    let leader = observations.find(|(_, _, state)| state.role == Role::Leader && state.term == term);
    if leader.is_some_and(|(_, node, _)| node == candidate) {
        return false;
    }
    history.events.iter().enumerate().any(|(position, event)| {
        vote_cast_by(event).is_some_and(|(other_voter, other_candidate, other_term)| {
            (other_voter, other_term) == (voter, term) && other_candidate != candidate
        }) && !has_crash(events_until_self_vote_durable(history, position), voter)
    })
}

fn violates_term_monotonicity(history: &HistoryPrefix<'_>) -> bool {
    let Some((node, state)) = history.last_observation() else { return false };
    let min_term_from_event = |position: usize| match &history.events[position] {
        Event::Sent { from, message, .. }
            if *from == node
                && message.term > state.term
                && needs_durable_hard_state(&history.up_to_event(position)) =>
        {
            message.term
        }
        Event::HardStatePersisted { node: n, term, .. } if *n == node => *term,
        _ => 0,
    };
    match history.previous_state(node) {
        Some(previous_state) => state.term < previous_state.term,
        None => (0..history.events.len()).any(|position| min_term_from_event(position) > state.term),
    }
}

fn violates_persist_before_send(history: &HistoryPrefix<'_>) -> bool {
    if let Some(event @ Event::Sent { from, message, .. }) = history.events.last() {
        let (term, voted_for, _) = history.durable_state(*from);
        let is_vote_unpersisted = |(_, candidate, _)| term <= message.term && voted_for != Some(candidate);
        return (message.term > term || vote_cast_by(event).is_some_and(is_vote_unpersisted))
            && needs_durable_hard_state(history);
    }
    if counts_unsynced_vote(history) {
        return true;
    }
    let Some((node, state)) = history.last_observation() else { return false };
    // Check the acknowledgements that the node has sent since its previous observation or crash.
    let last_position = history.events.len() - 1;
    for position in (0..last_position).rev() {
        match &history.events[position] {
            Event::Start(n, _) | Event::Step(n, _) | Event::Crash(n) if *n == node => return false,
            Event::Sent { from, message, .. } if *from == node => {
                let Some(index) = message.acknowledged.map(|index| index as usize) else { continue };
                let disk_log = history.up_to_event(position).durable_state(node).2;
                let is_entry_gone = index < state.snapshot_index
                    || state.log.get(index.saturating_sub(1)).is_none_or(|entry| entry.term > message.term);
                let is_obsolete_ack =
                    (1..state.term).contains(&message.term) && (index <= disk_log.len() || is_entry_gone);
                if !is_obsolete_ack
                    && (index > disk_log.len() || disk_log.get(..index) != state.log.get(..index))
                {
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
    if state.last_applied > state.commit_index || state.commit_index > state.log.len() {
        return true;
    }
    let previous_state = history.previous_state(node);
    if previous_state.is_some_and(|previous_state| {
        state.commit_index < previous_state.commit_index || state.last_applied < previous_state.last_applied
    }) {
        return true;
    }
    if state.role != Role::Leader || history.newly_elected_leader().is_some() {
        return false;
    }
    // Compare each peer's progress with every earlier observation of this leadership term.
    let node_observations = history.observations().rev().filter(|&(_, n, _)| n == node);
    let states_as_leader = node_observations.take_while(|(_, _, observed_state)| {
        observed_state.role == Role::Leader && observed_state.term == state.term
    });
    let max_match_index = |peer: usize| {
        states_as_leader
            .clone()
            .skip(1)
            .map(|(_, _, observed_state)| observed_state.peer_progress[peer].0)
            .max()
            .unwrap_or(0)
    };
    let peers = contacted_peers(history, node);
    peers.into_iter().any(|peer| {
        let (match_index, next_index) = state.peer_progress[peer];
        let earlier_index = max_match_index(peer);
        match_index < earlier_index
            || (0 < earlier_index && earlier_index < match_index && next_index <= match_index)
    })
}

/// The peers that `node` exchanged messages with since its previous observation or crash.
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

/// Whether the last event has a fabricated snapshot, or starts a node whose log differs from its
/// disk in a way that the node did not report.
fn violates_log_tracking(history: &HistoryPrefix<'_>) -> bool {
    if has_fabricated_snapshot(history) {
        return true;
    }
    let Some(Event::Start(node, state)) = history.events.last() else { return false };
    let disk_log = history.durable_state(*node).2;
    match state.first_changed_index {
        None => state.log != disk_log,
        Some(from) => state.log.get(..from - 1) != disk_log.get(..from - 1),
    }
}
