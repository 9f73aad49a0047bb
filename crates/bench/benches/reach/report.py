"""Checks a library's measurement against its reasons, and writes its section of the report."""

import re
from dataclasses import dataclass, field
from typing import TypedDict

from library import Reach, Statements

GOAL_PERCENT = 85

INTRODUCTION = f"""\
# Reach of the adapters

A bug in code that no run executes cannot be found. For each library, this page gives the statements of its consensus code that the default
profile of `whitewater test` executes, with the adapter's own project file. It says what the rest is for each file below {GOAL_PERCENT}%.
For a library in Rust, a statement is a code region of LLVM's coverage.
The page then lists the public functions, methods and settings that the adapter's source never refers to, and the adapter's options that no run varies.

`make reach` writes this page, and `make reach REACH=NAME` one section of it. It fails unless
[`reasons.toml`](../crates/bench/benches/reach/reasons.toml) explains exactly these gaps. The reasons are model-labelled.
"""


class Unused(TypedDict):
    names: list[str]
    reason: str


@dataclass(frozen=True)
class Reasons:
    """One library's table in reasons.toml."""

    # What the statements that do not run are, by file.
    files: dict[str, str] = field(default_factory=dict)
    unused: list[Unused] = field(default_factory=list)
    fixed_options: dict[str, str] = field(default_factory=dict)


def mismatches(reach: Reach, reasons: Reasons) -> list[str]:
    explained = {name for group in reasons.unused for name in group["names"]}
    unused = {name for name, is_used in reach.api.items() if not is_used}
    below_goal = {file for file, statements in reach.files.items() if statements.percent < GOAL_PERCENT}
    problems = {
        "is unused, and has no reason": unused - explained,
        "has a reason, but is used": (explained - unused) & reach.api.keys(),
        "has a reason, but does not exist": (explained - reach.api.keys()) | (reasons.files.keys() - reach.files.keys()),
        f"is below {GOAL_PERCENT}%, and has no reason": below_goal - reasons.files.keys(),
        "is an option that no run varies, and has no reason": set(reach.fixed_options) - reasons.fixed_options.keys(),
        "has a reason, but is no fixed option": reasons.fixed_options.keys() - set(reach.fixed_options),
    }
    return [f"{name} {problem}" for problem, names in problems.items() for name in sorted(names)]


def render_section(title: str, reach: Reach, reasons: Reasons) -> str:
    whole = Statements(sum(file.run for file in reach.files.values()), sum(file.total for file in reach.files.values()))
    lines = [
        f"## {title}",
        "",
        (
            f"In version {reach.version}, the default profile runs **{whole.percent}%** of these {whole.total:,} statements. "
            f"The adapter uses {sum(reach.api.values())} of {len(reach.api)} public functions, methods and settings."
        ),
        "",
        "| file | statements | run | the rest |",
        "|---|--:|--:|---|",
        *(f"| `{name}` | {file.total:,} | {file.percent}% | {reasons.files.get(name, '')} |" for name, file in reach.files.items()),
        "",
        "| not used | reason |",
        "|---|---|",
        *(f"| {', '.join(f'`{name}`' for name in group['names'])} | {group['reason']} |" for group in reasons.unused),
    ]
    if reasons.fixed_options:
        lines += ["", "| option that is not drawn | reason |", "|---|---|"]
        lines += [f"| `{name}` | {reason} |" for name, reason in reasons.fixed_options.items()]
    return "\n".join(lines) + "\n"


def read_sections(report: str) -> dict[str, str]:
    """Returns the sections of an earlier report, by title."""
    sections = re.split(r"\n(?=## )", report)[1:]
    return {section.partition("\n")[0].removeprefix("## "): section for section in sections}
