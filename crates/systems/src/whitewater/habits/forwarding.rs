//! `forward`: any node accepts a request. It holds the request until it knows a leader, passes it on, and replies when it
//! applies the entry. The leader answers a read that needs no entry, and the answer returns the same way,
//! unless the node has a `read_loop`.
//!
//! A product recognises its entry by a request ID in it. Entries here have no room for one, so the leader reports the index.

use crate::whitewater::Server;
use crate::whitewater::habits::backend::Backend;
use crate::whitewater::habits::read_loop::ReadLoop;
use crate::whitewater::habits::waiting::{RequestQueue, Stage, WaitingRequest, refuse};
use crate::whitewater::habits::{HabitOptions, REQUEST_TIMER};
use crate::whitewater::wire::Relayed;
use whitewater_check::types::{Command, Index, Nanos, NodeId};
use whitewater_raft::types::{Entry, Role};
use whitewater_scenario::draws::{mix, uniform_between};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, StartState};

#[derive(Debug)]
pub(super) struct Forwarding {
    fails_fast: bool,
    /// The longest time between two looks for a leader; 0 if the node notices one at once.
    max_poll_interval: Nanos,
    random_key: u64,
    request_timeout: Nanos,
    pub(super) read_loop: Option<ReadLoop>,
    backend: Option<Backend>,
    requests: Requests,
    /// A bitmask of the followers at which a client waits for an entry that this step has applied.
    followers_to_notify: u64,
    was_leader: bool,
    /// When `REQUEST_TIMER` fires, if that is still to come.
    timer_due: Nanos,
}

/// One queue for each `Stage`.
#[derive(Debug, Default)]
struct Requests {
    held: RequestQueue,
    sleeping: RequestQueue,
    submitted: RequestQueue,
    appended: RequestQueue,
    applied: RequestQueue,
}

impl Requests {
    fn insert(&mut self, request: WaitingRequest) {
        let queue = match request.stage {
            Stage::Held { .. } => &mut self.held,
            Stage::Sleeping { .. } => &mut self.sleeping,
            Stage::Submitted => &mut self.submitted,
            Stage::Appended(_) => &mut self.appended,
            Stage::Applied(_) => &mut self.applied,
        };
        queue.insert(request);
    }

    fn queues(&mut self) -> [&mut RequestQueue; 5] {
        [&mut self.applied, &mut self.appended, &mut self.submitted, &mut self.sleeping, &mut self.held]
    }
}

