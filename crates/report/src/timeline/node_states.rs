//! What events say in full: the state of a node after a step that changed it, the votes and entries that are written, and
//! the entries that messages carry. With it, a program can follow the term, the vote, the log, the commit index and the
//! role of every node.

use crate::timeline::event_fields::part;
use crate::timeline::text::is_everywhere;
use crate::timeline::text::is_heartbeat;
use serde::Serialize;
use std::collections::BTreeMap;
use whitewater_campaign::film::{Film, Moment};
use whitewater_check::membership::Membership;
use whitewater_check::observe::Kind;
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_scenario::text::nodes_of;
use whitewater_sim::contents::Content;
use whitewater_sim::trace::{Record, What};
use whitewater_sim::words::HardState;

/// The further fields of an event. What was not observed is left out.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Full {
    #[serde(skip_serializing_if = "Option::is_none")]
    current_term: Option<Term>,
    #[serde(skip_serializing_if = "Option::is_none")]
    voted_for: Option<Option<String>>,
    /// The commit index that a message tells.
    #[serde(skip_serializing_if = "Option::is_none")]
    commit_index: Option<Index>,
    #[serde(skip_serializing_if = "Option::is_none")]
    log_from: Option<Index>,
    #[serde(skip_serializing_if = "Option::is_none")]
    log: Option<Vec<Item>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    removed: Option<Vec<Item>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    after: Option<After>,
}

/// The state of a node after a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct After {
    role: &'static str,
    term: Term,
    voted_for: Option<String>,
    commit_index: Index,
    last_index: Index,
    snapshot_index: Index,
    /// The log holds these entries from here on, and nothing after them.
    #[serde(skip_serializing_if = "Option::is_none")]
    log_from: Option<Index>,
    #[serde(skip_serializing_if = "Option::is_none")]
    log: Option<Vec<Item>>,
}

/// An entry of a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Item {
    term: Term,
    #[serde(flatten)]
    command: Option<Command>,
}

/// The command in an entry: the request of a client, or the members of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
enum Command {
    Request { client: u32, serial: u64 },
    Members { voters: Vec<String>, outgoing: Vec<String>, learners: Vec<String> },
}

impl Item {
    fn of(entry: &Entry) -> Self {
        let names = |set| nodes_of(set).map(|node| node.to_string()).collect();
        let command = entry.command.map(|command| match Membership::of(command) {
            None => Command::Request { client: command.client() + 1, serial: command.serial() },
            Some(Membership { voters, outgoing, learners }) => Command::Members {
                voters: names(voters),
                outgoing: names(outgoing),
                learners: names(learners),
            },
        });
        Self { term: entry.term, command }
    }

    fn all(entries: &[Entry]) -> Vec<Self> {
        entries.iter().map(Self::of).collect()
    }
}

/// The further fields of all events of a run.
#[derive(Debug)]
pub(crate) struct States<'a> {
    film: &'a Film,
    /// By the position of a record: the state after the step that ends with this record.
    after: BTreeMap<usize, After>,
    /// By the position of a record: the entries that were removed from a log.
    removed: BTreeMap<usize, Vec<Item>>,
}

/// What is known of a node while the run is read.
#[derive(Clone, Default)]
struct Known {
    life: u32,
    written: HardState,
    /// How many changes of its log are in `log`.
    changes: usize,
    log: Vec<Entry>,
    last: Option<After>,
}

impl<'a> States<'a> {
    pub(crate) fn of(film: &'a Film) -> Self {
        let mut states = Self { film, after: BTreeMap::new(), removed: BTreeMap::new() };
        let mut nodes = vec![Known::default(); usize::from(film.nodes())];
        let mut noted = 0;
        for (moment, instant) in film.moments().iter().enumerate() {
            for place in noted..instant.noted {
                if let Some(Content { hard_state: Some(written), .. }) = film.content(place) {
                    nodes[states.record(place).node.slot()].written = *written;
                }
            }
            // All nodes are up before the first one starts, so the film does not say whose step that was.
            let first = || states.film.tape().records().first().map(|record| (record.step, record.node));
            let ended = instant.ended.and_then(|ended| if ended.0 > 0 { Some(ended) } else { first() });
            if let Some((step, node)) = ended {
                states.add((step, node), moment, instant.noted, &mut nodes[node.slot()]);
            }
            noted = instant.noted;
        }
        states
    }

