"""Decides which part of each type of object is state.

A reader looks at one object, and returns a JSON scalar, a list or `Fields` of its parts, or a dict of its entries.
Values that behave alike read alike (a deque and a list, 1 and 1.0). A tag such as `<Decimal 1.5>` keeps other
values apart from the strings that a careless snapshot turns them into.
"""

from __future__ import annotations

import contextlib
import copy
import dataclasses
import dis
import enum
import functools
import math
import re
import sys
import types
import zlib
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any
from urllib.parse import quote_from_bytes

from .errors import summary
from .tables import read_tables

MAX_EXACT_INT = 2**53
CLASS = "<class>"
TUPLE = "<tuple>"
"""Follows a tuple's items, because a tuple does not equal the list that JSON turns it into."""
_HEAP_TYPE = 1 << 9
_ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+")

# Classes are named, not imported, so that the client loads only what the machine uses.
_RESOURCE_PACKAGES = frozenset(
    "_asyncio _contextvars _io _socket _thread asyncio concurrent logging loguru multiprocessing select selectors "
    "socket ssl structlog subprocess tempfile threading".split()
)
_RESOURCE_CLASSES = frozenset(
    "builtins.builtin_function_or_method builtins.function builtins.method builtins.method-wrapper "
    "builtins.method_descriptor builtins.module builtins.wrapper_descriptor functools._lru_cache_wrapper "
    "functools.partial operator.attrgetter operator.itemgetter random.SystemRandom sqlite3.Cursor "
    f"_csv.writer _json.Scanner {__package__}.Env {__package__}.Substitute".split()
)
_LOGGING_PACKAGES = frozenset(["logging", "loguru", "structlog"])
_DATALESS_CLASSES = frozenset(
    "AbstractEventLoop Barrier Condition Env Event Handle Lock lock module RLock Semaphore Substitute SystemRandom "
    "Thread".split()
)
_MUTABLE_CONTAINERS = (bytearray, deque, dict, list, set)
_IMMUTABLE_VALUES = (bytes, float, frozendict, frozenset, int, str, tuple)

_initial_contents: dict[tuple[type, str], object] = {}
"""A copy of each class-level container, from before the first replica."""


class Fields(dict[str, Any]):
    """Named parts, whose names are already JSON keys."""


class Attributes(Fields):
    """An object's attributes. Those without state are left out, like those that are None."""


class Unreadable(Exception):
    """An object hides its state."""


@functools.cache
def reader(kind: type) -> Callable[[Any], Any]:
    if issubclass(kind, enum.Enum):
        return _enum
    if issubclass(kind, tuple) and hasattr(kind, "_fields"):
        return lambda value: Fields(zip(value._fields, value))
    for base in kind.__mro__:
        package = _package(base)
        name = f"{package}.{base.__name__}"
        if read := _READERS.get(name):
            return _with_attributes(read) if base is not kind and name in _EXTENSIBLE else read
        # A base class without fields, such as `asyncio.Protocol`, is only an interface.
        if name in _RESOURCE_CLASSES or (package in _RESOURCE_PACKAGES and vars(base).get("__slots__") != ()):
            return _nothing if _is_known(kind) or package in _LOGGING_PACKAGES else _extended_resource
    return _native if any(map(_has_native_state, kind.__mro__)) else _instance


def is_left_out(value: object) -> bool:
    return reader(type(value)) is _nothing  # type: ignore[arg-type]


def left_out_data(value: object) -> str | None:
    """Describes what the reader leaves out of `value`, if that could hold data."""
    kind = type(value)
    if isinstance(value, defaultdict) and _is_pure(value.default_factory):
        return "default entries of a defaultdict"
    if isinstance(value, Counter):
        return "zero counts of a Counter"
    if kind in (object, sentinel):
        return "identity of a marker"
    if not is_left_out(value):
        return None
    dataless = any(base.__name__ in _DATALESS_CLASSES or _package(base) in _LOGGING_PACKAGES for base in kind.__mro__)
    return None if dataless else "function" if isinstance(value, types.BuiltinFunctionType) else kind.__name__


def _nothing(_: object) -> None:
    return None


def _extended_resource(value: object) -> Attributes | None:
    return _added_attributes(value) or None


