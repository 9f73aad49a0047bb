//! Tests that a `RunObserver` sees cluster state that matches the trace, and does not affect the run.

use std::cell::RefCell;
use std::fs;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_check::markers::Marker;
use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::predicate::Condition;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::ClusterState;
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::Verdict;
use whitewater_systems::SYSTEMS;

fn load_plan(name: &str, seed: u64) -> Plan {
    let path = format!("{}/../../scenarios/{name}.json", env!("CARGO_MANIFEST_DIR"));
    let text = fs::read_to_string(&path).expect("the scenario can be read");
    Scenario::parse(&path, &text).expect("it is one").plan(seed)
}

fn runner_for(plan: &Plan) -> Box<dyn Runner> {
    let system_entry =
        SYSTEMS.iter().find(|system_entry| system_entry.name == plan.system.name).expect("it is listed");
    (system_entry.runner)()
}

fn full_trace_settings() -> Settings {
    Settings { keep: TraceRetention::All, ..Settings::default() }
}

/// Runs a plan, and calls `take_sample` after every simulation step and scenario action. The run stops when
/// `take_sample` returns `None`. Returns the sampled values and the verdict.
fn observe_run<T: 'static>(
    plan: Plan,
    mut take_sample: impl FnMut(&dyn ClusterState) -> Option<T> + 'static,
) -> (Vec<T>, Verdict) {
    let samples = Rc::new(RefCell::new(Vec::new()));
    let observer_samples = Rc::clone(&samples);
    let observer = move |cluster: &dyn ClusterState| match take_sample(cluster) {
        Some(value) => {
            observer_samples.borrow_mut().push(value);
            ControlFlow::Continue(())
        }
        None => ControlFlow::Break(()),
    };
    let verdict =
        runner_for(&plan).watched(plan, &full_trace_settings(), Box::new(observer)).expect("it runs");
    (samples.take(), verdict)
}

#[test]
fn observer_does_not_change_the_run() {
    for seed in 1..20 {
        let plan = load_plan("campaign/small", seed);
        let unobserved_run = runner_for(&plan).run(plan.clone(), &full_trace_settings()).expect("it runs");
        let (observed_steps, observed_run) = observe_run(plan, |cluster| {
            let last_index = cluster.look(NodeId(0)).last_index;
            let pending_count = cluster.stored(NodeId(1)).unsynced + cluster.flights().len();
            assert!(pending_count < 1 << 16 && cluster.entry(NodeId(0), last_index + (1 << 20)).is_none());
            Some(cluster.step())
        });
        assert_eq!(
            (unobserved_run.digest, unobserved_run.steps),
            (observed_run.digest, observed_run.steps),
            "seed {seed}"
        );
        assert_eq!(observed_steps.last(), Some(&observed_run.steps), "the last step is shown, too");
    }
}

#[test]
fn run_stops_when_the_observer_asks_to_stop() {
    let (observed_steps, verdict) = observe_run(load_plan("campaign/small", 1), |cluster| {
        (cluster.step() < 200).then_some(cluster.step())
    });
    assert_eq!(observed_steps.last(), Some(&199));
    assert!((200..210).contains(&verdict.steps), "the event goes on to its end: {}", verdict.steps);
}

#[test]
fn in_flight_messages_were_sent_and_are_not_overdue() {
    let (samples, verdict) = observe_run(load_plan("campaign/small", 3), |cluster| {
        let messages = cluster.flights();
        assert!(
            messages
                .iter()
                .all(|message| message.due.is_none_or(|arrival_time| arrival_time >= cluster.time()))
        );
        assert!(messages.is_sorted_by_key(|message| (message.from, message.to, message.number)));
        Some((cluster.noted(), messages.iter().filter(|message| !message.copy).count()))
    });
    let mut sent_count = 0_usize;
    let mut checked_sample_count = 0;
    let mut remaining_samples = samples.iter().peekable();
    for (position, record) in verdict.trace.iter().enumerate() {
        while let Some((_, in_flight_count)) =
            remaining_samples.next_if(|(trace_len, _)| *trace_len <= position)
        {
            // Only an upper bound is checked, because a node that is blocked on an fsync has not yet sent its
            // later messages. Messages that a fault holds back count as in flight.
            checked_sample_count += 1;
            assert!(*in_flight_count <= sent_count, "{in_flight_count} of {sent_count} at record {position}");
        }
        sent_count += usize::from(matches!(record.what, RecordKind::Sent(_) | RecordKind::Held(_)));
    }
    assert!(checked_sample_count > 500 && samples.iter().any(|(_, in_flight_count)| *in_flight_count > 5));
}

#[test]
fn observed_state_agrees_with_trace_and_predicates() {
    let coverage_marker_names: Vec<&'static str> =
        Marker::ALL.iter().map(|coverage_marker| coverage_marker.name()).collect();
    let has_leader_predicate =
        Condition::parse("count(leaders) > 0", &coverage_marker_names).expect("it is one");
    let (down_node_counts, verdict) = observe_run(load_plan("campaign/small", 5), move |cluster| {
        let nodes = (0..cluster.nodes()).map(NodeId);
        let is_leader = |node| cluster.server(node).up && cluster.look(node).role == Role::Leader;
        assert_eq!(nodes.clone().any(is_leader), cluster.holds(&has_leader_predicate));
        for node in nodes.clone() {
            let (observation, status) = (cluster.look(node), cluster.server(node));
            if status.up && !status.blocked {
                assert!((1..=observation.last_index).all(|index| cluster.entry(node, index).is_some()));
                assert_eq!(cluster.entry(node, observation.last_index + 1), None);
            }
            assert!(cluster.stored(node).hard_state.term <= observation.term || !status.up);
        }
        Some(nodes.filter(|node| !cluster.server(*node).up).count())
    });
    let crash_count = verdict.trace.iter().filter(|record| record.what == RecordKind::Crashed).count();
    assert!(crash_count > 0 && down_node_counts.iter().any(|down_node_count| *down_node_count > 0));
}
