//! A cluster of the key-value example, with one process per node on loopback.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::process::{Child, Command, Stdio};

use crate::kv::client::Client;

/// If this environment variable is set, the test binary runs as the example. Its value selects the
/// storage.
pub(crate) const STORAGE_ENV: &str = "KV_STORAGE";

pub(crate) struct Cluster {
    storage: &'static str,
    addresses: Vec<SocketAddr>,
    processes: [Option<Child>; 4],
    pub(crate) folder: tempfile::TempDir,
}

impl Cluster {
    /// Starts the first three nodes.
    pub(crate) fn start(storage: &'static str) -> Self {
        // These ports are below the ephemeral range, so they stay free during a restart.
        let first_port = 10_000 + std::process::id() as u16 % 2_000 * 10;
        let candidates = (first_port..32_000).map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        let addresses = candidates.filter(|address| TcpListener::bind(address).is_ok()).take(4).collect();
        let folder =
            tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("the target folder is writable");
        let mut cluster = Self { storage, addresses, processes: Default::default(), folder };
        (0..3).for_each(|node| cluster.restart(node));
        cluster
    }

    pub(crate) fn client(&self) -> Client {
        Client { addresses: self.addresses.clone(), next_node: 0 }
    }

    /// Builds a command that runs the example with `arguments`.
    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let addresses: Vec<_> = self.addresses.iter().map(ToString::to_string).collect();
        let mut command = Command::new(std::env::current_exe().expect("this program has a path"));
        command.env(STORAGE_ENV, self.storage).args(arguments).arg("--data").arg(self.folder.path());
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

    /// Sends SIGKILL, and waits until the process is gone.
    pub(crate) fn kill(&mut self, node: usize) {
        if let Some(mut process) = self.processes[node].take() {
            let exit = process.try_wait().expect("the process is ours");
            _ = process.kill();
            _ = process.wait();
            assert!(exit.is_none() || std::thread::panicking(), "n{} had exited: {exit:?}", node + 1);
        }
    }

    pub(crate) fn restart(&mut self, node: usize) {
        self.kill(node);
        let mut command = self.command(&["serve", &(node + 1).to_string()]);
        // Each start prints a line. Set KV_LOG to see those, and the reason for an exit.
        if std::env::var_os("KV_LOG").is_none() {
            command.stderr(Stdio::null());
        }
        self.processes[node] = Some(command.spawn().expect("this program can be started"));
    }

    /// Kills all running nodes before it restarts any, so that only the files remain.
    pub(crate) fn restart_all(&mut self) {
        let running: Vec<_> = (0..4).filter(|node| self.processes[*node].is_some()).collect();
        running.iter().for_each(|node| self.kill(*node));
        running.iter().for_each(|node| self.restart(*node));
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        (0..4).for_each(|node| self.kill(node));
    }
}
