//! Records when the requests of timeline entries with an `id` complete, for `completed(ID)`.

use crate::replica::System;
use crate::world::World;
use crate::world::requests::Requests;
use std::ops::Range;
use whitewater_check::types::{Command, Nanos};
use whitewater_scenario::internal::{DecodedAction, timeline_actions};
use whitewater_scenario::plan::{Act, Order, Plan, Target};
use whitewater_scenario::predicate::Aspects;

/// A transfer is abandoned after one election timeout (thesis §3.10), and its election may take another.
/// A target that wins later than that was not elected because of the transfer.
const TRANSFER_TIMEOUTS: u64 = 2;

/// The timeline entries that have an ID.
#[derive(Debug)]
pub(crate) struct Completions {
    entries: Vec<Tracked>,
    /// How many of them have run and not completed.
    pending: usize,
    /// The commands of `request` actions, each with whether its client has had any response.
    commands: Vec<(Command, bool)>,
}

#[derive(Debug)]
struct Tracked {
    /// The position in the timeline.
    number: usize,
    id: String,
    state: State,
    /// How long it took until each of its requests had a response, which may be a refusal.
    response_time: Option<Nanos>,
}

#[derive(Debug)]
enum State {
    /// The entry has not run, or reached no node.
    NotRequested,
    /// The entry has made these requests, as positions in the list of their kind.
    Pending {
        kind: Kind,
        requests: Range<usize>,
        since: Nanos,
    },
    Completed {
        took: Nanos,
    },
}

#[derive(Clone, Copy, Debug)]
enum Kind {
    Replacement,
    Change,
    Transfer,
    Command,
}

/// The number of requests of each kind so far. A replacement comes before the changes that it consists of.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestCounts([(Kind, usize); 4]);

impl Completions {
    pub(super) fn new(plan: &Plan) -> Self {
        let tracked = |(number, entry): (usize, DecodedAction<'_>)| {
            Some(Tracked {
                number,
                id: entry.id?.to_owned(),
                state: State::NotRequested,
                response_time: None,
            })
        };
        Self {
            entries: timeline_actions(plan).enumerate().filter_map(tracked).collect(),
            pending: 0,
            commands: Vec::new(),
        }
    }

    #[inline]
    pub(super) fn any_pending(&self) -> bool {
        self.pending > 0
    }

    /// Notes that a `request` action sends this command.
    pub(crate) fn sent(&mut self, command: Command) {
        if !self.entries.is_empty() {
            self.commands.push((command, false));
        }
    }

    pub(super) fn response_time_of(&self, id: &str) -> Option<Nanos> {
        self.entries.iter().find(|entry| entry.id == id)?.response_time.or_else(|| self.time_of(id))
    }

    pub(super) fn obstacle_of(&self, id: &str, all: &Requests) -> Option<String> {
        let entry = self.entries.iter().find(|entry| entry.id == id)?;
        let State::Pending { kind, requests, .. } = &entry.state else { return None };
        requests.clone().find_map(|request| match kind {
            Kind::Replacement => {
                let replacement = &all.replacements[request];
                (!replacement.completed).then(|| replacement.obstacle())
            }
            Kind::Transfer => all.transfers[request].aborted.then(|| "the leader aborted it".to_owned()),
            Kind::Change | Kind::Command => None,
        })
    }

    pub(super) fn time_of(&self, id: &str) -> Option<Nanos> {
        let entry = self.entries.iter().find(|entry| entry.id == id)?;
        if let State::Completed { took } = entry.state { Some(took) } else { None }
    }
}

impl<S: System> World<S> {
    pub(crate) fn request_counts(&self) -> RequestCounts {
        RequestCounts([
            (Kind::Replacement, self.requests.replacements.len()),
            (Kind::Change, self.requests.changes.len()),
            (Kind::Transfer, self.requests.transfers.len()),
            (Kind::Command, self.watch.completions.commands.len()),
        ])
    }

