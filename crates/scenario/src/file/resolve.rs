//! Makes a plan from a file and a seed: draws every open value and fills in every default.
//!
//! This cannot fail, because `check` refuses every file that has no plan for some seed.

use crate::duration::Time;
use crate::family::Family;
use crate::file::condition::Condition;
use crate::file::distribution::Spread;
use crate::file::draw::{Draw, Drawing};
use crate::file::expect::Expect;
use crate::file::probability::Probability;
use crate::file::{Chaos, Clock, CrashLeaves, Entry, File, Link, Network, Pick, SeedsMode, Start};
use crate::model::plan;
use crate::model::plan::{
    Annotated, ClockPlan, DiskPlan, Due, LinkPlan, NetworkPlan, Plan, Stored, Strikes, TimelineAct, Timing,
};
use crate::random::distribution::Distribution;
use crate::random::draws::Chance;
use crate::syntax::path::Path;
use whitewater_check::markers::Marker;

/// The default latency of a network: the shortest and the longest, in nanoseconds.
pub(crate) const LATENCY: (u64, u64) = (1_000_000, 10_000_000);

/// The default time between random faults. It is never used, because `check` refuses chaos with neither `every` nor
/// `when`.
const NEVER: (u64, u64) = (u64::MAX, u64::MAX);

/// The default time from the `when` of chaos to the fault.
const AT_ONCE: (u64, u64) = (0, 0);

/// The default duration of a sync: the shortest and the longest, in nanoseconds.
pub(crate) const SYNC: (u64, u64) = (100_000, 2_000_000);

impl File {
    /// The plan for this seed.
    pub(crate) fn plan(&self, seed: u64) -> Plan {
        let root = &Path::Root;
        let d = &mut Drawing::new(seed);
        let nodes = d.value(&root.field("nodes"), &self.nodes) as u8;
        let sync = self.disk.sync.as_ref();
        let disk = root.field("disk");
        let mut plan = Plan {
            name: self.name.clone(),
            seed,
            nodes,
            run_for: d.value(&root.field("run_for"), &self.run_for).0,
            settle_within: self
                .settle_within
                .as_ref()
                .map(|time| d.value(&root.field("settle_within"), time).0),
            settles: self.settle,
            system: self.system.resolve(d, &root.field("system")),
            timing: self.timing(d, root),
            network: self.network.resolve(d, &root.field("network"), (1 << nodes) - 1),
            stored: each(&self.start, &root.field("start"), |one, path| one.resolve(d, path)),
            disk: DiskPlan {
                sync: spread(d, &disk.field("sync"), sync, SYNC),
                crash_leaves: match self.disk.crash_leaves {
                    CrashLeaves::Some => plan::CrashLeaves::Some,
                    CrashLeaves::Nothing => plan::CrashLeaves::Nothing,
                    CrashLeaves::All => plan::CrashLeaves::All,
                    CrashLeaves::Any => plan::CrashLeaves::Any,
                },
            },
            clock: self.clock.resolve(d, &root.field("clock")),
            clients: each(&self.clients, &root.field("clients"), |one, path| one.resolve(d, path)),
            timeline: each(&self.timeline, &root.field("timeline"), |one, path| one.resolve(d, path)),
            chaos: each(&self.chaos, &root.field("chaos"), |one, path| one.resolve(d, path)),
            measures: self.measure.iter().map(|measure| measure.0).collect(),
            expect: self
                .expect
                .iter()
                .filter_map(Expect::resolve)
                .filter(|one| self.network.can_meet(one))
                .collect(),
            free: self.seeds == SeedsMode::Free,
            drawn: Vec::new(),
        };
        plan.timeline.extend(self.expect.iter().filter_map(Expect::annotation));
        plan.drawn = std::mem::replace(d, Drawing::new(seed)).into_drawn();
        plan
    }

    fn timing(&self, d: &mut Drawing, root: &Path<'_>) -> Timing {
        let (min, max) = &self.election_timeout;
        let path = root.field("election_timeout");
        Timing {
            election_timeout_min: d.value(&path.item(0), min).0,
            election_timeout_max: d.value(&path.item(1), max).0,
            heartbeat: d.value(&root.field("heartbeat"), &self.heartbeat).0,
        }
    }
}

/// Resolves every element of a list at its own path.
fn each<T, R>(list: &[T], path: &Path<'_>, mut resolve: impl FnMut(&T, &Path<'_>) -> R) -> Vec<R> {
    list.iter().enumerate().map(|(n, one)| resolve(one, &path.item(n))).collect()
}

/// A distribution, or by default the uniform one between two times.
fn spread(d: &mut Drawing, path: &Path<'_>, spread: Option<&Spread>, default: (u64, u64)) -> Distribution {
    spread.map_or_else(|| Distribution::uniform(default.0, default.1), |spread| spread.resolve(d, path))
}

fn chance(d: &mut Drawing, path: &Path<'_>, draw: Option<&Draw<Probability>>, default: Chance) -> Chance {
    draw.map_or(default, |draw| d.value(path, draw).chance())
}

impl Network {
    fn resolve(&self, d: &mut Drawing, path: &Path<'_>, everybody: u64) -> NetworkPlan {
        let all = LinkPlan {
            latency: spread(d, &path.field("latency"), self.latency.as_ref(), LATENCY),
            loss: chance(d, &path.field("loss"), self.loss.as_ref(), Chance::NEVER),
            duplicate: chance(d, &path.field("duplicate"), self.duplicate.as_ref(), Chance::NEVER),
            reorder: chance(d, &path.field("reorder"), self.reorder.as_ref(), Chance::NEVER),
        };
        let links =
            each(&self.links, &path.field("links"), |link, path| link.resolve(d, path, &all, everybody));
        let asymmetry = chance(d, &path.field("asymmetry"), self.asymmetry.as_ref(), Chance::NEVER);
        let plan = NetworkPlan { all, links, asymmetry };
        if self.in_order { plan.in_order() } else { plan }
    }

