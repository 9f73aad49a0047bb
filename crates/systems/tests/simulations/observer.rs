//! A run observer sees state that matches the trace, and does not affect the run.

use std::cell::RefCell;
use std::fs;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_check::markers::Marker;
use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::predicate::Predicate;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::ClusterState;
use whitewater_sim::trace::{Keep, RecordKind};
use whitewater_sim::verdict::Verdict;
use whitewater_systems::SYSTEMS;

fn plan(name: &str, seed: u64) -> Plan {
    let path = format!("{}/../../scenarios/{name}.json", env!("CARGO_MANIFEST_DIR"));
    let text = fs::read_to_string(&path).expect("the scenario can be read");
    Scenario::parse(&path, &text).expect("it is one").plan(seed)
}

fn runner(plan: &Plan) -> Box<dyn Runner> {
    let entry = SYSTEMS.iter().find(|entry| entry.name == plan.system.name).expect("it is listed");
    (entry.runner)()
}

fn settings() -> Settings {
    Settings { keep: Keep::All, ..Settings::default() }
}

/// Runs a plan and calls `sample` after every step and action until it returns `None`. Returns the
/// collected values and the verdict.
fn observe_run<T: 'static>(
    plan: Plan,
    mut sample: impl FnMut(&dyn ClusterState) -> Option<T> + 'static,
) -> (Vec<T>, Verdict) {
    let samples = Rc::new(RefCell::new(Vec::new()));
    let observer_samples = Rc::clone(&samples);
    let observer = move |cluster: &dyn ClusterState| match sample(cluster) {
        Some(value) => {
            observer_samples.borrow_mut().push(value);
            ControlFlow::Continue(())
        }
        None => ControlFlow::Break(()),
    };
    let verdict = runner(&plan).watched(plan, &settings(), Box::new(observer)).expect("it runs");
    (samples.take(), verdict)
}

#[test]
fn observer_does_not_change_the_run() {
    for seed in 1..20 {
        let plan = plan("campaign/small", seed);
        let unobserved = runner(&plan).run(plan.clone(), &settings()).expect("it runs");
        let (steps, observed) = observe_run(plan, |cluster| {
            let last_index = cluster.look(NodeId(0)).last_index;
            let pending = cluster.stored(NodeId(1)).unsynced + cluster.flights().len();
            assert!(pending < 1 << 16 && cluster.entry(NodeId(0), last_index + (1 << 20)).is_none());
            Some(cluster.step())
        });
        assert_eq!((unobserved.digest, unobserved.steps), (observed.digest, observed.steps), "seed {seed}");
        assert_eq!(steps.last(), Some(&observed.steps), "the last step is shown, too");
    }
}

#[test]
fn run_stops_when_the_observer_breaks() {
    let (steps, verdict) =
        observe_run(plan("campaign/small", 1), |cluster| (cluster.step() < 200).then_some(cluster.step()));
    assert_eq!(steps.last(), Some(&199));
    assert!((200..210).contains(&verdict.steps), "the event goes on to its end: {}", verdict.steps);
}

#[test]
fn in_flight_messages_were_sent_and_are_not_overdue() {
    let (samples, verdict) = observe_run(plan("campaign/small", 3), |cluster| {
        let messages = cluster.flights();
        assert!(messages.iter().all(|message| message.due.is_none_or(|due| due >= cluster.time())));
        assert!(messages.is_sorted_by_key(|message| (message.from, message.to, message.number)));
        Some((cluster.noted(), messages.iter().filter(|message| !message.copy).count()))
    });
    let mut sent = 0_usize;
    let mut checked = 0;
    let mut remaining_samples = samples.iter().peekable();
    for (position, record) in verdict.trace.iter().enumerate() {
        while let Some((_, in_flight)) = remaining_samples.next_if(|(trace_len, _)| *trace_len <= position) {
            // A step blocked on fsync has not sent its later messages yet. Held messages count as in flight.
            checked += 1;
            assert!(*in_flight <= sent, "{in_flight} of {sent} at record {position}");
        }
        sent += usize::from(matches!(record.what, RecordKind::Sent(_) | RecordKind::Held(_)));
    }
    assert!(checked > 500 && samples.iter().any(|(_, in_flight)| *in_flight > 5));
}

#[test]
fn observed_state_agrees_with_trace_and_predicates() {
    let markers: Vec<&'static str> = Marker::ALL.iter().map(|marker| marker.name()).collect();
    let predicate = Predicate::parse("count(leaders) > 0", &markers).expect("it is one");
    let (down_counts, verdict) = observe_run(plan("campaign/small", 5), move |cluster| {
        let nodes = (0..cluster.nodes()).map(NodeId);
        let is_leader = |node| cluster.server(node).up && cluster.look(node).role == Role::Leader;
        assert_eq!(nodes.clone().any(is_leader), cluster.holds(&predicate));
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
    let crashes = verdict.trace.iter().filter(|record| record.what == RecordKind::Crashed).count();
    assert!(crashes > 0 && down_counts.iter().any(|down| *down > 0));
}
