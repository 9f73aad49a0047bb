//! Builds a plan from a file and a seed by sampling every random value and applying the defaults.
//!
//! This cannot fail, because validation rejects any file that has no valid plan for some seed.

use crate::duration::Time;
use crate::family::Family;
use crate::file::condition::Condition;
use crate::file::distribution::DistributionSpec;
use crate::file::expect::Expectation;
use crate::file::probability::Probability;
use crate::file::random_value::{MaybeRandom, Sampler};
use crate::file::{
    Chaos, Clock, CrashMode, Entry, FaultChoice, InitialStateSpec, Link, Network, ScenarioFile, SeedsMode,
};
use crate::model::plan;
use crate::model::plan::{
    Annotated, ChaosTrigger, ClockPlan, DiskPlan, InitialState, LinkPlan, NetworkPlan, Plan, TimelineEntry,
    Timing, Trigger,
};
use crate::random::distribution::Distribution;
use crate::random::draws::Chance;
use crate::syntax::path::Path;
use whitewater_check::markers::Marker;

/// The default min and max network latency, in nanoseconds.
pub(crate) const DEFAULT_LATENCY: (u64, u64) = (1_000_000, 10_000_000);

/// The default interval between random faults. Never used, because validation rejects chaos with
/// neither `every` nor `when`.
const NEVER: (u64, u64) = (u64::MAX, u64::MAX);

/// The default delay between a chaos entry's `when` becoming true and its fault.
const NO_DELAY: (u64, u64) = (0, 0);

/// The default min and max fsync latency, in nanoseconds.
pub(crate) const DEFAULT_SYNC: (u64, u64) = (100_000, 2_000_000);

impl ScenarioFile {
    /// Builds the plan for `seed`.
    pub(crate) fn plan(&self, seed: u64) -> Plan {
        let root = &Path::Root;
        let sampler = &mut Sampler::new(seed);
        let nodes = sampler.sample(&root.field("nodes"), &self.nodes) as u8;
        let sync = self.disk.sync.as_ref();
        let disk = root.field("disk");
        let mut plan = Plan {
            name: self.name.clone(),
            seed,
            nodes,
            run_for: sampler.sample(&root.field("run_for"), &self.run_for).0,
            settle_within: self
                .settle_within
                .as_ref()
                .map(|time| sampler.sample(&root.field("settle_within"), time).0),
            settles: self.settle,
            system: self.system.resolve(sampler, &root.field("system")),
            timing: self.timing(sampler, root),
            network: self.network.resolve(sampler, &root.field("network"), (1 << nodes) - 1),
            stored: resolve_each(&self.start, &root.field("start"), |start, path| {
                start.resolve(sampler, path)
            }),
            disk: DiskPlan {
                sync: distribution(sampler, &disk.field("sync"), sync, DEFAULT_SYNC),
                crash_leaves: match self.disk.crash_leaves {
                    CrashMode::Some => plan::CrashMode::Some,
                    CrashMode::Nothing => plan::CrashMode::Nothing,
                    CrashMode::All => plan::CrashMode::All,
                    CrashMode::Any => plan::CrashMode::Any,
                },
            },
            clock: self.clock.resolve(sampler, &root.field("clock")),
            clients: resolve_each(&self.clients, &root.field("clients"), |clients, path| {
                clients.resolve(sampler, path)
            }),
            timeline: resolve_each(&self.timeline, &root.field("timeline"), |entry, path| {
                entry.resolve(sampler, path)
            }),
            chaos: resolve_each(&self.chaos, &root.field("chaos"), |chaos, path| {
                chaos.resolve(sampler, path)
            }),
            measures: self.measure.iter().map(|measure| measure.0).collect(),
            expect: self
                .expect
                .iter()
                .filter_map(Expectation::resolve)
                .filter(|expect| self.network.can_satisfy(expect))
                .collect(),
            free: self.seeds == SeedsMode::Free,
            drawn: Vec::new(),
        };
        plan.timeline.extend(self.expect.iter().filter_map(Expectation::annotation));
        plan.drawn = std::mem::replace(sampler, Sampler::new(seed)).into_sampled();
        plan
    }

