//! Runs the benchmark's cluster on madsim. Takes the simulated seconds and the requests per second, and prints the number
//! of committed entries.

#[path = "../../benches/speed/plain_node.rs"]
mod plain_node;

use crate::plain_node::{HEARTBEAT_INTERVAL, NODE_COUNT, PlainNode, SharedState};
use madsim::net::UdpSocket;
use madsim::runtime::Runtime;
use madsim::time::{Instant, interval, sleep_until};
use std::cell::RefCell;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

thread_local! {
    // Tasks must be `Send`, although one thread runs them all.
    static SHARED: RefCell<SharedState> = RefCell::default();
}

fn main() -> io::Result<()> {
    let numbers = Vec::from_iter(std::env::args().skip(1).map(|arg| arg.parse::<u32>()));
    let [Ok(seconds), Ok(request_rate)] = numbers[..] else {
        return Err(io::Error::other("usage: madsim-cluster SECONDS REQUESTS_PER_SECOND"));
    };
    let mut config = madsim::Config::default();
    config.net.send_latency = Duration::from_millis(1)..Duration::from_millis(10);
    let runtime = Runtime::with_seed_and_config(1, config);
    let host = |id| runtime.create_node().ip(address(id).ip()).build();
    for id in 0..NODE_COUNT {
        host(id).spawn(async move { run_node(id).await.expect("the network has no faults") });
    }
    runtime.block_on(host(NODE_COUNT).spawn(run_client(seconds, request_rate)))??;
    println!("{}", SHARED.with_borrow(|shared| shared.commit_index));
    Ok(())
}

fn address(id: u64) -> SocketAddr {
    ([10, 0, 0, 1 + id as u8], 7000).into()
}

async fn run_client(seconds: u32, request_rate: u32) -> io::Result<()> {
    let socket = UdpSocket::bind(address(NODE_COUNT)).await?;
    let mut ticks = interval(Duration::from_secs(1) / request_rate);
    for _ in 0..seconds * request_rate {
        ticks.tick().await;
        socket.send_to(address(SHARED.with_borrow(|shared| shared.leader_id)), &[]).await?;
    }
    Ok(())
}

struct Host {
    socket: UdpSocket,
    /// The node, and when its timer fires.
    state: Mutex<(PlainNode, Instant)>,
}

impl Host {
    /// Passes an event to the node, and sends its messages. Returns when its timer fires.
    async fn step(&self, event: impl FnOnce(&mut PlainNode, Instant, &SharedState)) -> Instant {
        let (outbox, deadline) = SHARED.with_borrow_mut(|shared| {
            let (node, deadline) = &mut *self.state.lock().expect("no task panics");
            event(node, *deadline, shared);
            if let Some(timeout) = node.take_actions(shared) {
                *deadline = Instant::now() + timeout;
            }
            (std::mem::take(&mut node.outbox), *deadline)
        });
        for (peer, datagram) in outbox {
            self.socket.send_to(address(peer), &datagram).await.expect("the network has no faults");
        }
        deadline
    }
}

async fn run_node(id: u64) -> io::Result<()> {
    let socket = UdpSocket::bind(address(id)).await?;
    let host = Arc::new(Host { socket, state: Mutex::new((PlainNode::new(id), Instant::now())) });
    // A timeout around each receive would leave stale timers in madsim's queue, which cost time.
    madsim::task::spawn(run_timer(Arc::clone(&host)));
    let mut datagram = [0; 8];
    loop {
        let (length, _) = host.socket.recv_from(&mut datagram).await?;
        host.step(|node, _, shared| node.on_datagram(&datagram[..length], shared)).await;
    }
}

async fn run_timer(host: Arc<Host>) {
    let mut deadline = host.step(|_, _, _| {}).await;
    loop {
        // Winning an election brings the deadline forward.
        sleep_until(deadline.min(Instant::now() + HEARTBEAT_INTERVAL)).await;
        let fire_if_due = |node: &mut PlainNode, deadline, _: &SharedState| {
            if Instant::now() >= deadline {
                node.on_timeout();
            }
        };
        deadline = host.step(fire_if_due).await;
    }
}
