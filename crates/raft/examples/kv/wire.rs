//! The protocol: each frame is a 4-byte length and a postcard value. It has no authentication and no encryption.
//!
//! Nodes and clients of the last release must understand every frame between nodes, and every response, so no variant or
//! field can be added to those or moved. A node closes the connection after a request that it does not know.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use whitewater_raft::service::{ClusterId, Envelope, NodeId, Session};

use super::store::{Command, Put};

/// The max combined size of a key and its value.
pub(crate) const MAX_PUT_BYTES: usize = 64 << 10;

/// The max frame size. It fits a Raft message, which has at most 1 MiB of entries or snapshot data.
const MAX_FRAME_BYTES: usize = 2 << 20;

pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);

/// An incoming frame: a Raft message from a peer, or a client request.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) enum Frame {
    Raft(Envelope<Command>),
    Client(Request),
    /// A request that only a node of this cluster may answer.
    ClientOf(ClusterId, Request),
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) enum Request {
    /// A write without a session, which must not be retried.
    Put(Put),
    Get(String),
    /// The leader's status.
    Status,
    AddLearner(NodeId),
    Promote(NodeId),
    Remove(NodeId),
    ForceRemove(NodeId),
    /// The commit index, after a linearizable read.
    CommitIndex,
    PutOnce(Session, Put),
    /// The status of the node that receives this, or no value if it is empty.
    LocalStatus,
    /// Like `Found`, with the node that receives this as the only founder.
    Bootstrap,
    /// The cluster ID of the node that receives this.
    LocalCluster,
    /// Bootstraps the node that receives this with these founders.
    Found(Vec<NodeId>),
    /// The three numbers of a new session, from any node.
    OpenSession,
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) enum Response {
    /// Success, with the value that was read.
    Ok(Option<String>),
    /// The request had no effect, and may succeed later or on the leader.
    Retry { leader: Option<NodeId>, reason: String },
    /// The request is invalid.
    Error(String),
    /// The request may or may not take effect.
    OutcomeUnknown(String),
    /// The learner is running, but cannot be promoted yet.
    CatchingUp,
}

pub(crate) fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let stream = TcpStream::connect_timeout(&address, Duration::from_secs(1))?;
    configure(&stream).map(|()| stream)
}

pub(crate) fn configure(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))
}

pub(crate) fn write(mut stream: &TcpStream, value: &impl Serialize) -> io::Result<()> {
    let body = postcard::to_vec(value).map_err(io::Error::other)?;
    let length = u32::try_from(body.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes()[..], &body].concat())
}

pub(crate) fn read<T: DeserializeOwned>(mut stream: &TcpStream) -> io::Result<T> {
    let mut length_bytes = [0; 4];
    stream.read_exact(&mut length_bytes)?;
    let length = u32::from_be_bytes(length_bytes) as usize;
    if length > MAX_FRAME_BYTES {
        return Err(io::Error::other(format!(
            "a frame of {length} bytes exceeds the limit of {MAX_FRAME_BYTES}"
        )));
    }
    let mut body = vec![0; length];
    stream.read_exact(&mut body)?;
    postcard::from_bytes(&body).map_err(io::Error::other)
}
