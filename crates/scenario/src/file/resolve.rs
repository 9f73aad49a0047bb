//! Builds a run's plan from a scenario file and a seed, by sampling every random value and applying
//! the defaults.
//!
//! Building a plan cannot fail, because validation accepts only files that are valid for every seed.

use crate::duration::DurationSpec;
use crate::family::Family;
use crate::file::action::allow_undetected_loss;
use crate::file::distribution::DistributionSpec;
use crate::file::expect::Expectation;
use crate::file::probability::Probability;
use crate::file::random_value::{MaybeRandom, Sampler};
use crate::file::target::TargetSpec;
use crate::file::trigger::WhenSpec;
use crate::file::{
    ChaosSpec, ClockSpec, CrashMode, FaultChoice, InitialStateSpec, LinkOverride, NetworkSpec, ScenarioFile,
    SeedMode, TimelineEntrySpec,
};
use crate::model::clients::DEFAULT_OUTAGE_THRESHOLD;
use crate::model::geography::Geography;
use crate::model::plan;
use crate::model::plan::{
    Awaited, ChaosTrigger, Claim, ClockPlan, DiskPlan, InitialState, LinkPlan, NetworkPlan, Plan,
    ReleasePlan, Target, TimelineEntry, Timing, Trigger,
};
use crate::predicate::Condition;
use crate::random::distribution::Distribution;
use crate::random::draws::Chance;
use crate::syntax::path::JsonPath;
use std::collections::BTreeSet;
use whitewater_check::markers::Marker;

/// The default min and max network latency, in nanoseconds.
pub(crate) const DEFAULT_LATENCY_RANGE: (u64, u64) = (1_000_000, 10_000_000);

/// The fallback for the min and max interval between random faults. The value is never used, because
/// validation requires each `"chaos"` entry to have an interval or a trigger condition.
const INFINITE_INTERVAL: (u64, u64) = (u64::MAX, u64::MAX);

/// The default min and max delay between a random fault's trigger condition becoming true and the
/// fault being injected.
const ZERO_DELAY_RANGE: (u64, u64) = (0, 0);

/// The default min and max fsync latency, in nanoseconds.
pub(crate) const DEFAULT_FSYNC_RANGE: (u64, u64) = (100_000, 2_000_000);

impl ScenarioFile {
    /// Builds the plan for `seed`.
    pub(crate) fn build_plan(&self, seed: u64) -> Plan {
        let root_path = &JsonPath::Root;
        let sampler = &mut Sampler::new(seed);
        let node_count = sampler.sample(&root_path.field("nodes"), &self.nodes) as u8;
        let geography = self.resolve_geography(sampler, &root_path.field("regions"));
        let mut plan = Plan {
            name: self.name.clone(),
            seed,
            nodes: node_count,
            run_for: sampler.sample(&root_path.field("run_for"), &self.run_for).0,
            settle_within: self
                .settle_within
                .as_ref()
                .map(|deadline| sampler.sample(&root_path.field("settle_within"), deadline).0),
            settles: self.settle,
            system: self.system.resolve(sampler, &root_path.field("system")),
            releases: self.resolve_releases((1 << node_count) - 1),
            timing: self.resolve_timing(sampler, root_path),
            network: self.network.resolve(
                sampler,
                &root_path.field("network"),
                (1 << node_count) - 1,
                &geography,
            ),
            stored: resolve_each(&self.start, &root_path.field("start"), |initial_state, path| {
                initial_state.resolve(sampler, path)
            }),
            disk: self.resolve_disk(sampler, &root_path.field("disk")),
            clock: self.clock.resolve(sampler, &root_path.field("clock")),
            clients: resolve_each(&self.clients, &root_path.field("clients"), |client_group, path| {
                client_group.resolve(sampler, path)
            }),
            timeline: self
                .timeline
                .iter()
                .map(|entry| entry.resolve(sampler, &root_path.field("timeline").item(entry.origin.0)))
                .collect(),
            chaos: resolve_each(&self.chaos, &root_path.field("chaos"), |chaos_spec, path| {
                chaos_spec.resolve(sampler, path)
            }),
            capacity: self
                .capacity
                .as_ref()
                .map(|capacity| capacity.resolve(sampler, &root_path.field("capacity"))),
            client_retries: self.retries(),
            geography,
            compose_faults: self.compose_faults.unwrap_or(true),
            allow_stale_reads: self.allow_stale_reads,
            measures: self.measure.clone(),
            outage_threshold: self.outage_threshold.map_or(DEFAULT_OUTAGE_THRESHOLD, |threshold| threshold.0),
            expect: self
                .expect
                .iter()
                .map(Expectation::claim)
                .filter(|claim| self.network.can_meet(claim))
                .collect(),
            free: self.seeds == SeedMode::Free,
            drawn: Vec::new(),
        };
        if self.beyond_raft {
            plan.actions_mut().for_each(allow_undetected_loss);
        }
        plan.reset_idle_settings();
        plan.drawn = std::mem::replace(sampler, Sampler::new(seed)).into_sampled_values();
        if self.timeline.iter().any(|entry| entry.origin.1.is_some()) {
            // The actions of a list share the times of their entry.
            let mut paths = BTreeSet::new();
            plan.drawn.retain(|(path, _)| paths.insert(path.clone()));
        }
        plan
    }

