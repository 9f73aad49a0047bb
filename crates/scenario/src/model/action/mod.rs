//! Acts: what can be done to the cluster, and what can be said of an act by itself.
//!
//! [`Act::facts`] and [`Act::describe`] have a row for every act. Everything else reads these rows.

mod annotated;
mod change;
mod straggle;
mod traffic;

pub use annotated::{Annotated, Quantifier};
pub use change::Change;
pub use straggle::{Endpoint, Straggle};
pub use traffic::{Messages, Nth, Traffic};

use crate::model::action::traffic::interference;
use crate::text::{names, rate, span};
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::operation::Operation;
use whitewater_check::types::{Nanos, NodeId, Term};

/// Something that is done to the cluster. A fault is data, and only the world applies it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Act {
    /// Machines lose power: memory and unsynced records are lost.
    Crash(Target),
    /// The process crashes in its next step, after this many of its effects, or at the end of the step if it has fewer.
    CrashAfterEffects(Target, u32),
    /// Crashed nodes start again with what their disks hold.
    Restart(Target),
    /// Processes stop, and their inboxes fill up.
    Pause(Target),
    /// Paused processes continue.
    Resume(Target),
    /// Each of these nodes is cut off from all others.
    Isolate(Target, Direction),
    /// Only nodes of one group reach each other. Nodes that no group names form one more group.
    Partition(Vec<u64>),
    /// Two halves of the cluster are connected only through one node.
    Bridge(Target),
    /// Each node reaches a majority, and no two nodes reach the same one.
    Ring,
    /// All cuts end.
    Heal,
    /// Messages of these nodes in this direction are held on their way until the act ends.
    Clog(Target, Direction),
    /// Random nodes among these are clogged one after the other and released in another order.
    Swizzle(Target),
    /// These nodes are cut off and connected again, each time for this long.
    Flap(Target, Nanos),
    /// Disks stall: no sync finishes.
    StallDisk(Target),
    /// Disks fail: writes and syncs return errors.
    FailDisk(Target),
    /// Disks are full: writes return errors, but earlier writes can still be synced.
    FillDisk(Target),
    /// Synced records on these disks are damaged. The next start detects it, and the node stays down.
    Damage(Target),
    /// Disks are emptied, and the processes crash. Raft does not promise to survive this.
    Wipe(Target),
    /// Clocks run at this rate, in parts per million of virtual time.
    Drift(Target, u32),
    /// Clocks are set ahead by this much.
    Jump(Target, Nanos),
    /// Election timers fire now, whenever they were due.
    Timeout(Target),
    /// Matching messages that are sent from now on are dropped, held, delayed or duplicated.
    Intercept(MessagePick, Interference),
    /// All held messages continue, and no act holds messages any more.
    Release,
    /// A client sends this many writes to each of these nodes, all at once.
    Request(Target, u32),
    /// The client with this number sends a request to these nodes. It sends nothing by itself.
    Ask(Target, u32, Ask),
    /// Nothing happens. The act only has a note.
    Nothing,
    /// An administrator asks these nodes for something.
    Administer(Target, Order),
    /// Something is done to the traffic between nodes, by role or by chance.
    Traffic(Traffic),
}

/// What an administrator asks a node for in an [`Act::Administer`].
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Order {
    /// Hand leadership over to this node (thesis §3.10). Of several nodes, one is drawn.
    Transfer(Target),
    /// Change the members of the cluster (§6). The leader is asked until this is done; another node is asked once.
    Members(Change),
    /// Take a snapshot now (§7).
    Snapshot,
    /// Replace the disk of the node: remove it from the cluster, wipe it, and add it again.
    ReplaceDisk,
    /// Restart a removed node with a new disk, if that is safe now: the middle step of `ReplaceDisk`.
    SwapDisk,
    /// Do another action, which has its own target, under an ID or a general condition.
    Annotated(Box<Annotated>),
}

/// What the client of an [`Act::Ask`] asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Ask {
    /// Read a key.
    Get(u32),
    /// Store a new value under a key.
    Put(u32),
    /// Append to the value of a key.
    Append(u32),
    /// Store a new value under a key if the key still has the value that the client saw last.
    CompareAndSet(u32),
    /// Repeat the last request, with the same number.
    Again,
}

impl Ask {
    /// The request for this operation.
    #[must_use]
    pub fn of(operation: Operation) -> Self {
        match operation {
            Operation::Get { key } => Self::Get(key),
            Operation::Put { key, .. } => Self::Put(key),
            Operation::Append { key, .. } => Self::Append(key),
            Operation::CompareAndSet { key, .. } => Self::CompareAndSet(key),
        }
    }
}

