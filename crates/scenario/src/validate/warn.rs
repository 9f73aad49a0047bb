//! Warnings about a valid file that probably does not do what was intended.
//!
//! A warning is given only if the problem occurs for every seed, whichever random values are sampled.

use crate::duration::DisplayDuration;
use crate::file::action::{Action, CrashArgs, NodeArgs};
use crate::file::distribution::DistributionSpec;
use crate::file::expect::Expectation;
use crate::file::pasted::choice::Quantity;
use crate::file::random_value::{MaybeRandom, Sampleable};
use crate::file::resolve::DEFAULT_LATENCY_RANGE;
use crate::file::{LinkOverride, ScenarioFile, TimelineEntrySpec, default_heartbeat};
use crate::model::plan::MEMBERS_OPTION;
use crate::model::plan::Target;
use crate::syntax::path::JsonPath;
use crate::text::nodes_in_mask;
use crate::validate::Validator;
use whitewater_check::types::Nanos;

impl Validator<'_> {
    pub(super) fn collect_warnings(&mut self, file: &ScenarioFile, root_path: &JsonPath<'_>) {
        self.warn_slow_network(file, root_path);
        self.warn_slow_heartbeat(file, root_path);
        self.warn_no_majority(file, root_path);
        self.warn_no_workload(file, &root_path.field("expect"));
        self.warn_release_without_hold(file, &root_path.field("timeline"));
        self.warn_unreachable_action(file, &root_path.field("timeline"));
        self.warn_slow_disk(file, root_path);
        self.warn_term_without_voters(&root_path.field("start"));
        self.warn_endless_split_vote(file, root_path);
        self.warn_suspicious_targets(file, root_path);
        self.warn_about_deployment(file, root_path);
        self.warn_about_ambiguous_values(root_path);
        self.warn_if_membership_disabled(file, &root_path.field("expect"));
        self.check_each(&file.expect, &root_path.field("expect"), Self::warn_if_old_leader_meets_deadline);
        let network_path = root_path.field("network");
        self.check_each(&file.network.links, &network_path.field("links"), Self::warn_empty_link_override);
    }

    /// Warns if the median round trip exceeds the min election timeout. Raft needs the broadcast time to
    /// be far below the election timeout (§5.6).
    fn warn_slow_network(&mut self, file: &ScenarioFile, root_path: &JsonPath<'_>) {
        let election_timeout = max_value(&file.election_timeout.0);
        let latency = file.network.latency.as_ref();
        let median_round_trip = latency
            .map_or(DEFAULT_LATENCY_RANGE.0 + DEFAULT_LATENCY_RANGE.1, |latency| {
                latency.median_lower_bound(Quantity::OneWay).saturating_mul(2)
            });
        if max_value(&file.nodes) == 1 {
            return;
        }
        if median_round_trip > election_timeout {
            let message = format!(
                "the median round trip (at least {}) exceeds the min election timeout ({}), so leadership \
                 will be unstable; lower the latency or raise `election_timeout`",
                DisplayDuration(median_round_trip),
                DisplayDuration(election_timeout),
            );
            match latency {
                Some(_) => self.report_problem(&root_path.field("network").field("latency"), message),
                None => self.report_problem(&root_path.field("election_timeout"), message),
            }
        }
    }

    fn warn_slow_heartbeat(&mut self, file: &ScenarioFile, root_path: &JsonPath<'_>) {
        let (heartbeat_interval, election_timeout) =
            (min_value(&file.heartbeat), max_value(&file.election_timeout.0));
        // Skip capsules (saved failing runs): the shrinker slows heartbeats on purpose, and users are not
        // meant to edit a capsule.
        if heartbeat_interval >= election_timeout && file.found.is_none() {
            let message = format!(
                "the heartbeat interval ({}) is not below the min election timeout ({}), so followers can \
                 time out under a healthy leader; lower `heartbeat` or raise `election_timeout`",
                DisplayDuration(heartbeat_interval),
                DisplayDuration(election_timeout),
            );
            let has_custom_heartbeat = file.heartbeat != default_heartbeat();
            let field_name = if has_custom_heartbeat { "heartbeat" } else { "election_timeout" };
            self.report_problem(&root_path.field(field_name), message);
        }
    }

    fn warn_slow_disk(&mut self, file: &ScenarioFile, root_path: &JsonPath<'_>) {
        let election_timeout = max_value(&file.election_timeout.0);
        let median_fsync = file.disk.sync.as_ref().map_or(0, |sync| sync.median_lower_bound(Quantity::Fsync));
        if median_fsync > election_timeout {
            let message = format!(
                "the median fsync (at least {}) exceeds the min election timeout ({}), so elections can \
                 time out before votes are durable; lower `disk.sync` or raise `election_timeout`",
                DisplayDuration(median_fsync),
                DisplayDuration(election_timeout),
            );
            self.report_problem(&root_path.field("disk").field("sync"), message);
        }
    }

    /// Warns if split votes can repeat forever because all nodes have identical timing. Randomized election
    /// timeouts resolve split votes (§5.2), and so can differences in link latency or clocks.
    fn warn_endless_split_vote(&mut self, file: &ScenarioFile, root_path: &JsonPath<'_>) {
        let (min, max) = &file.election_timeout;
        let network = &file.network;
        let has_identical_links = matches!(network.latency, Some(DistributionSpec::Constant(_)))
            && network.links.is_empty()
            && network.asymmetry.is_none();
        let has_identical_clocks = file.clock.drift.is_none() && file.clock.offset.is_none();
        if min_value(min) == max_value(max)
            && has_identical_links
            && has_identical_clocks
            && min_value(&file.nodes) > 1
        {
            let message = "election timeouts and latencies are constant, so split votes can repeat forever; \
                           widen the `election_timeout` range";
            self.report_problem(&root_path.field("election_timeout"), message.to_owned());
        }
    }

    /// Warns if the timeline never keeps a majority of nodes up for a full election timeout. Scenarios that
    /// disable the recovery check are skipped, because they may lose the majority on purpose.
    fn warn_no_majority(&mut self, file: &ScenarioFile, root_path: &JsonPath<'_>) {
        // With `members`, a quorum can be fewer than a majority of the nodes.
        if !file.settle || file.system.options().any(|(name, _)| name == MEMBERS_OPTION) {
            return;
        }
        let condition_triggered_entries =
            file.timeline.iter().filter(|timeline_entry| timeline_entry.at.is_none());
        let fault_choices = file.chaos.iter().flat_map(|chaos_spec| &chaos_spec.pick);
        if condition_triggered_entries
            .filter_map(|timeline_entry| timeline_entry.action.as_ref())
            .any(may_restart_or_resume_nodes)
            || fault_choices.map(|fault_choice| &fault_choice.action).any(may_restart_or_resume_nodes)
        {
            return;
        }
        let mut restart_time_ranges: Vec<(Nanos, Nanos)> =
            file.timeline.iter().filter_map(restart_time_range).collect();
        // Each range gets the earliest start of those that end no sooner, so that an outage finds its end by a binary search.
        restart_time_ranges.sort_unstable_by_key(|(_, latest_time)| *latest_time);
        for index in (1..restart_time_ranges.len()).rev() {
            restart_time_ranges[index - 1].0 =
                restart_time_ranges[index - 1].0.min(restart_time_ranges[index].0);
        }
        let mut outages: Vec<Outage> = file
            .timeline
            .iter()
            .filter_map(|timeline_entry| Outage::from_timeline_entry(timeline_entry, &restart_time_ranges))
            .collect();
        outages.sort_unstable_by_key(|outage| outage.start_time);
        let Some(run_end) = file.run_for.possible_range().map(|(_, high)| high) else { return };
        let election_timeout = min_value(&file.election_timeout.0);
        // If the run itself is shorter than that, the timeline is not the reason.
        if !outages.is_empty()
            && run_end >= election_timeout
            && !majority_stays_up_long_enough(&outages, max_value(&file.nodes), run_end, election_timeout)
        {
            let message = "nothing can be committed during `run_for`: this timeline never keeps a majority up \
                           for the min election timeout";
            self.report_problem(&root_path.field("timeline"), message.to_owned());
        }
    }

    fn warn_no_workload(&mut self, file: &ScenarioFile, path: &JsonPath<'_>) {
        let is_request = |action: &Action| matches!(action, Action::Request(_));
        let has_workload = !file.clients.is_empty() || file.actions().any(is_request);
        for (index, expectation) in file.expect.iter().enumerate() {
            let path = path.item(index);
            match expectation {
                Expectation::CommittedAtLeast(0) => {
                    self.report_problem(&path, "`committed_at_least: 0` always passes".to_owned());
                }
                Expectation::CommittedAtLeast(_) if !has_workload => {
                    let message = "there are no commands to commit; add `clients` or a `request` action";
                    self.report_problem(&path, message.to_owned());
                }
                Expectation::CommittedAtLeast(_)
                | Expectation::Violates(_)
                | Expectation::LeaderWithin(_)
                | Expectation::Finally(_)
                | Expectation::BeforeRecovery(_)
                | Expectation::Sometimes(_)
                | Expectation::Never(_)
                | Expectation::Always(_)
                | Expectation::Eventually(_)
                | Expectation::Measured(_) => {}
            }
        }
    }

    /// Warns if the scenario releases held-back messages but has no action that holds any back.
    fn warn_release_without_hold(&mut self, file: &ScenarioFile, path: &JsonPath<'_>) {
        let is_hold = |action: &Action| matches!(action, Action::Hold(_));
        let has_hold = file.actions().any(is_hold);
        for (index, timeline_entry) in file.timeline.iter().enumerate() {
            if matches!(timeline_entry.action, Some(Action::Release)) && !has_hold {
                let message = "`release` has no effect: the scenario has no `hold`";
                self.report_problem(&path.item(index).field("do"), message.to_owned());
            }
        }
    }

    /// Warns about the first timeline action that cannot run before the run ends, given that an action
    /// with a trigger condition normally waits for the previous action.
    fn warn_unreachable_action(&mut self, file: &ScenarioFile, path: &JsonPath<'_>) {
        let run_end = max_value(&file.run_for);
        let mut earliest_time: Nanos = 0;
        for (index, timeline_entry) in file.timeline.iter().enumerate() {
            let delay = timeline_entry.after.as_ref().map_or(0, min_value);
            earliest_time = match &timeline_entry.at {
                Some(start_time) => min_value(start_time),
                None if timeline_entry.waits => earliest_time.saturating_add(delay),
                None => delay,
            };
            if timeline_entry.at.is_none() && earliest_time >= run_end {
                let message = format!(
                    "this action never runs: its delay and the actions before it take at least {}, and the \
                     run ends at {}; raise `run_for`",
                    DisplayDuration(earliest_time),
                    DisplayDuration(run_end),
                );
                return self.report_problem(&path.item(index), message);
            }
        }
    }

    fn warn_empty_link_override(&mut self, link: &LinkOverride, path: &JsonPath<'_>) {
        if link.latency.is_none() && link.loss.is_none() && link.duplicate.is_none() && link.reorder.is_none()
        {
            self.report_problem(
                path,
                "this link overrides nothing; set `latency`, `loss`, `duplicate` or `reorder`".to_owned(),
            );
        }
    }
}

