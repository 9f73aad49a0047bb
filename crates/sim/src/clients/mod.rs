//! Simulated clients. A client sends reads and writes to a node, follows hints to the leader, and asks another node
//! when no answer arrives. A session tells a retry apart from a new request.
//!
//! An open-loop client sends requests at its own rate, answered or not. A closed-loop client sends the next request
//! some time after the last answer. A session has at most one open request: a client that needs another session reuses
//! an idle one or opens a new one. A request is given up after ten times its client's patience. Whether it took effect
//! stays unknown, so its session is not used again.

mod reads;
mod scripted;
mod session;
mod workload;

use reads::Reads;
use session::Session;
use std::ops::Range;
use whitewater_check::operation::{Operation, Value};
use whitewater_check::types::{Command, Nanos, NodeId};
use whitewater_scenario::chance::{Key, Keys, Purpose, between};
use whitewater_scenario::plan::{ClientPlan, Pace};
use workload::Known;

/// How many hints in a row a request follows before its client waits.
const REDIRECTS: u8 = 3;

/// A request is given up after this many times its client's patience.
const PATIENCE: u64 = 10;

/// Addresses of a client's random draws, combined with the number of an operation.
const FIRST: u64 = 0;
const PAUSE: u64 = 2;
const WAY: u64 = 3;

/// A request on its way to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Request {
    /// The command that the client asks for.
    pub command: Command,
    /// The node that is asked.
    pub to: NodeId,
    /// Whether the command only reads.
    pub read_only: bool,
}

/// What a node answers to a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Says {
    /// The command is done. With `read_at` the result was read without the log, from the state after that index.
    Done {
        /// The result.
        result: Value,
        /// The index after which the state was read.
        read_at: Option<u64>,
    },
    /// The node does not lead. It may name the node that does.
    Elsewhere(Option<NodeId>),
}

/// What a client does when its patience may have run out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Patience {
    /// Nothing: it has its answer, or clients are closed.
    Idle,
    /// It waits until this time.
    Until(Nanos),
    /// It sends the request to another node.
    Again(Request),
    /// It gives up. For a closed-loop client: its number, and the time until its next request.
    GivesUp(Option<(u32, Nanos)>),
}

/// An operation that was answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Done {
    /// The number of the client.
    pub client: u32,
    /// When the client first sent the operation.
    pub invoked: Nanos,
    /// The time until the client's next request, if it is a closed-loop client.
    pub next: Option<Nanos>,
}

/// A new operation of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Asked {
    /// The first request for it.
    pub request: Request,
    /// What the client asks for.
    pub operation: Operation,
    /// The time until the client's next request, if that does not depend on the answer.
    pub next: Option<Nanos>,
}

/// The kinds of clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// A client of this entry of the plan's `clients`.
    Worker(u32),
    /// The client whose request must be answered when the cluster settles, with its patience.
    Probe(Nanos),
    /// The client of a read probe. It follows no hints and does not retry by itself.
    Reader,
    /// The client of `Act::Request`: it sends a write only when an act says so.
    Narrated,
    /// The client with this number in `Act::Ask`. It sends only what acts tell it to send, and follows no hints.
    Told(u32),
}

#[derive(Clone, Debug)]
struct Client {
    kind: Kind,
    key: Key,
    /// How many operations the client has started.
    asked: u64,
    /// The node that the client takes for the leader.
    target: NodeId,
    known: Known,
    /// The client's sessions without an open request.
    idle: Vec<u32>,
}

/// All clients of a run.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    plans: Vec<ClientPlan>,
    clients: Vec<Client>,
    /// Sessions by number.
    sessions: Vec<Session>,
    nodes: u8,
    /// Whether the members of the cluster change. Then nodes may give outdated hints for ever.
    members_change: bool,
    /// The clients with a lower number are closed.
    first_open: u32,
    pub reads: Reads,
    narrated: Option<u32>,
    answers: u64,
    waiting: u32,
}

