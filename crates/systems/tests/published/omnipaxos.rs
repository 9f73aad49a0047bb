//! omnipaxos 0.2.4: a node that has promised a higher ballot than the leader's is locked out.

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::{Entry, NoSnapshot, StopSign, Storage, StorageOp, StorageResult};
use omnipaxos::{ClusterConfig, OmniPaxos, OmniPaxosConfig, ServerConfig};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{Keep, RecordKind};
use whitewater_sim::verdict::{RecoveryOutcome, Verdict};

/// Number of seeds to run from the `small` campaign.
const SEEDS: u64 = 300;

/// The leader and the lagging nodes that a liveness failure names.
fn parse_leader_and_lagging_nodes(text: &str) -> Option<(u8, Vec<u8>)> {
    let parse_node = |name: &str| name.strip_prefix('n')?.parse::<u8>().ok()?.checked_sub(1);
    let (leader, rest) = text.split_once(": leader ")?.1.split_once(' ')?;
    let rest = rest.strip_prefix("completes new requests but ").or(rest.strip_prefix("is idle but "))?;
    let lagging = rest.split_once(" did not catch up")?.0.trim_matches(['{', '}']);
    Some((parse_node(leader)?, lagging.split(", ").map(parse_node).collect::<Option<_>>()?))
}

/// The highest ballot that a node has promised by the end of the run, encoded as a term.
fn final_promise(verdict: &Verdict, node: u8) -> u32 {
    let writes =
        verdict.trace.iter().filter(|record| record.node.0 == node && record.what == RecordKind::Wrote);
    writes.map(|record| record.term).max().unwrap_or(0)
}

/// On ordered links only liveness is violated, and every stall has this same cause.
#[test]
fn lagging_node_has_promised_a_higher_ballot_than_the_leader() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/campaign/small.json");
    let campaign = crate::load(&path);
    let (mut runner, mut stalled) = (crate::runner("omnipaxos"), 0);
    for seed in 1..=SEEDS {
        let mut plan = campaign.plan(seed);
        plan.system = SystemConfig { name: "omnipaxos".to_owned(), options: BTreeMap::new(), bug: None };
        plan.network = plan.network.in_order();
        let settings = Settings { keep: Keep::All, ..Settings::default() };
        let verdict = runner.run(plan, &settings).expect("it is asked for nothing special");
        assert_eq!(verdict.violations().next(), None, "seed {seed}");
        if verdict.settling != RecoveryOutcome::Stalled {
            continue;
        }
        stalled += 1;
        let text = &verdict.stalled.as_ref().expect("it says why").facts[0].text;
        let (leader, lagging) =
            parse_leader_and_lagging_nodes(text).unwrap_or_else(|| panic!("seed {seed}: {text}"));
        for node in lagging {
            assert!(final_promise(&verdict, node) > final_promise(&verdict, leader), "seed {seed}: {text}");
        }
    }
    assert!(stalled > 0, "no run has shown it");
}

#[derive(Clone, Debug)]
struct EmptyEntry;

impl Entry for EmptyEntry {
    type Snapshot = NoSnapshot;
}

#[derive(Default)]
struct DiskState {
    log: Vec<EmptyEntry>,
    promise: Option<Ballot>,
    accepted: Option<Ballot>,
    decided: usize,
}

/// In-memory storage that survives a restart of its node.
#[derive(Clone, Default)]
struct Disk(Rc<RefCell<DiskState>>);

impl Storage<EmptyEntry> for Disk {
    fn write_atomically(&mut self, operations: Vec<StorageOp<EmptyEntry>>) -> StorageResult<()> {
        let state = &mut *self.0.borrow_mut();
        for operation in operations {
            match operation {
                StorageOp::AppendEntry(entry) => state.log.push(entry),
                StorageOp::AppendEntries(entries) => state.log.extend(entries),
                StorageOp::AppendOnPrefix(from, entries) => {
                    state.log.truncate(from);
                    state.log.extend(entries);
                }
                StorageOp::SetPromise(ballot) => state.promise = Some(ballot),
                StorageOp::SetAcceptedRound(ballot) => state.accepted = Some(ballot),
                StorageOp::SetDecidedIndex(index) => state.decided = index,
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

    fn append_on_prefix(&mut self, from: usize, entries: Vec<EmptyEntry>) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::AppendOnPrefix(from, entries)])
    }

    fn set_promise(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::SetPromise(ballot)])
    }

    fn set_decided_idx(&mut self, index: usize) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::SetDecidedIndex(index)])
    }

    fn get_decided_idx(&self) -> StorageResult<usize> {
        Ok(self.0.borrow().decided)
    }

    fn set_accepted_round(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::SetAcceptedRound(ballot)])
    }

    fn get_accepted_round(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.0.borrow().accepted)
    }

    fn get_entries(&self, from: usize, to: usize) -> StorageResult<Vec<EmptyEntry>> {
        Ok(self.0.borrow().log.get(from..to).unwrap_or_default().to_vec())
    }

    fn get_log_len(&self) -> StorageResult<usize> {
        Ok(self.0.borrow().log.len())
    }

    fn get_suffix(&self, from: usize) -> StorageResult<Vec<EmptyEntry>> {
        Ok(self.0.borrow().log.get(from..).unwrap_or_default().to_vec())
    }

    fn get_promise(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.0.borrow().promise)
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

fn start(pid: u64, disk: &Disk) -> OmniPaxos<EmptyEntry, Disk> {
    let cluster_config = ClusterConfig { configuration_id: 1, nodes: vec![1, 2, 3], flexible_quorum: None };
    let server_config = ServerConfig {
        pid,
        election_tick_timeout: 5,
        resend_message_tick_timeout: 20,
        ..ServerConfig::default()
    };
    OmniPaxosConfig { cluster_config, server_config }.build(disk.clone()).expect("the configuration is valid")
}

/// Delivers messages immediately and in order until none are left.
fn deliver_all(servers: &mut [OmniPaxos<EmptyEntry, Disk>]) {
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
    let disks = [Disk::default(), Disk::default(), Disk::default()];
    let mut servers = [1, 2, 3].map(|pid| start(pid, &disks[pid as usize - 1]));
    // Node 3 starts early and gets no replies in its first election round. It then restarts.
    (0..5).for_each(|_| servers[2].tick());
    servers[2] = start(3, &disks[2]);
    for (server, peer) in [(0, 3), (1, 3), (2, 1), (2, 2)] {
        servers[server].reconnected(peer);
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
