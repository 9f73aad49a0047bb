"""Mutates the C example mechanically: deletes a statement, changes a comparison, or drops a `+ 1` or a `- 1`."""

import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass

OPERAND = r"\*?\w+(?:(?:->|\.)\w+|\[[^\]]*\])*(?: [+/-] [12]\b)?"
COMPARISON = re.compile(rf"({OPERAND}) (==|!=|<=|>=|<|>) ({OPERAND})")
FUNCTION = re.compile(r"static [\w ]+?(\w+)\(")
NOT_A_STATEMENT = re.compile(r"\s*(static|struct|const|uint64_t|int|size_t|return|break|case|default|[.\[}(])")
NEIGHBOURS = {"<": ["<="], "<=": ["<"], ">": [">="], ">=": [">"], "==": [">=", "<="], "!=": ["<", ">"]}
# Roles, node IDs, commands and message types have no order.
UNORDERED = re.compile(r"role|peer != |command|vote ==|->type")
# The Raft lies between these lines. Within it, the second range only describes messages to Whitewater.
RAFT = ("Disk and network", "static void report_state")
METADATA = ("kinds[] =", "size_t size")


@dataclass(frozen=True)
class Mutant:
    function: str
    # Identifies the mutant within its function, whatever its line number.
    edit: str
    source: str

    @property
    def name(self) -> str:
        return f"{self.function}: {self.edit}"


def edits(line: str) -> Iterator[tuple[str, str]]:
    """Yields a description of each edit, and the edited line."""
    text = line.strip()
    if "abort()" in text or "room" in text or text.startswith(("/*", "* ")):
        return
    if text.endswith(";") and not NOT_A_STATEMENT.match(line):
        yield f"delete {text.removesuffix(';')}", ";\n"
    is_loop = text.startswith("for")
    for found in COMPARISON.finditer(line):
        left, operator, right = found.groups()
        # A loop that never ends, or that runs past its array, tests C and not Raft.
        replacements = [] if is_loop else ["1", "0"]
        if is_loop or not UNORDERED.search(found[0]):
            replacements += [f"{left} {other} {right}" for other in NEIGHBOURS[operator] if not is_loop or other != "<="]
        for replacement in replacements:
            yield f"{found[0]} => {replacement}", line[: found.start()] + replacement + line[found.end() :]
    for found in re.finditer(r" [+-] 1\b", line):
        operand = re.split(r"[ (]", line[: found.start()])[-1]
        yield f"{operand}{found[0]} => {operand}", line[: found.start()] + line[found.end() :]


def mutants_of(source: str) -> Iterator[Mutant]:
    lines = source.splitlines(keepends=True)

    def between(first: str, last: str) -> range:
        start, end = (next(number for number, line in enumerate(lines) if marker in line) for marker in (first, last))
        return range(start, end + 1)

    function = ""
    metadata = between(*METADATA)
    counts: Counter[tuple[str, str]] = Counter()
    for number in between(*RAFT):
        if found := FUNCTION.match(lines[number]):
            function = found[1]
        if number in metadata:
            continue
        for edit, line in edits(lines[number]):
            counts[function, edit] += 1
            repeat = f" ({counts[function, edit]})" if counts[function, edit] > 1 else ""
            yield Mutant(function, edit + repeat, "".join([*lines[:number], line, *lines[number + 1 :]]))
