"""Exchanges JSON lines with Whitewater, on streams that the machine cannot reach."""

from __future__ import annotations

import gc
import io
import json
import os
import re
import sys
from typing import BinaryIO

from . import randomness
from .clock import Clock
from .host import Definition, Host, Message

_MAX_STATE_BYTES = 4 * 2**20
_SURROGATE = re.compile("[\ud800-\udfff]")

_to_json = json.JSONEncoder(ensure_ascii=False, check_circular=False, separators=(",", ":")).encode


def run(definition: Definition) -> None:
    if path := os.environ.get("WHITEWATER_CALLS"):
        from . import saved_calls

        saved_calls.repeat(_start_host(definition), path)
        return
    if not os.environ.get("WHITEWATER_MACHINE"):
        # An exit while pytest imports a file would abort all its tests.
        if "_pytest.main" in sys.modules:
            raise RuntimeError("under pytest, call whitewater_testing.assert_machine in a test function, not serve")
        sys.exit(
            "This program is a state machine test. Run `whitewater test`, with this line in whitewater.toml:\n"
            f'    machine = "python3 {os.path.basename(sys.argv[0])}"'
        )
    requests, responses = _take_standard_streams()
    # There is no terminal now. `replay --debugger` stops at each `breakpoint()` once it has saved the calls.
    sys.breakpointhook = lambda *_, **__: None
    host = _start_host(definition)
    # Later collections then skip everything that was imported.
    gc.freeze()
    # The program may have printed an unfinished line before it called `serve`.
    responses.write(b"\n")
    for line in requests:
        responses.write(encode(host.handle(json.loads(line))) + b"\n")
        responses.flush()


def _start_host(definition: Definition) -> Host:
    clock = Clock()
    clock.install()
    randomness.install()
    return Host(definition, clock)


def _take_standard_streams() -> tuple[BinaryIO, BinaryIO]:
    """Redirects the descriptors, so that C code and child processes also print to standard error."""
    requests, responses = os.fdopen(os.dup(0), "rb"), os.fdopen(os.dup(1), "wb")
    with open(os.devnull, "rb") as nothing:
        os.dup2(nothing.fileno(), 0)
    os.dup2(2, 1)
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(line_buffering=True, errors="backslashreplace")
    return requests, responses


def encode(response: Message) -> bytes:
    line = _to_utf8(response)
    if len(line) > _MAX_STATE_BYTES and len(_to_utf8(response.get("state"))) > _MAX_STATE_BYTES:
        del response["state"]
        return _to_utf8({**response, "state_too_large": True})
    return line


def _to_utf8(value: object) -> bytes:
    text = _to_json(value)
    try:
        return text.encode()
    except UnicodeEncodeError:
        # JSON parsers reject a lone surrogate even as an escape, so it is spelled out.
        return _SURROGATE.sub(lambda match: f"<U+{ord(match[0]):X}>", text).encode()
