"""Reads messages in JSON, pickle or MessagePack, and finds the fields of figure 2 by their usual names."""

from __future__ import annotations

import contextlib
import json
import pickle
import re
import sys
from collections.abc import Mapping
from enum import Enum
from functools import lru_cache
from typing import Any

Fields = dict[str, Any]
"""The values of a message, under the keys of `_MEANINGS`. There is always a `name`."""

# The patterns match names in lower case, without punctuation.
_MEANINGS: dict[str, tuple[str, tuple[type, ...]]] = {
    "name": (r".*(type|kind)|method|rpc(name)?|action|op|cmd|command|event|name|msg|message", (str, Enum)),
    "term": (r"(cur|curr|current|leader|candidate|sender|my)?(term|epoch)", (int,)),
    "pre_vote": (r"(is)?pre(vote)?", (bool,)),
    "granted": (r".*grant.*|voted?", (bool,)),
    "success": (r"(is)?(succe.*|accept.*|ok)", (bool,)),
    "prev_index": (r"pre.*(index|idx|len|length)", (int,)),
    "prev_term": (r"pre.*term", (int,)),
    "last_index": (r"last(log)?(index|idx)", (int,)),
    "last_term": (r"(last|log|lastlog)term", (int,)),
    "entries": (r".*entries|suffix|logs?", (list, tuple)),
    "commit_index": (r"(leader)?commit(index|idx|length)?", (int,)),
}
_SCALARS = (str, bytes, int, float, type(None), Enum)
# The longer headers are lengths in padded digits.
_HEADER_SIZES = (0, 4, 8, 2, 1, 5, 6, *range(9, 21))
_MAX_DEPTH = 3
_JSON_START = re.compile(r'(\["\w+", ?)?\{\s*"')
_parse_json = json.JSONDecoder().raw_decode


@lru_cache(maxsize=64)  # Heartbeats and their replies repeat, and peers often get the same bytes.
def decode(data: bytes) -> Fields | None:
    """Reads the message in one write, after any header."""
    text = data.decode("latin-1")
    if start := _JSON_START.search(text):
        try:
            value, end = _parse_json(text, start.start())
        except ValueError:
            pass
        else:
            # Otherwise it is a command inside another encoding, or one of several messages.
            if len(text) - end < 8:
                return extract(value)
    for size in _HEADER_SIZES:
        body = data[size:]
        # Either library can raise almost anything for bytes that are not its own.
        with contextlib.suppress(Exception):
            if b"\x80\x02" <= body[:2] <= b"\x80\x05":
                return extract(pickle.loads(body))
            if "msgpack" in sys.modules and b"\x81" <= body[:1] <= b"\x9f":
                return extract(sys.modules["msgpack"].unpackb(body, raw=False))
    return None


def extract_call(values: dict[str, Any] | list[Any], name: str) -> Fields:
    """Reads the arguments or the result of a call. One of them may be the encoded message, as for a socket."""
    fields = extract(values, name)
    # Beside a term, encoded data is a command or a snapshot.
    if "term" not in fields:
        for key, value in values.items() if isinstance(values, dict) else enumerate(values):
            data = value.encode(errors="replace") if isinstance(value, str) else value
            if isinstance(data, (bytes, bytearray, memoryview)) and (inner := decode(bytes(data))):
                others: Any = values.copy()
                del others[key]
                outer = extract(others, name)
                return {**inner, **outer, "name": outer["name"] + inner["name"]}
    return fields


def extract(message: Any, name: str = "", depth: int = 0) -> Fields:
    if type(message) in (list, tuple):
        # Values without names: a name and a body, or the result `(term, granted)`.
        names = {str: "name", bool: "success"}
        message = {names.get(type(part), position): part for position, part in enumerate(message[:8])}
    elif type(message) is not dict and type(message) is not frozendict:
        name += type(message).__name__
        message = fields_of(message)
    known, nested = _layout(*message, *map(type, message.values()))
    fields = {meaning: message[key] for meaning, key in known}
    label = fields.get("name", "")
    fields["name"] = name + (label if type(label) is str else getattr(label, "name", ""))
    for key in nested if depth < _MAX_DEPTH else ():
        inner = extract(message[key], key if len(message) == 1 and isinstance(key, str) else "", depth + 1)
        fields = {**inner, **fields, "name": fields["name"] + inner["name"]}
    return fields


@lru_cache(maxsize=1024)
def _layout(*keys_then_types: Any) -> tuple[list[tuple[str, Any]], list[Any]]:
    """Returns the key for each meaning, and the keys of values that may hold more fields."""
    known: dict[str, Any] = {}
    nested = []
    for key, kind in zip(keys_then_types, keys_then_types[len(keys_then_types) // 2 :]):
        for meaning, (pattern, kinds) in _MEANINGS.items():
            if issubclass(kind, kinds) and re.fullmatch(pattern, re.sub("[^a-z]", "", str(key).lower())):
                known.setdefault(meaning, key)
                break
        else:
            if not issubclass(kind, _SCALARS):
                nested.append(key)
    return list(known.items()), nested


def fields_of(value: Any) -> Mapping[Any, Any]:
    if isinstance(value, (dict, frozendict)):
        return value
    if isinstance(value, _SCALARS):
        return {}
    names = getattr(value, "_fields", None) or getattr(value, "__dict__", None) or getattr(value, "__slots__", ())
    return {name: getattr(value, name, None) for name in names}
