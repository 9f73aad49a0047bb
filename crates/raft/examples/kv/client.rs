//! A client that follows redirects to the leader. It writes in a session, so it can retry whatever the outcome was.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};
use std::{io, thread};

use whitewater_raft::service::{ClusterId, Index, NodeId, Session};
use whitewater_raft::types::Term;

use super::store::Put;
use super::wire::{self, Frame, Request, Response};

const RETRY_DELAY: Duration = Duration::from_millis(10);

/// How long the client waits for one node before it tries the next.
const NODE_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) struct Client {
    pub(crate) addresses: Vec<SocketAddr>,
    /// The position in `addresses` of the node to try first. After a successful request, this is the
    /// node that replied.
    pub(crate) next_node: usize,
    /// If set, only the nodes of this cluster answer.
    pub(crate) cluster: Option<ClusterId>,
    /// The session of the last successful write.
    session: Option<Session>,
}

const HANGS_UP: &str =
    "hangs up without an answer; it has crashed, or is too old for this request and needs an upgrade";

fn send(address: SocketAddr, frame: &Frame, timeout: Duration) -> io::Result<TcpStream> {
    let stream = wire::connect(address)?;
    stream.set_read_timeout(Some(timeout))?;
    stream.set_write_timeout(Some(timeout))?;
    wire::write(&stream, frame).map(|()| stream)
}

/// Asks a node about itself, and does not wait for one that hangs.
fn inspect(address: SocketAddr, request: Request) -> io::Result<Response> {
    wire::read(&send(address, &Frame::Client(request), 2 * NODE_TIMEOUT)?)
}

/// The connections on which a request has had no response yet, and when it was sent. They stay open while the client
/// tries other nodes, because a silent node may be a slow leader rather than one that hangs.
#[derive(Default)]
struct OpenAttempts(BTreeMap<SocketAddr, (TcpStream, Instant)>);

impl OpenAttempts {
    /// Sends the request unless the node already has it, and waits up to `NODE_TIMEOUT` for the response.
    fn exchange(&mut self, address: SocketAddr, frame: &Frame) -> io::Result<Response> {
        let (stream, sent_at) = match self.0.remove(&address) {
            Some(attempt) => attempt,
            None => (send(address, frame, NODE_TIMEOUT)?, Instant::now()),
        };
        let Err(error) = stream.peek(&mut [0]) else { return wire::read(&stream) };
        let is_silent = matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut);
        if is_silent && sent_at.elapsed() < wire::TIMEOUT {
            self.0.insert(address, (stream, sent_at));
        }
        Err(error)
    }
}

/// Reads the cluster, and the term and index of the last entry, from a node's status. A node of commit 6945cbf0 does
/// not give the term.
fn parse_log_end(status: &str) -> Option<(&str, (Term, Index))> {
    let (cluster, rest) = status.lines().nth(1)?.split_once(',')?;
    let (index, rest) = rest.split_once("log up to ")?.1.split_once(" of term ")?;
    Some((cluster, (rest.split(' ').next()?.parse().ok()?, index.parse().ok()?)))
}

/// Says which of these nodes a new cluster should start from.
pub(crate) fn recovery_advice(statuses: &[(NodeId, String)]) -> String {
    let mut logs = Vec::new();
    for (node, status) in statuses {
        let Some((cluster, log_end)) = parse_log_end(status) else {
            return format!(
                "Upgrade {node} before any `kv force-new-cluster`: it does not report its last term."
            );
        };
        logs.push((log_end, node, cluster));
    }
    match logs.iter().max() {
        None => "No node that answers has a cluster. If one has existed, start every node that still has its files.".to_owned(),
        Some((.., cluster)) if logs.iter().any(|(.., other)| other != cluster) => {
            "These nodes are in different clusters, so their logs cannot be compared.".to_owned()
        }
        Some((_, node, _)) => format!(
            "Of the nodes that answer, {node} has the latest log.\n\
             If a majority is lost for good, stop all nodes, and run `kv force-new-cluster {}`.",
            usize::from(node.0) + 1
        ),
    }
}

