//! A replicated key-value store on TCP and files. The crate's README shows how to run it.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a real service needs a clock and threads"
)]
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "this is a command")]

pub(crate) mod client;
pub(crate) mod disk;
mod old_files;
mod server;
pub(crate) mod snapshots;
pub(crate) mod store;
pub(crate) mod wire;

use std::fmt::Display;
use std::hash::{BuildHasher, RandomState};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::thread;
use std::time::Duration;

use clap::{Parser, Subcommand, value_parser};
use whitewater_raft::service::{BoxError, Builder, ClusterId, Error, NodeId, Storage};

use self::client::Client;
use self::disk::Disk;
use self::store::{Command, Put};
use self::wire::Request;

/// The nodes that `kv cluster` runs.
const LOCAL_NODES: [u8; 3] = [1, 2, 3];

/// A replicated key-value store.
///
/// It has no authentication or encryption: anyone who can connect can read, write, and pose as a node.
#[derive(Parser)]
#[command(name = "kv")]
struct Arguments {
    #[command(subcommand)]
    action: Action,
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
    /// Max size of the log in MiB; a snapshot starts at half of it
    #[arg(long, global = true, default_value_t = 64, value_parser = value_parser!(u32).range(1..))]
    max_log_mib: u32,
    /// The ID from `kv status`, so that nodes and clients refuse any other cluster
    #[arg(long, global = true)]
    cluster_id: Option<ClusterId>,
}

#[derive(Subcommand)]
enum Action {
    /// Run nodes 1 to 3 in this process, and found a cluster if all are empty
    Cluster,
    /// Run one node; an empty one waits for `init` or `add`
    Serve {
        #[arg(value_parser = value_parser!(u8).range(1..))]
        node: u8,
    },
    /// Found a cluster of running, empty nodes
    Init {
        #[arg(default_values_t = LOCAL_NODES)]
        nodes: Vec<u8>,
    },
    /// Write a value
    Put { key: String, value: String },
    /// Read a value
    Get { key: String },
    /// Show the leader, the members and each one's progress; without a leader, the node with the latest log
    Status,
    /// Add a running node as a learner, and promote it when it has caught up
    Add { node: u8 },
    /// Remove a node
    Remove {
        node: u8,
        /// Even if the remaining voters have no running majority, which stops the cluster
        #[arg(long)]
        force: bool,
    },
    /// Make a stopped node the only voter of a new cluster; writes that it lacks are lost
    ForceNewCluster { node: u8 },
}

impl Arguments {
    fn node_id(&self, node_number: u8) -> Result<NodeId, String> {
        let id = node_number.checked_sub(1).filter(|id| usize::from(*id) < self.addresses.len());
        id.map(NodeId).ok_or(format!("node {node_number} has no address; see --addresses"))
    }

    fn path(&self, id: NodeId) -> PathBuf {
        self.data.join(format!("{id}.redb"))
    }

    fn election_timeout(&self) -> Duration {
        Duration::from_millis(self.election_ms.into())
    }

    fn builder(&self, id: NodeId) -> Builder {
        let timeout = self.election_timeout();
        let builder = Builder::member(id, RandomState::new().hash_one(0))
            .election_timeout(timeout..=2 * timeout)
            .heartbeat(timeout / 10)
            .snapshot_every(self.snapshot_every)
            .max_log_bytes(u64::from(self.max_log_mib) << 20);
        self.cluster_id.into_iter().fold(builder, Builder::cluster)
    }

    fn serve<S: Storage<Command>>(
        &self,
        node_number: u8,
        open_storage: OpenStorage<S>,
    ) -> Result<(), BoxError> {
        let id = self.node_id(node_number)?;
        let (address, path) = (self.addresses[usize::from(id.0)], self.path(id));
        let listener =
            TcpListener::bind(address).map_err(|error| format!("cannot listen on {address}: {error}"))?;
        let remedy = format!(
            "if its files are damaged, run `kv remove {node_number}`, delete them, start it, and run `kv add {node_number}`; \
             without another majority, restore a backup and run `kv force-new-cluster`"
        );
        let storage = open_storage(&path)
            .map_err(|error| format!("cannot open {}: {error}; {remedy}", path.display()))?;
        eprintln!(
            "{id} is listening on {address}, without authentication; its data is in {}",
            path.display()
        );
        let result = server::run(self.builder(id), storage, listener, &self.addresses);
        // The listener's thread frees the port at its next connection.
        _ = wire::connect(address);
        result.map_err(|error| {
            let is_damaged = matches!(error, Error::Storage(_) | Error::Corrupt(_) | Error::Restore(_));
            let remedy = if is_damaged { format!("; {remedy}") } else { String::new() };
            format!("{id} has stopped ({}): {error}{remedy}", path.display()).into()
        })
    }

