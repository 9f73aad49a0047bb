//! Warnings about a valid file that probably does not do what was intended.
//!
//! Only certain problems are reported: if values are random, a warning applies to every sample.

use crate::duration::DisplayDuration;
use crate::file::action::{Action, CrashArgs, NodeArgs};
use crate::file::distribution::DistributionSpec;
use crate::file::expect::Expectation;
use crate::file::random_value::{MaybeRandom, Sampleable};
use crate::file::resolve::DEFAULT_LATENCY;
use crate::file::{Entry, Link, ScenarioFile, heartbeat};
use crate::model::plan::Target;
use crate::syntax::path::Path;
use crate::validate::Checker;
use whitewater_check::types::Nanos;

impl Checker<'_> {
    pub(super) fn collect_warnings(&mut self, file: &ScenarioFile, root: &Path<'_>) {
        self.warn_slow_network(file, root);
        self.warn_slow_heartbeat(file, root);
        self.warn_no_majority(file, root);
        self.warn_no_workload(file, &root.field("expect"));
        self.warn_release_without_hold(file, &root.field("timeline"));
        self.warn_unreachable_action(file, &root.field("timeline"));
        self.warn_slow_disk(file, root);
        self.warn_endless_split_vote(file, root);
        self.warn_targets(file, root);
        self.warn_fixed_membership(file, &root.field("expect"));
        let network_path = root.field("network");
        self.check_each(&file.network.links, &network_path.field("links"), Self::warn_empty_link);
    }

    /// §5.6: the broadcast time must be far below the election timeout.
    fn warn_slow_network(&mut self, file: &ScenarioFile, root: &Path<'_>) {
        let timeout = max_value(&file.election_timeout.0);
        let latency = file.network.latency.as_ref();
        let round_trip = latency
            .map_or(DEFAULT_LATENCY.0 + DEFAULT_LATENCY.1, |latency| latency.min_median().saturating_mul(2));
        if max_value(&file.nodes) == 1 {
            return;
        }
        if round_trip > timeout {
            let message = format!(
                "the median round trip (at least {}) exceeds the min election timeout ({}), so leadership \
                 will be unstable; lower the latency or raise `election_timeout`",
                DisplayDuration(round_trip),
                DisplayDuration(timeout),
            );
            match latency {
                Some(_) => self.report(&root.field("network").field("latency"), message),
                None => self.report(&root.field("election_timeout"), message),
            }
        }
    }

    fn warn_slow_heartbeat(&mut self, file: &ScenarioFile, root: &Path<'_>) {
        let (interval, timeout) = (min_value(&file.heartbeat), max_value(&file.election_timeout.0));
        // Shrinking slows heartbeats on purpose, and a capsule is not meant to be edited.
        if interval >= timeout && file.found.is_none() {
            let message = format!(
                "the heartbeat interval ({}) is not below the min election timeout ({}), so followers can \
                 time out under a healthy leader; lower `heartbeat` or raise `election_timeout`",
                DisplayDuration(interval),
                DisplayDuration(timeout),
            );
            let is_custom = file.heartbeat != heartbeat();
            let field = if is_custom { "heartbeat" } else { "election_timeout" };
            self.report(&root.field(field), message);
        }
    }

    fn warn_slow_disk(&mut self, file: &ScenarioFile, root: &Path<'_>) {
        let timeout = max_value(&file.election_timeout.0);
        let sync = file.disk.sync.as_ref().map_or(0, DistributionSpec::min_median);
        if sync > timeout {
            let message = format!(
                "the median fsync (at least {}) exceeds the min election timeout ({}), so elections can \
                 time out before votes are durable; lower `disk.sync` or raise `election_timeout`",
                DisplayDuration(sync),
                DisplayDuration(timeout),
            );
            self.report(&root.field("disk").field("sync"), message);
        }
    }

    /// §5.2: randomized election timeouts resolve split votes. Other differences between nodes, such as
    /// latency or clock drift, can do so too.
    fn warn_endless_split_vote(&mut self, file: &ScenarioFile, root: &Path<'_>) {
        let (min, max) = &file.election_timeout;
        let network = &file.network;
        let same_links = matches!(network.latency, Some(DistributionSpec::Constant(_)))
            && network.links.is_empty()
            && network.asymmetry.is_none();
        let same_clocks = file.clock.drift.is_none() && file.clock.offset.is_none();
        if min_value(min) == max_value(max) && same_links && same_clocks && min_value(&file.nodes) > 1 {
            let message = "election timeouts and latencies are constant, so split votes can repeat forever; \
                           widen the `election_timeout` range";
            self.report(&root.field("election_timeout"), message.to_owned());
        }
    }

    /// Warns if a majority is never up. A scenario that skips recovery may do that on purpose.
    fn warn_no_majority(&mut self, file: &ScenarioFile, root: &Path<'_>) {
        if !file.settle {
            return;
        }
        let conditional = file.timeline.iter().filter(|entry| entry.at.is_none());
        let choices = file.chaos.iter().flat_map(|chaos| &chaos.pick);
        if conditional.filter_map(|entry| entry.act.as_ref()).any(may_revive_nodes)
            || choices.map(|choice| &choice.act).any(may_revive_nodes)
        {
            return;
        }
        let recoveries: Vec<(Nanos, Nanos)> = file.timeline.iter().filter_map(recovery_window).collect();
        let outages: Vec<Outage> =
            file.timeline.iter().filter_map(|entry| Outage::from_entry(entry, &recoveries)).collect();
        let Some(end) = file.run_for.range().map(|(_, high)| high) else { return };
        let timeout = min_value(&file.election_timeout.0);
        if !outages.is_empty() && !majority_ever_up(&outages, max_value(&file.nodes), end, timeout) {
            let message = "nothing can be committed: this timeline never keeps a majority up for the min \
                           election timeout";
            self.report(&root.field("timeline"), message.to_owned());
        }
    }

    fn warn_no_workload(&mut self, file: &ScenarioFile, path: &Path<'_>) {
        let is_request = |action: &Action| matches!(action, Action::Request(_));
        let has_workload = !file.clients.is_empty() || file.actions().any(is_request);
        for (index, expect) in file.expect.iter().enumerate() {
            let path = path.item(index);
            match expect {
                Expectation::CommittedAtLeast(0) => {
                    self.report(&path, "`committed_at_least: 0` always passes".to_owned());
                }
                Expectation::CommittedAtLeast(_) if !has_workload => {
                    let message = "there are no commands to commit; add `clients` or a `request` action";
                    self.report(&path, message.to_owned());
                }
                Expectation::CommittedAtLeast(_)
                | Expectation::Violates(_)
                | Expectation::LeaderWithin(_)
                | Expectation::Finally(_)
                | Expectation::BeforeRecovery(_)
                | Expectation::Sometimes(_)
                | Expectation::Never(_)
                | Expectation::Measured(_) => {}
            }
        }
    }

    fn warn_release_without_hold(&mut self, file: &ScenarioFile, path: &Path<'_>) {
        let is_hold = |action: &Action| matches!(action, Action::Hold(_));
        let has_hold = file.actions().any(is_hold);
        for (index, entry) in file.timeline.iter().enumerate() {
            if matches!(entry.act, Some(Action::Release)) && !has_hold {
                let message = "`release` has no effect: the scenario has no `hold`";
                self.report(&path.item(index).field("do"), message.to_owned());
            }
        }
    }

    /// Warns about the first action that cannot run before the end, as each waits for the previous one.
    fn warn_unreachable_action(&mut self, file: &ScenarioFile, path: &Path<'_>) {
        let end = max_value(&file.run_for);
        let mut earliest: Nanos = 0;
        for (index, entry) in file.timeline.iter().enumerate() {
            let after = entry.after.as_ref().map_or(0, min_value);
            earliest = match &entry.at {
                Some(at) => min_value(at),
                None if entry.waits => earliest.saturating_add(after),
                None => after,
            };
            if entry.when.is_some() && earliest >= end {
                let message = format!(
                    "this action never runs: its delay and the actions before it take at least {}, and the \
                     run ends at {}; raise `run_for`",
                    DisplayDuration(earliest),
                    DisplayDuration(end),
                );
                return self.report(&path.item(index), message);
            }
        }
    }

    fn warn_empty_link(&mut self, link: &Link, path: &Path<'_>) {
        if link.latency.is_none() && link.loss.is_none() && link.duplicate.is_none() && link.reorder.is_none()
        {
            self.report(
                path,
                "this link overrides nothing; set `latency`, `loss`, `duplicate` or `reorder`".to_owned(),
            );
        }
    }
}