/// What happens to a message that an interception picks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Interference {
    /// It is dropped.
    Drop,
    /// It is held until it is released.
    Hold,
    /// It travels this long, instead of the drawn time.
    Delay(Nanos),
    /// A second copy of it travels this long.
    Duplicate(Nanos),
}

/// Which messages an interception picks, among those that are sent while it is in force.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MessagePick {
    /// Only messages of this kind.
    pub kind: Option<Kind>,
    /// Only messages from these nodes, as bits.
    pub from: u64,
    /// Only messages to these nodes, as bits.
    pub to: u64,
    /// Only messages of this term.
    pub term: Option<Term>,
    /// Only the n-th message that matches, counted from 1 since the act was done. `None` picks all that match.
    pub nth: Option<u32>,
}

impl MessagePick {
    /// Returns true if a message matches. `nth` counts the messages that do.
    #[inline]
    #[must_use]
    pub fn matches(&self, from: NodeId, to: NodeId, brief: &MessageInfo) -> bool {
        self.from & from.bit() != 0
            && self.to & to.bit() != 0
            && self.kind.is_none_or(|kind| kind == brief.kind)
            && self.term.is_none_or(|term| term == brief.term)
    }
}

/// Which messages are lost when a node is isolated, or held when it is clogged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Direction {
    /// Messages in both directions.
    Both,
    /// Messages to the node. It receives nothing, but can still send.
    In,
    /// Messages from the node.
    Out,
}

/// The nodes that an act is about. Roles are looked up when the act is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Target {
    /// The leader of the highest term among the live nodes.
    Leader,
    /// One live follower, drawn.
    Follower,
    /// One live candidate, drawn.
    Candidate,
    /// As many nodes as may fail at the same time, drawn.
    Minority,
    /// A majority of the nodes, drawn.
    Majority,
    /// All crashed nodes.
    Crashed,
    /// One live node, drawn.
    Random,
    /// Every node.
    All,
    /// One node that votes, drawn.
    Member,
    /// One node that does not belong to the cluster, drawn.
    Outsider,
    /// One node that receives the log and does not vote, drawn.
    Learner,
    /// These nodes, as bits.
    Nodes(u64),
}

impl Target {
    /// The target that consists of this node.
    #[must_use]
    pub fn node(node: NodeId) -> Self {
        Self::Nodes(node.bit())
    }
}

/// Declares the kinds of faults, each with its name in reports.
macro_rules! families {
    ($($(#[$about:meta])* $family:ident = $name:literal,)*) => {
        /// A kind of fault. Swarm mode switches off a whole kind at once, and campaigns count faults by kind.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Family {
            $($(#[$about])* $family,)*
        }

        impl Family {
            /// All kinds.
            pub const ALL: [Self; Self::COUNT] = [$(Self::$family,)*];

            /// How many kinds there are, for tables by kind.
            pub const COUNT: usize = [$($name,)*].len();

            /// The name of the kind in reports.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$family => $name,)*
                }
            }
        }
    };
}

families! {
    /// Machines lose power between two steps.
    Crash = "crash",
    /// Processes crash in the middle of a step.
    CrashMidStep = "crash_mid_step",
    /// Processes are paused.
    Pause = "pause",
    /// Nodes are cut off in both directions.
    Isolate = "isolate",
    /// Nodes are cut off in one direction.
    OneWay = "one_way",
    /// The cluster is split into groups.
    Partition = "partition",
    /// Two halves of the cluster are connected only through one node.
    Bridge = "bridge",
    /// Each node reaches a different majority.
    Ring = "ring",
    /// Messages are held on their way.
    Clog = "clog",
    /// Nodes are clogged one after the other and released in another order.
    Swizzle = "swizzle",
    /// Nodes are cut off and connected again, over and over.
    Flap = "flap",
    /// Disks are stalled.
    StallDisk = "stall_disk",
    /// Disks fail.
    FailDisk = "fail_disk",
    /// Disks are full.
    FillDisk = "fill_disk",
    /// Synced records are damaged.
    Damage = "damage",
    /// Disks are wiped.
    Wipe = "wipe",
    /// Clocks run at a wrong rate.
    Drift = "drift",
    /// Clocks are set ahead.
    Jump = "jump",
    /// Election timers fire early.
    Timeout = "timeout",
    /// Single messages are dropped, held, delayed or duplicated.
    Intercept = "intercept",
}

/// What the rest of the program asks about an act.
struct Facts<'a> {
    /// The kind of fault; `None` if the act takes nothing from the cluster.
    family: Option<Family>,
    /// Whether the act lasts for a while, so that it can be undone after a time.
    can_end: bool,
    target: Option<&'a mut Target>,
}

/// A fault that lasts for a while.
fn lasting(family: Family, target: Option<&mut Target>) -> Facts<'_> {
    Facts { family: Some(family), can_end: true, target }
}

