"""Exchanges JSON lines with Whitewater, on streams that the store cannot reach."""

from __future__ import annotations

import io
import json
import os
import sys
from typing import BinaryIO

from .host import Host, Message
from .store import Store

_to_json = json.JSONEncoder(ensure_ascii=False, check_circular=False, separators=(",", ":")).encode


def serve(store_class: type[Store]) -> None:
    """Answers Whitewater's requests until standard input ends."""
    if not os.environ.get("WHITEWATER_STORE"):
        # An exit while pytest imports a file would abort all its tests.
        if "_pytest.main" in sys.modules:
            raise RuntimeError("under pytest, call whitewater_testing.assert_store in a test function, not serve")
        sys.exit(
            "This program is a log store test. Run `whitewater test`, with this line in whitewater.toml:\n"
            f'    store = "python3 {os.path.basename(sys.argv[0])}"'
        )
    requests, responses = _take_standard_streams()
    host = Host(store_class)
    # The program may have printed an unfinished line before it called `serve`.
    responses.write(b"\n")
    for line in requests:
        responses.write(_encode(host.handle(json.loads(line))))
        responses.flush()
    host.discard()


def _take_standard_streams() -> tuple[BinaryIO, BinaryIO]:
    """Redirects the descriptors, so that C code and child processes also print to standard error."""
    requests, responses = os.fdopen(os.dup(0), "rb"), os.fdopen(os.dup(1), "wb")
    with open(os.devnull, "rb") as nothing:
        os.dup2(nothing.fileno(), 0)
    os.dup2(2, 1)
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(line_buffering=True, errors="backslashreplace")
    return requests, responses


def _encode(response: Message) -> bytes:
    # An error message can contain a lone surrogate, which JSON parsers reject even as an escape.
    return _to_json(response).encode(errors="replace") + b"\n"