fn min_value<T: Sampleable>(value: &MaybeRandom<T>) -> u64 {
    value.range().map_or(0, |(low, _)| low)
}

fn max_value<T: Sampleable>(value: &MaybeRandom<T>) -> u64 {
    value.range().map_or(u64::MAX, |(_, high)| high)
}

/// A period during which some nodes are certainly crashed or paused.
struct Outage {
    from: Nanos,
    until: Nanos,
    /// The affected nodes, as a bitmask.
    nodes: u64,
}

impl Outage {
    /// The outage that an action at a fixed time is certain to cause, if any.
    fn from_entry(entry: &Entry, recoveries: &[(Nanos, Nanos)]) -> Option<Self> {
        let (_, from) = entry.at.as_ref()?.range()?;
        let (Action::Crash(CrashArgs { node, after_effects: None }) | Action::Pause(NodeArgs { node })) =
            entry.act.as_ref()?
        else {
            return None;
        };
        let nodes = match node.0 {
            Target::Nodes(nodes) => nodes,
            // Whichever nodes are chosen, the rest cannot form a majority.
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
        let later = recoveries.iter().filter(|(_, latest)| *latest >= from);
        let until = later.map(|(earliest, _)| *earliest).min().unwrap_or(Nanos::MAX);
        Some(Self { from, until, nodes })
    }
}

/// Returns true if an action may restart or resume nodes, either immediately or when it ends.
fn may_revive_nodes(action: &Action) -> bool {
    matches!(
        action,
        Action::Restart(_)
            | Action::Resume(_)
            | Action::Crash(_)
            | Action::Pause(_)
            | Action::FailDisk(_)
            | Action::FillDisk(_)
    )
}

/// The earliest and latest time at which an action at a fixed time may restart or resume nodes.
fn recovery_window(entry: &Entry) -> Option<(Nanos, Nanos)> {
    let (earliest, latest) = entry.at.as_ref()?.range()?;
    let action = entry.act.as_ref().filter(|action| may_revive_nodes(action))?;
    if !action.can_end() {
        return Some((earliest, latest));
    }
    let (min_duration, max_duration) = entry.lasts.as_ref()?.range()?;
    Some((earliest.saturating_add(min_duration), latest.saturating_add(max_duration)))
}

/// Returns true if a majority may stay up for at least `timeout` at some point before `end`.
fn majority_ever_up(outages: &[Outage], nodes: u64, end: Nanos, timeout: Nanos) -> bool {
    let mut boundaries: Vec<Nanos> =
        outages.iter().flat_map(|outage| [outage.from, outage.until]).chain([0, end]).collect();
    boundaries.sort_unstable();
    let mut up_since = None;
    for time in boundaries.into_iter().filter(|&time| time <= end) {
        if up_since.is_some_and(|up_since| time - up_since >= timeout) {
            return true;
        }
        let down = outages.iter().filter(|outage| (outage.from..outage.until).contains(&time));
        let down = down.fold(0, |mask, outage| mask | outage.nodes) & ((1 << nodes) - 1);
        let has_majority = 2 * (nodes - u64::from(down.count_ones())) > nodes;
        up_since = if has_majority { up_since.or(Some(time)) } else { None };
    }
    false
}
