//! The scenarios of `whitewater test`, each with its cost per run and its share of the step
//! budget.
//!
//! The shares of the randomized scenarios roughly minimise the expected number of missed planted
//! bugs, as measured in `reports/zoo.json`. An external program has a far smaller budget, so its shares
//! favour short runs that combine features over the long ones that find the rarest bugs.

use crate::suite::probe::FeatureProbe;
use crate::suite::upgrade_kinds::{UpgradeKind, UpgradeSupport};
use whitewater_scenario::plan::EXTERNAL_SYSTEM;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::replica::Limitation;
use whitewater_systems::bugs::SYSTEM;

/// A scenario of the suite.
#[derive(Debug)]
pub(crate) struct SuiteScenario {
    /// The name of the built-in scenario from which this suite scenario is derived.
    source_name: &'static str,
    /// The text of a scenario that is not among the built-in ones.
    own_text: Option<&'static str>,
    /// The mean number of steps in a run of the built-in Raft.
    steps_per_run: u64,
    /// Whether client requests pile up in this scenario. A leader without flow control then resends
    /// many entries, so runs take more steps.
    has_request_backlog: bool,
    /// The scenario's share of the step budget, relative to the other scenarios of the suite.
    budget_share: u64,
    /// The mean number of steps in a run of the example programs, and the share for any program.
    program_steps_per_run: u64,
    program_share: u64,
    /// Whether the scenario is omitted when its budget share is too small for one run. Other scenarios
    /// always run at least once.
    pub(crate) is_optional: bool,
    requirement: FeatureRequirement,
    /// Whether the scenario's timeline forces an election timeout, with the `timeout` action.
    forces_timeout: bool,
    /// Whether every correct Raft meets the scenario's expectations.
    pub(super) has_general_expectations: bool,
    /// An option that the built-in Raft lacks, and that is turned on in a system that has it.
    pub(super) preferred_option: Option<&'static str>,
    /// `None` for a scenario with one release.
    upgrade: Option<UpgradeKind>,
}

/// The options or the action that a system must support. Otherwise the suite skips the scenario.
#[derive(Debug)]
pub(super) enum FeatureRequirement {
    Nothing,
    AllOptions(&'static [&'static str]),
    AnyOption(&'static [&'static str]),
    Action(&'static str),
    /// The system must detect an empty or an outdated disk.
    LossDetection,
    /// The same, and membership changes.
    LossDetectionAndMembers,
    OutdatedDiskDetection,
    IdReuse,
    /// The scenario asks more than Raft promises, but the built-in Raft does.
    BuiltInRaft,
}

pub(super) const NEEDS_MEMBERSHIP_CHANGES: FeatureRequirement = FeatureRequirement::AllOptions(&["members"]);
const NEEDS_LOG_RECOVERY: FeatureRequirement = FeatureRequirement::AllOptions(&["recover_wiped"]);
const NEEDS_ANY_OPTIONAL_FEATURE: FeatureRequirement =
    FeatureRequirement::AnyOption(&["pre_vote", "check_quorum", "read_index", "lease_reads"]);

/// Defines a scenario that scripts one situation. It gets the smallest budget share, because more
/// seeds add little coverage.
const fn scripted_scenario(source_name: &'static str, steps_per_run: u64) -> SuiteScenario {
    randomized(source_name, steps_per_run, 1)
}

const fn randomized(source_name: &'static str, steps_per_run: u64, budget_share: u64) -> SuiteScenario {
    let requirement = FeatureRequirement::Nothing;
    SuiteScenario {
        source_name,
        own_text: None,
        steps_per_run,
        has_request_backlog: false,
        budget_share,
        program_steps_per_run: steps_per_run,
        program_share: budget_share,
        is_optional: false,
        requirement,
        forces_timeout: false,
        has_general_expectations: false,
        preferred_option: None,
        upgrade: None,
    }
}

