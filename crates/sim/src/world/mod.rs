//! The world: it takes the next event, hands it to a replica, and checks the result.
//!
//! Every step takes the same path: event, replica, effects, look, checks, digest. This file contains only this path.
//! Faults, the timeline and the end of a run have files of their own.

pub(crate) mod admin_requests;
pub(crate) mod calls;
pub mod expectations;
pub(crate) mod failures;
pub(crate) mod faults;
pub(crate) mod linearizability;
pub(crate) mod liveness;
pub(crate) mod members;
pub(crate) mod narration;
pub mod panic;
pub(crate) mod requests;
pub mod scene;
pub(crate) mod start;
pub(crate) mod systems;
pub(crate) mod watch;

use crate::clients::Request;
use crate::contract_types::{Alarm, Timer};
use crate::environment::Environment;
use crate::environment::flight::Envelope;
use crate::net::payloads::Payloads;
use crate::node::disk::Condition;
use crate::node::process::{Due, Input};
use crate::queue::event::Scheduled;
use crate::record::trace::{Detail, What};
use crate::replica::effects::Effects;
use crate::replica::{Event, Message, Replica, System};
use crate::verdict::Rung;
use crate::world::faults::nemesis::Nemesis;
use crate::world::faults::timeline::Timeline;
use crate::world::liveness::exchanges::Exchanges;
use crate::world::liveness::livelock::Instant;
use crate::world::liveness::probes::Probes;
use crate::world::liveness::settle::Settle;
use crate::world::liveness::step_down::Contact;
use crate::world::liveness::undisturbed::Undisturbed;
use crate::world::members::Roster;
use crate::world::requests::Requests;
use crate::world::scene::Spectator;
use crate::world::systems::Systems;
use crate::world::watch::Watch;
use whitewater_check::markers::Marker;
use whitewater_check::observe::{Observe, Role};
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::predicate::Aspects;

/// A cluster of one system and everything around it.
pub(crate) struct World<S: System> {
    pub systems: Systems<S>,
    pub plan: Plan,
    pub replicas: Vec<Option<S::Replica>>,
    pub environment: Environment,
    /// The contents of the messages that are on their way.
    pub payloads: Payloads<Message<S>>,
    pub timeline: Timeline,
    pub nemesis: Nemesis,
    pub watch: Watch,
    pub contact: Contact,
    pub settle: Option<Settle>,
    pub undisturbed: Undisturbed,
    pub exchanges: Exchanges,
    pub probes: Probes,
    pub requests: Requests,
    pub roster: Roster,
    pub instant: Instant,
    /// Whether the time of faults is over in a run without a settle phase.
    pub is_told: bool,
    /// Whether the code of the system under test is running.
    pub in_system: bool,
    /// The node that handles the current step.
    pub acting: NodeId,
    /// The digest after each step, if the settings ask for it.
    pub ladder: Option<Vec<Rung>>,
    /// The spectator, if there is one.
    pub spectator: Option<Box<dyn Spectator>>,
    /// Whether the spectator has ended the run.
    pub left: bool,
}

impl<S: System> World<S> {
    /// A cluster that has not started. It reuses the memory of another run if there is one.
    pub(crate) fn new(
        systems: Systems<S>,
        plan: Plan,
        memory: Option<(Environment, Payloads<Message<S>>)>,
    ) -> Self {
        let (mut environment, payloads) = memory.unwrap_or_else(|| (Environment::new(), Payloads::default()));
        environment.reset(&plan);
        let sizes = systems.of(NodeId(0)).quorum_sizes();
        environment.checks.use_quorum_sizes(&sizes);
        let mut replicas = Vec::new();
        replicas.resize_with(usize::from(plan.nodes), || None);
        Self {
            systems,
            replicas,
            timeline: Timeline::new(&plan, &environment.keys),
            nemesis: Nemesis::new(&plan, &environment.keys),
            watch: Watch::new(&plan),
            contact: Contact::default(),
            settle: None,
            undisturbed: Undisturbed::default(),
            exchanges: Exchanges::default(),
            probes: Probes::default(),
            requests: Requests::default(),
            roster: Roster::new(&plan, sizes),
            instant: Instant::default(),
            is_told: false,
            in_system: false,
            acting: NodeId(0),
            ladder: None,
            spectator: None,
            left: false,
            plan: plan.without_annotations(),
            environment,
            payloads,
        }
    }