    fn timing(&self, sampler: &mut Sampler, root: &Path<'_>) -> Timing {
        let (min, max) = &self.election_timeout;
        let path = root.field("election_timeout");
        Timing {
            election_timeout_min: sampler.sample(&path.item(0), min).0,
            election_timeout_max: sampler.sample(&path.item(1), max).0,
            heartbeat: sampler.sample(&root.field("heartbeat"), &self.heartbeat).0,
        }
    }
}

/// Resolves each list element, passing it the element's path.
fn resolve_each<T, R>(list: &[T], path: &Path<'_>, mut resolve: impl FnMut(&T, &Path<'_>) -> R) -> Vec<R> {
    list.iter().enumerate().map(|(index, item)| resolve(item, &path.item(index))).collect()
}

/// Resolves a distribution. If it is omitted, returns a uniform distribution over `default`.
fn distribution(
    sampler: &mut Sampler,
    path: &Path<'_>,
    distribution: Option<&DistributionSpec>,
    default: (u64, u64),
) -> Distribution {
    distribution
        .map_or_else(|| Distribution::uniform(default.0, default.1), |spread| spread.resolve(sampler, path))
}

fn resolve_chance(
    sampler: &mut Sampler,
    path: &Path<'_>,
    spec: Option<&MaybeRandom<Probability>>,
    default: Chance,
) -> Chance {
    spec.map_or(default, |spec| sampler.sample(path, spec).to_chance())
}

impl Network {
    fn resolve(&self, sampler: &mut Sampler, path: &Path<'_>, all_nodes: u64) -> NetworkPlan {
        let default_link = LinkPlan {
            latency: distribution(sampler, &path.field("latency"), self.latency.as_ref(), DEFAULT_LATENCY),
            loss: resolve_chance(sampler, &path.field("loss"), self.loss.as_ref(), Chance::NEVER),
            duplicate: resolve_chance(
                sampler,
                &path.field("duplicate"),
                self.duplicate.as_ref(),
                Chance::NEVER,
            ),
            reorder: resolve_chance(sampler, &path.field("reorder"), self.reorder.as_ref(), Chance::NEVER),
        };
        let links = resolve_each(&self.links, &path.field("links"), |link, path| {
            link.resolve(sampler, path, &default_link, all_nodes)
        });
        let asymmetry =
            resolve_chance(sampler, &path.field("asymmetry"), self.asymmetry.as_ref(), Chance::NEVER);
        let plan = NetworkPlan { all: default_link, links, asymmetry };
        if self.in_order { plan.in_order() } else { plan }
    }

    /// Returns false if the expectation needs reordering or duplication on an ordered network. Dropping
    /// such expectations lets every campaign run over ordered connections.
    fn can_satisfy(&self, expect: &plan::Expect) -> bool {
        !self.in_order || !expect.expects_marker(&[Marker::Overtaken, Marker::Duplicate])
    }
}

impl Link {
    fn resolve(
        &self,
        sampler: &mut Sampler,
        path: &Path<'_>,
        default_link: &LinkPlan,
        all_nodes: u64,
    ) -> (u64, u64, LinkPlan) {
        let latency = self.latency.as_ref();
        let plan = LinkPlan {
            latency: latency.map_or_else(
                || default_link.latency.clone(),
                |spec| spec.resolve(sampler, &path.field("latency")),
            ),
            loss: resolve_chance(sampler, &path.field("loss"), self.loss.as_ref(), default_link.loss),
            duplicate: resolve_chance(
                sampler,
                &path.field("duplicate"),
                self.duplicate.as_ref(),
                default_link.duplicate,
            ),
            reorder: resolve_chance(
                sampler,
                &path.field("reorder"),
                self.reorder.as_ref(),
                default_link.reorder,
            ),
        };
        (self.from.map_or(all_nodes, |nodes| nodes.0), self.to.map_or(all_nodes, |nodes| nodes.0), plan)
    }
}

impl Clock {
    fn resolve(&self, sampler: &mut Sampler, path: &Path<'_>) -> ClockPlan {
        let drift = self.drift.as_ref().map(|drift| sampler.sample(&path.field("drift"), drift));
        let offset = self.offset.as_ref().map(|offset| sampler.sample(&path.field("offset"), offset));
        ClockPlan {
            drift_ppm: drift.map_or(0, |fraction| fraction.to_per_billion() / 1_000) as u32,
            offset_max: offset.map_or(0, |time| time.0),
        }
    }
}

