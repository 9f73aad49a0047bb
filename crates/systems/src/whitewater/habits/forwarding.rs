//! `forward`: any node accepts a request. It holds the request until it knows a leader, passes it on, and replies when it
//! applies the entry. The leader itself answers a read that needs no entry.
//!
//! A product recognises its entry by a request ID in it. Entries here have no room for one, so the leader reports the index.

use crate::whitewater::Server;
use crate::whitewater::habits::backend::Backend;
use crate::whitewater::habits::{HabitOptions, REQUEST_TIMER};
use crate::whitewater::wire::Relayed;
use whitewater_check::types::{Command, Index, Nanos, NodeId};
use whitewater_raft::types::{Entry, Role};
use whitewater_scenario::draws::{mix, uniform_between};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::contract_types::NotLeader;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;

/// When a node gives up on a request: etcd's default request timeout, and Consul's `rpc_hold_timeout`.
const REQUEST_TIMEOUT: Nanos = 7_000_000_000;

#[derive(Debug)]
pub(super) struct Forwarding {
    fails_fast: bool,
    /// The longest time between two looks for a leader; 0 if the node notices one at once.
    max_poll_interval: Nanos,
    random_key: u64,
    backend: Option<Backend>,
    requests: Vec<WaitingRequest>,
    /// A bitmask of the followers at which a client waits for an entry that this step has applied.
    followers_to_notify: u64,
    was_leader: bool,
    /// When `REQUEST_TIMER` fires, if that is still to come.
    timer_due: Nanos,
}

#[derive(Clone, Copy, Debug)]
struct WaitingRequest {
    command: Command,
    /// The node that has forwarded it, at which the client waits.
    follower: Option<NodeId>,
    /// Which of the client's attempts this is, if the client cancels one when it makes the next.
    attempt: Option<u32>,
    stage: Stage,
    /// When the node replies if the request is applied, and otherwise gives up.
    due: Nanos,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The node knows no leader.
    Held {
        read_only: bool,
    },
    /// The same, and it looks for one again only at this time.
    Sleeping {
        read_only: bool,
        until: Nanos,
    },
    /// The leader has been given the request.
    Submitted,
    Appended(Index),
    Applied(Index),
}

impl Forwarding {
    pub(super) fn new(options: &HabitOptions, random_key: u64) -> Self {
        let interval = options.backend_commit_interval;
        Self {
            fails_fast: options.fail_fast,
            max_poll_interval: options.leader_poll_interval,
            random_key,
            backend: (interval > 0).then(|| Backend::new(interval)),
            requests: Vec::new(),
            followers_to_notify: 0,
            was_leader: false,
            timer_due: 0,
        }
    }

    pub(super) fn on_apply(
        &mut self,
        first_index: Index,
        entries: &[Entry<Command>],
        effects: &Effects<'_, Server>,
    ) {
        let now = effects.clock();
        let fsync_latency = |start| effects.unrelated_sync_latency(start);
        let applied_at = self.backend.as_mut().map_or(now, |backend| backend.apply(now, fsync_latency));
        // Another leader may have put another entry there.
        let command_at = |index: Index| entries.get(index.checked_sub(first_index)? as usize)?.command;
        self.requests.retain_mut(|request| {
            if let Stage::Appended(index) = request.stage
                && command_at(index) == Some(request.command)
            {
                if let Some(follower) = request.follower {
                    self.followers_to_notify |= follower.bit();
                    return false;
                }
                request.stage = Stage::Applied(index);
                request.due = applied_at;
            }
            true
        });
    }

    fn add(
        &mut self,
        command: Command,
        follower: Option<NodeId>,
        stage: Stage,
        effects: &Effects<'_, Server>,
    ) {
        let (attempt, due) =
            (effects.cancellable_attempt(command), effects.clock().saturating_add(REQUEST_TIMEOUT));
        self.requests.push(WaitingRequest { command, follower, attempt, stage, due });
    }

    /// Drops the requests that their clients have cancelled. If the node polls for a leader, wakes those whose time has
    /// come, and puts those to sleep that find none.
    fn review_requests(&mut self, knows_leader: bool, effects: &Effects<'_, Server>) {
        let now = effects.clock();
        self.requests.retain_mut(|request| {
            if let Stage::Sleeping { read_only, until } = request.stage
                && until <= now
            {
                request.stage = Stage::Held { read_only };
            }
            if let Stage::Held { read_only } = request.stage
                && !knows_leader
                && self.max_poll_interval > 0
            {
                let random_bits = mix(mix(self.random_key, request.command.word()), now);
                let until = now + uniform_between(random_bits, 1, self.max_poll_interval);
                request.stage = Stage::Sleeping { read_only, until };
            }
            request
                .attempt
                .is_none_or(|attempt| effects.cancellable_attempt(request.command) == Some(attempt))
        });
    }

    /// Returns the oldest held request that `leader` can be given, and whether it is a read.
    fn take_held(
        &mut self,
        leader: NodeId,
        effects: &mut Effects<'_, Server>,
    ) -> Option<(WaitingRequest, bool)> {
        loop {
            let (position, read_only) =
                self.requests.iter().enumerate().find_map(|(position, request)| {
                    if let Stage::Held { read_only } = request.stage {
                        Some((position, read_only))
                    } else {
                        None
                    }
                })?;
            let request = self.requests.remove(position);
            if !(self.fails_fast && effects.is_connection_refused(leader)) {
                return Some((request, read_only));
            }
            refuse(request.command, effects);
        }
    }

