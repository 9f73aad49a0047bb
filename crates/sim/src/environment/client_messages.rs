//! Messages between clients and nodes: requests, answers, refusals, and timeouts of clients.
//!
//! Clients are outside of the cluster. No partition separates a client from a node, but its messages take time and may
//! be lost.

use crate::clients::{Asked, Patience, Request, Says};
use crate::contract_types::{Leases, breach};
use crate::environment::{Answer, Environment, command_detail};
use crate::queue::event::Scheduled;
use crate::record::trace::What;
use whitewater_check::markers::Marker;
use whitewater_check::types::{At, Command, Index, Nanos, NodeId};
use whitewater_scenario::chance::mix;
use whitewater_scenario::plan::Plan;

impl Environment {
    /// Tells the checks which nodes are configured for ReadIndex or leases.
    pub(super) fn declare_read_modes(&mut self, plan: &Plan) {
        for node in (0..plan.nodes).map(NodeId) {
            let config = plan.system.of_node(node);
            let is_on = |option: &str| config.options.get(option).is_some_and(|value| *value != 0);
            if is_on("read_index") || is_on("lease_reads") {
                self.checks.serves_reads(node, is_on("lease_reads"));
            }
        }
    }

    pub(crate) fn reply(&mut self, node: NodeId, command: Command, index: Index) {
        self.digest.absorb(index, command.word());
        self.note(node, What::Replied, command_detail(Some(command), index));
        let last = self.states.outcome(node, command, &self.checks);
        if last.is_some_and(|last| last.index < index) {
            self.mark(Marker::RetryFromSession);
        }
        if self.checked {
            // A retry is answered from the entry at which the command first took effect.
            self.checks.replies(self.at(node), command, last.map_or(index, |last| last.index));
        }
        let result = last.map_or(0, |last| last.result);
        self.tell(node, command, Says::Done { result, read_at: None });
    }

    pub(crate) fn answer(&mut self, node: NodeId, command: Command) {
        let Some(operation) = self.checks.operation(command) else { return };
        if !operation.is_read() {
            breach(format_args!(
                "`answer` is only for reads, but {command} ({operation}) is a write; commit and apply \
                 it, then use `reply`"
            ));
        }
        if self.checked && self.leases != Leases::Outrun {
            self.checks.served_read(self.at(node), command, self.leases != Leases::Off);
        }
        let (result, read_at) = self.states.read(node, operation, &self.checks);
        if self.checked {
            self.checks.replies(self.at(node), command, read_at);
        }
        self.digest.absorb(read_at, command.word());
        self.note(node, What::Replied, command_detail(Some(command), read_at));
        self.tell(node, command, Says::Done { result, read_at: Some(read_at) });
    }

    pub(crate) fn refuse(&mut self, node: NodeId, command: Command, hint: Option<NodeId>) {
        self.digest.absorb(u64::from(node.0), command.word());
        self.note(node, What::Refused, command_detail(Some(command), 0));
        self.tell(node, command, Says::Elsewhere(hint));
    }

    /// Sends an answer to the client of `command`.
    fn tell(&mut self, from: NodeId, command: Command, says: Says) {
        if !self.clients.have_asked(command) && self.checked {
            // No client has asked for this command, and the checks report that.
            let at = self.at(from);
            return self.checks.answered(at, command, 0, None);
        }
        self.clients.responded(from, command, says);
        let Some(delay) = self.way_of(command, true) else {
            return self.note(from, What::AnswerLost, command_detail(Some(command), 0));
        };
        let slot = self.answers.claim();
        self.answers[slot] = Some(Answer { command, from, says });
        self.schedule(delay, Scheduled::Answer(slot));
    }

    /// Records a new operation of a client. This happens even when the checks are off, because the state machines look
    /// up here what a command asks for.
    pub(crate) fn invoke(&mut self, asked: &Asked) {
        let Request { command, to, .. } = asked.request;
        let at = At { time: self.now, step: self.steps, node: to };
        self.checks.invoked(at, command, asked.operation);
        self.gauges.asked(self.now);
        self.digest.absorb(self.now << 8 | u64::from(to.0), command.word());
        self.note_client(What::Asked, to, command);
    }

    /// Sends a client's request.
    pub(crate) fn request(&mut self, request: Request) {
        let Request { command, to, .. } = request;
        if let Some(deadline) = self.clients.watch(command, self.now) {
            self.queue.push(deadline, Scheduled::Patience(command.client()).word());
        }
        let Some(delay) = self.way_of(command, false) else {
            return self.note_client(What::RequestLost, to, command);
        };
        let slot = self.requests.claim();
        self.requests[slot] = Some(request);
        self.schedule(delay, Scheduled::Request(slot));
    }

    /// How long `command` or its answer travels; `None` if it is lost.
    fn way_of(&self, command: Command, back: bool) -> Option<Nanos> {
        let draw = self.clients.have_asked(command).then(|| self.clients.draw_way(command, back))?;
        self.network.client_way(draw)
    }

    /// Handles an answer that has reached its client.
    pub(crate) fn answered(&mut self, Answer { command, from, says }: Answer) {
        match says {
            Says::Elsewhere(hint) => {
                if let Some(request) = self.clients.refused(command, hint) {
                    self.mark(Marker::Redirected);
                    self.request(request);
                }
            }
            Says::Done { result, read_at } => {
                let Some(done) = self.clients.done(command, from, result) else { return };
                if self.checked {
                    let at = At { time: self.now, step: self.steps, node: from };
                    self.checks.answered(at, command, result, read_at);
                }
                self.gauges.answered(done.invoked, self.clients.waiting(), self.now);
                self.digest.absorb(self.now, mix(command.word(), result));
                self.note_client(What::Answered, from, command);
                if let Some(next) = done.next {
                    self.schedule(next, Scheduled::Tick(done.client));
                }
            }
        }
    }

    /// Handles the end of a client's patience, if it still waits for an answer.
    pub(crate) fn patience(&mut self, session: u32) {
        match self.clients.look_again(session, self.now) {
            Patience::Idle => {}
            Patience::Until(deadline) => self.queue.push(deadline, Scheduled::Patience(session).word()),
            Patience::Again(request) => {
                self.note_client(What::AskedAgain, request.to, request.command);
                self.request(request);
            }
            Patience::GivesUp(Some((client, next))) => self.schedule(next, Scheduled::Tick(client)),
            Patience::GivesUp(None) => {}
        }
    }

    /// Adds a record about a client to the trace. `node` is the node that the client talks to.
    pub(crate) fn note_client(&mut self, what: What, node: NodeId, command: Command) {
        let at = At { time: self.now, step: self.steps, node };
        self.trace.note(at, what, command_detail(Some(command), 0));
    }
}