def _package(kind: type) -> str:
    return str(kind.__module__).partition(".")[0]


def is_standard_library(package: str) -> bool:
    return package in sys.stdlib_module_names


def _is_known(kind: type) -> bool:
    """Whether a class belongs to the standard library, or to another package that this module knows."""
    package = _package(kind)
    return is_standard_library(package) or package in _RESOURCE_PACKAGES or package == __package__


def _added_attributes(value: object) -> Attributes:
    inherited = _inherited_names(type(value))  # type: ignore[arg-type]
    return Attributes({name: part for name, part in attributes(value).items() if name not in inherited})


@functools.cache
def _inherited_names(kind: type) -> frozenset[str]:
    """Returns the attributes that the known base classes assign."""
    members = [member for base in kind.__mro__ if _is_known(base) for member in vars(base).values()]
    steps = [step for m in members if isinstance(m, types.FunctionType) for step in dis.get_instructions(m)]
    return frozenset(step.argval for step in steps if step.opname == "STORE_ATTR")


def attributes(value: object) -> Attributes:
    layout = layout_of(type(value))  # type: ignore[arg-type]
    found = Attributes(getattr(value, "__dict__", ()))
    for name in layout.slots:
        found[name] = getattr(value, name, None)
    # These only record how an object was built or read.
    for name in (*layout.derived, "__orig_class__", "__pydantic_fields_set__"):
        found.pop(name, None)
    for name, create in layout.lazy.items():
        if name not in found:
            found[name] = create(value)
    for owner, name in layout.shared:
        if name not in found and not _is_unchanged(owner, name):
            found[name] = vars(owner).get(name)
    return found


@dataclasses.dataclass
class Layout:
    slots: list[str]
    lazy: dict[str, Callable[[Any], Any]]
    """Cached properties that only create a container, which the machine then fills."""
    derived: list[str]
    """Other cached properties. Evaluating one could change the machine, and only some replicas have read it."""
    shared: list[tuple[type, str]]
    """Containers at class level."""


@functools.cache
def layout_of(kind: type) -> Layout:
    members = [(base, name, member) for base in kind.__mro__ for name, member in vars(base).items()]
    slots = [n for base, n, m in members if isinstance(m, types.MemberDescriptorType) and "__slots__" in vars(base)]
    visible = {name: member for _, name, member in reversed(members)}
    cached = {name: member.func for name, member in visible.items() if isinstance(member, functools.cached_property)}
    lazy = {name: create for name, create in cached.items() if _is_pure(create)}
    shared = [(base, name) for base in kind.__mro__ for name in _class_containers(base)]
    return Layout(slots, lazy, [name for name in cached if name not in lazy], shared)


def _class_containers(kind: type) -> list[str]:
    """Ignores installed libraries, which keep caches and registries in their classes."""
    if _is_known(kind) or "-packages" in str(getattr(sys.modules.get(kind.__module__), "__file__", "")):
        return []
    return [n for n, member in vars(kind).items() if issubclass(type(member), _MUTABLE_CONTAINERS) and n[:2] != "__"]


def remember_class_containers() -> None:
    """Lets `attributes` leave out constant tables, which may differ between versions of a correct machine."""
    pending, seen = [object], set()
    while pending:
        kind = pending.pop()
        if id(kind) in seen:
            continue
        seen.add(id(kind))
        pending += type.__subclasses__(kind)
        for name in _class_containers(kind):
            # A container that cannot be copied is always compared.
            with contextlib.suppress(Exception):
                _initial_contents[kind, name] = copy.deepcopy(vars(kind)[name])


def _is_unchanged(owner: type, name: str) -> bool:
    try:
        return bool(_initial_contents[owner, name] == vars(owner)[name])
    except (KeyError, RecursionError, ValueError):
        # There is no copy, or the items have a cycle or an `==` without a truth value.
        return False


def _instance(value: object) -> Attributes:
    found = attributes(value)
    found[CLASS] = type(value).__name__
    return found


def _with_attributes(read: Callable[[Any], Any]) -> Callable[[Any], Any]:
    def read_both(value: Any) -> Any:
        found = _added_attributes(value)
        return Attributes(found, **{"<items>": read(value)}) if found else read(value)

    return read_both


