//! A server node. One thread owns the Raft state; each connection has a thread for network I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::io::{self, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::{self, Receiver, Sender, SyncSender};
use std::sync::{Arc, Weak};
use std::thread;
use std::time::{Duration, Instant};

use whitewater_raft::service::{
    Builder, Envelope, Error, NodeId, Output, Raft, RequestId, Sessions, Storage, TaskResult,
};

use super::store::{Command, Store};
use super::wire::{self, Frame, MAX_PUT_BYTES, Request, Response};

const MAX_CONNECTIONS: usize = 256;
const QUEUE_LENGTH: usize = 64;

type Node<S> = Raft<Sessions<Store>, S>;

enum Input {
    /// A received frame, and the channel for its response.
    Frame(Frame, Sender<Response>),
    TaskDone(TaskResult),
}

/// Runs the node's event loop, which returns only on a fatal error such as a storage failure.
pub(crate) fn run(
    builder: Builder,
    storage: impl Storage<Command>,
    listener: TcpListener,
    addresses: &[SocketAddr],
) -> Result<(), Error> {
    let started_at = Instant::now();
    let mut raft = builder.start(started_at.elapsed(), storage, Sessions::new(Store::default()))?;
    log(raft.status());
    let peer_senders: Vec<_> = addresses.iter().copied().map(spawn_sender).collect();
    let (inbox, inputs) = mpsc::sync_channel(QUEUE_LENGTH);
    let (connection_inbox, running) = (inbox.clone(), Arc::new(()));
    let is_running = Arc::downgrade(&running);
    thread::spawn(move || accept_connections(&listener, connection_inbox, &is_running));
    let mut pending_requests: BTreeMap<RequestId, (Request, Sender<Response>)> = BTreeMap::new();
    let mut logged_errors = BTreeSet::new();
    loop {
        // Handle all queued requests as one batch, so that they share a single fsync.
        let first_input = inputs.recv_timeout(raft.deadline().saturating_sub(started_at.elapsed()));
        for input in first_input.into_iter().chain(inputs.try_iter().take(QUEUE_LENGTH)) {
            let now = started_at.elapsed();
            match input {
                Input::TaskDone(result) => raft.finish_task(now, result)?,
                Input::Frame(Frame::Raft(envelope), _) => match raft.receive(now, envelope) {
                    Err(error) if error.is_fatal() => return Err(error),
                    // A stray node repeats its messages, so log each complaint once.
                    Err(error) if logged_errors.insert(error.to_string()) => {
                        log(format_args!("{}: {error}", raft.id()))
                    }
                    _ => {}
                },
                Input::Frame(Frame::ClientOf(cluster, _), responder) if raft.cluster() != Some(cluster) => {
                    let reason = format!("{} is not in cluster {cluster}", raft.id());
                    _ = responder.send(Response::Retry { leader: None, reason });
                }
                Input::Frame(Frame::Client(request) | Frame::ClientOf(_, request), responder) => {
                    match submit(&mut raft, now, &request) {
                        Err(error) if error.is_fatal() => return Err(error),
                        Err(error) => _ = responder.send(error_response(&raft, &error)),
                        Ok(Submitted::Pending(id)) => _ = pending_requests.insert(id, (request, responder)),
                        Ok(Submitted::Done(response)) => _ = responder.send(response),
                    }
                }
            }
        }
        raft.tick(started_at.elapsed())?;
        while let Some(output) = raft.poll()? {
            let mut respond = |id, response: Option<Response>| {
                if let Some((request, responder)) = pending_requests.remove(&id) {
                    _ = responder.send(response.unwrap_or_else(|| success_response(&raft, &request)));
                }
            };
            match output {
                // Raft tolerates lost messages, so a full queue drops them.
                Output::Send(envelope) => {
                    _ = peer_senders.get(usize::from(envelope.to().0)).map(|peer| peer.try_send(envelope))
                }
                Output::Applied { request, result, .. } => {
                    respond(request, result.err().map(|error| Response::Error(error.to_string())))
                }
                Output::Readable { request } | Output::Done { request } => respond(request, None),
                Output::Failed { request, error } => respond(request, Some(error_response(&raft, &error))),
                Output::Task(task) => {
                    let inbox = inbox.clone();
                    thread::spawn(move || _ = inbox.send(Input::TaskDone(task.run())));
                }
                Output::Event(event) => log(format_args!("{}: {event}", raft.id())),
                _ => {}
            }
        }
    }
}

