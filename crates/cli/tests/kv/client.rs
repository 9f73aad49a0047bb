//! The example's client, with nodes that hang and in a cluster without a quorum.

#![allow(clippy::unwrap_used, reason = "these are tests without a harness")]

use std::net::{Ipv4Addr, TcpListener};
use std::thread;

use whitewater_raft::service::NodeId;

use crate::cluster::Cluster;
use crate::kv::client::{Client, recovery_advice};
use crate::kv::wire::{self, Frame, Request, Response};
use crate::retry_until_some;

pub(crate) const TESTS: [(&str, fn()); 2] = [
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
