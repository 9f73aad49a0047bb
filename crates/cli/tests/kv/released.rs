//! Rolling upgrades: the example and the service API speak the protocol of earlier releases.

#![allow(clippy::unwrap_used, reason = "these are tests without a harness")]

use std::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;
use whitewater_raft::service::NodeId;

use crate::cluster::Cluster;
use crate::kv::store::Put;
use crate::kv::wire::{self, Frame, Request, Response};
use crate::retry_until_some;

pub(crate) const TESTS: [(&str, fn()); 2] = [
    ("frames_are_those_of_commit_6945cbf0", frames_are_those_of_commit_6945cbf0),
    ("client_of_commit_5fab25a7_adds_a_node", client_of_commit_5fab25a7_adds_a_node),
];

/// Every variant on the wire, as that commit encodes it. Each line has a type, postcard in hexadecimal, and JSON.
const RECORDING: &str = include_str!("frames-6945cbf0.txt");

fn frames_are_those_of_commit_6945cbf0() {
    for line in RECORDING.lines() {
        match Vec::from_iter(line.split(' '))[..] {
            ["Frame", hex, json] => check_encoding::<Frame>(hex, json),
            ["Response", hex, json] => check_encoding::<Response>(hex, json),
            _ => panic!("invalid line: {line}"),
        }
    }
}

fn check_encoding<T: Debug + DeserializeOwned + Serialize>(hex: &str, json: &str) {
    let bytes =
        Vec::from_iter((0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..][..2], 16).unwrap()));
    let value: T = postcard::from_bytes(&bytes).expect(json);
    assert_eq!(serde_json::to_string(&value).unwrap(), json);
    assert_eq!(postcard::to_vec(&value).unwrap(), bytes, "{json}");
    // The error for an unknown variant lists the known ones, which reveals any that the release cannot decode.
    for variant in json.split('"').filter(|word| word.starts_with(char::is_uppercase)) {
        let error = serde_json::from_str::<T>(&json.replace(&format!("\"{variant}\""), "\"?\""))
            .unwrap_err()
            .to_string();
        for known in error.split_once("expected").unwrap().1.split('`').skip(1).step_by(2) {
            assert!(RECORDING.contains(&format!("\"{known}\"")), "the release cannot decode {known}");
        }
    }
}

/// That client repeats a request after `Retry`, and cannot decode `CatchingUp`.
fn client_of_commit_5fab25a7_adds_a_node() {
    let mut cluster = Cluster::start("disk");
    let (mut client, value) = (cluster.client(), "x".repeat(60_000));
    // The log needs several messages, so the learner is reachable before it has caught up.
    for _ in 0..60 {
        retry_until_some("a write", || {
            client.put(Put { key: "key".into(), value: value.as_str().into() }).ok()
        });
    }
    retry_until_some("a learner", || client.call(&Request::AddLearner(NodeId(3))).ok());
    cluster.restart(3);
    let mut addresses = client.addresses[..3].iter().cycle();
    retry_until_some("the promotion", || {
        let (stream, sent_at) = (wire::connect(*addresses.next()?).ok()?, std::time::Instant::now());
        wire::write(&stream, &Frame::Client(Request::Promote(NodeId(3)))).ok()?;
        let response = wire::read(&stream).ok()?;
        // On a busy machine, the server may give up waiting for the learner.
        assert!(!matches!(response, Response::CatchingUp) || sent_at.elapsed().as_secs() > 0);
        matches!(response, Response::Ok(_)).then_some(())
    });
}