/// Prints a line with one write, so that the lines of nodes in one terminal do not mix. A closed log is no reason to stop.
fn log(line: impl Display) {
    _ = io::stderr().write_all(format!("{line}\n").as_bytes());
}

enum Submitted {
    Pending(RequestId),
    Done(Response),
}

fn submit(
    raft: &mut Node<impl Storage<Command>>,
    now: Duration,
    request: &Request,
) -> Result<Submitted, Error> {
    let (voters, learners) = (raft.members().voters.iter(), raft.members().learners.iter());
    let other_than = |node: NodeId| move |member: &NodeId| *member != node;
    let id = match *request {
        Request::Put(ref put) | Request::PutOnce(_, ref put)
            if put.key.len() + put.value.len() > MAX_PUT_BYTES =>
        {
            Err(Error::Invalid(format!("a key and its value can have at most {MAX_PUT_BYTES} bytes")))
        }
        Request::Put(ref put) => raft.propose(now, Command::new(None, put.clone())),
        Request::PutOnce(session, ref put) => raft.propose(now, Command::new(Some(session), put.clone())),
        Request::Get(_) | Request::Status | Request::CommitIndex => raft.read(now),
        Request::AddLearner(node)
            if raft.members().voters.contains(node) && is_reachable(raft, node) == Some(false) =>
        {
            Err(Error::Invalid(format!(
                "{node} is already a voter, but unreachable; if it has lost its state, remove it first"
            )))
        }
        // Adding an existing voter must not demote it, so request the unchanged configuration.
        Request::AddLearner(node) if raft.members().voters.contains(node) => {
            raft.change_members(now, voters, learners)
        }
        Request::AddLearner(node) => raft.change_members(now, voters, learners.chain([node])),
        Request::Promote(node) => {
            raft.change_members(now, voters.chain([node]), learners.filter(other_than(node)))
        }
        Request::Remove(node) => {
            raft.change_members(now, voters.filter(other_than(node)), learners.filter(other_than(node)))
        }
        Request::ForceRemove(node) => {
            raft.force_members(now, voters.filter(other_than(node)), learners.filter(other_than(node)))
        }
        Request::LocalStatus | Request::LocalCluster => {
            return Ok(Submitted::Done(success_response(raft, request)));
        }
        Request::Bootstrap => return submit(raft, now, &Request::Found(vec![raft.id()])),
        Request::Found(ref founders) => {
            raft.bootstrap(now, founders.iter().copied())?;
            return Ok(Submitted::Done(Response::Ok(None)));
        }
        Request::OpenSession => {
            let words = raft.open_session()?.to_words().map(|word| word.to_string());
            return Ok(Submitted::Done(Response::Ok(Some(words.join(" ")))));
        }
    };
    id.map(Submitted::Pending)
}

fn success_response<S>(raft: &Node<S>, request: &Request) -> Response {
    Response::Ok(match request {
        Request::Get(key) => raft.state_machine().inner().0.get(key.as_str()).map(ToString::to_string),
        Request::Status | Request::LocalStatus => {
            Some(raft.status()).filter(|status| !status.is_empty).map(|status| status.to_string())
        }
        Request::LocalCluster => raft.cluster().map(|cluster| cluster.to_string()),
        Request::CommitIndex => Some(raft.status().commit_index.to_string()),
        Request::Put(_)
        | Request::PutOnce(..)
        | Request::Bootstrap
        | Request::Found(_)
        | Request::OpenSession => None,
        Request::AddLearner(_) | Request::Promote(_) | Request::Remove(_) | Request::ForceRemove(_) => None,
    })
}

