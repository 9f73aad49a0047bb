//! Describes actions for reports.

use crate::model::action::degradation::describe_distribution;
use crate::model::action::node_names::{NodeNames, TargetField};
use crate::model::action::{
    Action, AdminRequest, Direction, Interference, MessageSelector, ScriptedRequest, Target,
};
use crate::releases::Release;
use crate::text::{format_duration, format_rate, node_ranges};

impl Action {
    /// Describes the action for reports. `resolved_nodes` is the bitmask of the nodes that the action's target
    /// selected, or 0 if those nodes are unknown.
    #[must_use]
    pub fn describe(&self, resolved_nodes: u64) -> String {
        self.describe_with(&NodeNames::default(), resolved_nodes)
    }

    #[expect(clippy::too_many_lines, reason = "one arm for each action")]
    pub(crate) fn describe_with(&self, names: &NodeNames, resolved_nodes: u64) -> String {
        let name = |target: &Target| names.label(TargetField::Node, *target, resolved_nodes);
        match self {
            Self::Crash(target) => format!("crash {}", name(target)),
            Self::CrashAfterEffects(target, effects) => {
                format!("crash {} during its next step, after {effects} of its effects", name(target))
            }
            Self::Restart(target) => format!("restart {}", name(target)),
            Self::Pause(target) => format!("pause {}", name(target)),
            Self::Resume(target) => format!("resume {}", name(target)),
            Self::Isolate(target, Direction::Both) => format!("isolate {}", name(target)),
            Self::Isolate(target, Direction::In) => format!("block messages to {}", name(target)),
            Self::Isolate(target, Direction::Out) => format!("block messages from {}", name(target)),
            Self::Partition(groups) => {
                let groups: Vec<String> = groups.iter().map(|group| node_ranges(*group)).collect();
                format!("partition into {} | the rest", groups.join(" | "))
            }
            Self::Bridge(target) => format!("partition into two halves bridged by {}", name(target)),
            Self::Ring => "partition into a ring of overlapping majorities".to_owned(),
            Self::Heal => "heal the network".to_owned(),
            Self::Clog(target, Direction::Both) => format!("hold messages to and from {}", name(target)),
            Self::Clog(target, Direction::In) => format!("hold messages to {}", name(target)),
            Self::Clog(target, Direction::Out) => format!("hold messages from {}", name(target)),
            Self::Swizzle(target) => format!("clog and unclog {} in random order", name(target)),
            Self::Flap(target, period) => {
                format!(
                    "alternately isolate and reconnect {} every {}",
                    name(target),
                    format_duration(*period)
                )
            }
            Self::StallDisk(target) => format!("stall the disk of {}", name(target)),
            Self::FailDisk(target) => format!("fail writes to the disk of {}", name(target)),
            Self::FillDisk(target) => format!("fill the disk of {}", name(target)),
            Self::Damage(target) => format!("corrupt the disk of {}", name(target)),
            Self::Wipe(target, _) => format!("wipe the disk of {}", name(target)),
            Self::Backup(target) => format!("back up the disk of {}", name(target)),
            Self::Restore(target, _) => format!("restore the disk of {} from its backup", name(target)),
            Self::RestartWith(target, options) => {
                let options = Vec::from_iter(options.iter().map(|(name, value)| format!("{name}={value}")));
                format!("restart {} with {}", name(target), options.join(", "))
            }
            Self::Upgrade(target, Release::New) => format!("upgrade {} to the new release", name(target)),
            Self::Upgrade(target, Release::Old) => format!("roll {} back to the old release", name(target)),
            Self::Drift(target, ppm) => format!("run the clock of {} at {}", name(target), format_rate(*ppm)),
            Self::Jump(target, offset) => {
                format!("move the clock of {} forward by {}", name(target), format_duration(*offset))
            }
            Self::Timeout(target) => format!("trigger an election timeout on {}", name(target)),
            Self::Release => "release held messages".to_owned(),
            Self::Request(target, 1) => format!("send a write to {}", name(target)),
            Self::Request(target, count) => format!("send {count} writes to {}", name(target)),
            Self::Ask(target, client, request) => describe_request(*client, *request, &name(target)),
            Self::Nothing => names.describe_definitions(),
            Self::Administer(target, request) => request.describe(*target, names, resolved_nodes),
            Self::Halve if resolved_nodes == 0 => "partition into two halves".to_owned(),
            Self::Halve => format!("partition into two halves, {} and the rest", node_ranges(resolved_nodes)),
            Self::Straggle(late_message_fault) => late_message_fault.describe(names),
            Self::CutQuorum(target) => {
                format!("partition {} from a majority of the voters", name(target))
            }
            Self::PartitionByRole(groups) => describe_partition(groups, names, resolved_nodes),
            Self::Throttle(throttle) => throttle.describe(names, resolved_nodes),
            Self::Links(fault) => fault.describe(names, resolved_nodes),
            Self::SlowDisk(target, latency) => {
                format!("slow the fsyncs of {} to {}", name(target), describe_distribution(latency))
            }
            Self::Stop(target) => {
                format!("stop {} gracefully", name(target))
            }
            Self::Kill(target) => format!("kill {}", name(target)),
            Self::ElectAfterRareEvent => "try to elect a node that has had a rare event".to_owned(),
            Self::Quiet => "suspend random faults".to_owned(),
            Self::Intercept(selector, interference) => describe_message_fault(selector, *interference, names),
            Self::Deliver(selector) => format!("deliver {} now", selector.describe(names)),
            Self::DeliverCopy(selector) => format!("deliver a copy of {} now", selector.describe(names)),
            Self::Heartbeat(target) => {
                format!("fire the heartbeat timer of {}", name(target))
            }
        }
    }
}

