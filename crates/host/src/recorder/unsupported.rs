//! The recorder's interface on platforms that have none.

use std::path::Path;
use whitewater_store::internal::{Fault, Image, Recording};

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

    pub fn note_response(&self) {
        match *self {}
    }

    pub fn finish(&self, _: bool) -> Result<Recording, String> {
        match *self {}
    }
}
