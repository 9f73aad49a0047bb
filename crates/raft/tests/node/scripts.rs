//! Golden scripts in `scripts/*.txt`. Each file name states the behaviour under test. Comments go
//! above a command, and its expected output below. `UPDATE_EXPECT=1` rewrites the expected output.
//!
//! | command | meaning |
//! |---|---|
//! | `cluster 3 batch=2 n1=1,1,2@5` | three nodes; n1 starts in term 5 with entries of these terms |
//! | `cluster 3 snapshot=2` | nodes take a snapshot every two applied entries |
//! | `timeout n1`, `heartbeat n1` | n1's election or heartbeat timer fires |
//! | `request n1 x` | a client submits command x to n1 |
//! | `durable n1` | n1's oldest asynchronous sync completes |
//! | `deliver n1 n2`, `drop n1 n2` | delivers or drops the oldest message from n1 to n2 |
//! | `duplicate n1 n2` | delivers a copy of that message |
//! | `deliver`, `drop` | delivers or drops all messages in flight |
//! | `settle` | runs until the cluster is idle, and prints only the final state |
//! | `crash n1`, `restart n1` | n1 loses its unsynced writes; n1 starts from its durable state |
//! | `letters`, `progress n1` | prints the messages in flight; prints leader n1's follower progress |

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use crate::common::cluster::TestCluster;
use crate::common::{TestServer, no_ops, node_id, notation};
use expect_test::expect_file;
use whitewater_raft::{HardState, NodeId, Rules, Stored, Term};

fn scripts_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/node/scripts")
}

fn parse_node(token: &str) -> NodeId {
    let number = token.strip_prefix('n').and_then(|number| number.parse().ok());
    node_id(number.unwrap_or_else(|| panic!("{token:?} is not a node")))
}

/// Parses a log and an optional current term, such as `1,1,2@5`.
fn parse_durable_state(text: &str) -> Stored<String> {
    let (log, term) = text.split_once('@').unwrap_or((text, ""));
    let terms: Vec<Term> =
        log.split(',').filter(|term| !term.is_empty()).map(|term_text| term_text.parse().unwrap()).collect();
    let current_term = term.parse().unwrap_or(terms.last().copied().unwrap_or(0));
    let hard_state = HardState { current_term, voted_for: None };
    Stored { hard_state, entries: no_ops(&terms), ..Stored::default() }
}

fn parse_cluster(args: &[&str]) -> TestCluster {
    let mut disks = vec![Stored::default(); args[0].parse().unwrap()];
    let (mut entries_per_append, mut snapshot_interval) = (64, u64::MAX);
    for (key, value) in args[1..].iter().map(|token| token.split_once('=').unwrap()) {
        if key == "batch" {
            entries_per_append = value.parse().unwrap();
        } else if key == "snapshot" {
            snapshot_interval = value.parse().unwrap();
        } else {
            disks[usize::from(parse_node(key).0)] = parse_durable_state(value);
        }
    }
    TestCluster::with_snapshots(disks, entries_per_append, snapshot_interval, Rules::PAPER)
}

/// Runs the commands of a golden script (a file of cluster commands with their expected output) on a
/// test cluster, and collects the current command's output.
struct ScriptRunner {
    cluster: TestCluster,
    output: String,
}

impl ScriptRunner {
    fn print(&mut self, line: impl std::fmt::Display) {
        writeln!(self.output, "{line}").unwrap();
    }

    fn print_node(&mut self, id: NodeId) {
        let line = match self.cluster.running_server(id) {
            Some(server) => notation::format_node(id, &server.node),
            None => format!("{id} is down"),
        };
        self.print(line);
    }

    fn print_effects(&mut self, id: NodeId) {
        let effects = self.cluster.running_server(id).map(TestServer::effects).unwrap_or_default();
        for effect in effects {
            self.print(format!("  {effect}"));
        }
    }

    fn step_and_print<T>(&mut self, id: NodeId, event: impl FnOnce(&mut TestServer) -> T) -> T {
        let result = self.cluster.step_node(id, event).unwrap_or_else(|| panic!("{id} is down"));
        self.print_node(id);
        self.print_effects(id);
        result
    }

    fn deliver(&mut self, position: usize) {
        let from = self.cluster.in_flight[position].from;
        let message_text = self.cluster.in_flight[position].to_string();
        self.print(format!("{from} {message_text}"));
        let to = self.cluster.deliver(position);
        self.print_node(to);
        self.print_effects(to);
    }

    fn oldest_message_position(&self, from: &str, to: &str) -> usize {
        let (from, to) = (parse_node(from), parse_node(to));
        let is_match = |envelope: &crate::common::Envelope| envelope.from == from && envelope.to == to;
        self.cluster
            .in_flight
            .iter()
            .position(is_match)
            .unwrap_or_else(|| panic!("no letter from {from} to {to}"))
    }

    fn run_until_idle(&mut self) {
        self.cluster.run_until_idle(|_, _| {});
        for id in self.cluster.node_ids() {
            self.print_node(id);
        }
    }