impl InitialStateSpec {
    fn resolve(&self, sampler: &mut Sampler, path: &Path<'_>) -> InitialState {
        let entries =
            self.entries.as_ref().map_or(0, |entries| sampler.sample(&path.field("entries"), entries));
        InitialState { nodes: self.node.0, term: self.term, log: self.extended_log(entries) }
    }
}

impl Entry {
    fn resolve(&self, sampler: &mut Sampler, path: &Path<'_>) -> TimelineEntry {
        let mut time = |name, spec: &Option<MaybeRandom<Time>>| {
            Some(sampler.sample(&path.field(name), spec.as_ref()?).0)
        };
        let (at, after, duration) =
            (time("at", &self.at), time("after", &self.after), time("for", &self.lasts));
        let due = match &self.when {
            None => Trigger::At(at.unwrap_or(0)),
            Some(condition) if self.waits => Trigger::When(condition.trigger_predicate(), after.unwrap_or(0)),
            Some(condition) => Trigger::Whenever(condition.trigger_predicate(), after.unwrap_or(0)),
        };
        let action = self
            .act
            .as_ref()
            .map_or(plan::Action::Nothing, |action| action.resolve(sampler, &path.field("do")));
        let when = self.when.as_ref().and_then(Condition::annotation);
        let action = Annotated { action, id: self.id.clone(), when, expect: None }.into_action();
        TimelineEntry { due, act: action, lasts: duration, standing: self.standing, note: self.note.clone() }
    }
}

impl Chaos {
    fn resolve(&self, sampler: &mut Sampler, path: &Path<'_>) -> plan::Chaos {
        let trigger = match &self.when {
            None => {
                ChaosTrigger::Every(distribution(sampler, &path.field("every"), self.every.as_ref(), NEVER))
            }
            Some(when) => ChaosTrigger::When(
                when.trigger_predicate(),
                distribution(sampler, &path.field("after"), self.after.as_ref(), NO_DELAY),
            ),
        };
        let mut choices =
            resolve_each(&self.pick, &path.field("pick"), |choices, path| choices.resolve(sampler, path));
        if self.swarm {
            apply_swarm(&mut choices, sampler, &path.field("swarm"));
        }
        if let Some(when) = self.when.as_ref().and_then(Condition::annotation) {
            for plan::FaultChoice { act, .. } in &mut choices {
                *act = Annotated { action: act.clone(), id: None, when: Some(when.clone()), expect: None }
                    .into_action();
            }
        }
        plan::Chaos { pace: trigger, pick: choices }
    }
}

/// Swarm testing: disables each fault kind in about half of the seeds, because mixing every fault
/// into every run hides bugs. The choice depends only on the kind's name, so all `chaos` entries
/// agree on it and kinds are independent of each other.
fn apply_swarm(choices: &mut [plan::FaultChoice], sampler: &mut Sampler, path: &Path<'_>) {
    let swarm_path = Path::Root.field("swarm");
    let mut disabled: Vec<Family> = choices.iter().filter_map(|choice| choice.act.fault_kind()).collect();
    disabled.sort_unstable();
    disabled.dedup();
    disabled.retain(|kind| sampler.is_disabled(&swarm_path.field(kind.name())));
    for choice in choices
        .iter_mut()
        .filter(|choice| choice.act.fault_kind().is_some_and(|kind| disabled.contains(&kind)))
    {
        choice.weight = 0;
    }
    let names: Vec<&str> = disabled.iter().map(|kind| kind.name()).collect();
    let summary = if names.is_empty() { "nothing".to_owned() } else { names.join(", ") };
    sampler.record(path, format!("{summary} off"));
}

impl FaultChoice {
    fn resolve(&self, sampler: &mut Sampler, path: &Path<'_>) -> plan::FaultChoice {
        plan::FaultChoice {
            weight: self.weight as u32,
            act: self.act.resolve(sampler, &path.field("do")),
            lasts: self.lasts.as_ref().map(|duration| duration.resolve(sampler, &path.field("for"))),
        }
    }
}