impl Clients {
    /// Starts over with the clients of a plan, before their first requests.
    pub(crate) fn reset(&mut self, plans: &[ClientPlan], nodes: u8, keys: &Keys) {
        self.plans.clear();
        self.plans.extend_from_slice(plans);
        self.clients.clear();
        self.sessions.clear();
        self.reads.reset(nodes);
        (self.nodes, self.narrated) = (nodes, None);
        (self.answers, self.waiting, self.members_change) = (0, 0, false);
        self.open(keys);
    }

    /// Adds a new set of the plan's clients, and returns their numbers. Earlier clients stay closed.
    pub(crate) fn open(&mut self, keys: &Keys) -> Range<u32> {
        self.first_open = self.count();
        for number in 0..self.plans.len() {
            for _ in 0..self.plans[number].count {
                self.add(Kind::Worker(number as u32), keys);
            }
        }
        self.first_open..self.count()
    }

    /// From now on, a client that gets no answer asks all nodes in turn, whatever hints it has followed.
    pub(crate) fn ask_in_turn(&mut self) {
        self.members_change = true;
    }

    /// How many clients there are.
    pub(crate) fn count(&self) -> u32 {
        self.clients.len() as u32
    }

    /// How many answers all clients together have received.
    pub(crate) fn answers(&self) -> u64 {
        self.answers
    }

    /// How many operations wait for their answer.
    pub(crate) fn waiting(&self) -> u32 {
        self.waiting
    }

    /// Returns true if a client has ever asked for `command`.
    pub(crate) fn have_asked(&self, command: Command) -> bool {
        let session = self.sessions.get(command.client() as usize);
        session.is_some_and(|session| command.serial() <= session.serial)
    }

    /// When a client sends its first request. The time is drawn, so that equal clients do not all send at once.
    pub(crate) fn first_tick(&self, client: u32) -> Nanos {
        let Kind::Worker(plan) = self.clients[client as usize].kind else { return 0 };
        let (Pace::Every(time) | Pace::Think(time)) = &self.plans[plan as usize].pace;
        between(self.clients[client as usize].key.draw2(0, FIRST), 0, time.sample(1 << 31))
    }

    /// Starts the client's next operation. Returns `None` once clients are closed.
    pub(crate) fn tick(&mut self, number: u32, now: Nanos) -> Option<Asked> {
        let client = &mut self.clients[number as usize];
        let Kind::Worker(plan) = client.kind else { return None };
        if number < self.first_open {
            return None;
        }
        client.asked += 1;
        let (key, nth, known) = (client.key, client.asked, client.known);
        let session = self.idle_session(number);
        let command = self.next_command(session);
        let plan = &self.plans[plan as usize];
        let operation = workload::operation(plan, key, nth, command, known);
        let next = match &plan.pace {
            Pace::Every(every) => Some(every.sample(pause(key, nth)).max(1)),
            Pace::Think(_) => None,
        };
        let request = self.begin(session, operation, nth, now);
        Some(Asked { request, operation, next })
    }

    /// Adds a client that sends one write, even when clients are closed, and repeats it until it is answered.
    pub(crate) fn probe(&mut self, patience: Nanos, now: Nanos, keys: &Keys) -> Asked {
        let client = self.add(Kind::Probe(patience), keys);
        self.ask_once(client, now)
    }

    /// Adds a client that sends one read to `node`.
    pub(crate) fn read_from(&mut self, node: NodeId, now: Nanos, keys: &Keys) -> Asked {
        let client = self.add(Kind::Reader, keys);
        self.clients[client as usize].target = node;
        let (session, operation) = (self.idle_session(client), Operation::Get { key: 0 });
        Asked { request: self.begin(session, operation, 1, now), operation, next: None }
    }

    /// Notes that a node sends a response, which may still be lost.
    pub(crate) fn responded(&mut self, from: NodeId, command: Command, says: Says) {
        self.reads.responded(from, command, says);
        // A leader may respond directly to a request that another node has forwarded.
        if let Some(session) = self.sessions.get(command.client() as usize)
            && session.target != from
        {
            self.reads.responded(session.target, command, says);
        }
    }

