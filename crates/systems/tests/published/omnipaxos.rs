//! Reproduces a bug in omnipaxos 0.2.4: a node that has promised a higher ballot than the leader's never
//! catches up.

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::{Entry, NoSnapshot, StopSign, Storage, StorageOp, StorageResult};
use omnipaxos::{ClusterConfig, OmniPaxos, OmniPaxosConfig, ServerConfig};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::{RecoveryOutcome, Verdict};

/// Number of seeds to run from the `small` campaign.
const SEED_COUNT: u64 = 300;

/// Parses the IDs of the leader and of the lagging nodes from the message of a liveness failure.
fn parse_leader_and_lagging_nodes(stall_message: &str) -> Option<(u8, Vec<u8>)> {
    let parse_node = |name: &str| name.strip_prefix('n')?.parse::<u8>().ok()?.checked_sub(1);
    let (leader, rest) = stall_message.split_once(": leader ")?.1.split_once(' ')?;
    let rest = ["completes new requests but ", "is idle but ", "still sends snapshots but "]
        .iter()
        .find_map(|state| rest.strip_prefix(state))?;
    let lagging_nodes = rest.split_once(" did not catch up")?.0.trim_matches(['{', '}']);
    Some((parse_node(leader)?, lagging_nodes.split(", ").map(parse_node).collect::<Option<_>>()?))
}

/// The highest ballot that a node has promised by the end of the run, encoded as a term.
fn highest_promised_ballot(verdict: &Verdict, node: u8) -> u32 {
    let write_records =
        verdict.trace.iter().filter(|record| record.node.0 == node && record.what == RecordKind::Wrote);
    write_records.map(|record| record.term).max().unwrap_or(0)
}

/// On ordered links, omnipaxos violates only liveness. In every stalled run, each lagging node has
/// promised a higher ballot than the leader.
#[test]
fn omnipaxos_stalls_only_when_a_follower_promised_a_ballot_above_the_leaders() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/campaign/small.json");
    let campaign = crate::load_scenario(&path);
    let (mut runner, mut stalled_run_count) = (crate::runner_for("omnipaxos"), 0);
    for seed in 1..=SEED_COUNT {
        let mut plan = campaign.plan(seed);
        plan.system = SystemConfig { name: "omnipaxos".to_owned(), options: BTreeMap::new(), bug: None };
        plan.network = plan.network.in_order();
        let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
        let verdict = runner.run(plan, &settings).expect("it is asked for nothing special");
        assert_eq!(verdict.violations().next(), None, "seed {seed}");
        if verdict.settling != RecoveryOutcome::Stalled {
            continue;
        }
        stalled_run_count += 1;
        let stall_message = &verdict.stalled.as_ref().expect("it says why").facts[0].text;
        let (leader, lagging_nodes) = parse_leader_and_lagging_nodes(stall_message)
            .unwrap_or_else(|| panic!("seed {seed}: {stall_message}"));
        for node in lagging_nodes {
            assert!(
                highest_promised_ballot(&verdict, node) > highest_promised_ballot(&verdict, leader),
                "seed {seed}: {stall_message}"
            );
        }
    }
    assert!(stalled_run_count > 0, "no run has shown it");
}

#[derive(Clone, Debug)]
struct EmptyEntry;

impl Entry for EmptyEntry {
    type Snapshot = NoSnapshot;
}

#[derive(Default)]
struct DiskState {
    log: Vec<EmptyEntry>,
    promised_ballot: Option<Ballot>,
    accepted_ballot: Option<Ballot>,
    decided_index: usize,
}

/// In-memory storage that survives a restart of its node.
#[derive(Clone, Default)]
struct SharedDisk(Rc<RefCell<DiskState>>);

impl Storage<EmptyEntry> for SharedDisk {
    fn write_atomically(&mut self, operations: Vec<StorageOp<EmptyEntry>>) -> StorageResult<()> {
        let state = &mut *self.0.borrow_mut();
        for operation in operations {
            match operation {
                StorageOp::AppendEntry(entry) => state.log.push(entry),
                StorageOp::AppendEntries(entries) => state.log.extend(entries),
                StorageOp::AppendOnPrefix(from_index, entries) => {
                    state.log.truncate(from_index);
                    state.log.extend(entries);
                }
                StorageOp::SetPromise(ballot) => state.promised_ballot = Some(ballot),
                StorageOp::SetAcceptedRound(ballot) => state.accepted_ballot = Some(ballot),
                StorageOp::SetDecidedIndex(index) => state.decided_index = index,
                StorageOp::SetStopsign(_)
                | StorageOp::SetCompactedIdx(_)
                | StorageOp::Trim(_)
                | StorageOp::SetSnapshot(_) => {}
            }
        }
        Ok(())
    }

