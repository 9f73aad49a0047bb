"""Repeats the calls that `whitewater replay --debugger` has saved. The standard streams are left to the debugger."""

from __future__ import annotations

import json
import os
import shutil
import sys
from pdb import Pdb

from .host import Host
from .shapes import is_standard_library


class _Debugger(Pdb):
    def is_skipped_module(self, module_name: str | None) -> bool:
        """Makes `step` go from one call of the machine to the next."""
        package = (module_name or "").partition(".")[0]
        return package in (__package__, "whitewater_testing", "pysyncobj") or is_standard_library(package)

    def set_stepinstr(self) -> None:
        # `set_trace` would otherwise stop in this file, where the user's names are unknown.
        self.set_step()

    def set_quit(self) -> None:
        # The default raises an exception in the machine, which would count as its failure.
        sys.stdout.flush()
        os._exit(0)


def repeat(host: Host, path: str) -> None:
    try:
        with open(path, encoding="utf-8") as lines:
            requests = [json.loads(line) for line in lines]
    except (OSError, ValueError) as error:
        sys.exit(f"{path}: {error}; run `whitewater replay --debugger` again")
    debugger = _Debugger(skip=[__name__]) if os.environ.get("WHITEWATER_PDB") else None
    if debugger:
        sys.breakpointhook = debugger.set_trace
        debugger.set_trace()
    for request in requests:
        if "copy_of" in request:
            shutil.rmtree(request["dir"], ignore_errors=True)
            shutil.copytree(request["copy_of"], request["dir"], symlinks=True)
        print(request["note"], file=sys.stderr)
        response = host.handle(request)
        if message := response.get("error") or response.get("invariant"):
            print(message, file=sys.stderr)
    if debugger:
        debugger.set_continue()
