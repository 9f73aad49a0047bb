//! The recorder's interface on platforms that have none.

use std::path::Path;
use whitewater_store::internal::{Fault, Image, Inode, Recording};

pub const CAN_RECORD: bool = false;

/// It has no values, so only `attach` can be called.
pub enum Recorder {}

impl Recorder {
    pub fn attach(_: u32) -> Result<Self, String> {
        Err("this platform has no recorder".to_owned())
    }

    pub fn begin(&self, _: &Path, _: &Image, _: Option<Fault>) -> Result<(), String> {
        match *self {}
    }

    pub fn watch(&self, _: &[(Inode, u64)]) {
        match *self {}
    }

    pub fn delay_syncs(&self, _: bool) {
        match *self {}
    }

    pub fn fill_disk(&self, _: usize, _: bool) {
        match *self {}
    }

    pub fn note_response(&self) {
        match *self {}
    }

    pub fn finish(&self, _: bool) -> Result<Recording, String> {
        match *self {}
    }
}

/// It can watch nothing, so every file counts as opened.
#[derive(Default)]
pub struct OpenWatcher(());

impl OpenWatcher {
    pub fn watch(&mut self, _: &Path, _: &[String]) {}

    pub fn take_unopened(&mut self) -> Vec<String> {
        Vec::new()
    }
}

pub fn without_reservations<T: Send>(start: impl FnOnce() -> T + Send) -> T {
    start()
}