    /// Attributes the requests since `before` to the timeline entry `number`, which has just run.
    pub(crate) fn track_completion(&mut self, number: usize, before: RequestCounts) {
        let entries = &self.watch.completions.entries;
        let Some(place) = entries.iter().position(|entry| entry.number == number) else { return };
        let mut counts = before.0.into_iter().zip(self.request_counts().0);
        let state = match counts.find(|(before, now)| now.1 > before.1) {
            Some(((kind, start), (_, end))) => {
                self.watch.completions.pending += 1;
                State::Pending { kind, requests: start..end, since: self.environment.now }
            }
            None if self.transfers_to_leader(&self.plan.timeline[number].act) => State::Completed { took: 0 },
            None => State::NotRequested,
        };
        self.watch.completions.entries[place].state = state;
    }

    /// Returns true for a transfer whose only possible target already leads.
    fn transfers_to_leader(&self, act: &Act) -> bool {
        let Act::Administer(_, Order::Transfer(to)) = act else { return false };
        self.leader().is_some_and(|leader| [Target::Leader, Target::node(leader)].contains(to))
    }

    /// Notes a response to `command`. Returns true if an entry now has responses to all of its commands.
    #[cold]
    pub(super) fn note_response(&mut self, command: Command) -> bool {
        let Completions { entries, commands, .. } = &mut self.watch.completions;
        commands.iter_mut().for_each(|(sent, has_response)| *has_response |= *sent == command);
        let mut is_new = false;
        for entry in entries.iter_mut().filter(|entry| entry.response_time.is_none()) {
            if let State::Pending { kind: Kind::Command, requests, since } = &entry.state
                && commands[requests.clone()].iter().all(|(_, has_response)| *has_response)
            {
                entry.response_time = Some(self.environment.now - since);
                is_new = true;
            }
        }
        if is_new {
            self.wake_conditions();
        }
        is_new
    }

    fn wake_conditions(&mut self) {
        // Recovery reads the news too, and an ID must not change the run.
        if self.settle.is_none() {
            self.environment.news |= Aspects::NUMBERS;
        }
    }

    /// Notes the entries whose requests have all completed. Returns true if there is a new one.
    #[cold]
    pub(super) fn poll_completions(&mut self) -> bool {
        self.note_admin_responses();
        let pending = self.watch.completions.pending;
        for place in 0..self.watch.completions.entries.len() {
            let Tracked { state, response_time, .. } = &self.watch.completions.entries[place];
            let State::Pending { kind, requests, since } = state else { continue };
            let took = self.environment.now - since;
            if requests.clone().all(|request| self.is_request_complete(*kind, request, took)) {
                self.watch.completions.entries[place].state = State::Completed { took };
                self.watch.completions.pending -= 1;
                self.wake_conditions();
            } else if response_time.is_none()
                && requests.clone().all(|request| {
                    self.is_declined(*kind, request) || self.is_request_complete(*kind, request, took)
                })
            {
                self.watch.completions.entries[place].response_time = Some(took);
                self.wake_conditions();
            }
        }
        self.watch.completions.pending < pending
    }

    /// Returns true for an admin request that was refused or aborted.
    fn is_declined(&self, kind: Kind, request: usize) -> bool {
        match kind {
            Kind::Change => self.requests.changes[request].refused,
            Kind::Transfer => {
                self.requests.transfers[request].refused || self.requests.transfers[request].aborted
            }
            Kind::Replacement | Kind::Command => false,
        }
    }

    fn is_request_complete(&self, kind: Kind, request: usize, took: Nanos) -> bool {
        match kind {
            Kind::Replacement => self.requests.replacements[request].completed,
            Kind::Change => self.requests.changes[request].completed,
            Kind::Transfer => {
                self.requests.transfers[request].completed
                    && !self.requests.transfers[request].refused
                    && took <= TRANSFER_TIMEOUTS * self.plan.timing.election_timeout_max
            }
            Kind::Command => self.environment.clients.is_answered(self.watch.completions.commands[request].0),
        }
    }
}