    /// All nodes of the cluster.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> + use<S> {
        (0..self.plan.nodes).map(NodeId)
    }

    /// Takes the next event from the queue and handles it. Returns false if there is none.
    #[inline(always)]
    pub(crate) fn advance(&mut self) -> bool {
        let Some((time, word)) = self.environment.queue.pop() else { return false };
        self.environment.now = time;
        self.environment.tally.events += 1;
        self.happen(Scheduled::of_word(word));
        true
    }

    /// Handles an event that is due.
    #[inline(always)]
    pub(crate) fn happen(&mut self, event: Scheduled) {
        match event {
            Scheduled::Deliver(slot) => self.deliver(slot),
            Scheduled::Timer(node, timer) => self.timer(node, timer),
            Scheduled::Synced(node, life) => self.synced(node, life),
            Scheduled::Tick(client) => self.tick(client),
            Scheduled::Request(slot) => self.request(slot),
            Scheduled::Act(act) => self.timeline_act(act),
            Scheduled::Sequel(number) => self.sequel(number),
            Scheduled::Chaos(chaos) => self.strike(chaos),
            Scheduled::End => self.end_of_phase(),
            Scheduled::Answer(slot) => self.answer(slot),
            Scheduled::Patience(session) => self.environment.patience(session),
            Scheduled::Connect(a, b) => self.connect(a, b),
        }
    }

    fn deliver(&mut self, slot: u32) {
        if self.environment.interceptor.is_clear() || !self.environment.meets_clog(slot) {
            self.arrive(slot);
        }
    }

    /// Lets a message arrive, whatever holds others of its kind.
    #[inline(always)]
    pub(crate) fn arrive(&mut self, slot: u32) {
        let environment = &mut self.environment;
        let Envelope { from, to, copy, number, .. } = environment.messages[slot];
        if environment.is_severed(slot) || !environment.processes[to.slot()].up {
            return environment.end_of_way(slot);
        }
        if environment.connections.exist() && !environment.arrives_in_order(slot) {
            return;
        }
        if environment.network.arrives(from, to, number) {
            environment.mark(Marker::Overtaken);
        }
        if copy {
            environment.mark(Marker::Duplicate);
        }
        self.receive(to, Input::Message(slot));
    }

    fn timer(&mut self, node: NodeId, timer: Alarm) {
        let now = self.environment.now;
        match self.environment.processes[node.slot()].timer(timer).popped(now) {
            Due::Now => self.receive(node, Input::Timer(timer, now)),
            Due::Later(time) => self.environment.queue.push(time, Scheduled::Timer(node, timer).word()),
            Due::No => {}
        }
    }

    pub(crate) fn synced(&mut self, node: NodeId, life: u32) {
        let process = &mut self.environment.processes[node.slot()];
        if !process.up || Scheduled::Synced(node, process.life) != Scheduled::Synced(node, life) {
            return;
        }
        if process.disk.stalled {
            process.disk.late += 1;
            return;
        }
        let Some(synced) = process.disk.synced() else { return };
        if process.disk.condition == Condition::Failing {
            return self.tell_failure(node);
        }
        let detail = Detail { a: synced.records as u64, cause: synced.step, ..Detail::default() };
        self.environment.note(node, What::Synced, detail);
        self.environment.land(node, synced.records);
        match synced.token {
            Some(token) => self.receive(node, Input::Durable(token, synced.step)),
            None => self.unblock(node),
        }
    }

    fn tick(&mut self, client: u32) {
        let environment = &mut self.environment;
        if let Some(asked) = environment.clients.tick(client, environment.now) {
            environment.invoke(&asked);
            environment.request(asked.request);
            if let Some(next) = asked.next {
                environment.schedule(next, Scheduled::Tick(client));
            }
            self.watch_lag();
        }
    }

    fn answer(&mut self, slot: u32) {
        let answer = self.environment.answers[slot].take();
        self.environment.answers.release(slot);
        if let Some(answer) = answer {
            self.environment.answered(answer);
            self.watch_answer(answer.command);
        }
    }

    fn request(&mut self, slot: u32) {
        let request = self.environment.requests[slot].take();
        self.environment.requests.release(slot);
        if let Some(request) = request.filter(|request| self.environment.processes[request.to.slot()].up) {
            self.tell_request(request.to, request.command);
            if self.settle.is_some() {
                self.note_load(request);
            }
            self.receive(request.to, Input::Request(request));
        }
    }

    /// Hands an event to a process, or puts it into the inbox if the process cannot handle it now.
    #[inline(always)]
    pub(crate) fn receive(&mut self, node: NodeId, input: Input) {
        let process = &mut self.environment.processes[node.slot()];
        if process.ready() {
            self.hand(node, input);
            self.work(node);
        } else if process.up {
            process.inbox.push(input);
        }
    }

    /// Lets a process handle the events in its inbox, as far as it can.
    #[inline(always)]
    pub(crate) fn work(&mut self, node: NodeId) {
        if !self.environment.processes[node.slot()].inbox.is_empty() {
            self.work_through_inbox(node);
        }
    }

    #[inline(never)]
    fn work_through_inbox(&mut self, node: NodeId) {
        while self.environment.processes[node.slot()].ready() {
            let Some(input) = self.environment.processes[node.slot()].inbox.pop() else { return };
            self.hand(node, input);
        }
    }

    /// Carries out the remaining effects of a step, because the sync that the process waited for has finished.
    pub(crate) fn unblock(&mut self, node: NodeId) {
        let process = &mut self.environment.processes[node.slot()];
        if process.paused {
            process.unblocked = true;
            return;
        }
        process.blocked = false;
        self.environment.news |= Aspects::NUMBERS;
        self.acting = node;
        loop {
            let process = &mut self.environment.processes[node.slot()];
            if process.blocked {
                return;
            }
            let Some(effect) = process.list.pop() else { break };
            if process.reaches_next_effect() {
                // If the disk panics here, the system has asked for something impossible.
                self.in_system = true;
                if let Some(sent) = self.environment.carry_out(node, effect) {
                    self.payloads.double(sent);
                    if self.environment.contents.are_wanted() {
                        let message = self.payloads.get(sent.slot);
                        self.environment.contents.carries(message.and_then(S::Replica::entries));
                    }
                }
                self.in_system = false;
            } else if let crate::node::process::Effect::Send(slot) = effect {
                self.environment.messages.release(slot);
            }
        }
        self.finish(node);
        self.work(node);
    }

    /// Does one step: one replica handles one event.
    fn hand(&mut self, node: NodeId, input: Input) {
        if let Input::Timer(timer, due) = input
            && !self.environment.runs_out(node, timer, due)
        {
            return;
        }
        self.acting = node;
        let at = self.environment.begin_step(node, matches!(input, Input::DiskFailed));
        self.handle(at, input);
        self.finish(node);
    }

    /// Records what the step is about, and lets the replica handle the event.
    #[inline(always)]
    fn handle(&mut self, at: At, input: Input) {
        let (environment, payloads) = (&mut self.environment, &mut self.payloads);
        let Some(replica) = self.replicas[at.node.slot()].as_mut() else { return };
        let mut in_hand = None;
        let event = match input {
            Input::Message(slot) => {
                let from = environment.note_received(at, slot);
                self.exchanges.note(from, at.node, &environment.messages[slot].brief, at.time);
                if self.contact.concerns(at.node) {
                    self.contact.hears(at, from, environment.messages[slot].brief.term);
                }
                in_hand = payloads.take(slot).map(|message| (slot, message));
                let Some((_, message)) = &in_hand else { return };
                if environment.contents.are_wanted() {
                    environment.contents.carries(S::Replica::entries(message));
                }
                Event::Message { from, message: &**message }
            }
            Input::Timer(timer, _) => {
                environment.note_timer(at, timer);
                if self.contact.concerns(at.node) {
                    self.contact.wakes(at);
                }
                match timer.id() {
                    None if timer == Alarm::ELECTION => {
                        environment.checks.election_timer_ran_out(at.node);
                        Event::Timer(Timer::Election)
                    }
                    None => Event::Timer(Timer::Interval),
                    Some(id) => return self.call(at.node, |replica, effects| replica.timer(id, effects)),
                }
            }
            Input::Connected(peer) => return self.call_reconnected(at, peer),
            Input::Transfer(to) => return self.call_transfer(at, to),
            Input::Change(command) => return self.call_change_members(at, command),
            Input::Snapshot => return self.call_take_snapshot(at),
            Input::Request(Request { command, read_only, .. }) => {
                environment.note_request(at, command);
                let look = &environment.looks[at.node.slot()];
                if read_only {
                    environment.clients.reads.received(at.node, command, look);
                }
                if look.role != Role::Leader {
                    return self.handle_at_follower(at.node, Event::Request { command, read_only });
                }
                Event::Request { command, read_only }
            }
            Input::Durable(token, cause) => {
                environment.note_durable(at, token, cause);
                Event::Durable(token)
            }
            Input::DiskFailed => {
                environment.note_failure(at);
                Event::DiskFailed
            }
        };
        self.in_system = true;
        replica.handle(event, &mut Effects::new(environment, payloads, at.node));
        self.in_system = false;
        if let Some((slot, message)) = in_hand {
            payloads.put_back(slot, message);
            environment.messages.release(slot);
        }
    }

    /// Delivers a client request to a node that does not lead, and notes whether it responds or forwards.
    #[inline(never)]
    fn handle_at_follower(&mut self, node: NodeId, request: Event<'_, Message<S>>) {
        let in_flight =
            |environment: &Environment| environment.messages.in_use() + environment.answers.in_use();
        let before = in_flight(&self.environment);
        self.call(node, |replica, effects| replica.handle(request, effects));
        if in_flight(&self.environment) > before {
            self.environment.clients.reads.note_responsive(node);
        }
    }

    /// Ends a step after its effects. It may instead wait for a sync, or end in a crash.
    #[inline(always)]
    fn finish(&mut self, node: NodeId) {
        if self.environment.processes[node.slot()].is_undisturbed() {
            self.look(node);
        } else {
            self.finish_disturbed(node);
        }
    }

    #[inline(never)]
    fn finish_disturbed(&mut self, node: NodeId) {
        if let Some(replica) = self.replicas[node.slot()].as_ref().filter(|_| self.environment.checked) {
            self.environment.checks.suspended(self.environment.at(node), replica);
        }
        let process = &self.environment.processes[node.slot()];
        let crashes = match process.crash_after {
            Some(left) => left == 0 || !process.blocked,
            None => process.halts,
        };
        if crashes {
            self.crash(node);
            self.watch();
        } else if process.failed && !process.hears_failure {
            self.tell_failure(node);
        } else if !process.blocked {
            self.look(node);
        } else if self.contact.concerns(node) {
            self.contact.blocks(node, self.environment.now);
        }
    }

    /// Looks at the replica at the end of a step, for the checks and all other observers.
    #[inline(always)]
    fn look(&mut self, node: NodeId) {
        let Some(replica) = self.replicas[node.slot()].as_mut() else { return };
        let look = replica.look();
        let environment = &mut self.environment;
        let process = &mut environment.processes[node.slot()];
        let at = At { time: environment.now, step: process.step, node };
        process.failed = false;
        let starting = std::mem::take(&mut process.starting);
        if process.wants_election_timer {
            environment.arm_election_timer(node, &look);
        }
        if environment.checked {
            match starting {
                true => environment.checks.started(at, replica),
                false => environment.checks.stepped(at, replica),
            }
        }
        replica.seen();
        if self.roster.founders.is_some() {
            self.roster.note(node, replica.membership());
            if self.roster.committed.advance(replica, &look, &environment.processes) {
                self.requests.committed(self.roster.committed.members());
            }
        }
        let has_turned = environment.saw(node, &look);
        if has_turned | self.contact.concerns(node) {
            if has_turned && look.role == Role::Leader {
                self.requests.elected(node);
            }
            self.judge_contact(at, &look);
        }
        if let Some(ladder) = &mut self.ladder {
            ladder.push(Rung { step: at.step, digest: self.environment.digest.value() as u32 });
        }
        self.watch();
    }
}
