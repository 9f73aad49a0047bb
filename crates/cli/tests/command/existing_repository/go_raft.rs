//! Rafts in Go: the lab of each year, and net/rpc.

use super::{FSM, files_of, repository};
use crate::component::assert_contains;

const TEST: &str = "raft/whitewater_raft_test.go";
const CLERK: (&str, &str) =
    ("kvraft/a.go", "package kvraft\nfunc (k *KV) apply() {}\nfunc (k *KV) snapshot() {}\n");
const LAB: &str = "package raft
const (
\tStateCandidate = iota
\tStateLeader
)
type Entry struct{ Index, Term int }
type Log struct {
\tentries []*Entry // Ends with }.
}
type Raft struct {
\tpeers []*labrpc.ClientEnd
\tcurrentTerm, voteFor int
\tdone chan struct{}
\tcommitIdx atomic.Int64
\tstate int
\tlog *Log
}
func Make() {}
func (rf *Raft) CondInstallSnapshot() {}
func (rf *Raft) Snapshot() {
\trf.trim()
}
";
const NET_RPC: &str = "package raft
import \"net/rpc\"
type Server struct{ node *Node }
type Node struct {
\tid, votedFor, role string
\tterm uint64
\tlog []Entry
}
func (s *Server) RequestVote() {}
func (n *Node) lead() { n.role = \"LEADER\" }
";

#[test]
fn lab_is_preferred_to_its_service_and_needs_no_edits() {
    for args in [&["new", "."][..], &["new", ".", "--kit", "raft"]] {
        let project = repository("lab", &[CLERK, ("raft/raft.go", LAB)]);
        assert_contains(&project.run(args, 0), &format!("test --program {TEST}"));
        for line in [
            "v.Leader = rf.state == StateLeader",
            "v.VotedFor = rf.voteFor",
            "v.CommitIndex = int(rf.commitIdx.Load())",
            "v.SnapshotIndex = rf.log.entries[0].Index",
            "v.SnapshotTerm = rf.log.entries[0].Term",
            "CondInstallSnapshot: true",
        ] {
            assert_contains(&project.read(TEST), line);
        }
        assert!(!project.read(TEST).contains("TODO"));
    }
}

#[test]
fn snapshot_term_is_not_guessed_without_its_index() {
    let lab = LAB.replace("Index, Term int", "Term int");
    let project = repository("lab-no-index", &[CLERK, ("raft/raft.go", &lab)]);
    project.run(&["new", "."], 0);
    assert_contains(&project.read(TEST), "TODO: set v.SnapshotTerm");
}

#[test]
fn lab_project_follows_the_tester_of_its_year() {
    let tester = ("raft/config.go", "package raft\nfunc make_config() {}\n");
    let project = repository("lab-project", &[tester, ("raft/raft.go", LAB)]);
    project.run(&["new", "sim", "--language", "go", "--kit", "6.5840"], 0);
    assert_contains(&project.read("sim/whitewater.toml"), &format!("program = \"../{TEST}\""));
    assert_contains(&project.read(TEST), "CondInstallSnapshot: false");
}

#[test]
fn unknown_layout_is_refused_without_changes() {
    let project = repository("no-lab", &[CLERK, ("raft/raft.go", NET_RPC)]);
    let before = files_of(&project);
    assert_contains(
        &project.run(&["new", "sim", "--language", "go", "--kit", "6.5840"], 2),
        "found no Raft lab",
    );
    assert_eq!(files_of(&project), before);
}

#[test]
fn net_rpc_raft_follows_the_machine_of_a_library() {
    let project = repository("net-rpc", &[("kv/a.go", FSM), ("raft/raft.go", NET_RPC)]);
    assert_contains(&project.run(&["new", "."], 0), "also found the net/rpc Raft `Node`");
    project.run(&["new", ".", "--kit", "raft"], 0);
    for line in ["netrpc.Spec[*Node]", "rf.role == \"LEADER\"", "v.ID = rf.id", "TODO: set v.CommitIndex"] {
        assert_contains(&project.read(TEST), line);
    }
}

#[test]
fn command_for_a_raft_without_a_module_creates_one() {
    let project = repository("no-module", &[("raft/raft.go", NET_RPC)]);
    std::fs::remove_file(project.path().join("go.mod")).unwrap();
    assert_contains(&project.run(&["new", "."], 0), "cd raft && go mod init raft && ");
}
