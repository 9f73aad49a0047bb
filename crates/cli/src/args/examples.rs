//! The text below the options in `--help`. A test runs each command's examples in order, in an empty folder.

pub(super) const MAIN_SHORT_HELP: &str = "\
Examples:
  whitewater new my-service --language go --kit machine
  whitewater test --bug forgets-vote --fail-fast --no-shrink";

pub(super) const MAIN_HELP: &str = "\
Examples:
  whitewater test --bug forgets-vote --fail-fast --no-shrink
  whitewater run teaching
  whitewater fuzz campaign/small --seeds 200 --bug forgets-vote

Exit codes:
  0    passed
  1    a safety property or protocol invariant was violated
  2    usage error or invalid file
  3    liveness failure, unmet expectation or incomplete result
  4    nothing ran
  5    a capsule did not reproduce
  6    nondeterminism: two runs of one seed differ
  70   internal error
  74   output could not be written
  130  interrupted";

pub(super) const TEST_HELP: &str = "\
Tests the Raft, the state machine and the log store that whitewater.toml names, or the built-in Raft if there is no such file. The profile ci does 10 \
times the work of the default; nightly does 200 times, with random seeds.

Examples:
  whitewater test -k snapshots --budget 1_000_000
  whitewater test --bug forgets-vote --fail-fast --no-shrink";

pub(super) const RUN_HELP: &str = "\
Examples:
  whitewater run figure-8 --trace short
  whitewater run leader-in-minority --vary pre_vote=false,true
  whitewater run campaign/small --seeds 1,5,20-30 --set network.loss=0.1";

pub(super) const FUZZ_HELP: &str = "\
Examples:
  whitewater fuzz campaign --for 8h --resume
  whitewater fuzz campaign/small --bug forgets-vote --fail-fast";

pub(super) const EXPLORE_HELP: &str = "\
Any message may be delayed, reordered or lost. If the system has state fingerprints, messages may also be \
duplicated any number of times; otherwise use --copies. Disk writes complete instantly, and time advances only \
before a timeout or a heartbeat. The result lists what was not modelled.

Examples:
  whitewater explore --timeouts 1
  whitewater explore --bug votes-twice
  whitewater explore --steps 6 --system noraft

Exit codes:
  0  passed
  1  a property was violated
  2  usage error or unsupported system
  3  the search is incomplete, or no leader was elected";

pub(super) const WHY_HELP: &str = "\
Examples:
  whitewater fuzz campaign/small --seeds 200 --bug forgets-vote
  whitewater why
  whitewater why campaign/small --seed 152 --bug forgets-vote";

pub(super) const REPLAY_HELP: &str = "\
Examples:
  whitewater explore --bug votes-twice --requests 0 --crashes 0
  whitewater replay reports/failures/explored-election_safety.json --to 5";

pub(super) const REPORT_HELP: &str = "\
Examples:
  whitewater report figure-8
  whitewater fuzz campaign/small --seeds 200
  whitewater report reports -o campaign.html";

pub(super) const EXPORT_HELP: &str = "\
Examples:
  whitewater export mermaid figure-8
  whitewater export chrome-trace campaign/small --seed 7 -o trace.json";

pub(super) const MERGE_HELP: &str = "\
Examples:
  whitewater fuzz campaign/small --seeds 200 --shard 1/2 --report-dir shards/1
  whitewater fuzz campaign/small --seeds 200 --shard 2/2 --report-dir shards/2
  whitewater merge shards";

pub(super) const NEW_HELP: &str = "\
Examples:
  whitewater new my-first
  whitewater new my-campaign --from campaign/small
  whitewater new my-service --language go --kit machine
  whitewater new my-raft --language python
  whitewater new my-go-raft --language go";

pub(super) const REFRESH_HELP: &str = "\
Changes only the files of the Python, Go, Java and C clients, below the project file or else the current folder. It \
follows no links, and skips build folders. A client with an edited file is left as it is, and so is a kit's adapter.

Examples:
  whitewater new my-raft --language python
  whitewater refresh --project my-raft";

pub(super) const JUDGE_HELP: &str = r#"Examples:
  whitewater run campaign/small --seed 7 --history run.ndjson
  whitewater judge run.ndjson

To check a real cluster, record when each operation was invoked and answered:
  {"format": "whitewater/history", "version": 1, "line": "header"}
  {"line": "operation", "operation": "put", "key": "x", "value": 7, "invoked_ns": 10, "answered_ns": 20}
  {"line": "operation", "operation": "get", "key": "x", "invoked_ns": 30, "answered_ns": 40, "result": 0}

Limits: 256 MiB, 50 million values, 64 levels of nesting.

Exit codes:
  0  linearizable
  1  not linearizable
  2  the file cannot be read
  3  undecided within the budget
  4  nothing to check (no operations, or all failed)"#;

pub(super) const LIST_HELP: &str = "\
Examples:
  whitewater list bugs
  whitewater list scenarios teaching";
