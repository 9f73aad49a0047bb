//! Warnings about a file without mistakes: it runs, but probably not as it was meant.
//!
//! Only what is certain is reported. If values are open, a warning holds whatever is drawn.

use crate::duration::Shown;
use crate::file::action::{Act, At, Crash};
use crate::file::distribution::Spread;
use crate::file::draw::{Draw, Value};
use crate::file::expect::Expect;
use crate::file::resolve::LATENCY;
use crate::file::{Entry, File, Link, heartbeat};
use crate::model::plan::Target;
use crate::syntax::path::Path;
use crate::validate::Checker;
use whitewater_check::types::Nanos;

impl Checker<'_> {
    pub(super) fn doubts(&mut self, file: &File, root: &Path<'_>) {
        self.slow_network(file, root);
        self.slow_heartbeat(file, root);
        self.no_majority(file, root);
        self.nobody_asks(file, &root.field("expect"));
        self.nothing_held(file, &root.field("timeline"));
        self.too_late(file, &root.field("timeline"));
        self.slow_disk(file, root);
        self.endless_tie(file, root);
        self.aims(file, root);
        self.fixed_configuration(file, &root.field("expect"));
        let links = root.field("network");
        self.each(&file.network.links, &links.field("links"), Self::idle_link);
    }

    /// §5.6: the broadcast time must be far below the election timeout.
    fn slow_network(&mut self, file: &File, root: &Path<'_>) {
        let patience = highest(&file.election_timeout.0);
        let said = file.network.latency.as_ref();
        let there_and_back = said.map_or(LATENCY.0 + LATENCY.1, |said| said.least_median().saturating_mul(2));
        if highest(&file.nodes) == 1 {
            return;
        }
        if there_and_back > patience {
            let message = format!(
                "the median round trip (at least {}) exceeds the min election timeout ({}), so leadership \
                 will be unstable; lower the latency or raise `election_timeout`",
                Shown(there_and_back),
                Shown(patience),
            );
            match said {
                Some(_) => self.wrong(&root.field("network").field("latency"), message),
                None => self.wrong(&root.field("election_timeout"), message),
            }
        }
    }

    fn slow_heartbeat(&mut self, file: &File, root: &Path<'_>) {
        let (beat, patience) = (lowest(&file.heartbeat), highest(&file.election_timeout.0));
        // Shrinking slows heartbeats on purpose, and a capsule is not meant to be edited.
        if beat >= patience && file.found.is_none() {
            let message = format!(
                "the heartbeat interval ({}) is not below the min election timeout ({}), so followers can \
                 time out under a healthy leader; lower `heartbeat` or raise `election_timeout`",
                Shown(beat),
                Shown(patience),
            );
            let said = file.heartbeat != heartbeat();
            let place = if said { "heartbeat" } else { "election_timeout" };
            self.wrong(&root.field(place), message);
        }
    }

    fn slow_disk(&mut self, file: &File, root: &Path<'_>) {
        let patience = highest(&file.election_timeout.0);
        let sync = file.disk.sync.as_ref().map_or(0, Spread::least_median);
        if sync > patience {
            let message = format!(
                "the median fsync (at least {}) exceeds the min election timeout ({}), so elections can \
                 time out before votes are durable; lower `disk.sync` or raise `election_timeout`",
                Shown(sync),
                Shown(patience),
            );
            self.wrong(&root.field("disk").field("sync"), message);
        }
    }

    /// §5.2: randomized election timeouts resolve split votes. Some other difference between the nodes may do so, too.
    fn endless_tie(&mut self, file: &File, root: &Path<'_>) {
        let (min, max) = &file.election_timeout;
        let network = &file.network;
        let same_links = matches!(network.latency, Some(Spread::Constant(_)))
            && network.links.is_empty()
            && network.asymmetry.is_none();
        let same_clocks = file.clock.drift.is_none() && file.clock.offset.is_none();
        if lowest(min) == highest(max) && same_links && same_clocks && lowest(&file.nodes) > 1 {
            let message = "election timeouts and latencies are constant, so split votes can repeat forever; \
                           widen the `election_timeout` range";
            self.wrong(&root.field("election_timeout"), message.to_owned());
        }
    }

    /// Warns if a majority is never up. A scenario without a settle phase may do that on purpose.
    fn no_majority(&mut self, file: &File, root: &Path<'_>) {
        if !file.settle {
            return;
        }
        let whenever = file.timeline.iter().filter(|entry| entry.at.is_none());
        let picks = file.chaos.iter().flat_map(|chaos| &chaos.pick);
        if whenever.filter_map(|entry| entry.act.as_ref()).any(may_wake)
            || picks.map(|pick| &pick.act).any(may_wake)
        {
            return;
        }
        let wakings: Vec<(Nanos, Nanos)> = file.timeline.iter().filter_map(waking).collect();
        let outages: Vec<Outage> =
            file.timeline.iter().filter_map(|entry| Outage::of(entry, &wakings)).collect();
        let Some(end) = file.run_for.range().map(|(_, high)| high) else { return };
        let patience = lowest(&file.election_timeout.0);
        if !outages.is_empty() && !ever_up(&outages, highest(&file.nodes), end, patience) {
            let message = "nothing can be committed: this timeline never keeps a majority up for the min \
                           election timeout";
            self.wrong(&root.field("timeline"), message.to_owned());
        }
    }

    fn nobody_asks(&mut self, file: &File, path: &Path<'_>) {
        let asks = |act: &Act| matches!(act, Act::Request(_));
        let asked = !file.clients.is_empty() || file.acts().any(asks);
        for (n, expect) in file.expect.iter().enumerate() {
            let path = path.item(n);
            match expect {
                Expect::CommittedAtLeast(0) => {
                    self.wrong(&path, "`committed_at_least: 0` always passes".to_owned());
                }
                Expect::CommittedAtLeast(_) if !asked => {
                    let message = "there are no commands to commit; add `clients` or a `request` action";
                    self.wrong(&path, message.to_owned());
                }
                Expect::CommittedAtLeast(_)
                | Expect::Violates(_)
                | Expect::LeaderWithin(_)
                | Expect::Finally(_)
                | Expect::BeforeRecovery(_)
                | Expect::Sometimes(_)
                | Expect::Never(_)
                | Expect::Measured(_) => {}
            }
        }
    }

    fn nothing_held(&mut self, file: &File, path: &Path<'_>) {
        let holds = |act: &Act| matches!(act, Act::Hold(_));
        let held = file.acts().any(holds);
        for (n, entry) in file.timeline.iter().enumerate() {
            if matches!(entry.act, Some(Act::Release)) && !held {
                let message = "`release` has no effect: the scenario has no `hold`";
                self.wrong(&path.item(n).field("do"), message.to_owned());
            }
        }
    }

    /// Warns of the first act that cannot happen in time, because each act waits for the one before it.
    fn too_late(&mut self, file: &File, path: &Path<'_>) {
        let end = highest(&file.run_for);
        let mut soonest: Nanos = 0;
        for (n, entry) in file.timeline.iter().enumerate() {
            let after = entry.after.as_ref().map_or(0, lowest);
            soonest = match &entry.at {
                Some(at) => lowest(at),
                None if entry.waits => soonest.saturating_add(after),
                None => after,
            };
            if entry.when.is_some() && soonest >= end {
                let message = format!(
                    "this action never runs: its delay and the actions before it take at least {}, and the \
                     run ends at {}; raise `run_for`",
                    Shown(soonest),
                    Shown(end),
                );
                return self.wrong(&path.item(n), message);
            }
        }
    }

    fn idle_link(&mut self, link: &Link, path: &Path<'_>) {
        if link.latency.is_none() && link.loss.is_none() && link.duplicate.is_none() && link.reorder.is_none()
        {
            self.wrong(
                path,
                "this link overrides nothing; set `latency`, `loss`, `duplicate` or `reorder`".to_owned(),
            );
        }
    }
}

