"""Formats reports/mutants.md."""

from statistics import median

from edits import Mutant
from trial import Trial

PERSISTENCE = {"figure 2", "thesis §10.2.1"}
TERMS = {"§5.1"}
ELECTIONS = {"§5.2", "§5.4.1"}
REPLICATION = {"§5.3", "§5.4.2", "§5.4.3"}
# The sections of the paper that each function implements. `figure 2` also stands for the bounds on indexes.
SECTIONS = {
    "write_term": PERSISTENCE | TERMS,
    "write_entries": PERSISTENCE | REPLICATION,
    "sync_disk": PERSISTENCE,
    "send_message": PERSISTENCE,
    "is_majority": ELECTIONS | REPLICATION,
    "follow": TERMS | ELECTIONS,
    "enter_term": PERSISTENCE | TERMS | ELECTIONS,
    "apply_entries": REPLICATION | {"§8"},
    "advance_commit_index": REPLICATION,
    "send_entries": REPLICATION,
    "send_to_all": REPLICATION | {"§5.2"},
    "append_to_log": PERSISTENCE | REPLICATION | {"§5.2"},
    "last_that_may_match": REPLICATION,
    "take_entries": TERMS | REPLICATION | {"§5.2", "figure 2"},
    "take_append_reply": TERMS | REPLICATION | {"figure 2"},
    "lead": REPLICATION | {"§5.2", "figure 2"},
    "take_vote": TERMS | ELECTIONS,
    "stand_for_election": PERSISTENCE | ELECTIONS,
    "answer_candidate": PERSISTENCE | TERMS | ELECTIONS,
    "start": PERSISTENCE | {"§5.2"},
    "receive": TERMS | ELECTIONS | REPLICATION,
    "take_event": ELECTIONS | REPLICATION | {"§8"},
}

INTRODUCTION = """\
# Mechanical mutants

We chose the bugs of the [zoo](zoo.md), and tuned the campaigns on them. Nobody chose these. A script changes the
[C example](../crates/clients/c/example.c) in one place: it deletes a statement, makes a comparison true or false, moves its boundary, or drops a
`+ 1` or a `- 1`. Each of the {count} mutants that compile goes to `whitewater test --fail-fast --no-shrink -j 1 --budget {budget}`, a quarter of the
default profile, on the `cargo install` build. One that passes, and is not listed below as correct, then gets the whole profile.
`make mutants` writes this page.

A failure *blames the right rule* if a step in its explanation breaks a section of the paper that the mutated function implements. That is a coarse
test, since a function implements several. CPU time includes the mutant's own. The sections and the reasons below are model-labelled.

The blind figure is **202 of 259** failing, of which 112 blamed the right rule. It comes from one run, on a version of the example with 259 mutants,
before any of them had influenced the checks. The table has the current figures, which are not blind. Most mutants that blame no step corrupt their memory or break the protocol.
"""


def outcome(mutant: Mutant, trial: Trial) -> str:
    if trial.is_found and trial.blamed_sections & SECTIONS.get(mutant.function, set()):
        return "fails, and blames the right rule"
    if trial.is_found:
        return "fails, and blames another rule" if trial.blamed_sections else "fails, and blames no step"
    return "passes with a note" if trial.has_note else "survives"


def table(trials: dict[Mutant, Trial]) -> list[str]:
    seconds: dict[str, list[float]] = {}
    for mutant, trial in trials.items():
        seconds.setdefault(outcome(mutant, trial), []).append(trial.cpu_seconds)
    rows = [
        f"| {name} | {len(times)} | {median(times):.1f} | {max(times):.1f} | {sum(times):.0f} |"
        for name, times in sorted(seconds.items(), key=lambda row: ("fails" not in row[0], "right" not in row[0], row[0]))
    ]
    return ["| result | mutants | median CPU seconds | max | total |", "|---|--:|--:|--:|--:|", *rows]


def render(trials: dict[Mutant, Trial], reasons: dict[str, str], budget: int) -> str:
    lines = [INTRODUCTION.format(count=len(trials), budget=budget), *table(trials), "", "## Notes", ""]
    lines += [f"- `{mutant.name}`: a node {' and '.join(trial.notes)}" for mutant, trial in trials.items() if trial.has_note]
    survivors: dict[str, list[str]] = {}
    for mutant, trial in trials.items():
        if outcome(mutant, trial) == "survives":
            survivors.setdefault(reasons.get(mutant.name, "**Missed.**"), []).append(mutant.name)
    lines += ["", "## Survivors"]
    for reason, names in survivors.items():
        lines += ["", reason, "", *(f"- `{name}`" for name in names)]
    return "\n".join(lines) + "\n"