def _has_native_state(kind: type) -> bool:
    in_python = kind.__flags__ & _HEAP_TYPE and not isinstance(vars(kind).get("__new__"), types.BuiltinFunctionType)
    if in_python and (kind.__dictoffset__ or "__slots__" in vars(kind)):
        return False
    return kind.__basicsize__ > object.__basicsize__


def _native(value: Any) -> Any:
    """Reads an object that is written in C, through the first interface that it has."""
    name = type(value).__name__
    if hasattr(value, "tolist"):
        return Attributes({CLASS: name, "<items>": value.tolist()})
    if hasattr(value, "hexdigest"):
        return f"<{name} {value.hexdigest()}>"
    if hasattr(value, "keys") and hasattr(value, "__getitem__"):
        return _mapping(value)
    try:
        reduced = value.__reduce_ex__(4)
    except TypeError:
        if _ADDRESS.search(text := repr(value)):
            raise Unreadable(name) from None
        return f"<{text}>"
    if isinstance(reduced, str):
        return f"<{reduced}>"
    arguments, state, items, entries = (*reduced[1:], None, None, None)[:4]
    items, entries = items and list(items), entries and dict(entries)
    return Attributes({CLASS: name}, arguments=arguments, state=state, items=items, entries=entries)


def _int(value: int) -> int | str:
    number = int(value)
    if abs(number) <= MAX_EXACT_INT:
        return number
    # Python limits the length of decimal numbers.
    return f"<int {number}>" if number.bit_length() < 2000 else f"<int {number:#x}>"


def _float(value: float) -> float | str:
    if not math.isfinite(value):
        return f"<float {float(value)}>"
    return int(value) if value.is_integer() and abs(value) <= MAX_EXACT_INT else float(value)


def _bytes(value: Any) -> str:
    # A report would escape backslashes a second time.
    return f"<b'{quote_from_bytes(bytes(value), ' !#$&()*+,/:;<=>?@[]^`{|}')}'>"


def _queue(value: Any) -> list[Any]:
    items = list(value.queue if hasattr(value, "queue") else value._queue)
    if any(base.__name__ == "PriorityQueue" for base in type(value).__mro__):
        # A heap's layout depends on its history. It may hold items that it never had to compare.
        with contextlib.suppress(TypeError):
            return sorted(items)
    return items


def _enum(value: enum.Enum) -> Any:
    # A member that is also a number or a string equals its value.
    if isinstance(value, (int, str)):
        return _int(value) if isinstance(value, int) else str.__str__(value)
    return f"<{type(value).__name__}.{value.name or value.value}>"


def _datetime(value: datetime) -> str:
    # A snapshot may keep the instant but not the zone. The first and last years may not convert.
    convert = value.utcoffset() is not None and 1 < value.year < 9999
    return f"<datetime {value.astimezone(UTC) if convert else value}>"


def _sentinel(value: sentinel) -> str:
    # A new sentinel of the same name is not the one that the module compares with.
    is_global = getattr(sys.modules.get(value.__module__), value.__name__, None) is value
    return f"<{value.__name__}>" if is_global else f"<local sentinel {value.__name__}>"


def _tagged(tag: str) -> Callable[[object], str]:
    return lambda value: f"<{tag} {value}>"


def _mapping(value: Any) -> dict[Any, Any]:
    keys = value.keys()
    return {key: value[key] for key in keys}


def _members(value: Any) -> dict[Any, bool]:
    return dict.fromkeys(value, True)


def _ordered(value: OrderedDict[Any, Any]) -> dict[Any, Any]:
    entries = dict(OrderedDict.items(value))
    return {**entries, Label("<order>"): list(entries)} if entries else entries


class Label(str):
    """A key that the dump adds. It never equals a key of the machine."""

    __hash__ = object.__hash__

    def __eq__(self, other: object) -> bool:
        return self is other


def _without_defaults(value: defaultdict[Any, Any]) -> dict[Any, Any]:
    """Reading a missing key inserts it, and only the replica that generates commands is read."""
    factory = value.default_factory
    if factory is None or not _is_pure(factory):
        return dict(value)
    default = factory()
    return {key: item for key, item in dict.items(value) if not _is_default(item, default)}


