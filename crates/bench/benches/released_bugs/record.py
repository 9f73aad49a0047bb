"""Judges each listed bug by the trials of two releases, and writes the report."""

from dataclasses import dataclass

from trial import Trial

Trials = dict[tuple[str, str], Trial]
REPOSITORIES = {"openraft": "databendlabs/openraft", "hashicorp/raft": "hashicorp/raft"}


@dataclass(frozen=True)
class Bug:
    library: str
    release: str
    fixed_in: str
    title: str
    commit: str = ""
    # A part of the "property: cause" by which the bug shows, if it does.
    failure: str = ""
    # Whether the explanation names the cause, or why the bug is missed.
    remark: str = ""

    def failing_runs(self, trial: Trial) -> int:
        return sum(runs for failure, runs in trial.failures.items() if self.failure and self.failure in failure)

    def result(self, trials: Trials) -> str:
        trial, control = (trials.get((self.library, version)) for version in (self.release, self.fixed_in))
        if not trial:
            return "not run"
        return "found" if self.failing_runs(trial) and control and not self.failing_runs(control) else "missed"


def row(bug: Bug, trials: Trials, seconds_to_find: float | None) -> str:
    trial = trials.get((bug.library, bug.release))
    fix = f" ([fix](https://github.com/{REPOSITORIES[bug.library]}/commit/{bug.commit}))" if bug.commit else ""
    figures = f"{bug.failing_runs(trial)} | {trial.cpu_seconds:.0f}" if trial else "|"
    seconds = "" if seconds_to_find is None else f"{seconds_to_find:.1f}"
    return f"| {bug.library} {bug.release} | {bug.title}{fix} | {bug.result(trials)} | {figures} | {seconds} | {bug.remark} |\n"


def render(bugs: list[Bug], trials: Trials, searches: dict[Bug, Trial]) -> str:
    results = [bug.result(trials) for bug in bugs]
    seconds = {bug: search.cpu_seconds for bug, search in searches.items() if bug.result(trials) == "found" and bug.failing_runs(search)}
    return f"""# Released bugs

Whitewater finds {results.count("found")} of {len(bugs)} bugs that other projects released and later fixed, {sum(time <= 60 for time in seconds.values())} of them within a CPU minute.
It misses {results.count("missed")}, and {results.count("not run")} were not run.

[The list](../crates/bench/benches/released_bugs/bugs.toml) was committed before the runs. Four results are not blind: #1802 was known to be
found, and `suite/lost-log` and `suite/lost-log-busy` were written for the three bugs that need a lost log. The openraft adapter's
snapshots, reads and membership changes were debugged on 0.9.24 to 0.9.26.

Each release gets `whitewater test --no-shrink`, with the default profile, on an optimised build with the library's debug
assertions. A bug is *found* if its failure occurs in that release and never in the next. The *whole test* goes on after a failure.
The time *to find* a bug is that of a second test, with `--fail-fast` and the release's other failures as known failures. Which failure
belongs to which bug is model-labelled, as are the remarks. `make released-bugs` writes this page.

| release | bug | result | failing runs | CPU seconds, whole test | CPU seconds to find | does the explanation name the cause, or why is the bug missed |
|---|---|---|--:|--:|--:|---|
{"".join(row(bug, trials, seconds.get(bug)) for bug in bugs)}
The adapters use APIs that are missing before noraft 0.7, raft-rs 0.7, raft-io 0.10, omnipaxos 0.2.3, raftbare 0.2, raftlog 0.5 and
raft-consensus 0.3, so earlier fixes are not listed. The later releases of the last two fix nothing in Raft. For hashicorp/raft, the list
begins at 1.3.1. The adapter for etcd's raft builds only with 3.7.0, which has no later fix; see its [mutants](etcd-mutants.md) instead.

The totals leave out [ten bugs that openraft 0.10 fixed](openraft-bugs.md), which had to be put back into a later release.
"""