    fn record(&self, place: usize) -> &Record {
        &self.film.tape().records()[place]
    }

    /// Adds the state of a node after a step, if the step changed it.
    fn add(&mut self, (step, node): (u32, NodeId), moment: Moment, noted: usize, known: &mut Known) {
        let mine = |&place: &usize| {
            let record = self.record(place);
            record.step == step && record.node == node && !is_everywhere(record.what)
        };
        let Some(place) = (0..noted).rev().find(mine) else { return };
        let frame = self.film.frame(node, moment);
        let starts = std::mem::replace(&mut known.life, frame.life) != frame.life;
        let (changed, removed) = known.follow(self.film, node, moment);
        let log_from = if starts { Some(1) } else { changed };
        let log_from = log_from.map(|from| from.max(frame.covered + 1));
        let vote = known.written.vote.filter(|_| known.written.term == frame.term);
        let after = After {
            role: part(frame.role),
            term: frame.term,
            voted_for: vote.map(|node| node.to_string()),
            commit_index: frame.commit_index,
            last_index: frame.last_index,
            snapshot_index: frame.covered,
            log_from,
            log: log_from.map(|from| Item::all(known.log.get(from as usize - 1..).unwrap_or_default())),
        };
        let state = After { log_from: None, log: None, ..after.clone() };
        if known.last.as_ref() != Some(&state) || log_from.is_some() {
            known.last = Some(state);
            self.after.insert(place, after);
        }
        // The last records of a step say what it changed.
        let mut ends = (place.saturating_sub(2)..=place).rev();
        let truncated = ends.find(|&place| {
            let record = self.record(place);
            record.what == What::Truncated && record.node == node && record.step == step
        });
        if let Some(place) = truncated {
            self.removed.insert(place, removed);
        }
    }

    /// The further fields of the event at this position.
    pub(crate) fn full(&self, place: usize) -> Full {
        let (record, content) = (self.record(place), self.film.content(place));
        let hard_state = content.and_then(|content| content.hard_state);
        let suffix = content.and_then(|content| content.suffix.as_ref());
        let carries = content.and_then(|content| content.carries.as_deref());
        Full {
            current_term: hard_state.filter(|_| record.what == What::WroteSnapshot).map(|state| state.term),
            voted_for: hard_state.map(|state| state.vote.map(|node| node.to_string())),
            commit_index: content.and_then(|content| content.commit_index),
            log_from: suffix.map(|(from, _)| *from),
            log: suffix.map(|(_, entries)| entries.as_slice()).or(carries).map(Item::all),
            removed: self.removed.get(&place).cloned(),
            after: self.after.get(&place).cloned(),
        }
    }

    /// The fields that this system never shows although its messages must have them.
    pub(crate) fn not_observed(&self) -> Vec<&'static str> {
        let records = self.film.tape().records().iter().enumerate();
        let sent = |(_, record): &(usize, &Record)| record.what == What::Received(Kind::AppendEntries);
        let mut appends =
            records.filter(sent).map(|(place, record)| (self.film.content(place), !is_heartbeat(record)));
        let mut missing = Vec::new();
        if appends
            .clone()
            .any(|(content, has_entries)| has_entries && content.is_none_or(|one| one.carries.is_none()))
        {
            missing.push("log of append_entries");
        }
        if appends.any(|(content, _)| content.is_none_or(|one| one.commit_index.is_none())) {
            missing.push("commit_index of append_entries");
        }
        missing
    }
}

impl Known {
    /// Follows the log of the node up to a moment. Returns the first index that changed, and the entries that were there.
    fn follow(&mut self, film: &Film, node: NodeId, moment: Moment) -> (Option<Index>, Vec<Item>) {
        let changes = &film.reel(node).memory.changes[self.changes..];
        let until = changes.partition_point(|change| change.moment <= moment);
        let first = changes[..until].iter().map(|change| change.from).min();
        let removed =
            first.map_or(Vec::new(), |from| Item::all(self.log.get(from as usize - 1..).unwrap_or_default()));
        for change in &changes[..until] {
            self.log.truncate(change.from as usize - 1);
            self.log.extend_from_slice(&change.entries);
        }
        self.changes += until;
        (first, removed)
    }
}