    fn append_entry(&mut self, entry: EmptyEntry) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::AppendEntry(entry)])
    }

    fn append_entries(&mut self, entries: Vec<EmptyEntry>) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::AppendEntries(entries)])
    }

    fn append_on_prefix(&mut self, from_index: usize, entries: Vec<EmptyEntry>) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::AppendOnPrefix(from_index, entries)])
    }

    fn set_promise(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::SetPromise(ballot)])
    }

    fn set_decided_idx(&mut self, index: usize) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::SetDecidedIndex(index)])
    }

    fn get_decided_idx(&self) -> StorageResult<usize> {
        Ok(self.0.borrow().decided_index)
    }

    fn set_accepted_round(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::SetAcceptedRound(ballot)])
    }

    fn get_accepted_round(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.0.borrow().accepted_ballot)
    }

    fn get_entries(&self, from_index: usize, to_index: usize) -> StorageResult<Vec<EmptyEntry>> {
        Ok(self.0.borrow().log.get(from_index..to_index).unwrap_or_default().to_vec())
    }

    fn get_log_len(&self) -> StorageResult<usize> {
        Ok(self.0.borrow().log.len())
    }

    fn get_suffix(&self, from_index: usize) -> StorageResult<Vec<EmptyEntry>> {
        Ok(self.0.borrow().log.get(from_index..).unwrap_or_default().to_vec())
    }

    fn get_promise(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.0.borrow().promised_ballot)
    }

    fn set_stopsign(&mut self, _: Option<StopSign>) -> StorageResult<()> {
        Ok(())
    }

    fn get_stopsign(&self) -> StorageResult<Option<StopSign>> {
        Ok(None)
    }

    fn trim(&mut self, _: usize) -> StorageResult<()> {
        Ok(())
    }

    fn set_compacted_idx(&mut self, _: usize) -> StorageResult<()> {
        Ok(())
    }

    fn get_compacted_idx(&self) -> StorageResult<usize> {
        Ok(0)
    }

    fn set_snapshot(&mut self, _: Option<NoSnapshot>) -> StorageResult<()> {
        Ok(())
    }

    fn get_snapshot(&self) -> StorageResult<Option<NoSnapshot>> {
        Ok(None)
    }
}

fn start_server(server_id: u64, disk: &SharedDisk) -> OmniPaxos<EmptyEntry, SharedDisk> {
    let cluster_config = ClusterConfig { configuration_id: 1, nodes: vec![1, 2, 3], flexible_quorum: None };
    let server_config = ServerConfig {
        pid: server_id,
        election_tick_timeout: 5,
        resend_message_tick_timeout: 20,
        ..ServerConfig::default()
    };
    OmniPaxosConfig { cluster_config, server_config }.build(disk.clone()).expect("the configuration is valid")
}

/// Delivers messages immediately and in order until none are left.
fn deliver_all(servers: &mut [OmniPaxos<EmptyEntry, SharedDisk>]) {
    loop {
        let mut messages = Vec::new();
        servers.iter_mut().for_each(|server| server.take_outgoing_messages(&mut messages));
        if messages.is_empty() {
            return;
        }
        for message in messages {
            servers[message.get_receiver() as usize - 1].handle_incoming(message);
        }
    }
}

#[test]
fn briefly_isolated_node_never_catches_up_after_restart() {
    let disks = [SharedDisk::default(), SharedDisk::default(), SharedDisk::default()];
    let mut servers = [1, 2, 3].map(|server_id| start_server(server_id, &disks[server_id as usize - 1]));
    // Node 3 starts early and gets no replies in its first election round. It then restarts.
    (0..5).for_each(|_| servers[2].tick());
    servers[2] = start_server(3, &disks[2]);
    for (server_position, peer_id) in [(0, 3), (1, 3), (2, 1), (2, 2)] {
        servers[server_position].reconnected(peer_id);
    }
    for tick in 0..10_000 {
        servers.iter_mut().for_each(OmniPaxos::tick);
        deliver_all(&mut servers);
        if tick % 100 == 99 {
            servers[1].append(EmptyEntry).expect("the cluster does not change");
        }
    }
    assert!(servers[0].get_decided_idx() > 90 && servers[1].get_decided_idx() > 90);
    assert_eq!(servers[2].get_decided_idx(), 0);
}
