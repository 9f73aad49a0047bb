//! Messages arrive unmodified, whether they are delivered once or duplicated, and however they were sent.
//!
//! Every 10 ms, n1 sends a longer message, alternating between `send` and the in-place `send_with`.
//! A node that receives a corrupted message panics, which the simulator reports as a violation.

use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe};
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_scenario::plan::SystemConfig;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::contract_types::{HardState, Timer};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::Verdict;

struct GrowingMessageSystem;

struct GrowingMessageNode {
    sent_count: usize,
}

impl System for GrowingMessageSystem {
    type Replica = GrowingMessageNode;

    fn configure(_: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self)
    }

    fn start(
        &self,
        start_state: StartState<'_>,
        effects: &mut Effects<'_, GrowingMessageNode>,
    ) -> GrowingMessageNode {
        if start_state.node == NodeId(0) {
            effects.set_interval_timer(10_000_000);
        }
        GrowingMessageNode { sent_count: 0 }
    }
}

/// The nth message: n bytes, each with the value n.
fn nth_message(sequence_number: usize) -> Vec<u8> {
    vec![sequence_number as u8; sequence_number]
}

impl Replica for GrowingMessageNode {
    type Message = Vec<u8>;

    fn handle(&mut self, event: Event<'_, Vec<u8>>, effects: &mut Effects<'_, Self>) {
        match event {
            Event::Timer(Timer::Interval) => {
                self.sent_count += 1;
                let payload = nth_message(self.sent_count);
                if self.sent_count.is_multiple_of(2) {
                    effects.send(NodeId(1), &payload);
                } else {
                    effects.send_with(NodeId(1), &Self::describe(&payload), |buffer| {
                        buffer.clear();
                        buffer.extend(&payload);
                    });
                }
                // A message that is sent after a sync is held back until the sync completes.
                effects.sync();
                effects.send_with(NodeId(2), &Self::describe(&payload), |buffer| payload.clone_into(buffer));
                effects.set_interval_timer(10_000_000);
            }
            // Persist the length of the received message as the term, so that the trace records the length.
            Event::Message { message: received_payload, .. } => {
                assert_eq!(*received_payload, nth_message(received_payload.len()));
                effects.write(Some(HardState { term: received_payload.len() as u64, vote: None }), None);
            }
            Event::Timer(Timer::Election) | Event::Request { .. } | Event::Durable(_) | Event::DiskFailed => {
            }
        }
    }

    fn describe(message: &Vec<u8>) -> MessageInfo {
        MessageInfo { kind: Kind::Other, prev_log_index: message.len() as Index, ..MessageInfo::default() }
    }
}

impl Observe for GrowingMessageNode {
    fn look(&self) -> Observation {
        Observation::default()
    }

    fn entry(&self, index: Index) -> Entry {
        panic!("the log is empty and has no {index}")
    }

    fn seen(&mut self) {}
}

/// Runs the cluster for one second. `network_json` holds the JSON fields of the scenario's network section.
fn run_with_network(network_json: &str) -> Verdict {
    let scenario_json = format!(
        r#"{{ "version": 1, "name": "say", "about": "One node speaks.", "nodes": 3, "run_for": "1s",
              "settle": false, "network": {{ {network_json} }}, "disk": {{ "sync": "1ms" }}, "system": "growing" }}"#
    );
    let plan = Scenario::parse("say.json", &scenario_json).expect("it is a scenario").plan(1);
    let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
    Simulation::<GrowingMessageSystem>::new().run(plan, &settings).expect("the system has all options")
}

/// The lengths of the messages that a node received, in order. Also asserts that each received length
/// equals the length that the sender declared in the message's `MessageInfo`.
fn received_lengths(verdict: &Verdict, node: u8) -> Vec<u32> {
    let records_of_kind = |kind: RecordKind| {
        verdict.trace.iter().filter(move |record| record.node == NodeId(node) && record.what == kind)
    };
    let message_lengths: Vec<u32> =
        records_of_kind(RecordKind::Received(Kind::Other)).map(|record| record.a).collect();
    assert!(
        records_of_kind(RecordKind::Wrote).map(|record| record.term).eq(message_lengths.iter().copied()),
        "{message_lengths:?}"
    );
    message_lengths
}

#[test]
fn messages_arrive_unmodified_and_in_order() {
    let verdict = run_with_network(r#""latency": "35ms""#);
    assert_eq!(verdict.violation, None);
    for node in [1, 2] {
        let message_lengths = received_lengths(&verdict, node);
        assert!(
            message_lengths.len() > 80
                && message_lengths.iter().copied().eq(1..=message_lengths.len() as u32),
            "{message_lengths:?}"
        );
    }
}

#[test]
fn duplicated_message_matches_the_original() {
    let verdict = run_with_network(r#""latency": { "uniform": ["1ms", "90ms"] }, "duplicate": 1.0"#);
    assert_eq!(verdict.violation, None);
    for node in [1, 2] {
        let mut message_lengths = received_lengths(&verdict, node);
        message_lengths.sort_unstable();
        let duplicate_count =
            message_lengths.chunks(2).filter(|pair| pair[0] == *pair.last().unwrap_or(&0)).count();
        assert!(message_lengths.len() > 150 && duplicate_count > 60, "{message_lengths:?}");
    }
}

#[test]
fn lost_messages_are_not_delivered() {
    let verdict = run_with_network(r#""latency": "5ms", "loss": 1.0"#);
    assert_eq!((&verdict.violation, received_lengths(&verdict, 1)), (&None, vec![]));
}