impl Client {
    pub(crate) fn new(addresses: Vec<SocketAddr>) -> Self {
        Self { addresses, next_node: 0, cluster: None, session: None }
    }

    /// Repeats a request until a leader answers it, so it must be safe to repeat.
    pub(crate) fn call(&mut self, request: &Request) -> Result<Option<String>, String> {
        let mut deadline = Instant::now() + wire::TIMEOUT;
        let (mut last_refusal, mut may_take_effect) = (None, false);
        let frame = match self.cluster {
            Some(cluster) => Frame::ClientOf(cluster, request.clone()),
            None => Frame::Client(request.clone()),
        };
        let mut attempts = OpenAttempts::default();
        while Instant::now() < deadline || !attempts.0.is_empty() {
            let (address, mut leader) = (self.addresses[self.next_node], None);
            // After the deadline, only the attempts that have begun may finish.
            if Instant::now() >= deadline && !attempts.0.contains_key(&address) {
                self.next_node = (self.next_node + 1) % self.addresses.len();
                continue;
            }
            match attempts.exchange(address, &frame) {
                Ok(Response::Ok(value)) => return Ok(value),
                Ok(Response::Error(reason)) => return Err(reason),
                // A large snapshot takes as long as it takes.
                Ok(Response::CatchingUp) => {
                    (deadline, leader) = (Instant::now() + wire::TIMEOUT, Some(self.next_node))
                }
                Ok(Response::Retry { leader: hint, reason }) => {
                    (leader, last_refusal) = (
                        hint.map(|node| node.0.into()),
                        Some(format!("{address}: {reason} (see `kv status`)")),
                    )
                }
                Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {}
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                    may_take_effect = true;
                    last_refusal.get_or_insert(format!("{address} {HANGS_UP}"));
                }
                Ok(Response::OutcomeUnknown(_)) | Err(_) => may_take_effect = true,
            }
            self.next_node = leader.unwrap_or(self.next_node + 1) % self.addresses.len();
            thread::sleep(RETRY_DELAY);
        }
        let reason = last_refusal.unwrap_or("no node answers; start them with `kv cluster`".to_owned());
        let is_read = matches!(request, Request::Get(_) | Request::Status | Request::OpenSession);
        let warning = if may_take_effect && !is_read { "; the request may still take effect" } else { "" };
        Err(format!("gave up after {:?}: {reason}{warning}", wire::TIMEOUT))
    }

    pub(crate) fn put(&mut self, put: Put) -> Result<(), String> {
        // After a failure the session may have expired, so the next write starts a new one.
        let session = match self.session.take() {
            Some(session) => session.next(),
            None => {
                let text = self.call(&Request::OpenSession)?.unwrap_or_default();
                let words = Vec::from_iter(text.split(' ').filter_map(|word| word.parse().ok()));
                Session::from_words(words.try_into().map_err(|_| "the node sent no session")?)
            }
        };
        self.call(&Request::PutOnce(session, put))?;
        self.session = Some(session);
        Ok(())
    }

    /// Returns the leader's status. Without a leader, the error has the status of each node.
    pub(crate) fn status(&mut self) -> Result<String, String> {
        let mut status = self.call(&Request::Status).map_err(|_| self.describe_nodes())?.unwrap_or_default();
        let cluster_of = |(node, address)| match inspect(address, Request::LocalCluster) {
            Ok(Response::Ok(cluster)) => Some((cluster?, node)),
            _ => None,
        };
        let clusters = BTreeMap::from_iter(self.nodes().filter_map(cluster_of));
        if clusters.len() > 1 {
            status += "\nWARNING: clients without --cluster-id can reach several clusters:";
            status
                .extend(clusters.iter().map(|(cluster, node)| format!("\n  {node} is in cluster {cluster}")));
        }
        Ok(status)
    }

    /// Describes a cluster that has no leader.
    pub(crate) fn describe_nodes(&self) -> String {
        let (lines, statuses) = self.describe_each_node();
        format!("there is no leader\n{lines}\n{}", recovery_advice(&statuses))
    }

    /// Returns a line or two about each node, and the status of those that have one.
    fn describe_each_node(&self) -> (String, Vec<(NodeId, String)>) {
        let (mut lines, mut statuses) = (Vec::new(), Vec::new());
        for (node, address) in self.nodes() {
            lines.push(match inspect(address, Request::LocalStatus) {
                Ok(Response::Ok(Some(status))) => {
                    statuses.push((node, status.clone()));
                    status
                }
                Ok(Response::Ok(None)) => format!("{node} is empty, and waits for `kv init` or `kv add`"),
                _ => format!("{node} does not answer at {address}"),
            });
        }
        (lines.join("\n"), statuses)
    }

    pub(crate) fn add(&mut self, node: NodeId) -> Result<(), String> {
        self.call(&Request::AddLearner(node))?;
        let result = self.call(&Request::Promote(node));
        result.map(drop).map_err(|error| format!("{node} was added as a learner, but not promoted: {error}"))
    }

    /// Founds a cluster of `founders`, and waits until all of them vote.
    pub(crate) fn init(&mut self, founders: &[NodeId], election_timeout: Duration) -> Result<(), String> {
        if self.cluster.is_some() {
            return Err(
                "a new cluster draws its own ID; leave out `--cluster-id`, here and on the nodes".into()
            );
        }
        if let Some(node) = self.find_member() {
            return Err(format!("{node} already belongs to a cluster; use `kv add` to extend it"));
        }
        let first = self.bootstrap(founders)?;
        // A node that has just started listens for two max election timeouts.
        let deadline = Instant::now() + 4 * election_timeout + wire::TIMEOUT / 2;
        // The read succeeds once the cluster is founded, and the unchanged configuration once it is committed.
        while self.call(&Request::CommitIndex).is_err() {
            if Instant::now() >= deadline {
                return Err(format!(
                    "no cluster yet: {first} founds it as soon as all founders run, upgraded and without `--cluster-id`\n{}",
                    self.describe_each_node().0
                ));
            }
        }
        // The cluster may be that of another `kv init`.
        let is_empty = |address| matches!(inspect(address, Request::LocalStatus), Ok(Response::Ok(None)));
        if let Some(node) = founders.iter().find(|node| is_empty(self.addresses[usize::from(node.0)])) {
            return Err(format!("a cluster was founded without {node}; use `kv add` to extend it"));
        }
        self.call(&Request::Promote(first)).map(drop)
    }

    /// Tells the first of `founders` to found a cluster once all are running and empty. Returns that node.
    pub(crate) fn bootstrap(&self, founders: &[NodeId]) -> Result<NodeId, String> {
        let first = *founders.iter().min().ok_or("name at least one node")?;
        let address = self.addresses[usize::from(first.0)];
        let deadline = Instant::now() + wire::TIMEOUT;
        while let Err(error) = inspect(address, Request::Found(founders.to_vec())) {
            if error.kind() == io::ErrorKind::UnexpectedEof {
                return Err(format!("{first} {HANGS_UP}"));
            }
            if Instant::now() >= deadline {
                return Err(format!("{first} does not answer at {address} ({error}); start it first"));
            }
            thread::sleep(RETRY_DELAY);
        }
        Ok(first)
    }

    /// Returns a node that belongs to a cluster. Unlike the library, the client also knows the nodes that are no founders.
    pub(crate) fn find_member(&self) -> Option<NodeId> {
        let is_member = |address| matches!(inspect(address, Request::LocalStatus), Ok(Response::Ok(Some(_))));
        self.nodes().find(|(_, address)| is_member(*address)).map(|(node, _)| node)
    }

    fn nodes(&self) -> impl Iterator<Item = (NodeId, SocketAddr)> {
        (0..=u8::MAX).map(NodeId).zip(self.addresses.iter().copied())
    }
}