impl AdminRequest {
    /// Describes the request to `recipient`.
    fn describe(&self, recipient: Target, names: &NodeNames, resolved_nodes: u64) -> String {
        let field = if matches!(self, Self::Members(_)) { TargetField::Ask } else { TargetField::Node };
        let recipient = names.label(field, recipient, resolved_nodes);
        match self {
            Self::Transfer(to) => {
                format!("ask {recipient} to transfer leadership to {}", names.label(TargetField::To, *to, 0))
            }
            Self::Members(membership_change) => {
                format!("ask {recipient} to {}", membership_change.describe(names))
            }
            Self::Snapshot => format!("ask {recipient} to take a snapshot"),
            Self::SwapDisk => format!("give {recipient} a new disk if it is safely removed"),
            Self::ReplaceDisk => format!("replace the disk of {recipient}"),
        }
    }
}

/// Describes a request from a client to a node.
fn describe_request(client: u32, request: ScriptedRequest, recipient: &str) -> String {
    match request {
        ScriptedRequest::Get(key) => {
            format!("send scripted client {client}'s read of key {key} to {recipient}")
        }
        ScriptedRequest::Put(key) => {
            format!("send scripted client {client}'s write of key {key} to {recipient}")
        }
        ScriptedRequest::Append(key) => {
            format!("send scripted client {client}'s append on key {key} to {recipient}")
        }
        ScriptedRequest::CompareAndSet(key) => {
            format!("send scripted client {client}'s compare-and-set on key {key} to {recipient}")
        }
        ScriptedRequest::Again => format!("resend scripted client {client}'s last request to {recipient}"),
    }
}

fn describe_partition(groups: &[Vec<Target>], names: &NodeNames, resolved_nodes: u64) -> String {
    let describe_group = |(index, group): (usize, &Vec<Target>)| {
        let label = |(position, target): (usize, &Target)| {
            names.label(TargetField::Group(index, position), *target, 0)
        };
        Vec::from_iter(group.iter().enumerate().map(label)).join(" and ")
    };
    let mut sides = Vec::from_iter(groups.iter().enumerate().map(describe_group));
    // With several groups, the bitmask does not say which node is in which.
    if let ([side], 1..) = (&mut sides[..], resolved_nodes) {
        *side += &format!(" ({})", node_ranges(resolved_nodes));
    }
    format!("partition into {} | the rest", sides.join(" | "))
}

/// Describes dropping, holding, delaying or duplicating the selected messages.
fn describe_message_fault(
    selector: &MessageSelector,
    interference: Interference,
    names: &NodeNames,
) -> String {
    let selector_text = selector.describe(names);
    match interference {
        Interference::Drop => format!("drop {selector_text}"),
        Interference::Hold => format!("hold {selector_text}"),
        Interference::Delay(latency) => {
            format!("delay {selector_text} (latency {})", format_duration(latency))
        }
        Interference::Duplicate(latency) => {
            format!("duplicate {selector_text} (the copy arrives after {})", format_duration(latency))
        }
    }
}
