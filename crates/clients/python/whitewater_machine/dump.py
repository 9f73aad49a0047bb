"""Dumps live objects as JSON values that are equal exactly when the states are.

Data is written as a tree, so it does not matter whether equal parts are shared. Objects that reach a cycle, or
are nested too deeply for a JSON parser, are written once and then referred to by their path.
"""

from __future__ import annotations

import json
import os
import re
from collections import defaultdict, deque
from collections.abc import Iterable
from typing import Any

from .errors import UsageError
from .shapes import CLASS, MAX_EXACT_INT, TUPLE, Attributes, Fields, Label, Unreadable, layout_of, left_out_data, reader

_MAX_DEPTH = 32
# Each container takes at least three bytes of the 4 MiB that a state can have.
_MAX_CONTAINERS = 4 * 2**20 // 3
_needs_quotes = re.compile(r"""[<'"]|-?[0-9]+$""").match
"""Whether a string key could be mistaken for another key."""
_MANGLING = re.compile(r"^_[^_].*?(?=__)")

_canonical = json.JSONEncoder(ensure_ascii=False, sort_keys=True).encode


class TooLarge(Exception):
    """The dump would exceed the protocol's limit."""


class _NotATree(Exception):
    pass


class Dumper:
    def __init__(self, omit: Iterable[str] = (), folder: str | None = None) -> None:
        """`omit` names attributes to leave out. Paths in `folder` are written relative to it."""
        self._omit = frozenset(omit)
        self._omits_private = any(name.startswith("__") for name in self._omit)
        self.unmatched = set(self._omit)
        """The names in `omit` that no attribute has had so far."""
        # The resolved path goes first, because it may contain the other, as /private/tmp does.
        self._folders = (os.path.realpath(folder), os.path.normpath(folder), folder) if folder else ()
        self._open: set[int] = set()
        self._containers = 0

    def dump(self, value: object) -> Any:
        self._containers = 0
        # A tuple at the top only groups the parts of a state or a result.
        value = list(value) if type(value) is tuple else value
        try:
            try:
                return self._tree(value, 0)
            except _NotATree:
                self._containers = 0
                return _Graph(self, value).dump()
        except Unreadable as error:
            kind, *path = error.args
            raise UsageError(
                f"cannot compare the {kind} at {'.'.join(reversed(path)) or 'the top'}: it hides its content; "
                "list the attribute in omit=[...], or select what to compare with state= or result="
            ) from None

    def omissions(self, root: object) -> list[str]:
        """Returns `path (type)` for what the dump leaves out although it could hold data, from the top down."""
        found: list[str] = []
        # Readers create objects. Holding on to them keeps every `id` unique.
        seen: dict[int, object] = {}
        queue: deque[tuple[str, Any]] = deque([("", root)])
        while queue:
            path, value = queue.popleft()
            if id(value) in seen:
                continue
            seen[id(value)] = value
            if what := left_out_data(value):
                found.append(f"{path.lstrip('.') or 'the state'} ({what})")
            parts = self._read(value)
            if isinstance(parts, Fields):
                derived = [name for name in layout_of(type(value)).derived if not self._is_omitted(name)]  # type: ignore[arg-type]
                found += [f"{path}.{name} (cached_property)".lstrip(".") for name in derived]
                queue += [(f"{path}.{name}", part) for name, part in parts.items()]
            elif isinstance(parts, dict):
                # The keys at the top are usually names that `state=` chose.
                queue += [(f"{path}[*]" if path else str(key), part) for key, part in parts.items()]
            elif isinstance(parts, list):
                queue += [(f"{path}[*]" if path else f"[{n}]", part) for n, part in enumerate(parts)]
        return list(dict.fromkeys(found))

    def _tree(self, value: Any, depth: int) -> Any:
        kind = type(value)
        if kind is str:
            return self._relative(value) if self._folders else value
        if (kind is int and -MAX_EXACT_INT <= value <= MAX_EXACT_INT) or value is None or kind is bool:
            return value
        parts = value if kind is dict or kind is list else self._read(value)
        if not isinstance(parts, (dict, list)):
            return parts
        self._containers += 1
        if self._containers > _MAX_CONTAINERS:
            raise TooLarge
        identity = id(value)
        if depth >= _MAX_DEPTH or identity in self._open:
            raise _NotATree
        self._open.add(identity)
        try:
            if isinstance(parts, dict):
                return self._object(parts, depth + 1)
            return [self._tree(item, depth + 1) for item in parts]
        finally:
            self._open.remove(identity)

    def _object(self, parts: dict[Any, Any], depth: int) -> dict[str, Any]:
        found: dict[str, Any] = {}
        ties: dict[str, list[Any]] = {}
        named, sparse = isinstance(parts, Fields), isinstance(parts, Attributes)
        for key, item in parts.items():
            # Most keys are plain strings, and a call for each would double the time.
            is_plain = named or (type(key) is str and not self._folders and not _needs_quotes(key))
            name = key if is_plain else self._key(key, depth)
            try:
                dumped = self._tree(item, depth)
            except Unreadable as error:
                error.args += (name,)
                raise
            if name in found:
                # Keys that are compared by identity can have equal content.
                ties.setdefault(name, [found[name]]).append(dumped)
            elif dumped is not None or not sparse:
                found[name] = dumped
        for name, items in ties.items():
            found[name] = {"<equal keys>": sorted(items, key=_canonical)}
        return found

    def _key(self, key: object, depth: int) -> str:
        """Writes keys of different types differently, so that 1 and "1" differ."""
        if type(key) is Label:
            return str(key)
        dumped = self._tree(key, depth)
        if type(dumped) is str:
            return repr(dumped) if isinstance(key, str) and _needs_quotes(dumped) else dumped
        return str(dumped) if type(dumped) is int else f"<{_key_text(dumped)}>"

    def _read(self, value: object) -> Any:
        parts = value if isinstance(value, Fields) else reader(type(value))(value)  # type: ignore[arg-type]
        if type(parts) is Attributes and (self._omits_private or not self._omit.isdisjoint(parts)):
            return Attributes({name: part for name, part in parts.items() if not self._is_omitted(name)})
        return self._relative(parts) if type(parts) is str else parts

    def _is_omitted(self, attribute: str) -> bool:
        # Python stores `self.__started` as `_Machine__started`.
        matches = self._omit & {attribute, _MANGLING.sub("", attribute)}
        self.unmatched -= matches
        return bool(matches)

    def _relative(self, text: str) -> str:
        for folder in self._folders:
            text = text.replace(folder, "<dir>")
        return text


