"""Translates a Raft's own state into the terms of the checks."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from enum import Enum
from functools import lru_cache
from typing import Any, NamedTuple

from whitewater import AdapterError, Entry, Role

from .decoding import fields_of

_TOKEN = re.compile(r"ww\d+_")
_WORD = re.compile(r"-?\w+")
_MAX_DEPTH = 6


@dataclass
class State:
    """What `Adapter.inspect` returns. All indexes are the Raft's own."""

    term: int
    role: object
    """A string, an enum member or an object whose name contains follower, candidate or leader."""
    voted_for: object
    """The Raft's own name for the candidate, or None."""
    log: Iterable[Any]
    """Dicts or objects with a `term`, or pairs of term and command. A leading placeholder of term 0 is ignored."""
    commit_index: int
    last_applied: int | None = None
    """Set it, or call `Adapter.applied`."""
    first_index: int = 1
    """The index of the first real entry of a new log."""
    snapshot_index: int | None = None
    """If the Raft compacts its log: the index just before the entries in `log`."""


class Persistent(NamedTuple):
    """What a write is assumed to save."""

    term: int
    vote: int | None
    log: list[Entry]


@dataclass
class History:
    """What the kit has learned from all nodes of a run."""

    commands: dict[str, str] = field(default_factory=dict)
    tokens: dict[str, str] = field(default_factory=dict)
    """Like `commands`, but by the whole token, which saves a search if nothing wraps it."""
    committed: dict[int, Entry] = field(default_factory=dict)
    candidates: dict[str, int | None] = field(default_factory=lambda: {"": None, "-1": None})
    has_bootstrap_entry: bool = False

    def new_token(self, command: str) -> str:
        """Names one attempt at a command, in characters that survive any encoding."""
        prefix = self._new_prefix(command)
        token = prefix + command.replace("#", "_")
        self.commands[prefix] = self.tokens[token] = command
        return token

    def _new_prefix(self, command: str) -> str:
        return f"ww{len(self.commands)}_"

    def _prefixes_in(self, text: str) -> list[str]:
        return _TOKEN.findall(text)

    def commands_in(self, value: object, depth: int = 0) -> list[str]:
        """Finds the tokens in a value, however the adapter or the Raft has wrapped them."""
        if value is None or type(value) is int:
            return []
        if type(value) is str and value in self.tokens:
            return [self.tokens[value]]
        if tokens := self._prefixes_in(repr(value)):
            if len(tokens) == 1 and tokens[0] in self.commands:
                return [self.commands[tokens[0]]]
            return [self.commands[token] for token in dict.fromkeys(tokens) if token in self.commands]
        if depth < _MAX_DEPTH:
            for part in value if isinstance(value, (list, tuple)) else fields_of(value).values():
                if commands := self.commands_in(part, depth + 1):
                    return commands
        return []