    /// Lets the client of `Act::Request` send a write to `to`, where it arrives at once.
    pub(crate) fn narrate(&mut self, to: NodeId, now: Nanos, keys: &Keys) -> Asked {
        let client = match self.narrated {
            Some(client) => client,
            None => self.add(Kind::Narrated, keys),
        };
        self.narrated = Some(client);
        self.clients[client as usize].target = to;
        self.ask_once(client, now)
    }

    /// Returns true if no client waits for the answer to `command` any more.
    pub(crate) fn is_answered(&self, command: Command) -> bool {
        !self.sessions[command.client() as usize].waits_for(command)
    }

    /// 64 random bits for the way of `command` to a node, or of its answer if `back` is true.
    pub(crate) fn draw_way(&self, command: Command, back: bool) -> u64 {
        let session = &self.sessions[command.client() as usize];
        let luck = self.clients[session.client as usize].key.subkey(session.nth);
        luck.draw2(WAY, u64::from(session.sent) << 1 | u64::from(back))
    }

    /// Sets the deadline for the answer to `command`. Returns the time at which `look_again` must be called, or `None`
    /// if that call is already scheduled or the client waits for ever.
    pub(crate) fn watch(&mut self, command: Command, now: Nanos) -> Option<Nanos> {
        let patience = self.patience(command.client());
        let session = &mut self.sessions[command.client() as usize];
        session.deadline = now.saturating_add(patience?);
        let deadline = (!session.watched).then_some(session.deadline);
        session.watched = true;
        deadline
    }

    /// Checks whether the client of a session has waited too long for an answer.
    pub(crate) fn look_again(&mut self, number: u32, now: Nanos) -> Patience {
        let Some(patience) = self.patience(number) else { return Patience::Idle };
        let probes = matches!(self.owner(number).kind, Kind::Probe(_));
        let session = &mut self.sessions[number as usize];
        session.watched = false;
        if !session.waits || session.client < self.first_open && !probes {
            return Patience::Idle;
        }
        if session.deadline > now {
            session.watched = true;
            return Patience::Until(session.deadline);
        }
        if !probes && now - session.invoked >= patience.saturating_mul(PATIENCE) {
            return self.give_up(number);
        }
        session.redirects = 0;
        let asked = session.target;
        session.next = (session.next + 1) % self.nodes;
        let next = NodeId(session.next);
        let to = match self.owner(number).target {
            _ if self.members_change => next,
            target if target != asked => target,
            target => NodeId((target.0 + 1) % self.nodes),
        };
        Patience::Again(self.send(number, to))
    }

    /// Gives the client of `command` its result. Returns `None` if the client no longer waits for it.
    pub(crate) fn done(&mut self, command: Command, by: NodeId, result: Value) -> Option<Done> {
        let session = self.sessions.get_mut(command.client() as usize)?;
        if !session.waits_for(command) {
            return None;
        }
        let (owner, invoked, nth, operation) =
            (session.client, session.invoked, session.nth, session.operation?);
        session.waits = false;
        self.answers += 1;
        self.waiting -= 1;
        let client = &mut self.clients[owner as usize];
        client.target = by;
        client.idle.push(command.client());
        client.known = Some((operation.key(), workload::leaves(operation, result)));
        Some(Done { client: owner, invoked, next: self.think(owner, nth) })
    }

    /// Tells the client of `command` that it was refused. Returns the request that the client sends to the hinted node,
    /// if any.
    pub(crate) fn refused(&mut self, command: Command, hint: Option<NodeId>) -> Option<Request> {
        let to = hint.filter(|hint| hint.0 < self.nodes)?;
        let session = self.sessions.get_mut(command.client() as usize)?;
        let listens = session.waits_for(command) && session.redirects < REDIRECTS;
        let told = matches!(self.clients[session.client as usize].kind, Kind::Told(_) | Kind::Reader);
        let is_closed = session.client < self.first_open;
        if !listens || told || is_closed && !matches!(self.owner(command.client()).kind, Kind::Probe(_)) {
            return None;
        }
        self.sessions[command.client() as usize].redirects += 1;
        Some(self.send(command.client(), to))
    }