def _key_text(dumped: Any) -> str:
    """Avoids double quotes, which a report would escape."""
    if isinstance(dumped, dict):
        return "{" + ", ".join(f"{name!r}: {_key_text(dumped[name])}" for name in sorted(dumped)) + "}"
    if isinstance(dumped, list):
        items = dumped[:-1] if dumped[-1:] == [TUPLE] else dumped
        return f"({', '.join(map(_key_text, items))})"
    return dumped if isinstance(dumped, str) and dumped.startswith("<b'") else repr(dumped)


class _Graph:
    """Dumps linked objects in time linear in their number, without recursion."""

    def __init__(self, dumper: Dumper, root: object) -> None:
        self._dumper, self._root = dumper, root
        # Readers create objects. Holding on to their parts keeps every `id` unique.
        self._parts: dict[int, Any] = {}
        self._linked = self._find_linked()

    def _find_linked(self) -> set[int]:
        """Returns the containers that remain after removing the leaves `_MAX_DEPTH` times."""
        parents: dict[int, list[int]] = defaultdict(list)
        children: dict[int, int] = {}
        self._is_container(self._root)
        stack = [self._root]
        while stack:
            parent = id(stack.pop())
            parts = self._parts[parent]
            children[parent] = 0
            for child in [*parts, *parts.values()] if isinstance(parts, dict) else parts:
                is_new = id(child) not in self._parts
                if self._is_container(child):
                    children[parent] += 1
                    parents[id(child)].append(parent)
                    stack += [child] * is_new
        leaves = [node for node, count in children.items() if count == 0]
        for _ in range(_MAX_DEPTH):
            above = [parent for leaf in leaves for parent in parents[leaf]]
            for leaf in leaves:
                del children[leaf]
            for parent in above:
                children[parent] -= 1
            leaves = [parent for parent in set(above) if children[parent] == 0]
        return set(children)

    def _is_container(self, value: object) -> bool:
        if id(value) not in self._parts and type(value) not in (str, int):
            parts = self._dumper._read(value)
            if isinstance(parts, (dict, list)):
                self._parts[id(value)] = parts
        return id(value) in self._parts

    def dump(self) -> Any:
        """Writes each linked object where a breadth-first search in key order first meets it."""
        top: dict[str, Any] = {}
        continued: dict[str, Any] = {}
        paths: dict[int, str] = {}
        queue: deque[tuple[Any, Any, Any, str, int]] = deque([(self._root, top, "state", "", 0)])
        while queue:
            value, target, slot, path, depth = queue.popleft()
            if id(value) in paths:
                target[slot] = f"<same as {paths[id(value)] or 'the top'}>"
                continue
            if depth >= _MAX_DEPTH:
                path = f"#{len(continued) + 1}"
                target[slot] = f"<continued at {path}>"
                target, slot, depth = continued, path, 0
            paths[id(value)] = path
            target[slot], links = self._split(value)
            queue += [(child, target[slot], key, f"{path}.{key}".lstrip("."), depth + 1) for key, child in links]
        return {**top, "<continued>": continued} if continued else top["state"]

    def _split(self, value: object) -> tuple[Any, list[tuple[Any, Any]]]:
        """Returns a container's dump without its linked parts, and those parts."""
        parts = self._parts[id(value)]
        entries: list[tuple[Any, Any]] = list(enumerate(parts)) if isinstance(parts, list) else self._entries(parts)
        found: Any = [None] * len(parts) if isinstance(parts, list) else {}
        links = []
        for key, child in entries:
            if id(child) in self._linked:
                links.append((key, child))
            elif (dumped := self._dumper._tree(child, 0)) is not None or not isinstance(parts, Attributes):
                found[key] = dumped
        return found, links

    def _entries(self, parts: dict[Any, Any]) -> list[tuple[str, Any]]:
        if isinstance(parts, Fields):
            return sorted(parts.items(), key=lambda entry: entry[0])
        groups: dict[str, list[tuple[Any, Any]]] = defaultdict(list)
        for key, item in parts.items():
            groups[self._outline(key, 2) if id(key) in self._linked else self._dumper._key(key, 0)].append((key, item))
        entries = []
        for name, group in sorted(groups.items(), key=lambda entry: entry[0]):
            if len(group) > 1:
                group.sort(key=lambda entry: self._outline(entry[1], 2))
            for number, (key, item) in enumerate(group):
                unique = f"{name} #{number + 1}" if number else name
                entries.append((unique, item))
                if id(key) in self._linked:
                    entries.append((f"<key {unique}>", key))
        return entries

    def _outline(self, value: object, levels: int) -> str:
        """Names a linked key by the data near it."""
        if id(value) not in self._linked:
            return _canonical(self._dumper._tree(value, 0))
        parts = self._parts[id(value)]
        if levels and isinstance(value, tuple) and isinstance(parts, list):
            return "<" + ", ".join(self._outline(item, levels - 1) for item in parts) + ">"
        if not isinstance(parts, Fields):
            return "<...>"
        near = Fields({name: part for name, part in parts.items() if id(part) not in self._linked and name != CLASS})
        return f"<{_canonical(self._dumper._tree(near, 0))}>"
