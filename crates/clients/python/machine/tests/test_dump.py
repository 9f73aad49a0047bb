"""Checks which states have equal dumps, and that commands survive their encoding."""

from __future__ import annotations

import array
import asyncio
import enum
import functools
import hashlib
import io
import itertools
import json
import logging
import queue
import random
import sqlite3
import sys
import threading
import unittest
from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta, timezone
from decimal import Decimal
from pathlib import Path
from types import SimpleNamespace as Box
from typing import Any
from uuid import UUID

from whitewater_machine import Env, commands, server
from whitewater_machine.dump import Dumper, TooLarge
from whitewater_machine.errors import UsageError

NOON = datetime(2025, 1, 1, 12, tzinfo=UTC)
MISSING = sentinel("MISSING")


class Colour(enum.Enum):
    RED = 1


class Level(enum.IntEnum):
    LOW = 1


@dataclass
class Account:
    history: list[int] = field(default_factory=list)

    @functools.cached_property
    def total(self) -> int:
        return sum(self.history)


class Slots:
    __slots__ = ("__value", "unset")

    def __init__(self, value: int) -> None:
        self.__value = value


class Node(asyncio.Protocol):
    def __init__(self, value: object) -> None:
        self.value = value
        self.links: Any = None


class Versioned(dict[str, int]):
    def __init__(self, version: int) -> None:
        self.version = version


class Reaper(threading.Thread):
    def __init__(self, deadline: int) -> None:
        super().__init__()
        self.deadline = deadline


class Lazy:
    @functools.cached_property
    def expiry(self) -> dict[str, int]:
        return {}


def filled(target: queue.Queue[int], *items: int) -> object:
    for item in items:
        target.put(item)
    return target


def labelled(base: type, label: str) -> object:
    value = type("Labelled", (base,), {})()
    value.label = label
    return value


def dump(value: object) -> str:
    return json.dumps(Dumper().dump(value), sort_keys=True, allow_nan=False)


def database(script: str) -> sqlite3.Connection:
    connection = sqlite3.connect(":memory:")
    unittest.addModuleCleanup(connection.close)
    connection.executescript("CREATE TABLE keyed (id TEXT PRIMARY KEY, n); CREATE TABLE bag (n);" + script)
    return connection


def linked_list(values: list[int], order: int = 1) -> dict[int, Node]:
    nodes = [Node(value) for value in values]
    for number, node in enumerate(nodes):
        node.links = nodes[number - 1], nodes[(number + 1) % len(nodes)]
    return dict(list(enumerate(nodes))[::order])


def clique(values: list[int]) -> set[Node]:
    nodes = {Node(value) for value in values}
    for node in nodes:
        node.links = nodes - {node}
    return nodes


def nested(depth: int, leaf: int) -> object:
    return functools.reduce(lambda inner, _: [inner], range(depth), [leaf])  # type: ignore[list-item]


def after_read(value: Any, read: Any) -> Any:
    read(value)
    return value


