//! Drives the openraft adapters on a small store that keeps everything in one file.

#![allow(clippy::duplicate_mod, reason = "the store and its tests are compiled once for each version")]

mod v0_10;
mod v0_9;

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Mutex;

/// Variants of the store.
mod variant {
    pub(crate) const CORRECT: u8 = 0;
    pub(crate) const FAILS_FLUSH: u8 = 1;
    pub(crate) const DROPS_CALLBACK: u8 = 2;
    pub(crate) const TRUNCATES_TOO_LITTLE: u8 = 3;
    pub(crate) const FORGETS_PURGE: u8 = 4;
    pub(crate) const READS_TOO_LITTLE: u8 = 5;
    pub(crate) const EMPTY_LOG_HAS_NO_LAST_ID: u8 = 6;
    pub(crate) const READER_IS_A_COPY: u8 = 7;
    pub(crate) const LIMITED_READ_IS_EMPTY: u8 = 8;
    pub(crate) const STREAM_IS_SHORT: u8 = 9;
    pub(crate) const READABLE_ONLY_AFTER_FLUSH: u8 = 10;
    pub(crate) const FLUSHES_WITH_NEXT_VOTE: u8 = 11;
    pub(crate) const OMITS_KEY_IDS: u8 = 12;
    pub(crate) const RECORDS_CALLS: u8 = 13;
}

/// The names of the methods that were called, in order.
struct Calls(Mutex<Vec<&'static str>>);

impl Calls {
    const fn new() -> Self {
        Self(Mutex::new(Vec::new()))
    }

    fn record(&self, call: &'static str) {
        self.0.lock().expect("no holder panics").push(call);
    }

    fn take(&self) -> Vec<&'static str> {
        std::mem::take(&mut self.0.lock().expect("no holder panics"))
    }
}

/// A log ID as its term, leader and index. Openraft's own types implement serde only with a feature.
type Id = (u64, u64, u64);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Payload {
    Blank,
    Command(String),
    Voters(BTreeSet<u64>),
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Contents {
    vote: Option<(u64, u64, bool)>,
    purged: Option<Id>,
    committed: Option<Id>,
    purge_count: u32,
    log: BTreeMap<u64, (Id, Payload)>,
}

impl Contents {
    fn read(dir: &Path) -> io::Result<Self> {
        match dir.join("log").exists() {
            true => Ok(serde_json::from_slice(&std::fs::read(dir.join("log"))?)?),
            false => Ok(Self::default()),
        }
    }

    fn write(&self, dir: &Path) -> io::Result<()> {
        std::fs::write(dir.join("log"), serde_json::to_vec(self)?)
    }
}
