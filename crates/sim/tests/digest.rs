//! What the digest covers: runs that differ in one field of a message or a write differ from that step on.
//!
//! The system writes one record, sends one message and writes a snapshot. Scenario options set their fields.

use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe};
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_scenario::plan::SystemConfig;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::contract_types::{HardState, Snapshot};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::StepDigest;

/// The option names, in the order of their values in [`FieldValues`].
const OPTIONS: [&str; 14] = [
    "term",
    "vote",
    "granted",
    "acknowledged",
    "commit",
    "prev",
    "entries",
    "last_index",
    "last_term",
    "state",
    "its_term",
    "its_vote",
    "from",
    "count",
];

const ENTRY: Entry = Entry { term: 1, command: None };

/// The field values to write and send. All are small numbers.
type FieldValues = [u64; OPTIONS.len()];

struct FieldSystem(FieldValues);

struct FieldNode;

impl System for FieldSystem {
    type Replica = FieldNode;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self(OPTIONS.map(|name| config.options.get(name).copied().unwrap_or(0))))
    }

    /// Only n1 has effects, all in its first step. The other nodes start after it and stay idle.
    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, FieldNode>) -> FieldNode {
        if boot.node == NodeId(0) {
            let vote = |vote: u64| vote.checked_sub(1).map(|vote| NodeId(vote as u8));
            effects.write(Some(HardState { term: self.0[0], vote: vote(self.0[1]) }), Some((1, &[ENTRY; 8])));
            effects.send(NodeId(1), &self.0);
            let [last_index, last_term, state, term, voted, from, count] = self.0[7..] else {
                unreachable!()
            };
            let states = [(); 4].map(|()| effects.capture());
            let snapshot = Snapshot { last_index, last_term, state: states[state as usize] };
            let suffix = (3 + from, &[ENTRY; 3][..count as usize]);
            effects.write_snapshot(Some(HardState { term, vote: vote(voted) }), snapshot, Some(suffix));
        }
        FieldNode
    }
}

impl Replica for FieldNode {
    type Message = FieldValues;

    fn handle(&mut self, _: Event<'_, FieldValues>, _: &mut Effects<'_, Self>) {}

    fn describe(&[term, _, granted, acknowledged, commit, prev, entries, ..]: &FieldValues) -> MessageInfo {
        MessageInfo {
            kind: Kind::AppendEntriesReply,
            term,
            granted: (granted > 0).then_some(granted > 1),
            // In the baseline run, these fields wrap around to the maximum value.
            acknowledged: (acknowledged > 0).then(|| acknowledged.wrapping_sub(2)),
            commit_index: (commit > 0).then(|| commit.wrapping_sub(2)),
            prev_log_index: prev,
            entries: entries as u32,
        }
    }
}

impl Observe for FieldNode {
    fn look(&self) -> Observation {
        Observation::default()
    }

    fn entry(&self, index: Index) -> Entry {
        panic!("the log is empty and has no {index}")
    }

    fn seen(&mut self) {}
}

/// The digest after each step of a run in which `option` is `value` and every other option is 1.
fn step_digests(option: &str, value: u64) -> Vec<StepDigest> {
    let options: Vec<String> =
        OPTIONS.map(|name| format!("\"{name}\": {}", if name == option { value } else { 1 })).to_vec();
    let text = format!(
        r#"{{ "version": 1, "name": "talk", "about": "One node speaks.", "nodes": 3, "run_for": "1s",
              "settle": false, "network": {{ "latency": "5ms" }}, "system": {{ "talkative": {{ {} }} }} }}"#,
        options.join(", ")
    );
    let plan = Scenario::parse("talk.json", &text).expect("it is a scenario").plan(1);
    let settings = Settings { checks: false, ladder: true, ..Settings::default() };
    Simulation::<FieldSystem>::new().run(plan, &settings).expect("the system has all options").ladder
}

#[test]
fn every_message_and_write_field_affects_the_step_digest() {
    let baseline = step_digests("term", 1);
    assert_eq!(baseline, step_digests("vote", 1), "equal options, equal runs");
    for option in OPTIONS {
        for value in [2, 3] {
            let changed = step_digests(option, value);
            assert_eq!(changed.len(), baseline.len(), "{option} {value}");
            assert_ne!(changed[0], baseline[0], "{option} {value} is not in the digest of the first step");
        }
    }
}