    fn node_ids(&self, node_numbers: &[u8]) -> Result<Vec<NodeId>, String> {
        node_numbers.iter().map(|node| self.node_id(*node)).collect()
    }
}

type OpenStorage<S> = fn(&Path) -> Result<S, BoxError>;

/// Runs the local nodes until all of them have stopped.
fn run_cluster<S: Storage<Command> + 'static>(
    arguments: &Arguments,
    client: Client,
    open_storage: OpenStorage<S>,
) -> Result<(), BoxError> {
    let nodes = arguments.node_ids(&LOCAL_NODES)?;
    let has_any = |extension| nodes.iter().any(|id| arguments.path(*id).with_extension(extension).exists());
    let log_error = |error: &dyn Display| eprintln!("error: {error}");
    if !has_any("snapshots") {
        thread::spawn(move || {
            // At every start but the first, a cluster exists.
            if client.find_member().is_none() {
                _ = client.bootstrap(&nodes).inspect_err(|error| log_error(error));
            }
        });
    } else if !has_any("redb") {
        log_error(&"only snapshots remain; restore the databases, or run `kv init` to start over");
    }
    thread::scope(|scope| {
        for node in LOCAL_NODES {
            scope
                .spawn(move || _ = arguments.serve(node, open_storage).inspect_err(|error| log_error(error)));
        }
    });
    Err("all nodes have stopped".into())
}

fn run<S: Storage<Command> + 'static>(open_storage: OpenStorage<S>) -> Result<(), BoxError> {
    let arguments = Arguments::parse();
    let mut client = Client::new(arguments.addresses.clone());
    client.cluster = arguments.cluster_id;
    match &arguments.action {
        Action::Cluster => run_cluster(&arguments, client, open_storage)?,
        Action::Serve { node } => arguments.serve(*node, open_storage)?,
        Action::Init { nodes } => client.init(&arguments.node_ids(nodes)?, arguments.election_timeout())?,
        Action::Put { key, value } => {
            client.put(Put { key: key.as_str().into(), value: value.as_str().into() })?
        }
        Action::Get { key } => println!("{}", client.call(&Request::Get(key.clone()))?.ok_or("no such key")?),
        Action::Status => println!("{}", client.status()?),
        Action::Add { node } => client.add(arguments.node_id(*node)?)?,
        Action::Remove { node, force } => {
            let remove = if *force { Request::ForceRemove } else { Request::Remove };
            client.call(&remove(arguments.node_id(*node)?))?;
        }
        Action::ForceNewCluster { node } => {
            let id = arguments.node_id(*node)?;
            let path = arguments.path(id);
            let storage = if path.exists() { open_storage(&path) } else { Err("no such file".into()) };
            let storage = storage.map_err(|error| format!("cannot open {}: {error}", path.display()))?;
            let cluster = arguments.builder(id).force_new_cluster(storage)?;
            println!(
                "{id} is the only voter of the new cluster {cluster}. Any write that it lacked is lost.\n\
                 Stop the other nodes, delete their files, and add them. Give all nodes and clients the new --cluster-id."
            );
        }
    }
    Ok(())
}

/// Runs the command with the storage that `open_storage` returns.
pub(crate) fn main_with<S: Storage<Command> + 'static>(open_storage: OpenStorage<S>) -> ExitCode {
    let result = run(open_storage).inspect_err(|error| eprintln!("error: {error}"));
    if result.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

pub(crate) fn main() -> ExitCode {
    main_with(Disk::open)
}