impl Forwarding {
    pub(super) fn new(options: &HabitOptions, start_state: &StartState<'_>) -> Self {
        let interval = options.backend_commit_interval;
        Self {
            fails_fast: options.fail_fast,
            max_poll_interval: options.leader_poll_interval,
            random_key: start_state.luck,
            request_timeout: options.request_timeout(start_state),
            read_loop: options.read_loop.then(ReadLoop::default),
            backend: (interval > 0).then(|| Backend::new(interval)),
            requests: Requests::default(),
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
        if let Some(read_loop) = &mut self.read_loop {
            read_loop.on_apply(first_index, applied_at);
        }
        // Another leader may have put another entry there.
        let command_at = |index: Index| entries.get(index.checked_sub(first_index)? as usize)?.command;
        self.requests.appended.retain_keys(
            first_index..=first_index + entries.len() as Index - 1,
            |request| {
                let Stage::Appended(index) = request.stage else { unreachable!("each stage has its queue") };
                if command_at(index) != Some(request.command) {
                    return true;
                }
                match request.follower {
                    _ if request.is_cancelled(effects) => {}
                    Some(follower) => self.followers_to_notify |= follower.bit(),
                    None => self.requests.applied.insert(WaitingRequest {
                        stage: Stage::Applied(index),
                        due: applied_at,
                        ..*request
                    }),
                }
                false
            },
        );
    }

    /// Notes the index that the leader has given to a request of this node.
    fn on_appended(
        &mut self,
        command: Command,
        index: Index,
        is_applied: bool,
        effects: &Effects<'_, Server>,
    ) {
        let Requests { submitted, appended, applied, .. } = &mut self.requests;
        let mut advance = |request: WaitingRequest| match is_applied {
            true => applied.insert(WaitingRequest {
                stage: Stage::Applied(index),
                due: effects.clock(),
                ..request
            }),
            false => appended.insert(WaitingRequest { stage: Stage::Appended(index), ..request }),
        };
        let mut was_submitted = false;
        submitted.retain_keys(command.word()..=command.word(), |request| {
            if !request.is_cancelled(effects) {
                was_submitted = true;
                advance(*request);
            }
            false
        });
        // A leader without ReadIndex appends a read, which this node has left to it to answer.
        if !was_submitted {
            advance(WaitingRequest::new(command, None, Stage::Submitted, self.request_timeout, effects));
        }
    }

    fn hold(
        &mut self,
        command: Command,
        follower: Option<NodeId>,
        read_only: bool,
        effects: &Effects<'_, Server>,
    ) {
        self.requests.insert(WaitingRequest::new(
            command,
            follower,
            Stage::Held { read_only },
            self.request_timeout,
            effects,
        ));
    }

    /// If the node polls for a leader, wakes the requests whose time has come, and puts those to sleep that find none.
    fn poll_for_leader(&mut self, knows_leader: bool, effects: &mut Effects<'_, Server>) {
        let now = effects.clock();
        while let Some(request) = self.requests.sleeping.pop_until(now, effects) {
            if let Stage::Sleeping { read_only, until } = request.stage
                && until <= now
            {
                self.requests.insert(WaitingRequest { stage: Stage::Held { read_only }, ..request });
            } else {
                finish(&request, effects);
            }
        }
        while !knows_leader
            && self.max_poll_interval > 0
            && let Some((request, read_only)) = self.pop_held(effects)
        {
            let random_bits = mix(mix(self.random_key, request.command.word()), now);
            let until = now + uniform_between(random_bits, 1, self.max_poll_interval);
            self.requests.insert(WaitingRequest { stage: Stage::Sleeping { read_only, until }, ..request });
        }
    }

    fn pop_held(&mut self, effects: &Effects<'_, Server>) -> Option<(WaitingRequest, bool)> {
        let request = self.requests.held.pop(effects)?;
        Some((request, request.stage == Stage::Held { read_only: true }))
    }

    /// Returns the oldest held request that `leader` can be given, and whether it is a read.
    fn take_held(
        &mut self,
        leader: NodeId,
        effects: &mut Effects<'_, Server>,
    ) -> Option<(WaitingRequest, bool)> {
        loop {
            let (request, read_only) = self.pop_held(effects)?;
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
        while self.fails_fast
            && has_lost_leadership
            && let Some(request) = self.requests.appended.pop(effects)
        {
            refuse(request.command, effects);
        }
        for queue in self.requests.queues() {
            while let Some(request) = queue.pop_until(now, effects) {
                finish(&request, effects);
            }
        }
        let next_read = self.read_loop.as_ref().and_then(ReadLoop::next_look);
        if let Some(due) =
            self.requests.queues().into_iter().filter_map(|queue| queue.next_look()).chain(next_read).min()
            && (self.timer_due <= now || due < self.timer_due)
        {
            self.timer_due = due;
            effects.set_timer(REQUEST_TIMER, due - now);
        }
    }
}

/// Responds to a request that is due.
fn finish(request: &WaitingRequest, effects: &mut Effects<'_, Server>) {
    if let Stage::Applied(index) = request.stage {
        effects.reply(request.command, index);
    } else if request.follower.is_none() {
        // A follower has a timeout of its own for what it has forwarded.
        refuse(request.command, effects);
    }
}

impl Server {
    pub(super) fn forwarding(&mut self) -> &mut Forwarding {
        self.habits().forwarding.as_mut().expect("only a driver that forwards gets here")
    }

    pub(super) fn accept_request(&mut self, command: Command, read_only: bool, effects: &Effects<'_, Self>) {
        // A faulty driver that skips the ReadIndex must get the chance to.
        let needs_read_index =
            read_only && self.uses_read_index && !self.serves_read_locally(effects.clock());
        let forwarding = self.forwarding();
        if needs_read_index && let Some(read_loop) = &mut forwarding.read_loop {
            let stage = Stage::Held { read_only };
            read_loop.insert(WaitingRequest::new(command, None, stage, forwarding.request_timeout, effects));
        } else {
            forwarding.hold(command, None, read_only, effects);
        }
    }

    pub(super) fn handle_relayed(&mut self, from: NodeId, relayed: Relayed, effects: &mut Effects<'_, Self>) {
        match relayed {
            Relayed::Request { command, read_only } => {
                // Without a leader, a call waits as a client's own does, but a mere message is dropped.
                if self.node.leader_hint().is_some() || self.forwarding().fails_fast {
                    self.forwarding().hold(command, Some(from), read_only, effects);
                }
            }
            Relayed::Appended { command, index } => {
                // Without ordered connections, the commit can overtake this message.
                let is_applied = index <= self.node.last_applied() && self.has_entry(index, command);
                // So can a snapshot, after which the node cannot tell whether the entry was this one.
                if index <= self.node.last_applied() && self.node.log().get(index).is_none() {
                    self.forwarding()
                        .requests
                        .submitted
                        .retain_keys(command.word()..=command.word(), |_| false);
                    return refuse(command, effects);
                }
                self.forwarding().on_appended(command, index, is_applied, effects);
            }
            Relayed::ReadIndex { id } => self.request_read_index(from, id, effects),
            Relayed::ReadIndexReply { id, index } => self.confirm_reads(id, index),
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

    pub(super) fn relay(&self, to: NodeId, relayed: Relayed, effects: &mut Effects<'_, Self>) {
        let term = self.node.current_term();
        effects.send_with(to, &relayed.info(term), |wire| wire.set_relayed(term, relayed));
    }

    /// Passes on the held requests if there is a leader, and responds to those that are done.
    pub(super) fn serve_waiting_requests(&mut self, effects: &mut Effects<'_, Self>) {
        let knows_leader = self.node.leader_hint().is_some();
        self.forwarding().poll_for_leader(knows_leader, effects);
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
                effects.relay_answer(command);
                (!(read_only && self.uses_read_index)).then_some(Stage::Submitted)
            };
            if let Some(stage) = stage {
                self.forwarding().requests.insert(WaitingRequest { stage, ..request });
            }
        }
        for follower in nodes_in_mask(std::mem::take(&mut self.forwarding().followers_to_notify)) {
            self.announce_commit(follower, effects);
        }
        self.run_read_loop(effects);
        let is_leader = self.node.role() == Role::Leader;
        self.forwarding().respond(is_leader, effects);
    }
}