/// A fault that happens at one moment.
fn sudden(family: Family, target: Option<&mut Target>) -> Facts<'_> {
    Facts { family: Some(family), can_end: false, target }
}

/// An act that is not a fault. It happens at one moment.
fn harmless(target: Option<&mut Target>) -> Facts<'_> {
    Facts { family: None, can_end: false, target }
}

impl Act {
    /// The facts about the act. The target can be changed, so that [`Act::aimed_at`] needs no list of its own.
    fn facts(&mut self) -> Facts<'_> {
        match self {
            Self::Administer(_, Order::Annotated(annotated)) => annotated.act.facts(),
            Self::Crash(target) => lasting(Family::Crash, Some(target)),
            Self::CrashAfterEffects(target, _) => lasting(Family::CrashMidStep, Some(target)),
            Self::Pause(target) => lasting(Family::Pause, Some(target)),
            Self::Isolate(target, Direction::Both) => lasting(Family::Isolate, Some(target)),
            Self::Isolate(target, Direction::In | Direction::Out) => lasting(Family::OneWay, Some(target)),
            Self::Partition(_) | Self::Traffic(Traffic::Halve) => lasting(Family::Partition, None),
            Self::Bridge(target) => lasting(Family::Bridge, Some(target)),
            Self::Ring => lasting(Family::Ring, None),
            Self::Clog(target, _) => lasting(Family::Clog, Some(target)),
            Self::Swizzle(target) => lasting(Family::Swizzle, Some(target)),
            Self::Flap(target, _) => lasting(Family::Flap, Some(target)),
            Self::StallDisk(target) => lasting(Family::StallDisk, Some(target)),
            Self::FailDisk(target) => lasting(Family::FailDisk, Some(target)),
            Self::FillDisk(target) => lasting(Family::FillDisk, Some(target)),
            Self::Damage(target) => sudden(Family::Damage, Some(target)),
            Self::Wipe(target) => sudden(Family::Wipe, Some(target)),
            Self::Drift(target, _) => lasting(Family::Drift, Some(target)),
            Self::Jump(target, _) => sudden(Family::Jump, Some(target)),
            Self::Timeout(target) => sudden(Family::Timeout, Some(target)),
            Self::Intercept(..) | Self::Traffic(Traffic::Intercept(..) | Traffic::Straggle(_)) => {
                lasting(Family::Intercept, None)
            }
            Self::Traffic(Traffic::CutQuorum(target)) => lasting(Family::Partition, Some(target)),
            Self::Traffic(Traffic::Quiet) => Facts { can_end: true, ..harmless(None) },
            Self::Restart(target)
            | Self::Resume(target)
            | Self::Request(target, _)
            | Self::Ask(target, ..)
            | Self::Administer(target, _) => harmless(Some(target)),
            Self::Traffic(Traffic::DeliverCopy(_)) => sudden(Family::Intercept, None),
            Self::Traffic(Traffic::Heartbeat(target)) => harmless(Some(target)),
            Self::Heal | Self::Release | Self::Nothing | Self::Traffic(Traffic::Deliver(_)) => harmless(None),
        }
    }

    /// The kind of fault that the act is; `None` for an act that is not a fault.
    #[must_use]
    pub fn family(&self) -> Option<Family> {
        self.clone().facts().family
    }

    /// Returns true if the act is a fault: it takes something from the cluster.
    #[must_use]
    pub fn does_harm(&self) -> bool {
        self.family().is_some()
    }

    /// Returns true if the act lasts for a while, so that it can be undone after a time.
    #[must_use]
    pub fn can_end(&self) -> bool {
        self.clone().facts().can_end
    }

    /// The target of the act, if it has one.
    #[must_use]
    pub fn target(&self) -> Option<Target> {
        self.clone().facts().target.copied()
    }

    /// The messages that the act is about, if it is about messages.
    #[must_use]
    pub fn messages(&self) -> Option<Messages> {
        if let Self::Intercept(pick, _) = self.bare() {
            return Some(Messages::from(*pick));
        }
        if let Self::Traffic(traffic) = self.bare() { traffic.messages().copied() } else { None }
    }

    /// The same act with another target. An act without a target stays as it is.
    #[must_use]
    pub fn aimed_at(&self, target: Target) -> Self {
        let mut act = self.clone();
        act.facts().target.into_iter().for_each(|aim| *aim = target);
        act
    }

    /// Describes an act and its target. `found` is the set of nodes that the act applied to, as bits; 0 if it is not known.
    #[must_use]
    pub fn describe(&self, found: u64) -> String {
        let whom = |target: &Target| aimed(*target, found);
        match self {
            Self::Crash(target) => format!("crash {}", whom(target)),
            Self::CrashAfterEffects(target, effects) => {
                format!("crash {} during its next step, after {effects} of its effects", whom(target))
            }
            Self::Restart(target) => format!("restart {}", whom(target)),
            Self::Pause(target) => format!("pause {}", whom(target)),
            Self::Resume(target) => format!("resume {}", whom(target)),
            Self::Isolate(target, Direction::Both) => format!("isolate {}", whom(target)),
            Self::Isolate(target, Direction::In) => format!("block messages to {}", whom(target)),
            Self::Isolate(target, Direction::Out) => format!("block messages from {}", whom(target)),
            Self::Partition(groups) => {
                let groups: Vec<String> = groups.iter().map(|group| names(*group)).collect();
                format!("partition into {} | the rest", groups.join(" | "))
            }
            Self::Bridge(target) => format!("partition into two halves bridged by {}", whom(target)),
            Self::Ring => "partition into a ring of overlapping majorities".to_owned(),
            Self::Heal => "heal the network".to_owned(),
            Self::Clog(target, Direction::Both) => format!("hold messages to and from {}", whom(target)),
            Self::Clog(target, Direction::In) => format!("hold messages to {}", whom(target)),
            Self::Clog(target, Direction::Out) => format!("hold messages from {}", whom(target)),
            Self::Swizzle(target) => format!("clog and unclog {} in random order", whom(target)),
            Self::Flap(target, every) => {
                format!("alternately isolate and reconnect {} every {}", whom(target), span(*every))
            }
            Self::StallDisk(target) => format!("stall the disk of {}", whom(target)),
            Self::FailDisk(target) => format!("fail writes to the disk of {}", whom(target)),
            Self::FillDisk(target) => format!("fill the disk of {}", whom(target)),
            Self::Damage(target) => format!("corrupt the disk of {}", whom(target)),
            Self::Wipe(target) => format!("wipe the disk of {}", whom(target)),
            Self::Drift(target, ppm) => format!("run the clock of {} at {}", whom(target), rate(*ppm)),
            Self::Jump(target, by) => format!("move the clock of {} forward by {}", whom(target), span(*by)),
            Self::Timeout(target) => format!("trigger an election timeout on {}", whom(target)),
            Self::Intercept(pick, how) => interference(&Messages::from(*pick), *how),
            Self::Release => "release held messages".to_owned(),
            Self::Request(target, 1) => format!("send a write to {}", whom(target)),
            Self::Request(target, count) => format!("send {count} writes to {}", whom(target)),
            Self::Ask(target, client, ask) => wish(*client, *ask, &whom(target)),
            Self::Nothing => String::new(),
            Self::Administer(target, Order::Transfer(to)) => {
                format!("ask {} to transfer leadership to {}", whom(target), aimed(*to, 0))
            }
            Self::Administer(target, Order::Members(change)) => {
                format!("ask {} to {}", whom(target), change.describe())
            }
            Self::Administer(target, Order::Snapshot) => format!("ask {} to take a snapshot", whom(target)),
            Self::Administer(target, Order::SwapDisk) => {
                format!("give {} a new disk if it is safely removed", whom(target))
            }
            Self::Administer(target, Order::ReplaceDisk) => format!("replace the disk of {}", whom(target)),
            Self::Administer(_, Order::Annotated(annotated)) => annotated.act.describe(found),
            Self::Traffic(traffic) => traffic.describe(found),
        }
    }
}