    /// Returns false for an expectation that needs what a connection prevents. So every campaign can run on connections.
    fn can_meet(&self, expect: &plan::Expect) -> bool {
        !self.in_order || !expect.waits_for(&[Marker::Overtaken, Marker::Duplicate])
    }
}

impl Link {
    fn resolve(
        &self,
        d: &mut Drawing,
        path: &Path<'_>,
        all: &LinkPlan,
        everybody: u64,
    ) -> (u64, u64, LinkPlan) {
        let latency = self.latency.as_ref();
        let plan = LinkPlan {
            latency: latency.map_or_else(|| all.latency.clone(), |l| l.resolve(d, &path.field("latency"))),
            loss: chance(d, &path.field("loss"), self.loss.as_ref(), all.loss),
            duplicate: chance(d, &path.field("duplicate"), self.duplicate.as_ref(), all.duplicate),
            reorder: chance(d, &path.field("reorder"), self.reorder.as_ref(), all.reorder),
        };
        (self.from.map_or(everybody, |nodes| nodes.0), self.to.map_or(everybody, |nodes| nodes.0), plan)
    }
}

impl Clock {
    fn resolve(&self, d: &mut Drawing, path: &Path<'_>) -> ClockPlan {
        let drift = self.drift.as_ref().map(|drift| d.value(&path.field("drift"), drift));
        let offset = self.offset.as_ref().map(|offset| d.value(&path.field("offset"), offset));
        ClockPlan {
            drift_ppm: drift.map_or(0, |part| part.to_per_billion() / 1_000) as u32,
            offset_max: offset.map_or(0, |time| time.0),
        }
    }
}

impl Start {
    fn resolve(&self, d: &mut Drawing, path: &Path<'_>) -> Stored {
        let entries = self.entries.as_ref().map_or(0, |entries| d.value(&path.field("entries"), entries));
        Stored { nodes: self.node.0, term: self.term, log: self.log_with(entries) }
    }
}

impl Entry {
    fn resolve(&self, d: &mut Drawing, path: &Path<'_>) -> TimelineAct {
        let mut time = |name, draw: &Option<Draw<Time>>| Some(d.value(&path.field(name), draw.as_ref()?).0);
        let (at, after, lasts) = (time("at", &self.at), time("after", &self.after), time("for", &self.lasts));
        let due = match &self.when {
            None => Due::At(at.unwrap_or(0)),
            Some(condition) if self.waits => Due::When(condition.predicate(), after.unwrap_or(0)),
            Some(condition) => Due::Whenever(condition.predicate(), after.unwrap_or(0)),
        };
        let act = self.act.as_ref().map_or(plan::Act::Nothing, |act| act.resolve(d, &path.field("do")));
        let when = self.when.as_ref().and_then(Condition::annotation);
        let act = Annotated { act, id: self.id.clone(), when, expect: None }.into_act();
        TimelineAct { due, act, lasts, standing: self.standing, note: self.note.clone() }
    }
}

impl Chaos {
    fn resolve(&self, d: &mut Drawing, path: &Path<'_>) -> plan::Chaos {
        let pace = match &self.when {
            None => Strikes::Every(spread(d, &path.field("every"), self.every.as_ref(), NEVER)),
            Some(when) => {
                Strikes::When(when.predicate(), spread(d, &path.field("after"), self.after.as_ref(), AT_ONCE))
            }
        };
        let mut pick = each(&self.pick, &path.field("pick"), |pick, path| pick.resolve(d, path));
        if self.swarm {
            switch_off(&mut pick, d, &path.field("swarm"));
        }
        if let Some(when) = self.when.as_ref().and_then(Condition::annotation) {
            for plan::Pick { act, .. } in &mut pick {
                *act = Annotated { act: act.clone(), id: None, when: Some(when.clone()), expect: None }
                    .into_act();
            }
        }
        plan::Chaos { pace, pick }
    }
}

/// Swarm mode: each kind of fault is completely off in about half of the seeds, because a little of everything hides
/// bugs. The draw for a kind depends only on its name. So all entries of `chaos` agree about a kind, and no kind
/// depends on another.
fn switch_off(picks: &mut [plan::Pick], d: &mut Drawing, path: &Path<'_>) {
    let kinds = Path::Root.field("swarm");
    let mut families: Vec<Family> = picks.iter().filter_map(|pick| pick.act.family()).collect();
    families.sort_unstable();
    families.dedup();
    families.retain(|family| d.is_off(&kinds.field(family.name())));
    for pick in picks.iter_mut().filter(|pick| pick.act.family().is_some_and(|f| families.contains(&f))) {
        pick.weight = 0;
    }
    let names: Vec<&str> = families.iter().map(|family| family.name()).collect();
    let off = if names.is_empty() { "nothing".to_owned() } else { names.join(", ") };
    d.note(path, format!("{off} off"));
}

impl Pick {
    fn resolve(&self, d: &mut Drawing, path: &Path<'_>) -> plan::Pick {
        plan::Pick {
            weight: self.weight as u32,
            act: self.act.resolve(d, &path.field("do")),
            lasts: self.lasts.as_ref().map(|lasts| lasts.resolve(d, &path.field("for"))),
        }
    }
}