fn lowest<T: Value>(draw: &Draw<T>) -> u64 {
    draw.range().map_or(0, |(low, _)| low)
}

fn highest<T: Value>(draw: &Draw<T>) -> u64 {
    draw.range().map_or(u64::MAX, |(_, high)| high)
}

/// A time in which some nodes are certainly down or paused.
struct Outage {
    from: Nanos,
    until: Nanos,
    /// The nodes, as bits.
    nodes: u64,
}

impl Outage {
    /// The outage that an act at a fixed time certainly causes, if any.
    fn of(entry: &Entry, wakings: &[(Nanos, Nanos)]) -> Option<Self> {
        let (_, from) = entry.at.as_ref()?.range()?;
        let (Act::Crash(Crash { node, after_effects: None }) | Act::Pause(At { node })) =
            entry.act.as_ref()?
        else {
            return None;
        };
        let nodes = match node.0 {
            Target::Nodes(nodes) => nodes,
            // The act may hit any nodes, but the others are never a majority.
            Target::All | Target::Majority => u64::MAX,
            Target::Leader
            | Target::Follower
            | Target::Candidate
            | Target::Minority
            | Target::Crashed
            | Target::Random
            | Target::Member
            | Target::Outsider
            | Target::Learner => return None,
        };
        let later = wakings.iter().filter(|(_, latest)| *latest >= from);
        let until = later.map(|(soonest, _)| *soonest).min().unwrap_or(Nanos::MAX);
        Some(Self { from, until, nodes })
    }
}

/// Returns true if an act may start crashed nodes or resume paused ones, at once or when it ends.
fn may_wake(act: &Act) -> bool {
    matches!(
        act,
        Act::Restart(_)
            | Act::Resume(_)
            | Act::Crash(_)
            | Act::Pause(_)
            | Act::FailDisk(_)
            | Act::FillDisk(_)
    )
}

/// The earliest and the latest time at which an act with a fixed time may do that.
fn waking(entry: &Entry) -> Option<(Nanos, Nanos)> {
    let (soonest, latest) = entry.at.as_ref()?.range()?;
    let act = entry.act.as_ref().filter(|act| may_wake(act))?;
    if !act.can_end() {
        return Some((soonest, latest));
    }
    let (least, most) = entry.lasts.as_ref()?.range()?;
    Some((soonest.saturating_add(least), latest.saturating_add(most)))
}

/// Returns true if a majority of `nodes` nodes may be up for as long as `patience` at some time before `end`.
fn ever_up(outages: &[Outage], nodes: u64, end: Nanos, patience: Nanos) -> bool {
    let mut turns: Vec<Nanos> =
        outages.iter().flat_map(|one| [one.from, one.until]).chain([0, end]).collect();
    turns.sort_unstable();
    let mut since = None;
    for turn in turns.into_iter().filter(|&turn| turn <= end) {
        if since.is_some_and(|since| turn - since >= patience) {
            return true;
        }
        let down = outages.iter().filter(|one| (one.from..one.until).contains(&turn));
        let down = down.fold(0, |set, one| set | one.nodes) & ((1 << nodes) - 1);
        let up = 2 * (nodes - u64::from(down.count_ones())) > nodes;
        since = if up { since.or(Some(turn)) } else { None };
    }
    false
}