/// Describes a request from a client to a node.
fn wish(client: u32, ask: Ask, whom: &str) -> String {
    match ask {
        Ask::Get(key) => format!("send scripted client {client}'s read of key {key} to {whom}"),
        Ask::Put(key) => format!("send scripted client {client}'s write of key {key} to {whom}"),
        Ask::Append(key) => format!("send scripted client {client}'s append on key {key} to {whom}"),
        Ask::CompareAndSet(key) => {
            format!("send scripted client {client}'s compare-and-set on key {key} to {whom}")
        }
        Ask::Again => format!("resend scripted client {client}'s last request to {whom}"),
    }
}

/// Describes a target: its role, and the nodes that had this role, if they are known.
pub(crate) fn aimed(target: Target, found: u64) -> String {
    let role = match target {
        Target::Nodes(nodes) => return names(nodes),
        Target::Leader => "the leader",
        Target::Follower => "a follower",
        Target::Candidate => "a candidate",
        Target::Minority => "a minority",
        Target::Majority => "a majority",
        Target::Crashed => "the crashed nodes",
        Target::Random => "a random node",
        Target::All => "all nodes",
        Target::Member => "a voter",
        Target::Outsider => "a non-member",
        Target::Learner => "a learner",
    };
    match found {
        0 => role.to_owned(),
        _ => format!("{role} ({})", names(found)),
    }
}