    fn resolve_releases(&self, all_nodes: u64) -> ReleasePlan {
        // Validation admits no other role than `all`.
        let to_mask = |spec: TargetSpec| if let Target::Nodes(nodes) = spec.0 { nodes } else { all_nodes };
        ReleasePlan { old_nodes: self.old_nodes.map_or(0, to_mask), control: None }
    }

    fn resolve_disk(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> DiskPlan {
        DiskPlan {
            sync: resolve_distribution(
                sampler,
                &path.field("sync"),
                self.disk.sync.as_ref(),
                DEFAULT_FSYNC_RANGE,
            ),
            crash_leaves: match self.disk.crash_leaves {
                CrashMode::Some => plan::CrashMode::Some,
                CrashMode::Nothing => plan::CrashMode::Nothing,
                CrashMode::All => plan::CrashMode::All,
                CrashMode::Any => plan::CrashMode::Any,
            },
            partial_writes: self.disk.partial_writes,
        }
    }

    fn resolve_timing(&self, sampler: &mut Sampler, root_path: &JsonPath<'_>) -> Timing {
        let (min, max) = &self.election_timeout;
        let path = root_path.field("election_timeout");
        Timing {
            election_timeout_min: sampler.sample(&path.item(0), min).0,
            election_timeout_max: sampler.sample(&path.item(1), max).0,
            heartbeat: sampler.sample(&root_path.field("heartbeat"), &self.heartbeat).0,
            real_time: self.real_time,
        }
    }
}

/// Calls `resolve` with each element of `list` and that element's path in the scenario file.
fn resolve_each<T, R>(
    list: &[T],
    path: &JsonPath<'_>,
    mut resolve: impl FnMut(&T, &JsonPath<'_>) -> R,
) -> Vec<R> {
    list.iter().enumerate().map(|(index, item)| resolve(item, &path.item(index))).collect()
}

/// Samples the parameters of a distribution. If the scenario file omits the distribution, returns a
/// uniform distribution over `default_range`.
fn resolve_distribution(
    sampler: &mut Sampler,
    path: &JsonPath<'_>,
    distribution_spec: Option<&DistributionSpec>,
    default_range: (u64, u64),
) -> Distribution {
    distribution_spec.map_or_else(
        || Distribution::uniform(default_range.0, default_range.1),
        |distribution| distribution.resolve(sampler, path),
    )
}

fn sample_probability(
    sampler: &mut Sampler,
    path: &JsonPath<'_>,
    probability: Option<&MaybeRandom<Probability>>,
    default_probability: Chance,
) -> Chance {
    probability.map_or(default_probability, |probability| sampler.sample(path, probability).to_chance())
}

impl NetworkSpec {
    fn resolve(
        &self,
        sampler: &mut Sampler,
        path: &JsonPath<'_>,
        all_nodes_mask: u64,
        geography: &Geography,
    ) -> NetworkPlan {
        let default_link = LinkPlan {
            latency: resolve_distribution(
                sampler,
                &path.field("latency"),
                self.latency.as_ref(),
                DEFAULT_LATENCY_RANGE,
            ),
            loss: sample_probability(sampler, &path.field("loss"), self.loss.as_ref(), Chance::NEVER),
            duplicate: sample_probability(
                sampler,
                &path.field("duplicate"),
                self.duplicate.as_ref(),
                Chance::NEVER,
            ),
            reorder: sample_probability(
                sampler,
                &path.field("reorder"),
                self.reorder.as_ref(),
                Chance::NEVER,
            ),
        };
        let region_links = geography.links(&default_link);
        let mut links = region_links.clone();
        for (index, spec) in self.links.iter().enumerate() {
            let (from, to, link) =
                spec.resolve(sampler, &path.field("links").item(index), &default_link, all_nodes_mask);
            links.push((from, to, link.clone()));
            // An override without a latency keeps that of the regions.
            for (senders, receivers, region_link) in region_links.iter().filter(|_| spec.latency.is_none()) {
                if from & senders != 0 && to & receivers != 0 {
                    let latency = region_link.latency.clone();
                    links.push((from & senders, to & receivers, LinkPlan { latency, ..link.clone() }));
                }
            }
        }
        let latency_asymmetry =
            sample_probability(sampler, &path.field("asymmetry"), self.asymmetry.as_ref(), Chance::NEVER);
        let network_plan = NetworkPlan { all: default_link, links, asymmetry: latency_asymmetry };
        if self.in_order { network_plan.in_order() } else { network_plan }
    }

    /// Returns false if the network is ordered (like TCP) and the expectation requires a reordered or
    /// duplicated message. The caller drops such expectations, so that any scenario can also run over
    /// ordered connections.
    pub(crate) fn can_meet(&self, claim: &Claim) -> bool {
        !self.in_order || !claim.expects_marker(&[Marker::Overtaken, Marker::Duplicate])
    }
}

impl LinkOverride {
    fn resolve(
        &self,
        sampler: &mut Sampler,
        path: &JsonPath<'_>,
        default_link: &LinkPlan,
        all_nodes_mask: u64,
    ) -> (u64, u64, LinkPlan) {
        let latency = self.latency.as_ref();
        let link_plan = LinkPlan {
            latency: latency.map_or_else(
                || default_link.latency.clone(),
                |latency_spec| latency_spec.resolve(sampler, &path.field("latency")),
            ),
            loss: sample_probability(sampler, &path.field("loss"), self.loss.as_ref(), default_link.loss),
            duplicate: sample_probability(
                sampler,
                &path.field("duplicate"),
                self.duplicate.as_ref(),
                default_link.duplicate,
            ),
            reorder: sample_probability(
                sampler,
                &path.field("reorder"),
                self.reorder.as_ref(),
                default_link.reorder,
            ),
        };
        (
            self.from.map_or(all_nodes_mask, |nodes| nodes.0),
            self.to.map_or(all_nodes_mask, |nodes| nodes.0),
            link_plan,
        )
    }
}

impl ClockSpec {
    fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> ClockPlan {
        let drift = self.drift.as_ref().map(|drift| sampler.sample(&path.field("drift"), drift));
        let offset = self.offset.as_ref().map(|offset| sampler.sample(&path.field("offset"), offset));
        ClockPlan {
            drift_ppm: drift.map_or(0, |fraction| fraction.to_per_billion() / 1_000) as u32,
            offset_max: offset.map_or(0, |time| time.0),
        }
    }
}

impl InitialStateSpec {
    fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> InitialState {
        let entry_count = self
            .entries
            .as_ref()
            .map_or(0, |entry_count| sampler.sample(&path.field("entries"), entry_count));
        InitialState { nodes: self.node.0, term: self.term, log: self.initial_log_terms(entry_count) }
    }
}

impl TimelineEntrySpec {
    fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> TimelineEntry {
        let mut sample_duration = |field_name, duration_spec: &Option<MaybeRandom<DurationSpec>>| {
            Some(sampler.sample(&path.field(field_name), duration_spec.as_ref()?).0)
        };
        let (start_time, delay, duration) = (
            sample_duration("at", &self.at),
            sample_duration("after", &self.after),
            sample_duration("for", &self.duration),
        );
        let action = self.action.as_ref().map_or(plan::Action::Nothing, |action| match self.origin.1 {
            None => action.resolve(sampler, &path.field("do")),
            Some(position) => action.resolve(sampler, &path.field("do").item(position)),
        });
        let awaited = self.when.as_ref().map(|when| match when {
            WhenSpec::Condition(condition) => Awaited::Condition(condition.parsed_condition().clone()),
            WhenSpec::Message(message) => Awaited::Message(message.resolve(sampler, &path.field("when"))),
        });
        let delay = delay.unwrap_or(0);
        let trigger = match awaited {
            None => start_time.map_or(Trigger::When(Condition::ALWAYS.into(), delay), Trigger::At),
            Some(awaited) if self.waits => Trigger::When(awaited, delay),
            Some(awaited) => Trigger::Whenever(awaited, delay),
        };
        TimelineEntry {
            trigger,
            action,
            duration,
            standing: self.standing,
            note: self.note.clone(),
            id: self.id.clone(),
            names: self.names.clone(),
        }
    }
}

impl ChaosSpec {
    fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> plan::Chaos {
        let trigger = match &self.when {
            None => ChaosTrigger::Every(resolve_distribution(
                sampler,
                &path.field("every"),
                self.every.as_ref(),
                INFINITE_INTERVAL,
            )),
            Some(condition) => ChaosTrigger::When(
                condition.parsed_condition().clone(),
                resolve_distribution(sampler, &path.field("after"), self.after.as_ref(), ZERO_DELAY_RANGE),
            ),
        };
        let mut fault_choices =
            resolve_each(&self.pick, &path.field("pick"), |choice, path| choice.resolve(sampler, path));
        if self.swarm {
            apply_swarm_testing(&mut fault_choices, sampler, &path.field("swarm"));
        }
        plan::Chaos { pace: trigger, pick: fault_choices }
    }
}

/// Swarm testing: disables each fault kind in about half of the seeds, because mixing every fault
/// into every run hides bugs. Whether a kind is disabled depends only on the seed and the kind's
/// name. All `"chaos"` entries therefore disable the same kinds, and each kind is decided
/// independently.
fn apply_swarm_testing(fault_choices: &mut [plan::FaultChoice], sampler: &mut Sampler, path: &JsonPath<'_>) {
    let swarm_path = JsonPath::Root.field("swarm");
    let mut disabled_kinds: Vec<Family> =
        fault_choices.iter().filter_map(|choice| choice.action.fault_kind()).collect();
    disabled_kinds.sort_unstable();
    disabled_kinds.dedup();
    disabled_kinds.retain(|fault_kind| sampler.is_disabled_for_seed(&swarm_path.field(fault_kind.name())));
    for choice in fault_choices.iter_mut().filter(|choice| {
        choice.action.fault_kind().is_some_and(|fault_kind| disabled_kinds.contains(&fault_kind))
    }) {
        choice.weight = 0;
    }
    let disabled_names: Vec<&str> = disabled_kinds.iter().map(|fault_kind| fault_kind.name()).collect();
    let summary = if disabled_names.is_empty() { "nothing".to_owned() } else { disabled_names.join(", ") };
    sampler.record_choice(path, format!("{summary} off"));
}

impl FaultChoice {
    fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> plan::FaultChoice {
        plan::FaultChoice {
            weight: self.weight as u32,
            action: self.action.resolve(sampler, &path.field("do")),
            duration: self.duration.as_ref().map(|duration| duration.resolve(sampler, &path.field("for"))),
            names: self.names.clone(),
        }
    }
}