    /// Sends the replies and refusals that are due.
    fn respond(&mut self, is_leader: bool, effects: &mut Effects<'_, Server>) {
        let now = effects.clock();
        let has_lost_leadership = std::mem::replace(&mut self.was_leader, is_leader) && !is_leader;
        let has_failed = self.fails_fast && has_lost_leadership;
        self.requests.retain(|&WaitingRequest { command, follower, stage, due, .. }| {
            match stage {
                Stage::Applied(index) if due <= now => effects.reply(command, index),
                Stage::Appended(_) if has_failed => refuse(command, effects),
                _ if due > now => return true,
                // The follower has a timeout of its own.
                _ if follower.is_some() => {}
                Stage::Held { .. }
                | Stage::Sleeping { .. }
                | Stage::Submitted
                | Stage::Appended(_)
                | Stage::Applied(_) => refuse(command, effects),
            }
            false
        });
        let next_look = |request: &WaitingRequest| {
            if let Stage::Sleeping { until, .. } = request.stage {
                until.min(request.due)
            } else {
                request.due
            }
        };
        if let Some(due) = self.requests.iter().map(next_look).min()
            && (self.timer_due <= now || due < self.timer_due)
        {
            self.timer_due = due;
            effects.set_timer(REQUEST_TIMER, due - now);
        }
    }
}

fn refuse(command: Command, effects: &mut Effects<'_, Server>) {
    effects.refuse(command, NotLeader { hint: None });
}

impl Server {
    fn forwarding(&mut self) -> &mut Forwarding {
        self.habits().forwarding.as_mut().expect("only a driver that forwards gets here")
    }

    pub(super) fn accept_request(&mut self, command: Command, read_only: bool, effects: &Effects<'_, Self>) {
        self.forwarding().add(command, None, Stage::Held { read_only }, effects);
    }

    pub(super) fn handle_relayed(&mut self, from: NodeId, relayed: Relayed, effects: &mut Effects<'_, Self>) {
        match relayed {
            Relayed::Request { command, read_only } => {
                // Without a leader, a call waits as a client's own does, but a mere message is dropped.
                if self.node.leader_hint().is_some() || self.forwarding().fails_fast {
                    self.forwarding().add(command, Some(from), Stage::Held { read_only }, effects);
                }
            }
            Relayed::Appended { command, index } => {
                // Without ordered connections, the commit can overtake this message.
                let is_applied = index <= self.node.last_applied() && self.has_entry(index, command);
                let forwarding = self.forwarding();
                let is_submitted = |request: &WaitingRequest| {
                    (request.command, request.stage) == (command, Stage::Submitted)
                };
                // A leader without ReadIndex appends a read, which this node has left to it to answer.
                if !forwarding.requests.iter().any(is_submitted) {
                    forwarding.add(command, None, Stage::Submitted, effects);
                }
                for request in forwarding.requests.iter_mut().filter(|request| is_submitted(request)) {
                    request.stage = if is_applied { Stage::Applied(index) } else { Stage::Appended(index) };
                    request.due = if is_applied { effects.clock() } else { request.due };
                }
            }
        }
    }

    /// Gives a request to the node, which refuses it unless it leads. Returns the index of its entry, if it has one.
    fn submit(
        &mut self,
        command: Command,
        read_only: bool,
        effects: &mut Effects<'_, Self>,
    ) -> Option<Index> {
        let client = command.client() as usize;
        // The products do not recognise a retry, so it waits for an entry of its own.
        if effects.cancellable_attempt(command).is_some()
            && let Some(index) = self.last_index_by_client.get_mut(client)
        {
            *index = 0;
        }
        self.pass_to_node(Event::Request { command, read_only }, effects);
        let index = *self.last_index_by_client.get(client)?;
        (self.node.role() == Role::Leader
            && index > self.node.last_applied()
            && self.has_entry(index, command))
        .then_some(index)
    }

    fn has_entry(&self, index: Index, command: Command) -> bool {
        self.node.log().get(index).is_some_and(|entry| entry.command == Some(command))
    }

    fn relay(&self, to: NodeId, relayed: Relayed, effects: &mut Effects<'_, Self>) {
        let term = self.node.current_term();
        effects.send_with(to, &relayed.info(term), |wire| wire.set_relayed(term, relayed));
    }

    /// Passes on the held requests if there is a leader, and responds to those that are done.
    pub(super) fn serve_waiting_requests(&mut self, effects: &mut Effects<'_, Self>) {
        let knows_leader = self.node.leader_hint().is_some();
        self.forwarding().review_requests(knows_leader, effects);
        while let Some(leader) = self.node.leader_hint().map(|leader| NodeId(leader.0))
            && let Some((request, read_only)) = self.forwarding().take_held(leader, effects)
        {
            let WaitingRequest { command, follower, .. } = request;
            let stage = if leader.0 == self.node.state().id.0 {
                let index = self.submit(command, read_only, effects);
                if let Some((follower, index)) = follower.zip(index) {
                    self.relay(follower, Relayed::Appended { command, index }, effects);
                }
                index.map(Stage::Appended)
            } else if follower.is_some() {
                // The products forward it once more. The client's retry takes about as long.
                refuse(command, effects);
                None
            } else {
                self.relay(leader, Relayed::Request { command, read_only }, effects);
                (!(read_only && self.uses_read_index)).then_some(Stage::Submitted)
            };
            self.forwarding().requests.extend(stage.map(|stage| WaitingRequest { stage, ..request }));
        }
        for follower in nodes_in_mask(std::mem::take(&mut self.forwarding().followers_to_notify)) {
            self.announce_commit(follower, effects);
        }
        let is_leader = self.node.role() == Role::Leader;
        self.forwarding().respond(is_leader, effects);
    }
}
