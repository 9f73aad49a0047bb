//! The text below the options in `--help`. The first example is the usual use, and a test runs them all.

pub(super) const MAIN_HELP: &str = "\
Examples:
  whitewater run split-brain
  whitewater fuzz leader-in-minority --seeds 20 --bug votes-twice
  whitewater replay

Add --help to a command to see its options. --version prints the version.";

/// The manual's table of exit codes is generated from this text.
pub(super) const EXIT_CODES: &str = "\
Exit codes:
  0    everything that you asked for was checked and passed, or you have set it aside
  1    a safety property or protocol invariant was violated, or the system panicked or hung
  2    a usage error, an invalid file, or shards that do not belong together
  3    the cluster did not recover, an expectation was not met, or the result is undecided or incomplete
  4    nothing ran: there was no scenario, or all were skipped
  5    a capsule did not reproduce its recorded run
  6    two runs of one seed differ
  70   an internal error in Whitewater
  74   the output could not be written
  130  a signal interrupted the command; the results so far are written";

pub(super) const COMMON_EXIT_CODES: &str = "\
Exit codes: 0 passed, 1 a property was violated, 2 bad input, 3 no recovery, a missed expectation or an undecided item. `whitewater manual results` has the others.";

pub(super) const TEST_HELP: &str = "\
Tests the Raft, the state machine and the log store that whitewater.toml names. The profile ci does 10 \
times the work of the default; nightly does 200 times, with random seeds.

Examples:
  whitewater test
  whitewater test -k snapshots --budget 1_000_000
  whitewater test --bug forgets-vote --fail-fast --no-shrink";

pub(super) const RUN_HELP: &str = "\
Examples:
  whitewater run split-brain
  whitewater run partial-partition --vary pre_vote=false,true --seeds 20
  whitewater run figure-8 --set network.loss=0 --trace short";

pub(super) const FUZZ_HELP: &str = "\
Examples:
  whitewater fuzz leader-in-minority --seeds 200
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
  whitewater why
  whitewater why campaign/small --seed 326 --bug forgets-vote";

pub(super) const REPLAY_HELP: &str = "\
Examples:
  whitewater replay
  whitewater replay leader-in-minority --seed 18 --bug votes-twice
  whitewater replay reports/failures/election-safety-d167c7e8.json --to 5";

pub(super) const SHRINK_HELP: &str = "\
Examples:
  whitewater shrink reports/failures/election-safety-d167c7e8.json";

pub(super) const CHECK_HELP: &str = "\
Examples:
  whitewater check my-first.json";

pub(super) const SCHEMA_HELP: &str = "\
Examples:
  whitewater schema -o scenario.schema.json
  whitewater schema program --format markdown";

pub(super) const MANUAL_HELP: &str = "\
On a terminal, a page is formatted and shown in $PAGER, or in less. A pipe gets its Markdown source.

Examples:
  whitewater manual getting-started";

pub(super) const ZOO_HELP: &str = "\
Examples:
  whitewater zoo --bug votes-twice";

pub(super) const COMPLETIONS_HELP: &str = "\
Examples:
  whitewater completions bash -o whitewater.bash";

pub(super) const REPORT_HELP: &str = "\
Examples:
  whitewater report split-brain
  whitewater report reports -o campaign.html";

pub(super) const EXPORT_HELP: &str = "\
Examples:
  whitewater export mermaid figure-8
  whitewater export chrome-trace campaign/small --seed 7 -o trace.json";

pub(super) const MERGE_HELP: &str = "\
Run each shard with its own folder first, as in `--shard 1/2 --report-dir shards/1`.

Examples:
  whitewater merge shards";

pub(super) const NEW_HELP: &str = "\
Examples:
  whitewater new my-first
  whitewater new my-campaign --from campaign/small
  whitewater new my-raft --language rust
  whitewater new my-service --language go --kit machine";

pub(super) const REFRESH_HELP: &str = "\
Changes only the files of the Python, Go, Java and C clients, below the project file or else the current folder. It \
follows no links, and skips build folders. A client with an edited file is left as it is, and so is a kit's adapter.

Examples:
  whitewater refresh
  whitewater refresh --project my-raft";

pub(super) const JUDGE_HELP: &str = r#"Examples:
  whitewater judge run.ndjson

To check a real cluster, record when each operation was invoked and answered:
  {"format": "whitewater/history", "version": 1, "line": "header"}
  {"line": "operation", "operation": "put", "key": "x", "value": 7, "invoked_ns": 10, "answered_ns": 20}
  {"line": "operation", "operation": "get", "key": "x", "invoked_ns": 30, "answered_ns": 40, "result": 0}

Limits: 256 MiB, 50 million values, 64 levels of nesting.

Exit codes:
  0  linearizable
  1  not linearizable
  2  the file cannot be read, or the initial value is in doubt
  3  undecided within the budget
  4  nothing to check (no operations, or all failed)"#;

pub(super) const LIST_HELP: &str = "\
Examples:
  whitewater list scenarios
  whitewater list faults
  whitewater list faults crash isolate";
