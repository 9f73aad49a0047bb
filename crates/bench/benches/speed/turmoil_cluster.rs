//! Runs the noraft library under the benchmark workload on the turmoil simulator, for comparison with
//! Whitewater. The turmoil setup has no disks, state machine or checks.

use noraft::{Action, ClusterConfig, Log, LogEntries, LogPosition, Message, Node, NodeId, Role, Term};
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};
use turmoil::net::UdpSocket;
use whitewater_scenario::draws::mix;

const NODE_COUNT: u64 = 5;
const UDP_PORT: u16 = 7000;
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(50);

/// State shared by all hosts. A datagram carries an index into `messages`; an empty datagram is a
/// client request.
#[derive(Default)]
struct SharedState {
    messages: RefCell<Vec<Message>>,
    leader_id: Cell<u64>,
    commit_index: Cell<u64>,
}

/// Simulates the cluster for `seconds`, with `request_rate` requests per second. Returns the number of committed entries.
pub(crate) fn count_commits(seconds: u64, request_rate: u32) -> u64 {
    let mut sim = turmoil::Builder::new()
        .simulation_duration(Duration::from_secs(seconds + 1))
        .min_message_latency(Duration::from_millis(1))
        .max_message_latency(Duration::from_millis(10))
        .rng_seed(1)
        .build();
    let shared = Rc::new(SharedState::default());
    for id in 0..NODE_COUNT {
        let shared = Rc::clone(&shared);
        sim.host(format!("n{id}"), move || run_node(id, Rc::clone(&shared)));
    }
    let client_state = Rc::clone(&shared);
    sim.client("client", async move {
        let (socket, host_addresses) = (UdpSocket::bind(("0.0.0.0", UDP_PORT)).await?, host_addresses());
        for _ in 0..seconds * u64::from(request_rate) {
            socket.send_to(&[], host_addresses[client_state.leader_id.get() as usize]).await?;
            sleep(Duration::from_secs(1) / request_rate).await;
        }
        Ok(())
    });
    sim.run().expect("the client finishes in time");
    shared.commit_index.get()
}

fn host_addresses() -> Vec<(std::net::IpAddr, u16)> {
    (0..NODE_COUNT).map(|id| (turmoil::lookup(format!("n{id}")), UDP_PORT)).collect()
}

async fn run_node(id: u64, shared: Rc<SharedState>) -> turmoil::Result {
    let (socket, host_addresses) = (UdpSocket::bind(("0.0.0.0", UDP_PORT)).await?, host_addresses());
    let mut config = ClusterConfig::new();
    config.voters.extend((0..NODE_COUNT).map(NodeId::new));
    let log = Log::new(config, LogEntries::new(LogPosition::ZERO));
    let mut node = Node::restart(NodeId::new(id), Term::ZERO, None, log);
    let (mut deadline, mut datagram) = (Instant::now(), [0; 8]);
    loop {
        while let Some(action) = node.actions_mut().next() {
            let (peers, message): (Vec<NodeId>, _) = match action {
                Action::BroadcastMessage(message) => (node.peers().collect(), message),
                Action::SendMessage(to, message) => (vec![to], message),
                Action::SetElectionTimeout => {
                    let election_timeout =
                        Duration::from_millis(150 + mix(id, node.current_term().get()) % 150);
                    deadline = Instant::now()
                        + if node.role() == Role::Leader { HEARTBEAT_INTERVAL } else { election_timeout };
                    continue;
                }
                Action::SaveCurrentTerm
                | Action::SaveVotedFor
                | Action::AppendLogEntries(_)
                | Action::InstallSnapshot(_) => continue,
            };
            let message_position = shared.messages.borrow().len() as u64;
            shared.messages.borrow_mut().push(message);
            for peer in peers.into_iter().filter(|peer| peer.get() != id) {
                socket.send_to(&message_position.to_le_bytes(), host_addresses[peer.get() as usize]).await?;
            }
        }
        if node.role() == Role::Leader {
            shared.leader_id.set(id);
            shared.commit_index.set(node.commit_index().get());
        }
        tokio::select! {
            biased;
            () = sleep_until(deadline) => node.handle_election_timeout(),
            received = socket.recv_from(&mut datagram) => match received?.0 {
                0 => _ = node.propose_command(),
                _ => {
                    let message = &shared.messages.borrow()[u64::from_le_bytes(datagram) as usize];
                    node.handle_message(message).expect("the message is from a peer");
                }
            },
        }
    }
}