class DumpTest(unittest.TestCase):
    def test_states_that_behave_alike_are_equal(self) -> None:
        shared = Account([1])
        resources = Box(a=threading.Lock(), b=logging.getLogger(), c=sys.stdin, d=threading.Thread(), e=dump)
        pairs: list[tuple[object, object]] = [
            ((1, 2), [1, 2]),
            (after_read(Lazy(), lambda lazy: lazy.expiry), Lazy()),
            (Reaper(1), Reaper(1)),
            (filled(queue.PriorityQueue(), 1, 2, 3), filled(queue.PriorityQueue(), 3, 2, 1)),
            (deque([1]), [1]),
            (1, 1.0),
            (Level.LOW, 1),
            (b"a", bytearray(b"a")),
            (float("nan"), float("nan")),
            ({"a": 1, "b": 2}, {"b": 2, "a": 1}),
            ({0, 8}, {8, 0}),
            ({Node(1), Node(1), Node(2)}, {Node(2), Node(1), Node(1)}),
            (defaultdict(list, a=[]), {}),
            (defaultdict(lambda: 5, a=5), {}),
            (after_read(defaultdict(lambda: defaultdict(int)), lambda d: d["a"]["b"]), {}),
            (after_read(defaultdict(Account), lambda d: d["a"]), {}),
            (after_read(Account(), lambda account: account.total), Account()),
            (Counter(a=0), Counter()),
            (object(), object()),
            (ValueError(object()), ValueError(object())),
            (NOON, NOON.astimezone(timezone(timedelta(hours=2)))),
            (resources, Box(env=Env(1, None, print))),
            ([shared, shared], [Account([1]), Account([1])]),
            ([linked_list([1]), shared, shared], [linked_list([1]), Account([1]), Account([1])]),
            (linked_list([1, 2, 3]), linked_list([1, 2, 3], order=-1)),
            (clique([1, 2, 3, 4]), clique([4, 3, 2, 1])),
            (database("INSERT INTO bag VALUES (1), (2)"), database("INSERT INTO bag VALUES (2), (1)")),
        ]
        for number, (left, right) in enumerate(pairs):
            with self.subTest(number):
                self.assertEqual(dump(left), dump(right))

    def test_different_states_differ(self) -> None:
        values: list[object] = [
            *({1: 0}, {"1": 0}, {"<1>": 0}, {None: 0}, {"null": 0}, {(1, 2): 0}, {1}, [1], {"a": None}, {}),
            *(b"a", "a", "b'a'", Decimal("1.5"), "1.5", 1.5, NOON, str(NOON), NOON.date(), UUID(int=1), Colour.RED, 1),
            *(2**53, 2**53 + 1, 10**5000, 10**5000 + 1, float("nan"), float("inf"), None),
            *(OrderedDict(a=1, b=2), OrderedDict(b=2, a=1), defaultdict(lambda: 5, a=0)),
            *(Account([1]), {"history": [1]}, Slots(1), Slots(2), Versioned(1), Versioned(2), Node(1), Node(2)),
            *(labelled(base, f"{base.__name__} {n}") for base in (frozendict, frozenset, bytes, str, float) for n in (1, 2)),
            *(MISSING, sentinel("MISSING")),
            *({Node(1)}, {Node(1), Node(1)}, array.array("i", [1]), array.array("i", [2]), io.BytesIO(b"b")),
            *(itertools.count(1), itertools.count(2), hashlib.sha256(b"a"), hashlib.sha256(b"b"), range(1), range(2)),
            *(random.Random(1), random.Random(2), linked_list([1, 2, 3]), linked_list([1, 3, 2])),
            *([(1, 2)], [[1, 2]], Reaper(1), Reaper(2), Lazy(), after_read(Lazy(), lambda z: z.expiry.update(a=1))),
            *(filled(queue.Queue(), 7, 8), filled(queue.Queue(), 8, 7), b"\0", b"%00", {"'1'": 0}, {("1", 2): 0}),
            *(clique([1, 2]), clique([1, 3]), nested(5000, 1), nested(5000, 2)),
            *(database(f"INSERT INTO {rows}") for rows in ("bag VALUES (1)", "bag VALUES (1), (1)")),
            *(database(f"INSERT INTO keyed VALUES ('a', {n})") for n in (1, 2)),
        ]
        seen: dict[str, int] = {}
        for number, value in enumerate(values):
            self.assertEqual(seen.setdefault(dump(value), number), number, dump(value)[:80])

    def test_dump_is_readable(self) -> None:
        state = {"db": database("INSERT INTO keyed VALUES ('a', 1)"), 7: {"x"}, "account": Account([2])}
        expected = {
            "db": {"keyed": {"a": {"id": "a", "n": 1}}, "bag": {}},
            "7": {"x": True},
            "account": {"<class>": "Account", "history": [2]},
        }
        self.assertEqual(Dumper().dump(state), expected)

    def test_keys_need_no_escapes(self) -> None:
        keys = Dumper().dump({0: 1, "0": 1, b"\x04key": 1, ("a", b"b", 1): 1})
        self.assertEqual(list(keys), ["0", "'0'", "<b'%04key'>", "<('a', <b'b'>, 1)>"])

    def test_omit_matches_a_mangled_name(self) -> None:
        self.assertEqual(Dumper(omit=["__value"]).dump(Slots(1)), {"<class>": "Slots"})

    def test_omissions_list_only_what_could_hold_data(self) -> None:
        quiet = Box(a=threading.Lock(), b=logging.getLogger(), c=threading.Timer(1, print), d=Env(1, None, print))
        state = Box(quiet=quiet, hooks=[dump, nested], groups=defaultdict(set), account=Account(), chosen=filled)
        expected = ["groups (default entries of a defaultdict)", "account.total (cached_property)"]
        self.assertEqual(Dumper(omit=["chosen"]).omissions(state), [*expected, "hooks[*] (function)"])

    def test_identity_of_a_marker_is_an_omission(self) -> None:
        state = Box(a=MISSING, b=object())
        self.assertEqual(Dumper().omissions(state), ["a (identity of a marker)", "b (identity of a marker)"])

    def test_factory_that_hands_out_ids_is_not_called(self) -> None:
        ids = itertools.count()
        dump([defaultdict(ids.__next__), defaultdict(lambda: next(ids))])
        self.assertEqual(next(ids), 0)

    def test_paths_are_relative_to_the_folder(self) -> None:
        folders = [Path(name).resolve() for name in ("one", "two")]
        first, second = (Dumper(folder=str(path)).dump([path / "a", str(path / "b")]) for path in folders)
        self.assertEqual(first, second)

    def test_hidden_content_is_an_error_unless_omitted(self) -> None:
        state = Box(inner=Box(ids=(n for n in range(3))))
        with self.assertRaisesRegex(UsageError, "generator at inner.ids.*omit="):
            dump(state)
        self.assertNotIn("ids", Dumper(omit=["ids"]).dump(state)["inner"])

    def test_linked_objects_take_linear_space_and_bounded_depth(self) -> None:
        small, large = (len(dump(linked_list([0] * count))) for count in (200, 2000))
        self.assertLess(large, 12 * small)
        self.assertNotIn("[" * 70, dump(nested(5000, 1)))

    def test_oversized_states_are_reported(self) -> None:
        with self.assertRaises(TooLarge):
            dump([[[]] * 1200] * 1200)
        self.assertEqual(json.loads(server.encode({"state": "x" * 2**22})), {"state_too_large": True})

    def test_lone_surrogate_is_valid_utf8(self) -> None:
        self.assertEqual(server.encode({"state": "\ud800"}), b'{"state":"<U+D800>"}')