fn min_value<T: Sampleable>(value: &MaybeRandom<T>) -> u64 {
    value.possible_range().map_or(0, |(low, _)| low)
}

fn max_value<T: Sampleable>(value: &MaybeRandom<T>) -> u64 {
    value.possible_range().map_or(u64::MAX, |(_, high)| high)
}

/// A period during which some nodes are certainly crashed or paused.
struct Outage {
    start_time: Nanos,
    end_time: Nanos,
    /// The affected nodes, as a bitmask.
    node_mask: u64,
}

impl Outage {
    /// Returns the outage that a timeline entry is certain to cause. Returns `None` unless the entry
    /// crashes or pauses known nodes, or a majority, at a fixed time.
    fn from_timeline_entry(
        timeline_entry: &TimelineEntrySpec,
        restart_time_ranges: &[(Nanos, Nanos)],
    ) -> Option<Self> {
        let (_, start_time) = timeline_entry.at.as_ref()?.possible_range()?;
        let (Action::Crash(CrashArgs { node, after_effects: None })
        | Action::Pause(NodeArgs { node })
        | Action::Kill(NodeArgs { node })
        | Action::Stop(NodeArgs { node })) = timeline_entry.action.as_ref()?
        else {
            return None;
        };
        let node_mask = match node.0 {
            Target::Nodes(node_mask) => node_mask,
            // The remaining nodes can never form a majority, so treat every node as down.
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
        let next_restart = restart_time_ranges.partition_point(|(_, latest_time)| *latest_time < start_time);
        let end_time =
            restart_time_ranges.get(next_restart).map_or(Nanos::MAX, |(earliest_time, _)| *earliest_time);
        Some(Self { start_time, end_time, node_mask })
    }
}

/// Returns true if an action may restart or resume nodes, either immediately or when the action is
/// undone.
fn may_restart_or_resume_nodes(action: &Action) -> bool {
    matches!(
        action,
        Action::Restart(_)
            | Action::Wipe(_)
            | Action::Restore(_)
            | Action::Resume(_)
            | Action::Crash(_)
            | Action::Kill(_)
            | Action::Stop(_)
            | Action::Pause(_)
            | Action::FailDisk(_)
            | Action::FillDisk(_)
    )
}

/// The earliest and latest time at which a timeline entry may restart or resume nodes. Returns `None`
/// if the entry never does so, or is not scheduled at a fixed time.
fn restart_time_range(timeline_entry: &TimelineEntrySpec) -> Option<(Nanos, Nanos)> {
    let (earliest_time, latest_time) = timeline_entry.at.as_ref()?.possible_range()?;
    let action = timeline_entry.action.as_ref().filter(|action| may_restart_or_resume_nodes(action))?;
    if !action.can_be_undone() {
        return Some((earliest_time, latest_time));
    }
    let (min_duration, max_duration) = timeline_entry.duration.as_ref()?.possible_range()?;
    Some((earliest_time.saturating_add(min_duration), latest_time.saturating_add(max_duration)))
}

/// Returns true if a majority may stay up for at least `timeout` at some point before `run_end`. The outages are ordered by their start.
fn majority_stays_up_long_enough(
    outages: &[Outage],
    node_count: u64,
    run_end: Nanos,
    election_timeout: Nanos,
) -> bool {
    let mut outage_boundary_times: Vec<Nanos> =
        outages.iter().flat_map(|outage| [outage.start_time, outage.end_time]).chain([0, run_end]).collect();
    outage_boundary_times.sort_unstable();
    let mut later_outages = outages.iter().peekable();
    let mut down_until = vec![0; node_count as usize];
    let mut majority_up_since = None;
    for time in outage_boundary_times.into_iter().filter(|&time| time <= run_end) {
        if majority_up_since.is_some_and(|majority_up_since| time - majority_up_since >= election_timeout) {
            return true;
        }
        while let Some(outage) = later_outages.next_if(|outage| outage.start_time <= time) {
            for node in nodes_in_mask(outage.node_mask & ((1 << node_count) - 1)) {
                down_until[node.slot()] = outage.end_time.max(down_until[node.slot()]);
            }
        }
        let has_majority = 2 * down_until.iter().filter(|end| **end <= time).count() > down_until.len();
        majority_up_since = if has_majority { majority_up_since.or(Some(time)) } else { None };
    }
    false
}
