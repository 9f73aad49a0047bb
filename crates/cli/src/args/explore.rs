//! The arguments of `explore`.

use crate::args::groups::{OutputArgs, OverrideArgs, ThreadArgs};
use crate::args::runs::ReportDirArgs;
use crate::args::values::{parse_memory_size, parse_wall_time};
use clap::{Args as ClapArgs, ValueHint};
use std::path::PathBuf;
use std::time::Duration;

#[derive(Debug, ClapArgs)]
pub(crate) struct ExploreArgs {
    /// Take the nodes, system and disks from this scenario [default: 3 nodes]
    #[arg(value_name = "SCENARIO", value_hint = ValueHint::FilePath)]
    pub(crate) scenario: Option<PathBuf>,
    /// Number of nodes
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=9), value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) nodes: Option<u8>,
    /// Max election timeouts
    #[arg(long, default_value_t = 2, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) timeouts: u8,
    /// Max heartbeat rounds
    #[arg(long, default_value_t = 0, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) heartbeats: u8,
    /// Max client writes
    #[arg(long, default_value_t = 1, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) requests: u8,
    /// Max crashes, between steps or during one
    #[arg(long, default_value_t = 1, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) crashes: u8,
    /// Max duplicated messages [default: unlimited; 0 for a system without fingerprints]
    #[arg(long, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) copies: Option<u8>,
    /// Max events per schedule
    #[arg(long, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) steps: Option<u8>,
    /// Stop after this duration, such as 10m or 8h
    #[arg(long = "for", value_parser = parse_wall_time, value_name = "TIME", value_hint = ValueHint::Other)]
    pub(crate) limit: Option<Duration>,
    /// Write checkpoints to this file, and resume from it if it exists
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) save: Option<PathBuf>,
    /// Memory limit for stored states, such as 500MB or 8GB
    #[arg(long, default_value = "4GB", value_parser = parse_memory_size, value_name = "SIZE", value_hint = ValueHint::Other)]
    pub(crate) memory: usize,
    #[command(flatten)]
    pub(crate) changes: OverrideArgs,
    #[command(flatten)]
    pub(crate) threads: ThreadArgs,
    #[command(flatten)]
    pub(crate) folder: ReportDirArgs,
    #[command(flatten)]
    pub(crate) results: OutputArgs,
}