/// All scenarios of the suite.
pub(crate) const SUITE_SCENARIOS: &[SuiteScenario] = &[
    SuiteScenario::with_text("reads", include_str!("reads.json")),
    SuiteScenario::with_text("idle-failover", include_str!("idle-failover.json")),
    SuiteScenario {
        steps_per_run: 4_000,
        program_steps_per_run: 8_000,
        ..SuiteScenario::with_text("sustained-load", include_str!("sustained-load.json"))
    },
    SuiteScenario {
        steps_per_run: 3_000,
        program_steps_per_run: 4_000,
        ..SuiteScenario::with_text("long-catch-up", include_str!("long-catch-up.json"))
    },
    SuiteScenario {
        steps_per_run: 500,
        program_steps_per_run: 500,
        program_share: 4,
        ..SuiteScenario::with_text("bridged-leader", include_str!("bridged-leader.json"))
    },
    SuiteScenario::with_text("calm-idle", include_str!("calm-idle.json")).keeping_expectations(),
    SuiteScenario::with_text("calm-five", include_str!("calm-five.json"))
        .taking_steps(1_500)
        .keeping_expectations(),
    SuiteScenario {
        steps_per_run: 1_500,
        program_steps_per_run: 1_500,
        ..SuiteScenario::with_text("calm-busy", include_str!("calm-busy.json")).keeping_expectations()
    },
    SuiteScenario {
        steps_per_run: 3_000,
        ..SuiteScenario::with_text("busy-transfer", include_str!("busy-transfer.json"))
            .keeping_expectations()
            .for_programs(3_500, 25)
            .requiring(FeatureRequirement::Action("transfer"))
    },
    SuiteScenario::with_text("refused-candidates", include_str!("refused-candidates.json"))
        .for_programs(700, 5),
    SuiteScenario {
        steps_per_run: 200,
        program_steps_per_run: 300,
        ..SuiteScenario::with_text("late-rejection", include_str!("late-rejection.json")).forcing_timeout()
    },
    SuiteScenario::with_text("late-fsync", include_str!("late-fsync.json"))
        .taking_steps(450)
        .for_programs(450, 3)
        .forcing_timeout(),
    SuiteScenario::with_text("lost-snapshot-reply", include_str!("lost-snapshot-reply.json"))
        .taking_steps(250)
        .forcing_timeout()
        .requiring(FeatureRequirement::AllOptions(&["snapshot_every"])),
    SuiteScenario::with_text("full-window", include_str!("full-window.json")).taking_steps(2_000),
    SuiteScenario::with_text("long-pipeline", include_str!("long-pipeline.json"))
        .taking_steps(4_500)
        .for_programs(10_000, 1),
    SuiteScenario::with_text("eager-rival", include_str!("eager-rival.json"))
        .taking_steps(3_000)
        .keeping_expectations()
        .forcing_timeout()
        .requiring(FeatureRequirement::AllOptions(&["pre_vote"])),
    SuiteScenario::with_text("changes-and-transfers", include_str!("changes-and-transfers.json"))
        .for_programs(1_000, 25)
        .requiring(NEEDS_MEMBERSHIP_CHANGES),
    SuiteScenario::with_text("lost-log", include_str!("lost-log.json"))
        .keeping_expectations()
        .requiring(NEEDS_LOG_RECOVERY),
    SuiteScenario::with_text("lost-log-busy", include_str!("lost-log-busy.json"))
        .taking_steps(1_500)
        .requiring(NEEDS_LOG_RECOVERY),
    scripted_scenario("election/first-leader", 1_200),
    scripted_scenario("election/split-vote", 950).forcing_timeout(),
    scripted_scenario("election/stale-log", 240).forcing_timeout(),
    scripted_scenario("paper/figure-7", 350).forcing_timeout(),
    scripted_scenario("client/impatient", 1_800),
    scripted_scenario("client/retry-once", 2_000),
    scripted_scenario("clock/fast-clock", 3_300),
    scripted_scenario("disk/stalled-leader", 2_600),
    scripted_scenario("disk/torn-writes", 4_400).with_request_backlog().mark_optional(),
    scripted_scenario("partition/split-brain", 6_800),
    scripted_scenario("power/storm", 5_500).with_request_backlog().mark_optional(),
    scripted_scenario("process/leader-pause", 5_200),
    scripted_scenario("leadership/deaf-leader", 4_800)
        .requiring(FeatureRequirement::AllOptions(&["check_quorum"])),
    scripted_scenario("leadership/rolling-upgrade", 5_300).requiring(FeatureRequirement::Action("transfer")),
    scripted_scenario("membership/dead-server-replaced", 3_200).requiring(NEEDS_MEMBERSHIP_CHANGES),
    scripted_scenario("membership/from-one-to-five", 5_000).requiring(NEEDS_MEMBERSHIP_CHANGES),
    scripted_scenario("membership/removed-server-returns", 2_900)
        .forcing_timeout()
        .requiring(NEEDS_MEMBERSHIP_CHANGES),
    scripted_scenario("replication/snapshot-on-demand", 2_200)
        .requiring(FeatureRequirement::Action("snapshot")),
    scripted_scenario("replication/follower-compacts-first", 200)
        .forcing_timeout()
        .requiring(FeatureRequirement::Action("snapshot")),
    scripted_scenario("disk/backup-writes-alone", 400)
        .forcing_timeout()
        .requiring(FeatureRequirement::OutdatedDiskDetection),
    scripted_scenario("disk/backup-lacks-vote", 400)
        .forcing_timeout()
        .requiring(FeatureRequirement::OutdatedDiskDetection),
    scripted_scenario("network/reply-from-earlier-term", 320).forcing_timeout(),
    scripted_scenario("client/hot-key", 5_400).mark_optional(),
    scripted_scenario("clock/drift", 6_800).mark_optional(),
    scripted_scenario("disk/damaged-log", 2_500).mark_optional(),
    scripted_scenario("disk/full-disks", 5_700).mark_optional(),
    scripted_scenario("disk/stalls", 5_900).mark_optional(),
    scripted_scenario("disk/write-errors", 6_700).mark_optional(),
    scripted_scenario("election/leader-crash", 9_200).mark_optional(),
    scripted_scenario("leadership/returning-node", 4_900).mark_optional(),
    scripted_scenario("network/clogged-leader", 5_300).mark_optional(),
    scripted_scenario("network/duplicates-and-reordering", 9_100).mark_optional(),
    scripted_scenario("network/flapping-link", 5_800).mark_optional(),
    scripted_scenario("network/long-tail", 8_200).mark_optional(),
    scripted_scenario("network/loss-20", 7_100).mark_optional(),
    scripted_scenario("network/swizzle", 8_800).mark_optional(),
    scripted_scenario("partition/bridge", 7_800).mark_optional(),
    scripted_scenario("partition/flapping", 8_600).mark_optional(),
    scripted_scenario("partition/halves", 7_600).mark_optional(),
    scripted_scenario("partition/majorities-ring", 7_100).mark_optional(),
    scripted_scenario("partition/one-way", 7_900).mark_optional(),
    scripted_scenario("power/total-loss", 10_000).mark_optional(),
    scripted_scenario("process/full-inbox", 8_100).mark_optional(),
    scripted_scenario("process/rolling-restarts", 6_600).mark_optional(),
    scripted_scenario("replication/slow-follower", 16_000).mark_optional(),
    randomized("campaign/small", 1_200, 50).for_programs(750, 70),
    randomized("campaign/default", 1_400, 45).for_programs(1_500, 60),
    randomized("campaign/snapshots", 1_400, 30)
        .for_programs(1_200, 60)
        .requiring(FeatureRequirement::AllOptions(&["snapshot_every"])),
    randomized("campaign/disorder", 3_000, 65).for_programs(3_400, 90),
    randomized("campaign/sizes", 4_500, 18).for_programs(2_500, 30),
    randomized("campaign/one-node", 250, 5).for_programs(100, 10),
    randomized("campaign/corners", 250, 30).for_programs(250, 120),
    randomized("campaign/missed-changes", 320, 10).for_programs(320, 50).requiring(NEEDS_MEMBERSHIP_CHANGES),
    randomized("campaign/aftermath", 870, 35).for_programs(870, 50),
    randomized("campaign/pending-changes", 240, 5).for_programs(220, 25).requiring(NEEDS_MEMBERSHIP_CHANGES),
    randomized("campaign/outages", 700, 15).for_programs(700, 40),
    randomized("campaign/aged", 1_100, 12).for_programs(1_600, 25),
    randomized("campaign/membership", 3_900, 40).for_programs(4_000, 100).requiring(NEEDS_MEMBERSHIP_CHANGES),
    randomized("campaign/liveness", 11_000, 25).for_programs(12_000, 20),
    randomized("campaign/mixed", 9_400, 115).for_programs(14_000, 50).with_request_backlog(),
    randomized("campaign/late", 12_000, 180).for_programs(16_000, 50).with_request_backlog(),
    randomized("campaign/leases", 8_500, 25)
        .for_programs(10_000, 20)
        .with_request_backlog()
        .requiring(FeatureRequirement::AllOptions(&["lease_reads", "lease_drift"])),
    randomized("campaign/production", 18_000, 180)
        .for_programs(26_000, 70)
        .with_request_backlog()
        .requiring(NEEDS_ANY_OPTIONAL_FEATURE),
    // The steps per run are overstated here, because this scenario's many actions and checks make each
    // step slower.
    randomized("campaign/combined", 6_500, 160).for_programs(5_000, 220).with_request_backlog(),
    randomized("campaign/lost-node", 600, 20).for_programs(350, 40).requiring(NEEDS_MEMBERSHIP_CHANGES),
    // Raft guarantees progress despite one-way links only with both PreVote and CheckQuorum.
    randomized("campaign/lost-links", 350, 10)
        .for_programs(250, 10)
        .requiring(FeatureRequirement::AllOptions(&["pre_vote", "check_quorum"])),
    randomized("campaign/replays", 600, 30).for_programs(550, 150),
    randomized("campaign/fading-leader", 170, 2).for_programs(160, 6),
    randomized("campaign/capacity", 3_000, 20).for_programs(5_000, 60),
    randomized("campaign/operations", 1_500, 60).requiring(FeatureRequirement::LossDetection),
    randomized("campaign/replacements", 1_000, 60).requiring(FeatureRequirement::IdReuse),
    randomized("campaign/bursts", 250, 10).for_programs(400, 15),
    randomized("campaign/stopped-clock", 600, 10).requiring(FeatureRequirement::LossDetectionAndMembers),
    randomized("campaign/slow-return", 1_000, 15).requiring(FeatureRequirement::BuiltInRaft),
    randomized("campaign/all-options", 2_800, 40).requiring(FeatureRequirement::BuiltInRaft),
    randomized("campaign/long", 54_000, 8).mark_optional(),
];

