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
use whitewater_sim::trace::{Keep, RecordKind};
use whitewater_sim::verdict::Verdict;

struct GrowingMessages;

struct Node {
    sent: usize,
}

impl System for GrowingMessages {
    type Replica = Node;

    fn configure(_: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self)
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Node>) -> Node {
        if boot.node == NodeId(0) {
            effects.set_interval_timer(10_000_000);
        }
        Node { sent: 0 }
    }
}

/// The nth message: n bytes, each with the value n.
fn nth_message(nth: usize) -> Vec<u8> {
    vec![nth as u8; nth]
}

impl Replica for Node {
    type Message = Vec<u8>;

    fn handle(&mut self, event: Event<'_, Vec<u8>>, effects: &mut Effects<'_, Self>) {
        match event {
            Event::Timer(Timer::Interval) => {
                self.sent += 1;
                let payload = nth_message(self.sent);
                if self.sent.is_multiple_of(2) {
                    effects.send(NodeId(1), &payload);
                } else {
                    effects.send_with(NodeId(1), &Self::describe(&payload), |buffer| {
                        buffer.clear();
                        buffer.extend(&payload);
                    });
                }
                // Effects after a sync wait for it, including messages.
                effects.sync();
                effects.send_with(NodeId(2), &Self::describe(&payload), |buffer| payload.clone_into(buffer));
                effects.set_interval_timer(10_000_000);
            }
            // Persist the received length as a term, so that it appears in the trace.
            Event::Message { message: received, .. } => {
                assert_eq!(*received, nth_message(received.len()));
                effects.write(Some(HardState { term: received.len() as u64, vote: None }), None);
            }
            Event::Timer(Timer::Election) | Event::Request { .. } | Event::Durable(_) | Event::DiskFailed => {
            }
        }
    }

    fn describe(message: &Vec<u8>) -> MessageInfo {
        MessageInfo { kind: Kind::Other, prev_log_index: message.len() as Index, ..MessageInfo::default() }
    }
}

impl Observe for Node {
    fn look(&self) -> Observation {
        Observation::default()
    }

    fn entry(&self, index: Index) -> Entry {
        panic!("the log is empty and has no {index}")
    }

    fn seen(&mut self) {}
}

/// Runs for one second with these network settings.
fn run(network: &str) -> Verdict {
    let text = format!(
        r#"{{ "version": 1, "name": "say", "about": "One node speaks.", "nodes": 3, "run_for": "1s",
              "settle": false, "network": {{ {network} }}, "disk": {{ "sync": "1ms" }}, "system": "growing" }}"#
    );
    let plan = Scenario::parse("say.json", &text).expect("it is a scenario").plan(1);
    let settings = Settings { keep: Keep::All, ..Settings::default() };
    Simulation::<GrowingMessages>::new().run(plan, &settings).expect("the system has all options")
}

/// The lengths of the messages that a node received, in order. Also checks that each matches the
/// length in its `MessageInfo`.
fn received_lengths(verdict: &Verdict, node: u8) -> Vec<u32> {
    let records_of = |kind: RecordKind| {
        verdict.trace.iter().filter(move |record| record.node == NodeId(node) && record.what == kind)
    };
    let lengths: Vec<u32> = records_of(RecordKind::Received(Kind::Other)).map(|record| record.a).collect();
    assert!(
        records_of(RecordKind::Wrote).map(|record| record.term).eq(lengths.iter().copied()),
        "{lengths:?}"
    );
    lengths
}

#[test]
fn messages_arrive_unmodified_and_in_order() {
    let verdict = run(r#""latency": "35ms""#);
    assert_eq!(verdict.violation, None);
    for node in [1, 2] {
        let lengths = received_lengths(&verdict, node);
        assert!(lengths.len() > 80 && lengths.iter().copied().eq(1..=lengths.len() as u32), "{lengths:?}");
    }
}

#[test]
fn duplicated_message_matches_the_original() {
    let verdict = run(r#""latency": { "uniform": ["1ms", "90ms"] }, "duplicate": 1.0"#);
    assert_eq!(verdict.violation, None);
    for node in [1, 2] {
        let mut lengths = received_lengths(&verdict, node);
        lengths.sort_unstable();
        let duplicates = lengths.chunks(2).filter(|pair| pair[0] == *pair.last().unwrap_or(&0)).count();
        assert!(lengths.len() > 150 && duplicates > 60, "{lengths:?}");
    }
}

#[test]
fn lost_messages_are_not_delivered() {
    let verdict = run(r#""latency": "5ms", "loss": 1.0"#);
    assert_eq!((&verdict.violation, received_lengths(&verdict, 1)), (&None, vec![]));
}
