"""Tests a Raft log store under power failures with Whitewater.

    class Check(Store):
        def open(self, folder): ...
        def append(self, entries): ...
        def truncate(self, index): ...
        def sync(self): ...

    serve(Check)

Name the script in whitewater.toml, as `store = "python3 store_check.py"`, and run `whitewater test`.
"""

from .server import serve
from .store import UNLIMITED, Entry, Limits, Snapshot, State, Store

__all__ = ["UNLIMITED", "Entry", "Limits", "Snapshot", "State", "Store", "serve"]
