//! Decides `PREDICATE within LIMIT of ID`.
//!
//! A fault often takes a moment to show, as when a leader stops gracefully. So a predicate that is true before the entry runs has
//! not met the deadline yet: it must stay true until then, or become true again in time.

use crate::replica::{Replica, System};
use crate::world::World;
use crate::world::named_nodes::Place;
use crate::world::watch::LiveClusterView;
use std::ops::Range;
use whitewater_check::markers::Markers;
use whitewater_check::types::Nanos;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::predicate::{ClusterView, Condition};
use whitewater_scenario::text::format_duration;

#[derive(Debug)]
pub(crate) struct Deadline {
    predicate: Condition,
    negation: Condition,
    limit: Nanos,
    /// The position of the entry among the actions. Code that edits a plan may have removed it.
    action_index: Option<usize>,
    started_at: Option<Nanos>,
    /// The names in the predicate that no entry has given yet. Until then it is neither true nor false.
    unknown_names: Vec<String>,
    /// A marker stays true for good, so its events from before the entry are left out.
    earlier_markers: Markers,
    /// Since when the predicate has been false. Past the deadline, this no longer changes.
    false_since: Option<Nanos>,
    /// When it first turned from false to true.
    true_at: Option<Nanos>,
}

/// Notes the state just before an attempt to run this action.
pub(crate) fn prepare<S: System>(world: &mut World<S>, action_index: usize) {
    update(world, |deadline, cluster| {
        if deadline.action_index == Some(action_index) {
            deadline.earlier_markers = *cluster.environment.checks.markers();
            let before = LiveClusterView {
                naming_entry: Some(Place::Timeline(action_index)),
                ..deadline.view(cluster)
            };
            deadline.false_since = deadline.negation.holds(&before).then_some(cluster.environment.now);
        }
    });
}

/// Starts the clocks of the deadlines that count from this action, which has just run.
pub(crate) fn start<S: System>(world: &mut World<S>, action_index: usize) {
    update(world, |deadline, cluster| {
        if deadline.action_index == Some(action_index) {
            deadline.started_at = Some(cluster.environment.now);
        }
    });
}

/// Evaluates the open deadlines. It follows every event, because a repeated marker sets no flag of change.
#[cold]
pub(super) fn observe<S: System>(world: &mut World<S>) {
    update(world, |deadline, cluster| {
        let now = cluster.environment.now;
        let Some(period) = deadline.period().filter(|_| deadline.is_open(now)) else { return };
        deadline.unknown_names.retain(|name| cluster.named_node(name).is_none());
        if !deadline.predicate.holds(&deadline.view(cluster)) {
            // Giving a name changes nothing in the cluster, so it must not count as turning true.
            if deadline.unknown_names.is_empty() || deadline.negation.holds(&deadline.view(cluster)) {
                deadline.false_since.get_or_insert(now);
            }
        } else if deadline.false_since.is_some() {
            deadline.true_at.get_or_insert(now);
            deadline.false_since.take_if(|_| now <= period.end);
        }
    });
}

fn update<S: System>(world: &mut World<S>, change: impl Fn(&mut Deadline, &LiveClusterView<'_, S::Replica>)) {
    let (mut expectations, mut is_any_open) =
        (std::mem::take(&mut world.expectation_watcher.expectations), false);
    for deadline in expectations.iter_mut().filter_map(|expectation| expectation.deadline.as_deref_mut()) {
        change(deadline, &world.cluster_view());
        is_any_open |= deadline.is_open(world.environment.now);
    }
    world.expectation_watcher.expectations = expectations;
    world.expectation_watcher.has_open_deadline = is_any_open && world.recovery.is_none();
}

impl Deadline {
    pub(super) fn of(condition: &Condition, plan: &Plan) -> Option<Box<Self>> {
        let (predicate, limit, id) = condition.deadline()?;
        Some(Box::new(Self {
            negation: predicate.negation(),
            unknown_names: predicate.node_names().into_iter().map(str::to_owned).collect(),
            predicate: predicate.clone(),
            limit,
            action_index: plan.timeline.iter().position(|entry| entry.id.as_deref() == Some(id)),
            started_at: None,
            earlier_markers: Markers::default(),
            false_since: None,
            true_at: None,
        }))
    }

    /// A missed deadline stays open, so that its result can say by how much.
    fn is_open(&self, now: Nanos) -> bool {
        self.period()
            .is_some_and(|period| now <= period.end || self.false_since.is_some() && self.true_at.is_none())
    }

    fn view<'a, R: Replica>(&'a self, cluster: &LiveClusterView<'a, R>) -> LiveClusterView<'a, R> {
        LiveClusterView { earlier_markers: Some(&self.earlier_markers), ..*cluster }
    }

    /// The time from the entry to the deadline.
    pub(crate) fn period(&self) -> Option<Range<Nanos>> {
        self.started_at.map(|start| start..start.saturating_add(self.limit))
    }

    /// Whether the deadline is met, and why. `cluster` is the state at the end of `run_for`.
    pub(crate) fn result<R: Replica>(&self, cluster: &LiveClusterView<'_, R>) -> (bool, String) {
        let Some(Range { start, end }) = self.period() else {
            return (false, "not timed, because its entry never ran".to_owned());
        };
        match (self.true_at, self.false_since.map(format_duration)) {
            (Some(time), _) if time > end => {
                (false, format!("true only after {}", format_duration(time - start)))
            }
            (Some(time), since) => {
                let relapse =
                    since.map(|since| format!(", but false again from {since}")).unwrap_or_default();
                (true, format!("true after {}{relapse}", format_duration(time - start)))
            }
            (None, _) if cluster.environment.now < end => (
                false,
                format!(
                    "undecided, because run_for ends before the deadline at {}. Raise `run_for`",
                    format_duration(end)
                ),
            ),
            (None, Some(since)) => {
                let values = self.predicate.describe_values(&self.view(cluster)).join(", ");
                (false, format!("false from {since} to the end of run_for, when {values}"))
            }
            (None, None) => match self.unknown_names.first() {
                Some(name) => {
                    (false, format!("undecided, because no node was named `{name}` by the deadline"))
                }
                None => (true, "true all along".to_owned()),
            },
        }
    }
}
