//! The stages of shrinking, in their order.

use crate::shrink::Shrinker;
use crate::shrink::candidate::luck;
use crate::shrink::ddmin::ddmin;
use crate::shrink::scripted::{
    asked, calm, left_alone, mailed, only_last, struck, told, told_nearby, told_with_leases,
};
use crate::shrink::search::Dice;
use crate::shrink::{Candidate, MS};
use std::mem::discriminant;
use std::ops::Range;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::chance::{Key, Purpose};
use whitewater_scenario::plan::{CrashLeaves, Plan};
use whitewater_sim::story::Story;

/// At first, acts are only left out in chunks of at least this many.
const COARSE: usize = 16;

/// The message delays to try for a constant network.
const LATENCIES: [Nanos; 4] = [MS, 5 * MS, MS / 5, 20 * MS];

/// The sync times to try for a constant disk.
const SYNCS: [Nanos; 3] = [MS / 10, 2 * MS, 10 * MS];

/// What a crash may leave of unsynced writes: the values to try.
const LEAVES: [CrashLeaves; 3] = [CrashLeaves::Nothing, CrashLeaves::All, CrashLeaves::Some];

/// Requests are divided into at most this many parts before they are tried one by one.
const PARTS: usize = 32;

impl Shrinker<'_> {
    /// Writes out the events of the drawn run and takes it apart, each time in another order.
    pub(super) fn take_apart(&mut self) {
        self.now = self.drawn.clone();
        let Some(story) = self.story().and_then(|run| run.story) else { return };
        self.write_out(&story);
        self.descents += 1;
        self.begin_younger();
        self.begin_later();
        if self.goal.is_stall() {
            self.nothing_comes();
            self.end_sooner();
        }
        self.leave_out_kinds();
        self.leave_out(COARSE, true);
        self.beat_less();
        self.hasten();
        self.leave_out(1, true);
        self.calm_down();
        self.refine();
    }

    /// Leaves out all acts of a kind, or all but the last few. Neighbouring acts are of many kinds, so chunks of
    /// the timeline usually contain something that is needed.
    fn leave_out_kinds(&mut self) {
        let mut kinds = Vec::new();
        for kind in self.now.plan.timeline.iter().map(|act| discriminant(&act.act)) {
            if !kinds.contains(&kind) {
                kinds.push(kind);
            }
        }
        for kind in kinds {
            let plan = self.now.plan.clone();
            let count = plan.timeline.iter().filter(|act| discriminant(&act.act) == kind).count();
            let mut ways = [0, 2, 8, 32, 128].into_iter().filter(|kept| kept * 2 < count).map(|kept| {
                let (mut plan, mut gone) = (plan.clone(), count - kept);
                plan.timeline.retain(|act| {
                    let goes = gone > 0 && discriminant(&act.act) == kind;
                    gone -= usize::from(goes);
                    !goes
                });
                plan
            });
            self.take(&mut ways, self.now.cost);
        }
    }

    /// Writes out faults, timeouts and requests as acts, as many as possible.
    fn write_out(&mut self, story: &Story) {
        let end = (self.now.seen.time / MS + 1) * MS;
        let plan = self.now.plan.clone();
        let ways = match self.goal.is_stall() {
            true => left_alone(&plan, story).to_vec(),
            false => {
                [told, told_nearby, told_with_leases, struck].map(|write| write(&plan, story, end)).to_vec()
            }
        };
        for trail in [self.goal.trail.clone(), None] {
            self.goal.trail = trail;
            if self.take(&mut ways.clone().into_iter(), u64::MAX).is_some() {
                break;
            }
        }
    }

    /// Removes everything long before the violation, if an election in its place is enough.
    fn begin_later(&mut self) {
        let plan = self.now.plan.clone();
        if self.goal.is_stall() || !plan.clients.is_empty() || !plan.chaos.is_empty() {
            return;
        }
        let calmer = calm(&plan, MS, MS / 10, CrashLeaves::Nothing);
        let windows = (0..10).map(|n| (20 * MS) << n).filter(|window| *window < plan.run_for);
        let plans = windows.flat_map(|window| [(calmer.clone(), window), (plan.clone(), window)]);
        let mut ways = plans.flat_map(|(plan, window)| {
            (0..plan.nodes).map(move |node| only_last(&plan, window, NodeId(node)))
        });
        self.take(&mut ways, self.now.cost);
    }

    /// Removes the remaining random parts: all at once if that works, otherwise one kind after the other.
    pub(super) fn calm_down(&mut self) {
        if luck(&self.now.plan) == 0 {
            return;
        }
        let before = self.now.clone();
        if self.goal.is_stall() {
            self.nobody_asks();
        } else if !self.now.plan.clients.is_empty()
            && let Some(run) = self.story()
            && let Some(story) = run.story.as_deref()
        {
            let plan = &self.now.plan;
            let ways = [told, told_nearby, told_with_leases].map(|write| write(plan, story, plan.run_for));
            self.take(&mut ways.into_iter(), u64::MAX);
            self.leave_out(1, true);
        }
        if !self.calm_at_once() {
            self.calm_messages();
            self.calm_disks();
            self.calm_at_once();
        }
        self.refine_plainly();
        self.fall_back(before);
    }

    /// Removes the clients. If requests are needed, keeps as few as possible.
    fn nobody_asks(&mut self) {
        self.nothing_comes();
        let plan = self.now.plan.clone();
        if plan.clients.is_empty() {
            return;
        }
        let Some(story) = self.story().and_then(|run| run.story) else { return };
        if self.take(&mut [asked(&plan, &story)].into_iter(), u64::MAX).is_some() {
            // There can be thousands of requests. Leave out large parts first and try single requests only at the end.
            while self.leave_out((self.now.plan.timeline.len() / PARTS).max(1), true) {
                self.end_sooner();
            }
            self.leave_out(1, true);
        }
    }

    /// Removes clients and random faults that are no longer needed.
    pub(super) fn nothing_comes(&mut self) {
        let plan = self.now.plan.clone();
        let unasked = Plan { clients: Vec::new(), ..plan.clone() };
        let ways = [
            Plan { chaos: Vec::new(), ..unasked.clone() },
            unasked,
            Plan { chaos: Vec::new(), ..plan.clone() },
        ];
        self.take(&mut ways.into_iter().filter(|way| *way != plan), u64::MAX);
    }

    /// Writes out the fate of each message, and removes it again where it does not matter.
    fn calm_messages(&mut self) {
        let Some(run) = self.story() else { return };
        let Some(story) = run.story.as_deref() else { return };
        let latencies = LATENCIES.into_iter().filter(|latency| self.is_short(*latency));
        let ways: Vec<Plan> = latencies.map(|latency| mailed(&self.now.plan, story, latency)).collect();
        let done = self.take(&mut ways.into_iter(), u64::MAX);
        if done.is_some() {
            self.leave_out(1, true);
        }
    }

    fn calm_disks(&mut self) {
        let plan = self.now.plan.clone();
        let syncs: Vec<Nanos> = SYNCS.into_iter().filter(|sync| self.is_short(*sync)).collect();
        let ways = syncs.into_iter().flat_map(|sync| {
            LEAVES.map(|leaves| Plan { network: plan.network.clone(), ..calm(&plan, MS, sync, leaves) })
        });
        if self.take(&mut ways.collect::<Vec<_>>().into_iter(), u64::MAX).is_some() {
            self.leave_out(1, true);
        }
    }

    /// Makes everything around the replicas constant. Returns true if the failure still shows.
    fn calm_at_once(&mut self) -> bool {
        let plan = self.now.plan.clone();
        let mut ways = Vec::new();
        for leaves in LEAVES {
            for latency in LATENCIES.into_iter().filter(|latency| self.is_short(*latency)) {
                let syncs = SYNCS.into_iter().filter(|sync| self.is_short(*sync));
                ways.extend(syncs.map(|sync| calm(&plan, latency, sync, leaves)));
            }
        }
        let done = self.take(&mut ways.into_iter(), u64::MAX).is_some();
        if done {
            self.leave_out(1, true);
        }
        done
    }

    /// Goes back to an earlier candidate if that one costs less.
    fn fall_back(&mut self, before: Candidate) {
        if before.cost < self.now.cost {
            let now = std::mem::replace(&mut self.now, before);
            if luck(&now.plan) < luck(&self.now.plan) {
                self.spare = Some(now);
            }
        }
    }

    /// The order in which acts are left out. The first time it is front to back. Later it starts elsewhere and
    /// alternates its direction, so that a different set of acts may be left.
    fn order(&self, length: usize) -> Vec<usize> {
        let mut order: Vec<usize> = (0..length).collect();
        if self.descents > 1 && length > 0 {
            let key = Key::new(self.now.plan.seed, Purpose::Scenario, 1 << 31);
            order.rotate_left(Dice::new(key.subkey(self.descents)).below(length));
            if self.descents.is_multiple_of(2) {
                order.reverse();
            }
        }
        order
    }

    /// Leaves out acts in chunks down to `smallest`. With `freely`, the cost may rise. Returns true if the cost is
    /// lower at the end.
    pub(super) fn leave_out(&mut self, smallest: usize, freely: bool) -> bool {
        let cost = self.now.cost;
        let timeline = self.now.plan.timeline.clone();
        let length = timeline.len();
        let order = self.order(length);
        let mut try_in_order = |kept: &[usize], ranges: &[Range<usize>]| {
            // Acts after the violation were cut off already, so they count as left out.
            let below = if freely { u64::MAX } else { self.now.cost };
            let plan = Plan { timeline: Vec::new(), ..self.now.plan.clone() };
            let timeline = &timeline;
            let mut candidates = ranges.iter().map(|range| {
                let stay = kept[..range.start].iter().chain(&kept[range.end..]);
                let mut stay: Vec<usize> = stay.map(|&nth| order[nth]).collect();
                stay.sort_unstable();
                let timeline = stay.into_iter().map(|place| timeline[place].clone()).collect();
                Plan { timeline, ..plan.clone() }
            });
            self.take(&mut candidates, below)
        };
        ddmin(length, smallest, &mut try_in_order);
        self.now.cost < cost
    }
}