impl SuiteScenario {
    /// A short scripted scenario that exists only in the suite.
    pub(super) const fn with_text(name: &'static str, text: &'static str) -> Self {
        Self { own_text: Some(text), ..scripted_scenario(name, 1_000) }
    }

    pub(super) const fn taking_steps(self, steps_per_run: u64) -> Self {
        Self { steps_per_run, program_steps_per_run: steps_per_run, ..self }
    }

    const fn keeping_expectations(self) -> Self {
        Self { has_general_expectations: true, ..self }
    }

    const fn mark_optional(self) -> Self {
        Self { is_optional: true, ..self }
    }

    pub(super) const fn requiring(self, requirement: FeatureRequirement) -> Self {
        Self { requirement, ..self }
    }

    pub(super) const fn upgrading(self, kind: UpgradeKind) -> Self {
        Self { upgrade: Some(kind), ..self }
    }

    pub(super) const fn for_programs(self, program_steps_per_run: u64, program_share: u64) -> Self {
        Self { program_steps_per_run, program_share, ..self }
    }

    pub(super) const fn forcing_timeout(self) -> Self {
        Self { forces_timeout: true, ..self }
    }

    const fn with_request_backlog(self) -> Self {
        Self { has_request_backlog: true, ..self }
    }

    pub(super) const fn preferring(self, option: &'static str) -> Self {
        Self { preferred_option: Some(option), ..self }
    }