/// Returns `None` unless this node leads, and `node` is one of its followers.
fn is_reachable<S>(raft: &Node<S>, node: NodeId) -> Option<bool> {
    raft.status().followers.iter().find(|follower| follower.id == node).map(|follower| follower.is_reachable)
}

#[allow(clippy::wildcard_enum_match_arm, reason = "any other error is final")]
fn error_response<S>(raft: &Node<S>, error: &Error) -> Response {
    let retry = |reason| Response::Retry { leader: raft.leader(), reason };
    match error {
        Error::LearnerBehind(node) if is_reachable(raft, *node) == Some(true) => Response::CatchingUp,
        Error::LearnerBehind(node) => {
            retry(format!("{node} does not reply; check that it runs, without the files of another cluster"))
        }
        Error::NotLeader { .. } | Error::Busy | Error::Overloaded => retry(error.to_string()),
        Error::OutcomeUnknown => Response::OutcomeUnknown(error.to_string()),
        _ => Response::Error(error.to_string()),
    }
}

fn accept_connections(listener: &TcpListener, inbox: SyncSender<Input>, is_running: &Weak<()>) {
    let inbox = Arc::new(inbox);
    // Free the port when the node has stopped, so that another process can start it again.
    for stream in listener.incoming().flatten().take_while(|_| is_running.strong_count() > 0) {
        // Each connection thread holds a clone of the `Arc`, so the reference count tracks the number of
        // open connections.
        if Arc::strong_count(&inbox) <= MAX_CONNECTIONS {
            let inbox = Arc::clone(&inbox);
            thread::spawn(move || serve_connection(&stream, &inbox));
        }
    }
}

/// Passes each frame from one connection to the Raft thread, and writes back any response. Returns
/// when the connection closes, stays idle, or carries an invalid frame.
fn serve_connection(stream: &TcpStream, inbox: &SyncSender<Input>) -> io::Result<()> {
    wire::configure(stream)?;
    loop {
        match wire::read(stream)? {
            frame @ Frame::Raft(_) => drop(enqueue(frame, inbox)?),
            frame @ (Frame::Client(_) | Frame::ClientOf(..)) => wire::write(stream, &ask(frame, inbox)?)?,
        }
    }
}

fn enqueue(frame: Frame, inbox: &SyncSender<Input>) -> io::Result<Receiver<Response>> {
    let (responder, response) = mpsc::channel();
    inbox.send(Input::Frame(frame, responder)).map_err(|_| io::Error::other("the node has stopped"))?;
    Ok(response)
}

fn ask(frame: Frame, inbox: &SyncSender<Input>) -> io::Result<Response> {
    enqueue(frame, inbox)?.recv_timeout(wire::TIMEOUT).map_err(io::Error::other)
}

/// Spawns a thread that sends messages to the peer at `address`, reconnecting after an error.
/// Returns the queue for those messages.
fn spawn_sender(address: SocketAddr) -> SyncSender<Envelope<Command>> {
    let (sender, envelopes) = mpsc::sync_channel(QUEUE_LENGTH);
    thread::spawn(move || {
        while let Ok(first_envelope) = envelopes.recv() {
            let Ok(stream) = wire::connect(address) else {
                // The peer is unreachable. Drop the backlog: Raft resends whatever is still needed.
                envelopes.try_iter().for_each(drop);
                continue;
            };
            // Close an idle connection before the peer's read timeout does. A message written to a
            // connection that the peer has closed would be lost.
            let later_envelopes = std::iter::from_fn(|| envelopes.recv_timeout(wire::TIMEOUT / 2).ok());
            _ = [first_envelope]
                .into_iter()
                .chain(later_envelopes)
                .try_for_each(|envelope| wire::write(&stream, &Frame::Raft(envelope)));
        }
    });
    sender
}