class View:
    """A node's state, with indexes from 1. Its log includes the entries that the Raft has compacted."""

    def __init__(self, node: int, history: History, term: int, log: list[Entry]) -> None:
        self.node = node
        self.history = history
        self.term = term
        self.role: Role = "follower"
        self.vote: int | None = None
        self.log = log
        self.commit_index = self.snapshot_index = 0
        self.last_applied: int | None = None
        self.shift = 0
        """Add it to one of the Raft's indexes."""
        self.terms_led: set[int] = set()
        self.terms_campaigned: set[int] = set()
        self.last_vote_for: dict[int | None, int] = {}
        self.last_candidate: dict[int, int] = {}
        """For each term, the last node that has asked this one for its vote."""
        self._placeholders = 0
        self._election: object = None
        self._raw_log: list[Any] | None = None

    def update(self, state: State) -> int | None:
        """Returns the first index at which the log has changed."""
        election = (state.term, state.role, state.voted_for)
        if election != self._election:
            self._election = election
            self._update_election(state)
        changed = None
        raw = state.log if type(state.log) is list else _entries_of(state.log)
        if raw and not self._raw_log and self._is_placeholder(raw[0]):
            # Some Rafts begin with an entry of term 0 that has a real index. The checks start after it.
            self.history.has_bootstrap_entry |= fields_of(raw[0]).get("index") == state.first_index
        shift = self.shift = 1 - state.first_index - self.history.has_bootstrap_entry
        compacted = 0 if state.snapshot_index is None else max(0, state.snapshot_index + shift)
        if raw != self._raw_log or compacted != self.snapshot_index:
            changed = self._update_log(raw, compacted)
        # In figure 2, commitIndex restarts at 0 whatever was applied, and a late AppendEntries can lower it.
        commit_index = state.commit_index + shift
        if state.last_applied is not None:
            self.last_applied = state.last_applied + shift
            commit_index = max(commit_index, self.last_applied)
        if commit_index > self.commit_index or compacted > self.commit_index:
            old, self.commit_index = self.commit_index, max(commit_index, compacted)
            self.history.committed.update(enumerate(self.log[old : self.commit_index], old + 1))
        return changed

    def _update_election(self, state: State) -> None:
        role = state.role
        name = role.name if isinstance(role, Enum) else role if isinstance(role, str) else type(role).__name__
        self.role = _role(role.__name__ if isinstance(role, type) else name)
        self.term = max(0, state.term)
        self.vote = None if state.voted_for is None else self._identify(state.voted_for)
        self.last_vote_for[self.vote] = self.term
        if self.vote == self.node:
            self.terms_campaigned.add(self.term)
        if self.role == "leader":
            self.terms_led.add(self.term)
            self._raw_log = None  # A comparison would miss that a new leader has changed old entries in place.

    def _identify(self, voted_for: object) -> int | None:
        """Learns the Raft's names for its nodes: a name first appears when its owner votes for itself."""
        name = name_of(voted_for)
        candidate = self.last_candidate.get(self.term) if self.role == "follower" else self.node
        if candidate or self.term == 0:
            self.history.candidates.setdefault(name, candidate if self.term else None)
        return self.history.candidates.get(name)

    def _is_placeholder(self, entry: object) -> bool:
        return _term_of(entry) <= 0 and not self.history.commands_in(entry)

    def _update_log(self, raw: list[Any], compacted: int) -> int | None:
        same = common_prefix(self._raw_log, raw) if self._raw_log and compacted == self.snapshot_index else 0
        if same:
            kept = compacted + same - self._placeholders
            tail = [self._entry(entry) for entry in raw[same:]]
        else:
            self._placeholders = 1 if raw and self._is_placeholder(raw[0]) else 0
            kept = min(compacted, self.snapshot_index)
            tail = [self._compacted_entry(index) for index in range(kept + 1, compacted + 1)]
            tail += map(self._entry, raw[self._placeholders:])
        self._raw_log = raw[:]
        self.snapshot_index = compacted
        old, self.log[kept:] = self.log[kept:], tail
        return None if old == tail else kept + common_prefix(old, tail) + 1

    def _compacted_entry(self, index: int) -> Entry:
        if index not in self.history.committed and index > len(self.log):
            raise AdapterError(
                f"inspect(): the snapshot covers entry {index}, which no log has shown; check snapshot_index, "
                "or declare min_nodes=2 if a lone node appends and compacts an entry at once"
            )
        return self.history.committed.get(index) or self.log[index - 1]

    def _entry(self, raw: Any) -> Entry:
        is_pair = type(raw) in (list, tuple) and len(raw) == 2 and type(raw[0]) is int
        commands = self.history.commands_in(raw[1] if is_pair else raw)
        if len(commands) > 1:
            raise AdapterError(f"inspect(): the entry {raw!r:.80} has several commands; turn batching off")
        return Entry(raw[0] if is_pair else _term_of(raw), commands[0] if commands else None)


def name_of(voted_for: object) -> str:
    """An encoding may turn a tuple into a list."""
    return " ".join(_WORD.findall(str(voted_for)))


def _entries_of(log: Iterable[Any]) -> list[Any]:
    return [log[index] for index in sorted(log)] if isinstance(log, Mapping) else list(log)


def common_prefix(old: list[Any], new: list[Any]) -> int:
    if new[: len(old)] == old:
        return len(old)
    return next((index for index, (a, b) in enumerate(zip(old, new)) if a != b), len(new))


def _term_of(entry: Any) -> int:
    term = entry.get("term") if isinstance(entry, (dict, frozendict)) else getattr(entry, "term", None)
    if term is None and isinstance(entry, (tuple, list)) and len(entry) == 2:
        term = entry[0]
    if isinstance(term, int):
        return term
    if entry:
        raise AdapterError(f"inspect(): cannot find the term of the entry {entry!r:.80}; pass (term, command) pairs")
    return 0


@lru_cache(maxsize=64)
def _role(name: str) -> Role:
    roles: dict[str, Role] = {r"follow|pre.?(vote|cand)": "follower", "candidate": "candidate", "leader": "leader"}
    for pattern, role in roles.items():
        if re.search(pattern, name.lower()):
            return role
    raise AdapterError(f'inspect(): cannot tell the role from `{name}`; pass "follower", "candidate" or "leader"')
