//! A cluster of the key-value example, with one process per node on loopback.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::PathBuf;
use std::process::{Child, Command};
use std::{fs, io};

use crate::kv::client::Client;
use crate::retry_until_some;

/// If this environment variable is set, the test binary acts as the key-value example program
/// instead of running the tests. The variable's value selects the storage implementation.
pub(crate) const STORAGE_ENV: &str = "KV_STORAGE";

const NODE_COUNT: usize = 5;

pub(crate) struct Cluster {
    storage_kind: &'static str,
    addresses: Vec<SocketAddr>,
    /// Further flags for every command.
    pub(crate) flags: Vec<String>,
    processes: [Option<Child>; NODE_COUNT],
    pub(crate) folder: tempfile::TempDir,
}

impl Cluster {
    /// Starts n1 to n3, and founds a cluster of them.
    pub(crate) fn start(storage_kind: &'static str) -> Self {
        let mut cluster = Self::without_nodes(storage_kind);
        cluster.init();
        cluster
    }

    pub(crate) fn init(&mut self) {
        (0..3).for_each(|node_index| self.restart(node_index));
        self.run(&["init"]).expect("the nodes are empty");
    }

    /// Finds free ports for five nodes.
    pub(crate) fn without_nodes(storage_kind: &'static str) -> Self {
        // Choose ports below the ephemeral range, so that the OS does not give a restarting node's port to
        // an outgoing connection.
        let first_port = 10_000 + std::process::id() as u16 % 2_000 * 10;
        let candidate_addresses =
            (first_port..32_000).map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        let addresses = candidate_addresses
            .filter(|address| TcpListener::bind(address).is_ok())
            .take(NODE_COUNT)
            .collect();
        let folder =
            tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("the target folder is writable");
        Self { storage_kind, addresses, flags: Vec::new(), processes: Default::default(), folder }
    }

    pub(crate) fn client(&self) -> Client {
        Client::new(self.addresses.clone())
    }

    /// Builds a command that runs the example with `arguments`.
    pub(crate) fn example_command(&self, arguments: &[&str]) -> Command {
        let addresses: Vec<_> = self.addresses.iter().map(ToString::to_string).collect();
        let mut command = Command::new(std::env::current_exe().expect("this program has a path"));
        command.env(STORAGE_ENV, self.storage_kind).args(arguments).arg("--data").arg(self.folder.path());
        command.args([
            "--addresses",
            &addresses.join(","),
            "--election-ms",
            "150",
            "--snapshot-every",
            "100",
        ]);
        command.args(&self.flags);
        command
    }

    /// Runs the example, and returns its output, or else its error.
    pub(crate) fn run(&self, arguments: &[&str]) -> Result<String, String> {
        let output = self.example_command(arguments).output().expect("this program can be started");
        let text = |bytes| String::from_utf8_lossy(bytes).trim().to_owned();
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    }

    /// Runs the example until it succeeds. On a busy machine, an election can interrupt any request.
    pub(crate) fn retry(&self, arguments: &[&str]) -> String {
        retry_until_some(arguments[0], || self.run(arguments).ok())
    }

    /// The node's database file.
    pub(crate) fn file(&self, node_index: usize) -> PathBuf {
        self.folder.path().join(format!("n{}.redb", node_index + 1))
    }

    /// What the node has printed in all its runs.
    pub(crate) fn log(&self, node_index: usize) -> String {
        fs::read_to_string(self.file(node_index).with_extension("log")).unwrap_or_default()
    }

    /// Waits until the node exits by itself, and returns its last line.
    pub(crate) fn await_exit(&mut self, node_index: usize) -> String {
        let process = self.processes[node_index].as_mut().expect("the node was started");
        let status = retry_until_some("a node to stop", || process.try_wait().expect("the process is ours"));
        assert_eq!(status.code(), Some(1));
        self.processes[node_index] = None;
        self.log(node_index).lines().last().unwrap_or_default().to_owned()
    }

    /// Kills the node and deletes its database.
    pub(crate) fn wipe(&mut self, node_index: usize) -> io::Result<()> {
        self.kill(node_index);
        fs::remove_file(self.file(node_index))
    }

    /// Sends SIGKILL to the node's process, and waits until the process has exited.
    pub(crate) fn kill(&mut self, node_index: usize) {
        if let Some(mut process) = self.processes[node_index].take() {
            let exit_status = process.try_wait().expect("the process is ours");
            _ = process.kill();
            _ = process.wait();
            assert!(
                exit_status.is_none() || std::thread::panicking(),
                "n{} had exited: {exit_status:?}",
                node_index + 1
            );
        }
    }

    pub(crate) fn restart(&mut self, node_index: usize) {
        self.spawn(node_index, &["serve", &(node_index + 1).to_string()]);
    }

    /// Replaces the node's process with a run of the example.
    pub(crate) fn spawn(&mut self, node_index: usize, arguments: &[&str]) {
        self.kill(node_index);
        let mut command = self.example_command(arguments);
        let log =
            fs::File::options().create(true).append(true).open(self.file(node_index).with_extension("log"));
        command.stderr(log.expect("the folder is writable"));
        self.processes[node_index] = Some(command.spawn().expect("this program can be started"));
    }

    /// Kills all running nodes before restarting any of them, so that only state on disk survives.
    pub(crate) fn restart_all(&mut self) {
        let running_nodes: Vec<_> =
            (0..NODE_COUNT).filter(|node_index| self.processes[*node_index].is_some()).collect();
        running_nodes.iter().for_each(|node_index| self.kill(*node_index));
        running_nodes.iter().for_each(|node_index| self.restart(*node_index));
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for log in (0..NODE_COUNT).map(|node_index| self.log(node_index)) {
                let lines = Vec::from_iter(log.lines());
                println!("{}", lines[lines.len().saturating_sub(20)..].join("\n"));
            }
        }
        (0..NODE_COUNT).for_each(|node_index| self.kill(node_index));
    }
}
