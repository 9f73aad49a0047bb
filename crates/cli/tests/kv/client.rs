//! The example's client, with nodes that hang and in a cluster without a quorum.

#![allow(clippy::unwrap_used, reason = "these are tests without a harness")]

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::thread;
use std::time::Duration;

use whitewater_raft::service::{ClusterId, NodeId};

use crate::cluster::Cluster;
use crate::kv::client::{Client, recovery_advice};
use crate::kv::wire::{self, Frame, Request, Response};
use crate::retry_until_some;

pub(crate) const TESTS: [(&str, fn()); 3] = [
    ("init_fails_with_the_reason", init_fails_with_the_reason),
    (
        "client_moves_on_from_a_silent_node_but_takes_its_late_response",
        client_moves_on_from_a_silent_node_but_takes_its_late_response,
    ),
    ("status_without_a_quorum_names_the_latest_log", status_without_a_quorum_names_the_latest_log),
];

fn client_moves_on_from_a_silent_node_but_takes_its_late_response() {
    let listeners = [(); 2].map(|()| TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap());
    let mut client = Client::new(listeners.iter().map(|listener| listener.local_addr().unwrap()).collect());
    thread::spawn(move || {
        // The leader is silent until the client has asked the follower.
        let [leader, follower] = listeners.map(|listener| {
            let (stream, _) = listener.accept().unwrap();
            wire::read::<Frame>(&stream).unwrap();
            stream
        });
        wire::write(&follower, &Response::Retry { leader: Some(NodeId(0)), reason: String::new() }).unwrap();
        wire::write(&leader, &Response::Ok(Some("value".into()))).unwrap();
    });
    assert_eq!(client.call(&Request::Get("key".into())), Ok(Some("value".into())));
}

/// Starts a node that gives this response to every request, or else hangs up.
fn mock_node(respond: fn() -> Option<Response>) -> SocketAddr {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            wire::read::<Frame>(&stream).unwrap();
            if let Some(response) = respond() {
                wire::write(&stream, &response).unwrap();
            }
        }
    });
    address
}

fn init_fails_with_the_reason() {
    let init = |address, cluster| {
        let mut client = Client::new(vec![address]);
        client.cluster = cluster;
        client.init(&[NodeId(0)], Duration::ZERO).unwrap_err()
    };
    // A cluster serves reads, but the founder is still empty.
    let empty_node = mock_node(|| Some(Response::Ok(None)));
    assert!(init(empty_node, None).contains("a cluster was founded without n1"));
    assert!(init(empty_node, Some(ClusterId::from(7))).contains("leave out `--cluster-id`"));
    assert!(init(mock_node(|| None), None).contains("needs an upgrade"));
}

fn status_without_a_quorum_names_the_latest_log() {
    let mut cluster = Cluster::start("disk");
    [0, 2].into_iter().for_each(|node| cluster.kill(node));
    retry_until_some("advice", || cluster.client().describe_nodes().find("`kv force-new-cluster 2`"));

    for (other_log, advice) in [
        ("cluster a, log up to 21 of term 1 (0 bytes)", "n1 has the latest log"),
        ("cluster a, log up to 100 of term 2 (0 bytes)", "n2 has the latest log"),
        ("cluster b, log up to 21 of term 3 (0 bytes)", "different clusters"),
        ("cluster a, log up to 21 (0 bytes)", "Upgrade n2"),
    ] {
        let logs = [(0, "cluster a, log up to 15 of term 2 (0 bytes)"), (1, other_log)];
        let text = recovery_advice(&logs.map(|(id, log)| (NodeId(id), format!("knows no leader\n{log}"))));
        assert!(text.contains(advice), "{text}");
    }
}
