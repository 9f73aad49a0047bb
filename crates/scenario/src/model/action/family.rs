//! The kinds of faults.

/// Declares the kinds of faults, each with its name in reports.
macro_rules! declare_fault_kinds {
    ($($(#[$about:meta])* $family:ident = $name:literal,)*) => {
        /// A kind of fault. Swarm testing disables a random subset of the kinds in each run, and campaigns
        /// count the injected faults by kind.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Family {
            $($(#[$about])* $family,)*
        }

        impl Family {
            /// All fault kinds.
            pub const ALL: [Self; Self::COUNT] = [$(Self::$family,)*];

            /// The number of fault kinds, for sizing arrays indexed by fault kind.
            pub const COUNT: usize = [$($name,)*].len();

            /// The name of the fault kind in reports, such as `"crash"`.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$family => $name,)*
                }
            }
        }
    };
}

declare_fault_kinds! {
    /// Nodes lose power between two simulation steps.
    Crash = "crash",
    /// Processes crash partway through handling an event.
    CrashMidStep = "crash_mid_step",
    /// Processes are paused.
    Pause = "pause",
    /// Nodes are disconnected in both directions.
    Isolate = "isolate",
    /// Nodes are disconnected in one direction.
    OneWay = "one_way",
    /// The cluster is split into groups.
    Partition = "partition",
    /// Two halves of the cluster cannot reach each other, but both can reach one shared node.
    Bridge = "bridge",
    /// The network is partitioned so that each node reaches a different majority.
    Ring = "ring",
    /// Messages to or from a node are held in flight, and delivered when the fault ends.
    Clog = "clog",
    /// The messages of several nodes are held back, node by node, and released in a different order.
    Swizzle = "swizzle",
    /// Nodes are repeatedly isolated and reconnected.
    Flap = "flap",
    /// Disks are stalled.
    StallDisk = "stall_disk",
    /// Disks fail.
    FailDisk = "fail_disk",
    /// Disks are full.
    FillDisk = "fill_disk",
    /// Durable records are corrupted.
    Damage = "damage",
    /// Disks are wiped.
    Wipe = "wipe",
    /// Clocks run fast or slow.
    Drift = "drift",
    /// Clocks jump forward.
    Jump = "jump",
    /// Election timers fire early.
    Timeout = "timeout",
    /// Single messages are dropped, held, delayed or duplicated.
    Intercept = "intercept",
}