def _is_default(item: Any, default: object) -> bool:
    if isinstance(item, defaultdict):
        return not _without_defaults(item)
    if type(item) is type(default) and reader(type(item)) is _instance:  # type: ignore[arg-type]
        return attributes(item) == attributes(default)
    return (item == default) is True


def _is_pure(factory: Any) -> bool:
    """Whether calling a default factory certainly changes nothing, unlike one that hands out IDs."""
    if isinstance(factory, functools.partial):
        return _is_pure(factory.func)
    if isinstance(factory, types.FunctionType):
        # A tree of defaultdicts has a factory that names itself.
        used = [name for name in factory.__code__.co_names if factory.__globals__.get(name) is not factory]
        return not factory.__closure__ and _PURE_NAMES.issuperset(used)
    if not isinstance(factory, type):
        return False
    if dataclasses.is_dataclass(factory):
        factories = [field.default_factory for field in dataclasses.fields(factory)]
        return not hasattr(factory, "__post_init__") and all(f is dataclasses.MISSING or _is_pure(f) for f in factories)
    return factory.__name__ in _PURE_NAMES


_PURE_NAMES = frozenset(
    "bool bytes collections Counter Decimal defaultdict deque dict float frozendict int list OrderedDict set str "
    "tuple".split()
)
_EXTENSIBLE = frozenset(
    f"{kind.__module__}.{kind.__name__}"
    for kind in (*_MUTABLE_CONTAINERS, *_IMMUTABLE_VALUES, Counter, defaultdict, OrderedDict)
) | {"asyncio.Queue", "queue.Queue"}
_READERS: dict[str, Callable[[Any], Any]] = {
    "builtins.NoneType": lambda _: None,
    "builtins.bool": bool,
    "builtins.int": _int,
    "builtins.float": _float,
    "builtins.str": str.__str__,
    "builtins.sentinel": _sentinel,
    "builtins.type": lambda value: f"<class {value.__name__}>",
    "builtins.BaseException": lambda value: Attributes(attributes(value), error=_ADDRESS.sub("", summary(value))),
    "builtins.dict": lambda value: dict(dict.items(value)),
    "builtins.frozendict": lambda value: dict(frozendict.items(value)),
    "collections.Counter": lambda value: {key: count for key, count in value.items() if count},
    "collections.OrderedDict": _ordered,
    "collections.defaultdict": _without_defaults,
    "datetime.datetime": _datetime,
    "datetime.tzinfo": _tagged("zone"),
    "random.Random": lambda value: f"<Random {zlib.crc32(repr(value.getstate()).encode()):08x}>",
    "re.Pattern": lambda value: f"<pattern {value.pattern!r} {value.flags}>",
    "sqlite3.Connection": read_tables,
    "types.SimpleNamespace": _instance,
    "weakref.ReferenceType": lambda value: [value()],
    "builtins.weakref": lambda value: [value()],
    "builtins.tuple": lambda value: [*value, TUPLE],
    **dict.fromkeys(["asyncio.Queue", "queue.Queue"], _queue),
    "_io.BytesIO": lambda value: None if value.closed else _bytes(value.getvalue()),
    "_io.StringIO": lambda value: None if value.closed else value.getvalue(),
    "pathlib.PurePath": str,
    **dict.fromkeys(["builtins.bytes", "builtins.bytearray", "builtins.memoryview", "mmap.mmap"], _bytes),
    **dict.fromkeys(["builtins.list", "builtins.dict_values", "collections.deque"], list),
    **dict.fromkeys(["builtins.dict_keys", "builtins.dict_items", "sortedcontainers.SortedList", "sqlite3.Row"], list),
    **dict.fromkeys(["builtins.set", "builtins.frozenset"], _members),
    **dict.fromkeys(["sortedcontainers.SortedSet", "_weakrefset.WeakSet"], _members),
    **dict.fromkeys(["dbm._Database", "shelve.Shelf", "sortedcontainers.SortedDict"], _mapping),
    **dict.fromkeys(["weakref.WeakKeyDictionary", "weakref.WeakValueDictionary"], _mapping),
    **{f"datetime.{name}": _tagged(name) for name in ("date", "time", "timedelta")},
    **{f"{name.lower()}.{name}": _tagged(name) for name in ("Decimal", "UUID")},
    "fractions.Fraction": _tagged("Fraction"),
}
