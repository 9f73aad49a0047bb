"""Tests a PySyncObj consumer or `SyncObj` subclass."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable
from typing import Any

from . import server
from .host import Definition
from .lazy_imports import resolve_lazy_imports
from .plain import check_functions, constructor, default_name, names
from .randomness import Random


def serve_consumer[M](
    new: Callable[..., M],
    command: Callable[[Random, M], object],
    *,
    name: str | None = None,
    state: Callable[[M], object] | None = None,
    omit: Iterable[str] = (),
    result: Callable[[Any], object] | None = None,
    invariant: Callable[[M], object] | None = None,
    deduplicates: bool = False,
    isolated: bool = False,
    rolling_upgrades: bool = False,
    rollbacks: bool = False,
    excludes: Iterable[str] = (),
) -> None:
    """Like `serve`, for an unmodified `SyncObjConsumer` or `SyncObj` subclass of PySyncObj 0.3.17.

    new: builds the object. A `SyncObj` gets no network, thread or journal, whatever its arguments say.
    command: returns a replicated method's name and its arguments, such as `("add", 5)`. The name may be a path
        to a consumer, such as `"queue.put"`, or `"setCodeVersion"`. For keyword arguments, return a function that
        makes the call: `lambda: items.sort(reverse=True)`.
    """
    check_functions(new=new, command=command)
    try:
        from . import syncobj
    except ModuleNotFoundError as error:
        sys.exit(f"serve_consumer: {error}; run `pip install pysyncobj==0.3.17`")
    resolve_lazy_imports()
    syncobj.disconnect()
    build = constructor(new)
    definition = Definition(
        name=name or default_name(new),
        declarations={
            "deduplicates": deduplicates,
            "isolated": isolated,
            "leadership": True,
            "rolling_upgrades": rolling_upgrades,
            "rollbacks": rollbacks,
            "excludes": sorted(names(excludes)),
        },
        omit=names(omit),
        library_attributes=syncobj.library_attributes(),
        new=lambda env: syncobj.Replica(build(env)),
        generate=lambda random, replica: replica.propose(command(random, replica.machine)),
        apply=syncobj.Replica.apply,
        snapshot=syncobj.Replica.snapshot,
        restore=syncobj.Replica.restore,
        lead=syncobj.Replica.lead,
        state=lambda replica: state(replica.machine) if state else replica.state(),
        result=result,
        invariant=(lambda replica: invariant(replica.machine)) if invariant else None,
        text=syncobj.describe,
    )
    server.run(definition)
