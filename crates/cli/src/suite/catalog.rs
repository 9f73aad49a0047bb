//! The scenarios in the suite, with their costs and their shares of the budget.
//!
//! The shares of the campaigns roughly minimise the expected number of missed bugs in `reports/zoo.json`. The
//! cheap campaigns get more than that needs, because they find the most on the small budget of a program.

use crate::suite::probe::Probe;
use whitewater_scenario::plan::EXTERNAL_SYSTEM;
use whitewater_systems::bugs::SYSTEM;

/// A scenario of the suite.
#[derive(Debug)]
pub(crate) struct SuiteEntry {
    /// The built-in scenario that it is made from.
    source: &'static str,
    /// The mean number of steps in a run of the built-in Raft.
    cost: u64,
    /// Whether requests pile up in it. Without flow control, a leader then resends many entries.
    is_busy: bool,
    /// The scenario's share of the budget, relative to the other entries.
    pub(crate) share: u64,
    /// Whether it is omitted if its share is too small for one run. Other entries always run at least once.
    pub(crate) is_optional: bool,
    requirement: Requirement,
    /// Whether its script depends on the action `timeout`.
    forces_timeout: bool,
}

/// What a system must declare for a scenario to be worth running.
#[derive(Debug)]
enum Requirement {
    Nothing,
    All(&'static [&'static str]),
    Any(&'static [&'static str]),
    Action(&'static str),
}

const MEMBERS: Requirement = Requirement::All(&["members"]);
const ANY_EXTENSION: Requirement =
    Requirement::Any(&["pre_vote", "check_quorum", "read_index", "lease_reads"]);

/// A scenario that scripts one situation. More seeds add little.
const fn scenario(source: &'static str, cost: u64) -> SuiteEntry {
    campaign(source, cost, 1)
}

const fn campaign(source: &'static str, cost: u64, share: u64) -> SuiteEntry {
    let requirement = Requirement::Nothing;
    SuiteEntry { source, cost, is_busy: false, share, is_optional: false, requirement, forces_timeout: false }
}

/// All entries, in the order in which they start.
pub(crate) const ENTRIES: &[SuiteEntry] = &[
    scenario("reads", 1_000),
    scenario("election/first-leader", 1_200),
    scenario("election/split-vote", 950).forcing_timeout(),
    scenario("election/stale-log", 240).forcing_timeout(),
    scenario("paper/figure-7", 350).forcing_timeout(),
    scenario("client/impatient", 1_800),
    scenario("client/retry-once", 2_000),
    scenario("clock/fast-clock", 3_300),
    scenario("disk/stalled-leader", 2_600),
    scenario("disk/torn-writes", 4_400).busy().optional(),
    scenario("partition/split-brain", 6_800),
    scenario("power/storm", 5_500).busy().optional(),
    scenario("process/leader-pause", 5_200),
    scenario("leadership/deaf-leader", 4_800).requiring(Requirement::All(&["check_quorum"])),
    scenario("leadership/rolling-upgrade", 5_300).requiring(Requirement::Action("transfer")),
    scenario("membership/dead-server-replaced", 3_200).requiring(MEMBERS),
    scenario("membership/from-one-to-five", 5_000).requiring(MEMBERS),
    scenario("membership/removed-server-returns", 2_900).forcing_timeout().requiring(MEMBERS),
    scenario("replication/snapshot-on-demand", 2_200).requiring(Requirement::Action("snapshot")),
    scenario("client/hot-key", 5_400).optional(),
    scenario("clock/drift", 6_800).optional(),
    scenario("disk/damaged-log", 2_500).optional(),
    scenario("disk/full-disks", 5_700).optional(),
    scenario("disk/stalls", 5_900).optional(),
    scenario("disk/write-errors", 6_700).optional(),
    scenario("election/leader-crash", 9_200).optional(),
    scenario("leadership/returning-node", 4_900).optional(),
    scenario("network/clogged-leader", 5_300).optional(),
    scenario("network/duplicates-and-reordering", 9_100).optional(),
    scenario("network/flapping-link", 5_800).optional(),
    scenario("network/long-tail", 8_200).optional(),
    scenario("network/loss-20", 7_100).optional(),
    scenario("network/swizzle", 8_800).optional(),
    scenario("partition/bridge", 7_800).optional(),
    scenario("partition/flapping", 8_600).optional(),
    scenario("partition/halves", 7_600).optional(),
    scenario("partition/majorities-ring", 7_100).optional(),
    scenario("partition/one-way", 7_900).optional(),
    scenario("power/total-loss", 10_000).optional(),
    scenario("process/full-inbox", 8_100).optional(),
    scenario("process/rolling-restarts", 6_600).optional(),
    scenario("replication/slow-follower", 16_000).optional(),
    campaign("campaign/small", 720, 50),
    campaign("campaign/default", 2_000, 45),
    campaign("campaign/snapshots", 940, 30).requiring(Requirement::All(&["snapshot_every"])),
    campaign("campaign/disorder", 3_000, 65),
    campaign("campaign/sizes", 3_300, 18),
    campaign("campaign/one-node", 250, 3),
    campaign("campaign/aged", 1_100, 12),
    campaign("campaign/membership", 3_900, 40).requiring(MEMBERS),
    campaign("campaign/liveness", 11_000, 25),
    campaign("campaign/mixed", 9_400, 115).busy(),
    campaign("campaign/late", 12_000, 180).busy(),
    campaign("campaign/leases", 8_500, 25)
        .busy()
        .requiring(Requirement::All(&["lease_reads", "lease_drift"])),
    campaign("campaign/production", 18_000, 180).busy().requiring(ANY_EXTENSION),
    // Charged more than its steps, because its many actions and checks make each step slower.
    campaign("campaign/combined", 6_500, 160).busy(),
    campaign("campaign/lost-node", 600, 20).requiring(MEMBERS),
    // Raft guarantees progress despite one-way links only with both options.
    campaign("campaign/lost-links", 350, 10).requiring(Requirement::All(&["pre_vote", "check_quorum"])),
    campaign("campaign/long", 54_000, 8).optional(),
];