class CommandTest(unittest.TestCase):
    def test_commands_keep_their_values_and_types(self) -> None:
        values = [b"\xff", "é\n\ud800", -1, -0.0, float("nan"), float("-inf"), True, (), (1,), [None], {1: {"1": 1.0}}]
        values += [set(), {1}, frozenset(), frozenset({(1, 2)}), bytearray(b"a"), Decimal("1.50"), UUID(int=1)]
        values += [frozendict(), frozendict({1: frozendict(a=(2,))})]
        for value in [*values, NOON, NOON.time(), date(2025, 1, 1), timedelta(-1, 2, 3)]:
            self.assertEqual(repr(commands.decode(commands.encode(value).encode())), repr(value))
        self.assertEqual(commands.decode(commands.encode(-(10**5000)).encode()), -(10**5000))

    def test_each_decode_is_a_copy(self) -> None:
        commands.decode(b"[[1]]")[0].clear()
        self.assertEqual(commands.decode(b"[[1]]"), [[1]])

    def test_only_plain_data_is_accepted(self) -> None:
        for data in (b"print(1)", b"(1).real", b"[x for x in ()]", b"{**{}}", b"\x80\x04N.", b"", b"Decimal('x')"):
            with self.subTest(data), self.assertRaisesRegex(UsageError, "cannot read the command"):
                commands.decode(data)
        with self.assertRaisesRegex(UsageError, "Account is not plain data"):
            commands.encode([Account()])
