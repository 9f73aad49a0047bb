//! Runs the noraft library under the benchmark workload on the turmoil simulator, for comparison with
//! Whitewater. The turmoil setup has no disks, state machine or checks.

use crate::plain_node::{NODE_COUNT, PlainNode, SharedState};
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};
use turmoil::net::UdpSocket;

const UDP_PORT: u16 = 7000;

/// Simulates the cluster for `seconds`, with `request_rate` requests per second. Returns the number of committed entries.
pub(crate) fn count_commits(seconds: u64, request_rate: u32) -> u64 {
    let mut sim = turmoil::Builder::new()
        .simulation_duration(Duration::from_secs(seconds + 1))
        .min_message_latency(Duration::from_millis(1))
        .max_message_latency(Duration::from_millis(10))
        .rng_seed(1)
        .build();
    let shared = Rc::new(RefCell::new(SharedState::default()));
    for id in 0..NODE_COUNT {
        let shared = Rc::clone(&shared);
        sim.host(format!("n{id}"), move || run_node(id, Rc::clone(&shared)));
    }
    let client_state = Rc::clone(&shared);
    sim.client("client", async move {
        let (socket, host_addresses) = (UdpSocket::bind(("0.0.0.0", UDP_PORT)).await?, host_addresses());
        for _ in 0..seconds * u64::from(request_rate) {
            let leader_id = client_state.borrow().leader_id;
            socket.send_to(&[], host_addresses[leader_id as usize]).await?;
            sleep(Duration::from_secs(1) / request_rate).await;
        }
        Ok(())
    });
    sim.run().expect("the client finishes in time");
    shared.borrow().commit_index
}

fn host_addresses() -> Vec<(std::net::IpAddr, u16)> {
    (0..NODE_COUNT).map(|id| (turmoil::lookup(format!("n{id}")), UDP_PORT)).collect()
}

async fn run_node(id: u64, shared: Rc<RefCell<SharedState>>) -> turmoil::Result {
    let (socket, host_addresses) = (UdpSocket::bind(("0.0.0.0", UDP_PORT)).await?, host_addresses());
    let (mut node, mut deadline, mut datagram) = (PlainNode::new(id), Instant::now(), [0; 8]);
    loop {
        if let Some(timeout) = node.take_actions(&mut shared.borrow_mut()) {
            deadline = Instant::now() + timeout;
        }
        for (peer, datagram) in node.outbox.drain(..) {
            socket.send_to(&datagram, host_addresses[peer as usize]).await?;
        }
        tokio::select! {
            biased;
            () = sleep_until(deadline) => node.on_timeout(),
            received = socket.recv_from(&mut datagram) => node.on_datagram(&datagram[..received?.0], &shared.borrow()),
        }
    }
}
