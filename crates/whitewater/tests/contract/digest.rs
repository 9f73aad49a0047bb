//! Tests of what the run digest (a running hash of the run) covers. If two runs differ in one field of
//! a message or disk write, their digests must differ from that step on.
//!
//! The system under test writes one disk record, sends one message and writes one snapshot. Scenario
//! options set every field of the record, the message and the snapshot.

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
const FIELD_OPTION_NAMES: [&str; 14] = [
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

const NO_OP_ENTRY: Entry = Entry { term: 1, command: None };

/// The values of all message and disk-record fields, one small number for each name in `FIELD_OPTION_NAMES`.
type FieldValues = [u64; FIELD_OPTION_NAMES.len()];

struct ConfigurableFieldSystem(FieldValues);

struct ConfigurableFieldNode;

impl System for ConfigurableFieldSystem {
    type Replica = ConfigurableFieldNode;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self(FIELD_OPTION_NAMES.map(|name| config.options.get(name).copied().unwrap_or(0))))
    }

    /// n1 writes and sends everything at startup. The other nodes start after n1 and stay idle.
    fn start(
        &self,
        start_state: StartState<'_>,
        effects: &mut Effects<'_, ConfigurableFieldNode>,
    ) -> ConfigurableFieldNode {
        if start_state.node == NodeId(0) {
            let decode_vote =
                |vote_option: u64| vote_option.checked_sub(1).map(|node_number| NodeId(node_number as u8));
            effects.write(
                Some(HardState { term: self.0[0], vote: decode_vote(self.0[1]) }),
                Some((1, &[NO_OP_ENTRY; 8])),
            );
            effects.send(NodeId(1), &self.0);
            let [
                last_index,
                last_term,
                snapshot_state_index,
                term,
                vote_option,
                suffix_offset,
                suffix_length,
            ] = self.0[7..]
            else {
                unreachable!()
            };
            let captured_states = [(); 4].map(|()| effects.capture());
            let snapshot =
                Snapshot { last_index, last_term, state: captured_states[snapshot_state_index as usize] };
            let suffix = (3 + suffix_offset, &[NO_OP_ENTRY; 3][..suffix_length as usize]);
            effects.write_snapshot(
                Some(HardState { term, vote: decode_vote(vote_option) }),
                snapshot,
                Some(suffix),
            );
        }
        ConfigurableFieldNode
    }
}

impl Replica for ConfigurableFieldNode {
    type Message = FieldValues;

    fn handle(&mut self, _: Event<'_, FieldValues>, _: &mut Effects<'_, Self>) {}

    fn describe(
        &[term, _, granted_option, acknowledged_index, commit_index, prev_log_index, entry_count, ..]: &FieldValues,
    ) -> MessageInfo {
        MessageInfo {
            kind: Kind::AppendEntriesReply,
            term,
            granted: (granted_option > 0).then_some(granted_option > 1),
            // The baseline run sets every option to 1, so subtracting 2 wraps the next two fields around to
            // `u64::MAX`.
            acknowledged: (acknowledged_index > 0).then(|| acknowledged_index.wrapping_sub(2)),
            commit_index: (commit_index > 0).then(|| commit_index.wrapping_sub(2)),
            prev_log_index,
            entries: entry_count as u32,
        }
    }
}

impl Observe for ConfigurableFieldNode {
    fn look(&self) -> Observation {
        Observation::default()
    }

    fn entry(&self, index: Index) -> Entry {
        panic!("the log is empty and has no {index}")
    }

    fn seen(&mut self) {}
}

/// The digest after each step of a run in which `option_name` is `value` and every other option is 1.
fn step_digests(option_name: &str, value: u64) -> Vec<StepDigest> {
    let option_fields: Vec<String> = FIELD_OPTION_NAMES
        .map(|name| format!("\"{name}\": {}", if name == option_name { value } else { 1 }))
        .to_vec();
    let scenario_json = format!(
        r#"{{ "version": 1, "name": "talk", "about": "One node speaks.", "nodes": 3, "run_for": "1s",
              "settle": false, "network": {{ "latency": "5ms" }}, "system": {{ "talkative": {{ {} }} }} }}"#,
        option_fields.join(", ")
    );
    let plan = Scenario::parse("talk.json", &scenario_json).expect("it is a scenario").plan(1);
    let settings = Settings { checks: false, ladder: true, ..Settings::default() };
    Simulation::<ConfigurableFieldSystem>::new()
        .run(plan, &settings)
        .expect("the system has all options")
        .ladder
}

#[test]
fn every_message_and_write_field_affects_the_step_digest() {
    let baseline_digests = step_digests("term", 1);
    assert_eq!(baseline_digests, step_digests("vote", 1), "equal options, equal runs");
    for option_name in FIELD_OPTION_NAMES {
        for value in [2, 3] {
            let changed_digests = step_digests(option_name, value);
            assert_eq!(changed_digests.len(), baseline_digests.len(), "{option_name} {value}");
            assert_ne!(
                changed_digests[0], baseline_digests[0],
                "{option_name} {value} is not in the digest of the first step"
            );
        }
    }
}
