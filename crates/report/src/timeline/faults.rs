//! Names a fault in a few words, for the bands and events of an overview.

use crate::text::format::format_time;
use whitewater_scenario::plan::{Direction, Endpoint, Interference};
use whitewater_scenario::text::{format_rate, node_ranges};
use whitewater_sim::trace::{DiskState, PartitionShape};
use whitewater_sim::{FaultEffect, FaultPeriod, FaultedLinks, FaultedMessages};

/// A short label for a fault in a cluster of `node_count` nodes, such as `drop n1 to n3`.
pub(crate) fn fault_label(fault: &FaultPeriod, node_count: u8) -> String {
    let name = |nodes| name_nodes(nodes, node_count);
    let nodes = name(fault.nodes);
    match &fault.effect {
        FaultEffect::Crash => format!("crash {nodes}"),
        FaultEffect::Kill => format!("kill {nodes}"),
        FaultEffect::Stop => format!("stop {nodes}"),
        FaultEffect::CutLinks(links) => format!("cut {}", describe_links(links, node_count)),
        FaultEffect::SlowLinks(links) => format!("slow {}", describe_links(links, node_count)),
        FaultEffect::SlowDisk => format!("slow disk of {nodes}"),
        FaultEffect::Pause => format!("pause {nodes}"),
        FaultEffect::Partition(PartitionShape::Isolated, _) => format!("isolate {nodes}"),
        FaultEffect::Partition(PartitionShape::Deaf, _) => format!("block messages to {nodes}"),
        FaultEffect::Partition(PartitionShape::Mute, _) => format!("block messages from {nodes}"),
        FaultEffect::Partition(PartitionShape::Groups, sides) => {
            format!("partition {}", Vec::from_iter(sides.iter().map(|side| node_ranges(*side))).join(" | "))
        }
        FaultEffect::Partition(PartitionShape::Bridge, _) => format!("bridge through {nodes}"),
        FaultEffect::Partition(PartitionShape::Ring, _) => "ring partition".to_owned(),
        FaultEffect::Clog(Direction::Both) => format!("clog {nodes}"),
        FaultEffect::Clog(Direction::In) => format!("clog messages to {nodes}"),
        FaultEffect::Clog(Direction::Out) => format!("clog messages from {nodes}"),
        FaultEffect::Intercept(messages, interference) => {
            describe_interference(*interference, &describe_messages(messages, node_count))
        }
        FaultEffect::InterceptClients(message, interference) => {
            let amount = if fault.start == fault.end { "one" } else { "every" };
            describe_interference(*interference, &format!("{amount} {} at {nodes}", message.name()))
        }
        FaultEffect::Straggle(messages, endpoint) => {
            let isolation = endpoint.map_or_else(String::new, |endpoint| {
                let nodes = if endpoint == Endpoint::Sender { messages.from } else { messages.to };
                format!(", isolate {}", name(nodes))
            });
            format!("straggle {}{isolation}", describe_messages(messages, node_count))
        }
        FaultEffect::Throttle(_) => format!("throttle {nodes}"),
        FaultEffect::Disk(state) => {
            let verb = match state {
                DiskState::Stalled => "stall",
                DiskState::Failing => "fail",
                DiskState::Full => "fill",
                DiskState::Damaged => "damage",
                DiskState::Wiped => "wipe",
                DiskState::Works => "repair",
            };
            format!("{verb} disk of {nodes}")
        }
        FaultEffect::Restore => format!("restore backup of {nodes}"),
        FaultEffect::Drift(rate) => format!("clock of {nodes} at {}", format_rate(*rate)),
        FaultEffect::Jump(offset) => format!("clock of {nodes} jumps {}", format_time(*offset)),
        FaultEffect::Timeout => format!("force timeout on {nodes}"),
    }
}

fn describe_interference(interference: Interference, messages: &str) -> String {
    match interference {
        Interference::Drop => format!("drop {messages}"),
        Interference::Hold => format!("hold {messages}"),
        Interference::Delay(latency) if latency >= 1_000_000 => {
            format!("delay {messages} ({})", format_time(latency))
        }
        Interference::Delay(_) => format!("delay {messages}"),
        Interference::Duplicate(_) => format!("duplicate {messages}"),
    }
}

fn name_nodes(nodes: u64, node_count: u8) -> String {
    if node_count > 2 && nodes.count_ones() == u32::from(node_count) {
        "all".to_owned()
    } else {
        node_ranges(nodes)
    }
}

fn describe_links(links: &FaultedLinks, node_count: u8) -> String {
    let (nodes, peers) = (name_nodes(links.nodes, node_count), name_nodes(links.peers, node_count));
    match links.direction {
        Direction::Both if links.peers.count_ones() == u32::from(node_count) => format!("links of {nodes}"),
        Direction::Both => format!("links {nodes} | {peers}"),
        Direction::In => format!("links {peers} to {nodes}"),
        Direction::Out => format!("links {nodes} to {peers}"),
    }
}

fn describe_messages(messages: &FaultedMessages, node_count: u8) -> String {
    let kind = match (messages.is_single, messages.kind) {
        (true, Some(kind)) => format!("one {} ", kind.name()),
        (true, None) => "one message ".to_owned(),
        (false, Some(kind)) => format!("{} ", kind.name()),
        (false, None) => String::new(),
    };
    let term = messages.term.map_or_else(String::new, |term| format!(" in term {term}"));
    let (from, to) = (name_nodes(messages.from, node_count), name_nodes(messages.to, node_count));
    if from == to { format!("{kind}between {from}{term}") } else { format!("{kind}{from} to {to}{term}") }
}
