//! A replicated key-value store on TCP and files. The crate's README shows how to run it.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a real service needs a clock and threads"
)]
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "this is a command")]

pub(crate) mod client;
pub(crate) mod disk;
mod server;
pub(crate) mod store;
pub(crate) mod wire;

use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use clap::{Parser, Subcommand, value_parser};
use whitewater_raft::service::{BoxError, Builder, NodeId, Storage};

use self::client::Client;
use self::disk::Disk;
use self::store::Put;
use self::wire::Request;

/// The number of nodes that bootstrap the cluster. Other nodes must be added with `kv add`.
const INITIAL_VOTERS: u8 = 3;

/// A replicated key-value store.
///
/// It has no authentication or encryption: anyone who can connect can read, write, and pose as a node.
#[derive(Parser)]
#[command(name = "kv")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
    /// Addresses of node 1, node 2 and so on; the same for all nodes and clients
    #[arg(long, global = true, value_delimiter = ',')]
    #[arg(default_value = "127.0.0.1:7301,127.0.0.1:7302,127.0.0.1:7303,127.0.0.1:7304,127.0.0.1:7305")]
    addresses: Vec<SocketAddr>,
    /// Folder for the nodes' files
    #[arg(long, global = true, default_value = "kv-data")]
    data: PathBuf,
    /// Min election timeout in milliseconds
    #[arg(long, global = true, default_value_t = 1000, value_parser = value_parser!(u32).range(10..=600_000))]
    election_ms: u32,
    /// Number of entries between snapshots
    #[arg(long, global = true, default_value_t = 10_000, value_parser = value_parser!(u64).range(1..))]
    snapshot_every: u64,
}

#[derive(Subcommand)]
enum Command {
    /// Run nodes 1 to 3 in this process
    Cluster,
    /// Run one node
    Serve {
        #[arg(value_parser = value_parser!(u8).range(1..))]
        node: u8,
    },
    /// Write a value
    Put { key: String, value: String },
    /// Read a value
    Get { key: String },
    /// Show the leader and the members
    Status,
    /// Add a running node as a learner, and promote it when it has caught up
    Add { node: u8 },
    /// Remove a node
    Remove { node: u8 },
}

impl Arguments {
    fn node_id(&self, node_number: u8) -> Result<NodeId, String> {
        let id = node_number.checked_sub(1).filter(|id| usize::from(*id) < self.addresses.len());
        id.map(NodeId).ok_or(format!("node {node_number} has no address; see --addresses"))
    }

    fn serve<S: Storage<Put>>(
        &self,
        node_number: u8,
        open_storage: fn(&Path) -> Result<S, BoxError>,
    ) -> Result<(), BoxError> {
        // All initial voters need an address.
        let (id, _) = (self.node_id(node_number)?, self.node_id(INITIAL_VOTERS)?);
        let address = self.addresses[usize::from(id.0)];
        let listener =
            TcpListener::bind(address).map_err(|error| format!("cannot listen on {address}: {error}"))?;
        let path = self.data.join(format!("{id}.redb"));
        let storage =
            open_storage(&path).map_err(|error| format!("cannot open {}: {error}", path.display()))?;
        let builder = match id.0 < INITIAL_VOTERS {
            true => Builder::new(id, (0..INITIAL_VOTERS).map(NodeId)),
            false => Builder::joining(id),
        };
        let timeout = Duration::from_millis(self.election_ms.into());
        let builder = builder.election_timeout(timeout..=2 * timeout).heartbeat(timeout / 10);
        eprintln!(
            "{id} is listening on {address}, without authentication; its data is in {}",
            path.display()
        );
        server::run(builder.snapshot_every(self.snapshot_every), storage, listener, &self.addresses)
    }
}

fn run<S: Storage<Put> + 'static>(open_storage: fn(&Path) -> Result<S, BoxError>) -> Result<(), BoxError> {
    let arguments = Arc::new(Arguments::parse());
    let mut client = Client { addresses: arguments.addresses.clone(), next_node: 0 };
    match &arguments.command {
        Command::Cluster => {
            let (exit_sender, exit_receiver) = mpsc::channel();
            for node in 1..=INITIAL_VOTERS {
                let (arguments, exit_sender) = (Arc::clone(&arguments), exit_sender.clone());
                thread::spawn(move || exit_sender.send(arguments.serve(node, open_storage)));
            }
            exit_receiver.recv()??;
        }
        Command::Serve { node } => arguments.serve(*node, open_storage)?,
        Command::Put { key, value } => {
            _ = client.call(&Request::Put(Put { key: key.clone(), value: value.clone() }))?
        }
        Command::Get { key } => {
            println!("{}", client.call(&Request::Get(key.clone()))?.ok_or("no such key")?)
        }
        Command::Status => println!("{}", client.call(&Request::Status)?.unwrap_or_default()),
        Command::Add { node } => {
            client.call(&Request::AddLearner(arguments.node_id(*node)?))?;
            let promote_result = client.call(&Request::Promote(arguments.node_id(*node)?));
            promote_result
                .map_err(|error| format!("node {node} was added as a learner, but not promoted: {error}"))?;
        }
        Command::Remove { node } => _ = client.call(&Request::Remove(arguments.node_id(*node)?))?,
    }
    Ok(())
}

/// Runs the command with the storage that `open_storage` returns.
pub(crate) fn main_with<S: Storage<Put> + 'static>(
    open_storage: fn(&Path) -> Result<S, BoxError>,
) -> ExitCode {
    let result = run(open_storage).inspect_err(|error| eprintln!("error: {error}"));
    if result.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

pub(crate) fn main() -> ExitCode {
    main_with(Disk::open)
}
