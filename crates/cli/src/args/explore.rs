//! The arguments of `explore`.

use crate::args::groups::{Changes, Results, Threads};
use crate::args::runs::ReportDir;
use crate::args::values::{memory, wall_time};
use clap::{Args as ClapArgs, ValueHint};
use std::path::PathBuf;
use std::time::Duration;

/// The help below the options.
const HELP: &str = "\
Every message may be delayed, reordered or lost. If the system has fingerprints, it may also be duplicated any
number of times; otherwise use --copies. Disks answer at once, and time passes only before a timeout or a
heartbeat. The result lists what was not modelled.

Examples:
  whitewater explore --timeouts 2 --heartbeats 2 --requests 1 --crashes 1
  whitewater explore --bug votes-twice
  whitewater explore --steps 12 --system raft-rs

Exit codes: 0 passed, 1 a property was violated, 2 wrong usage or refused, 3 incomplete or no leader elected";

#[derive(Debug, ClapArgs)]
#[command(after_help = HELP)]
pub(crate) struct Explore {
    /// A scenario whose nodes, system and disks are explored [default: 3 nodes]
    #[arg(value_name = "SCENARIO", value_hint = ValueHint::FilePath)]
    pub(crate) scenario: Option<PathBuf>,
    /// How many nodes there are
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=9), value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) nodes: Option<u8>,
    /// How many election timers run out
    #[arg(long, default_value_t = 2, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) timeouts: u8,
    /// How often a leader sends heartbeats
    #[arg(long, default_value_t = 0, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) heartbeats: u8,
    /// How many writes a client asks a leader for
    #[arg(long, default_value_t = 1, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) requests: u8,
    /// How many nodes crash, between two steps or in the middle of one
    #[arg(long, default_value_t = 1, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) crashes: u8,
    /// How many messages are duplicated [default: any number; 0 for a system without fingerprints]
    #[arg(long, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) copies: Option<u8>,
    /// How many messages are lost; any number is always covered, because a message may also come after the end
    #[arg(long, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) losses: Option<u8>,
    /// Only schedules of at most this many events
    #[arg(long, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) steps: Option<u8>,
    /// Stop after this time, such as 10m
    #[arg(long = "for", value_parser = wall_time, value_name = "TIME", value_hint = ValueHint::Other)]
    pub(crate) limit: Option<Duration>,
    /// Write checkpoints to this file, and resume from it if it exists
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) save: Option<PathBuf>,
    /// How much memory the states may need, such as 500MB or 8GB
    #[arg(long, default_value = "4GB", value_parser = memory, value_name = "SIZE", value_hint = ValueHint::Other)]
    pub(crate) memory: usize,
    #[command(flatten)]
    pub(crate) changes: Changes,
    #[command(flatten)]
    pub(crate) threads: Threads,
    #[command(flatten)]
    pub(crate) folder: ReportDir,
    #[command(flatten)]
    pub(crate) results: Results,
}