    /// Closes the clients: except for probes, they start no new request and repeat none.
    pub(crate) fn close(&mut self) {
        self.first_open = u32::MAX;
    }

    fn add(&mut self, kind: Kind, keys: &Keys) -> u32 {
        let number = self.clients.len() as u32;
        let key = keys.key(Purpose::Client, u64::from(number));
        let target = NodeId(between(key.draw2(0, 1), 0, u64::from(self.nodes) - 1) as u8);
        self.clients.push(Client { kind, key, asked: 0, target, known: None, idle: Vec::new() });
        number
    }

    /// Starts one write for a client that does not come from the plan's `clients`.
    fn ask_once(&mut self, number: u32, now: Nanos) -> Asked {
        let session = self.idle_session(number);
        let client = &mut self.clients[number as usize];
        client.asked += 1;
        let nth = client.asked;
        let operation = Operation::Put { key: 0, value: self.next_command(session).word() };
        let request = self.begin(session, operation, nth, now);
        Asked { request, operation, next: None }
    }

    /// Returns a session of the client without an open request. Opens a new one if necessary.
    fn idle_session(&mut self, client: u32) -> u32 {
        if let Some(session) = self.clients[client as usize].idle.pop() {
            return session;
        }
        self.sessions.push(Session { client, ..Session::default() });
        self.sessions.len() as u32 - 1
    }

    fn next_command(&self, session: u32) -> Command {
        Command::new(session, self.sessions[session as usize].serial + 1)
    }

    fn begin(&mut self, number: u32, operation: Operation, nth: u64, now: Nanos) -> Request {
        let to = self.owner(number).target;
        self.sessions[number as usize].begin(operation, nth, now);
        self.waiting += 1;
        self.send(number, to)
    }

    /// Sends the session's operation to a node, which the client takes for the leader from now on.
    fn send(&mut self, number: u32, to: NodeId) -> Request {
        let session = &mut self.sessions[number as usize];
        self.clients[session.client as usize].target = to;
        (session.target, session.sent) = (to, session.sent + 1);
        let read_only = session.operation.is_some_and(Operation::is_read);
        Request { command: Command::new(number, session.serial), to, read_only }
    }

    fn give_up(&mut self, number: u32) -> Patience {
        let session = &mut self.sessions[number as usize];
        session.waits = false;
        let (client, nth) = (session.client, session.nth);
        self.waiting -= 1;
        Patience::GivesUp(self.think(client, nth).map(|next| (client, next)))
    }

    /// How long a closed-loop client waits after operation `nth` before its next one; `None` for other clients.
    fn think(&self, number: u32, nth: u64) -> Option<Nanos> {
        let client = &self.clients[number as usize];
        let Kind::Worker(plan) = client.kind else { return None };
        match &self.plans[plan as usize].pace {
            Pace::Every(_) => None,
            Pace::Think(think) => Some(think.sample(pause(client.key, nth)).max(1)),
        }
    }

    /// How long the client of a session waits for an answer before it asks another node; `None` means for ever.
    fn patience(&self, session: u32) -> Option<Nanos> {
        match self.owner(session).kind {
            Kind::Worker(plan) => Some(self.plans[plan as usize].timeout),
            Kind::Probe(patience) => Some(patience),
            Kind::Narrated | Kind::Told(_) | Kind::Reader => None,
        }
    }

    fn owner(&self, session: u32) -> &Client {
        &self.clients[self.sessions[session as usize].client as usize]
    }
}

fn pause(key: Key, nth: u64) -> u32 {
    (key.subkey(nth).draw(PAUSE) >> 32) as u32
}

#[cfg(test)]
mod tests;