    /// Whether the system's own options are drawn. A baseline and a check of one feature need one configuration.
    pub(super) fn draws_options(&self) -> bool {
        SUITE_SCENARIOS.iter().any(|scenario| scenario.source_name == self.source_name)
    }

    pub(crate) fn has_two_releases(&self) -> bool {
        self.upgrade.is_some()
    }

    /// Returns false if the scenario has a kind of upgrade that the product does not support.
    pub(crate) fn fits(&self, support: UpgradeSupport) -> bool {
        self.upgrade.is_none_or(|kind| kind.is_supported(support))
    }

    pub(crate) fn budget_share(&self, system: &str) -> u64 {
        if system == EXTERNAL_SYSTEM { self.program_share } else { self.budget_share }
    }

    /// Estimates the number of steps in one run on `system`. The multiplier for scenarios with a
    /// request backlog was measured with the noraft library.
    pub(crate) fn estimated_steps(&self, system: &str) -> u64 {
        match (self.has_request_backlog, system) {
            (_, EXTERNAL_SYSTEM) => self.program_steps_per_run,
            (false, _) | (true, SYSTEM) => self.steps_per_run,
            (true, _) => 3 * self.steps_per_run,
        }
    }

    /// Returns the scenario's name without its folder, such as `small`.
    pub(crate) fn name(&self) -> &'static str {
        self.source_name.split_once('/').map_or(self.source_name, |(_, name)| name)
    }

    /// Returns the name by which the command line refers to the scenario, such as `suite/small`.
    pub(crate) fn qualified_name(&self) -> String {
        format!("suite/{}", self.name())
    }

    /// Returns true if `system` must meet the scenario's performance limits, such as election time.
    /// The limits were measured for the built-in Raft.
    pub(crate) fn has_performance_bounds(&self, system: &str) -> bool {
        self.source_name == "campaign/liveness" && system == SYSTEM
    }

    /// Returns true if the scenario's faults are meant to outlast the timeouts of the system under test.
    pub(super) fn outlasts_timeouts(&self) -> bool {
        self.source_name == "campaign/outages"
    }

    /// The text of the built-in scenario, before it is adapted to a system.
    pub(super) fn text(&self) -> &'static str {
        if let Some(text) = self.own_text {
            return text;
        }
        whitewater_built_in::ALL
            .iter()
            .find(|scenario| scenario.name == self.source_name)
            .expect("it is built in")
            .text
    }

    /// Describes what the scenario needs, and the system declares that it lacks.
    pub(crate) fn declared_lack(&self, probe: &FeatureProbe) -> Option<&'static str> {
        probe.limitations().iter().find_map(|limitation| self.conflict_with(*limitation))
    }

    /// Describes what the scenario cannot do without, if a system with this limitation lacks it.
    fn conflict_with(&self, limitation: Limitation) -> Option<&'static str> {
        let plan = Scenario::parse(self.source_name, self.text()).expect("it is built in").plan(1);
        limitation.refusal(&plan)?;
        match limitation {
            // A script depends on the size of its cluster. Other scenarios are enlarged, unless they are about one node.
            Limitation::MinNodes(_) => (plan.nodes == 1
                || plan.chaos.is_empty() && !plan.timeline.is_empty())
            .then_some("a smaller cluster"),
            Limitation::NoPreloading => Some("prepared disks"),
            Limitation::NoPersistence | _ => Some("persistence"),
        }
    }

    /// Describes a feature that the scenario needs and the system lacks, if there is one.
    pub(crate) fn missing_feature(&self, probe: &mut FeatureProbe) -> Option<String> {
        if self.forces_timeout && probe.rejects_forced_timeouts() {
            return Some("the action `timeout`".to_owned());
        }
        if let Some(feature) = self.declared_lack(probe) {
            return Some(feature.to_owned());
        }
        match self.requirement {
            FeatureRequirement::Nothing => None,
            FeatureRequirement::AllOptions(option_names) => option_names
                .iter()
                .find(|name| !probe.supports_option(name))
                .map(|name| format!("the option `{name}`")),
            FeatureRequirement::AnyOption(option_names) => {
                (!option_names.iter().any(|name| probe.supports_option(name)))
                    .then(|| format!("one of the options `{}`", option_names.join("`, `")))
            }
            FeatureRequirement::Action(name) => {
                (!probe.supports_action(name)).then(|| format!("the action `{name}`"))
            }
            FeatureRequirement::OutdatedDiskDetection => {
                (!probe.detects_loss("restore")).then(|| "detection of an outdated disk".to_owned())
            }
            FeatureRequirement::BuiltInRaft => (!probe.system_name.starts_with(SYSTEM))
                .then(|| "the guarantees of the built-in Raft".to_owned()),
            FeatureRequirement::IdReuse => {
                (!probe.reuses_ids()).then(|| "the immediate reuse of an ID".to_owned())
            }
            FeatureRequirement::LossDetectionAndMembers if !probe.supports_option("members") => {
                Some("the option `members`".to_owned())
            }
            FeatureRequirement::LossDetection | FeatureRequirement::LossDetectionAndMembers => {
                (!probe.detects_loss("wipe") && !probe.detects_loss("restore"))
                    .then(|| "detection of an empty or outdated disk".to_owned())
            }
        }
    }
}