    fn print_progress(&mut self, id: NodeId) {
        for peer in self.cluster.node_ids() {
            let line = self
                .cluster
                .running_server(id)
                .and_then(|server| notation::format_progress(&server.node, peer));
            if let Some(line) = line {
                self.print(line);
            }
        }
    }

    fn print_in_flight(&mut self) {
        for envelope in self.cluster.in_flight.clone() {
            self.print(format!("{} {envelope}", envelope.from));
        }
    }

    fn crash(&mut self, id: NodeId) {
        let lost_record_count = self.cluster.crash(id, 0);
        self.print(format!("{id} loses {lost_record_count} records"));
    }

    fn request(&mut self, id: NodeId, command: &str) {
        if let Err(refusal) = self.step_and_print(id, |server| server.propose(command)) {
            self.print(format!("  {refusal:?}"));
        }
    }

    fn execute_command(&mut self, command: &str) -> String {
        let args: Vec<&str> = command.split_whitespace().collect();
        match args[..] {
            ["cluster", ..] => {
                self.cluster = parse_cluster(&args[1..]);
                self.run_until_idle();
            }
            ["timeout", id] => self.step_and_print(parse_node(id), TestServer::election_timeout),
            ["heartbeat", id] => self.step_and_print(parse_node(id), TestServer::heartbeat_timeout),
            ["request", id, payload] => self.request(parse_node(id), payload),
            ["durable", id] => {
                assert!(
                    self.step_and_print(parse_node(id), TestServer::finish_sync),
                    "{id} waits for no sync"
                )
            }
            ["deliver"] => (0..self.cluster.in_flight.len()).for_each(|_| self.deliver(0)),
            ["deliver", from, to] => self.deliver(self.oldest_message_position(from, to)),
            ["duplicate", from, to] => {
                let envelope = self.cluster.in_flight[self.oldest_message_position(from, to)].clone();
                self.cluster.in_flight.insert(0, envelope);
                self.deliver(0);
            }
            ["drop"] => self.cluster.in_flight.clear(),
            ["drop", from, to] => drop(self.cluster.in_flight.remove(self.oldest_message_position(from, to))),
            ["settle"] => self.run_until_idle(),
            ["letters"] => self.print_in_flight(),
            ["progress", id] => self.print_progress(parse_node(id)),
            ["crash", id] => self.crash(parse_node(id)),
            ["restart", id] => {
                self.cluster.restart(parse_node(id));
                self.print_node(parse_node(id));
            }
            _ => panic!("unknown command {command:?}"),
        }
        std::mem::take(&mut self.output)
    }
}

/// Runs a golden script, and returns the script's comments and commands with freshly generated
/// output.
fn run_script(script: &str) -> String {
    let mut runner = ScriptRunner { cluster: parse_cluster(&["1"]), output: String::new() };
    let mut regenerated_script = String::new();
    for line in script.lines() {
        if line.starts_with('#') || line.is_empty() {
            writeln!(regenerated_script, "{line}").unwrap();
        } else if let Some(command) = line.strip_prefix("> ") {
            write!(regenerated_script, "{line}\n{}", runner.execute_command(command)).unwrap();
        }
    }
    regenerated_script
}

fn check_script(name: &str) {
    let path = scripts_dir().join(format!("{name}.txt"));
    let script = std::fs::read_to_string(&path).unwrap();
    expect_file![path].assert_eq(&run_script(&script));
}

macro_rules! scripts {
    ($($name:ident)*) => {
        const SCRIPTS: &[&str] = &[$(stringify!($name)),*];
        $(#[test] fn $name() { check_script(stringify!($name)); })*
    };
}

scripts! {
    candidate_with_stale_log_loses_election
    client_gets_reply_once_a_quorum_stores_the_entry
    crash_loses_only_unsynced_writes
    earlier_term_entries_commit_with_the_new_leaders_no_op
    first_node_to_time_out_wins_election
    isolated_leader_steps_down_and_loses_uncommitted_entries
    lagging_follower_catches_up_in_batches
    leader_overwrites_conflicting_follower_entries
    leader_sends_snapshot_in_place_of_compacted_entries
    lost_append_entries_is_resent
    single_node_elects_itself_and_commits_after_fsync
    small_appends_wait_for_the_pending_reply
    split_vote_is_resolved_in_the_next_term
}

#[test]
fn every_golden_script_file_is_registered_as_a_test() {
    let script_name = |path: PathBuf| path.file_stem().unwrap().to_str().unwrap().to_owned();
    let mut file_names: Vec<String> =
        scripts_dir().read_dir().unwrap().map(|file| script_name(file.unwrap().path())).collect();
    file_names.sort();
    assert_eq!(file_names, SCRIPTS);
}

#[test]
fn golden_script_with_wrong_expected_output_is_detected() {
    let script = "> cluster 1\nn1@0 follower last=0@0 commit=0\n\n> timeout n1\nn1@7 leader\n";
    let regenerated_script = run_script(script);
    assert_eq!(
        script
            .lines()
            .zip(regenerated_script.lines())
            .position(|(expected_line, actual_line)| expected_line != actual_line),
        Some(4)
    );
    assert!(regenerated_script.contains("n1@1 leader last=1@1 commit=0"), "{regenerated_script}");
}
