//! A server node. One thread owns the Raft state; each connection has a thread for network I/O.

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::mpsc::{self, Sender, SyncSender};
use std::thread;
use std::time::{Duration, Instant};

use whitewater_raft::service::{
    BoxError, Builder, Envelope, Error, NodeId, NodeSet, Output, Raft, RequestId, Storage,
};

use super::store::{Put, Store};
use super::wire::{self, Frame, MAX_PUT_BYTES, Request, Response};

const MAX_CONNECTIONS: usize = 256;
const QUEUE_LENGTH: usize = 256;

/// A received frame, and the channel for its response.
type Input = (Frame, Sender<Response>);

/// Runs the node's event loop, which returns only on a fatal error such as a storage failure.
pub(crate) fn run(
    builder: Builder,
    storage: impl Storage<Put>,
    listener: TcpListener,
    addresses: &[SocketAddr],
) -> Result<(), BoxError> {
    let started_at = Instant::now();
    let mut raft = builder.start(started_at.elapsed(), storage, Store::default())?;
    let peer_senders: Vec<_> = addresses.iter().copied().map(spawn_sender).collect();
    let (inbox, inputs) = mpsc::sync_channel(QUEUE_LENGTH);
    thread::spawn(move || accept_connections(&listener, inbox));
    let mut pending_requests: BTreeMap<RequestId, (Request, Sender<Response>)> = BTreeMap::new();
    loop {
        // Handle all queued requests as one batch, so that they share a single fsync.
        let first_input = inputs.recv_timeout(raft.deadline().saturating_sub(started_at.elapsed()));
        for (frame, response_sender) in first_input.into_iter().chain(inputs.try_iter().take(QUEUE_LENGTH)) {
            let result = match frame {
                Frame::Raft(envelope) => raft.receive(started_at.elapsed(), envelope),
                Frame::Client(request) => submit(&mut raft, started_at.elapsed(), &request)
                    .map(|id| _ = pending_requests.insert(id, (request, response_sender.clone()))),
            };
            match result {
                Err(error) if error.is_fatal() => return Err(error.into()),
                Err(error) => _ = response_sender.send(error_response(&error, raft.leader())),
                Ok(()) => {}
            }
        }
        raft.tick(started_at.elapsed())?;
        while let Some(output) = raft.poll()? {
            let (id, error) = match output {
                Output::Send(envelope) => {
                    // Raft tolerates lost messages, so a full queue drops them.
                    _ = peer_senders.get(usize::from(envelope.to().0)).map(|peer| peer.try_send(envelope));
                    continue;
                }
                Output::Applied { request, .. } | Output::Readable { request } | Output::Done { request } => {
                    (request, None)
                }
                Output::Failed { request, error } => (request, Some(error)),
                _ => continue,
            };
            if let Some((request, response_sender)) = pending_requests.remove(&id) {
                let success_response = || Response::Ok(response_value(&raft, &request));
                _ = response_sender
                    .send(error.map_or_else(success_response, |error| error_response(&error, raft.leader())));
            }
        }
    }
}

fn submit(
    raft: &mut Raft<Store, impl Storage<Put>>,
    now: Duration,
    request: &Request,
) -> Result<RequestId, Error> {
    let (voters, learners) = (raft.members().voters.iter(), raft.members().learners.iter());
    let other_than = |node: NodeId| move |member: &NodeId| *member != node;
    match *request {
        Request::Put(ref put) if put.key.len() + put.value.len() > MAX_PUT_BYTES => {
            Err(Error::Invalid(format!("a key and its value can have at most {MAX_PUT_BYTES} bytes")))
        }
        Request::Put(ref put) => raft.propose(now, put.clone()),
        Request::Get(_) | Request::Status => raft.read(now),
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
    }
}

fn response_value<S>(raft: &Raft<Store, S>, request: &Request) -> Option<String> {
    let format_nodes =
        |nodes: NodeSet| nodes.iter().map(|node| node.to_string()).collect::<Vec<_>>().join(", ");
    match request {
        Request::Get(key) => raft.state_machine().0.get(key).cloned(),
        Request::Status => Some(format!(
            "leader {}, term {}, commit index {}, voters {{{}}}, learners {{{}}}",
            raft.id(),
            raft.node().current_term(),
            raft.node().commit_index(),
            format_nodes(raft.members().voters),
            format_nodes(raft.members().learners),
        )),
        Request::Put(_) | Request::AddLearner(_) | Request::Promote(_) | Request::Remove(_) => None,
    }
}

fn error_response(error: &Error, leader: Option<NodeId>) -> Response {
    match matches!(error, Error::NotLeader { .. } | Error::Busy | Error::LearnerBehind(_)) {
        true => Response::Retry { leader, reason: error.to_string() },
        false => Response::Error(error.to_string()),
    }
}

fn accept_connections(listener: &TcpListener, inbox: SyncSender<Input>) {
    let inbox = Arc::new(inbox);
    for stream in listener.incoming().flatten() {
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
        let (frame, (response_sender, response_receiver)) = (wire::read(stream)?, mpsc::channel());
        let is_request = matches!(frame, Frame::Client(_));
        inbox.send((frame, response_sender)).map_err(io::Error::other)?;
        if is_request {
            wire::write(stream, &response_receiver.recv_timeout(wire::TIMEOUT).map_err(io::Error::other)?)?;
        }
    }
}

/// Spawns a thread that sends messages to the peer at `address`, reconnecting after an error.
/// Returns the queue for those messages.
fn spawn_sender(address: SocketAddr) -> SyncSender<Envelope<Put>> {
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
