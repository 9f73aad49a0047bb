//! Rolling upgrades: the example and the service API speak the protocol of earlier releases.

#![allow(clippy::unwrap_used, reason = "these are tests without a harness")]

use std::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::kv::wire::{Frame, Response};

pub(crate) const TESTS: [(&str, fn()); 1] =
    [("frames_are_those_of_commit_6945cbf0", frames_are_those_of_commit_6945cbf0)];

/// A client sends these only to found a cluster, or tries each node until one knows them.
const LATER_REQUESTS: [&str; 2] = ["Found", "OpenSession"];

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
            assert!(
                RECORDING.contains(&format!("\"{known}\"")) || LATER_REQUESTS.contains(&known),
                "the release cannot decode {known}"
            );
        }
    }
}
