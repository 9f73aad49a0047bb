//! A cluster of the key-value example, with one process per node on loopback.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::process::{Child, Command, Stdio};

use crate::kv::client::Client;

/// If this environment variable is set, the test binary acts as the key-value example program
/// instead of running the tests. The variable's value selects the storage implementation.
pub(crate) const STORAGE_ENV: &str = "KV_STORAGE";

pub(crate) struct Cluster {
    storage_kind: &'static str,
    addresses: Vec<SocketAddr>,
    processes: [Option<Child>; 4],
    pub(crate) folder: tempfile::TempDir,
}

impl Cluster {
    /// Finds free ports for four nodes and starts n1 to n3. A test can start n4 later.
    pub(crate) fn start(storage_kind: &'static str) -> Self {
        // Choose ports below the ephemeral range, so that the OS does not give a restarting node's port to
        // an outgoing connection.
        let first_port = 10_000 + std::process::id() as u16 % 2_000 * 10;
        let candidate_addresses =
            (first_port..32_000).map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        let addresses =
            candidate_addresses.filter(|address| TcpListener::bind(address).is_ok()).take(4).collect();
        let folder =
            tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("the target folder is writable");
        let mut cluster = Self { storage_kind, addresses, processes: Default::default(), folder };
        (0..3).for_each(|node_index| cluster.restart(node_index));
        cluster
    }

    pub(crate) fn client(&self) -> Client {
        Client { addresses: self.addresses.clone(), next_node: 0 }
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
        command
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
        self.kill(node_index);
        let mut command = self.example_command(&["serve", &(node_index + 1).to_string()]);
        // Nodes print to stderr whenever they start or exit with an error. Set KV_LOG to see that output.
        if std::env::var_os("KV_LOG").is_none() {
            command.stderr(Stdio::null());
        }
        self.processes[node_index] = Some(command.spawn().expect("this program can be started"));
    }

    /// Kills all running nodes before restarting any of them, so that only state on disk survives.
    pub(crate) fn restart_all(&mut self) {
        let running_nodes: Vec<_> =
            (0..4).filter(|node_index| self.processes[*node_index].is_some()).collect();
        running_nodes.iter().for_each(|node_index| self.kill(*node_index));
        running_nodes.iter().for_each(|node_index| self.restart(*node_index));
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        (0..4).for_each(|node_index| self.kill(node_index));
    }
}