impl SuiteEntry {
    const fn optional(self) -> Self {
        Self { is_optional: true, ..self }
    }

    const fn requiring(self, requirement: Requirement) -> Self {
        Self { requirement, ..self }
    }

    const fn forcing_timeout(self) -> Self {
        Self { forces_timeout: true, ..self }
    }

    const fn busy(self) -> Self {
        Self { is_busy: true, ..self }
    }

    /// The cost of one run in steps. The factors were measured with the Python example and noraft.
    pub(crate) fn cost(&self, system: &str) -> u64 {
        match (self.is_busy, system) {
            (false, _) | (true, SYSTEM) => self.cost,
            (true, EXTERNAL_SYSTEM) => 6 * self.cost,
            (true, _) => 3 * self.cost,
        }
    }

    /// The name without a folder.
    pub(crate) fn name(&self) -> &'static str {
        self.source.split_once('/').map_or(self.source, |(_, name)| name)
    }

    /// The name on the command line.
    pub(crate) fn path(&self) -> String {
        format!("suite/{}", self.name())
    }

    /// Returns true if the scenario's performance bounds apply. They were measured for the built-in Raft.
    pub(crate) fn has_performance_bounds(&self, system: &str) -> bool {
        self.source == "campaign/liveness" && system == SYSTEM
    }

    /// The text of the built-in scenario, before it is adapted to a system.
    pub(super) fn text(&self) -> &'static str {
        if self.source == "reads" {
            return include_str!("reads.json");
        }
        whitewater_built_in::ALL
            .iter()
            .find(|scenario| scenario.name == self.source)
            .expect("it is built in")
            .text
    }

    /// Describes a feature that the scenario needs and the system lacks, if there is one.
    pub(crate) fn missing_feature(&self, probe: &mut Probe) -> Option<String> {
        if self.forces_timeout && probe.refuses_timeout() {
            return Some("the action `timeout`".to_owned());
        }
        match self.requirement {
            Requirement::Nothing => None,
            Requirement::All(names) => {
                names.iter().find(|name| !probe.has_option(name)).map(|name| format!("the option `{name}`"))
            }
            Requirement::Any(names) => (!names.iter().any(|name| probe.has_option(name)))
                .then(|| format!("one of the options `{}`", names.join("`, `"))),
            Requirement::Action(name) => (!probe.has_action(name)).then(|| format!("the action `{name}`")),
        }
    }
}
