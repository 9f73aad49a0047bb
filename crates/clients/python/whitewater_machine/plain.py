"""Tests a plain class."""

from __future__ import annotations

import dis
import functools
import inspect
import os
import sys
from collections.abc import Awaitable, Callable, Iterable
from typing import Any

from . import server
from .calls import required_parameters, with_entry
from .env import Env
from .errors import UsageError
from .host import Definition, Message
from .lazy_imports import resolve_lazy_imports
from .randomness import Random


def serve[M](
    new: Callable[..., M | Awaitable[M]],
    command: Callable[[Random, M], object],
    *,
    name: str | None = None,
    state: Callable[[M], object] | None = None,
    omit: Iterable[str] = (),
    result: Callable[[Any], object] | None = None,
    invariant: Callable[[M], object] | None = None,
    apply: Callable[..., object] | None = None,
    snapshot: Callable[[M], object] | None = None,
    restore: Callable[..., object] | None = None,
    close: Callable[[M], object] | None = None,
    applied: Callable[[M], object] | None = None,
    lead: Callable[[M, bool], object] | None = None,
    interrupt: Callable[[M], object] | None = None,
    snapshots: bool = True,
    durable: bool = False,
    deduplicates: bool = False,
    isolated: bool = False,
    rolling_upgrades: bool = False,
    rollbacks: bool = False,
    excludes: Iterable[str] = (),
) -> None:
    """Answers Whitewater's calls until it is done. Every function but `interrupt` may be async.

    new: builds a replica. It takes no argument, or an `Env`.
    command: returns a command that is valid in the machine's current state, as bytes, str or plain data.
    state: selects what replicas must agree on. The default is every attribute.
    omit: names of attributes, at any depth, that may differ between replicas, such as metrics and caches.
    result: selects what is compared of each result of `apply`.
    invariant: reports a violation by returning False, a message or a non-empty collection, or with `assert`.

    The next four default to the machine's methods of the same names. Like those, they take the machine first.

    apply: takes the command, and `index`, `term` or the leader's `time_ms` if it has such parameters.
        To reject a command, it returns an exception or `{"error": ...}`. Raising fails the test.
    snapshot: returns bytes, str or a picklable object, which is serialised at once. If the service persists
        snapshots in the background, return a function: it is called after more entries have been applied.
        Returning an exception declines the snapshot.
    restore: takes what `snapshot` produced, and `index` or `term`. It changes the machine, or returns a new one.
    close: shuts the machine down cleanly. The default applies only if `new` is a class.

    applied: returns the index of the last entry that a durable machine has stored.
    lead: tells the machine whether its node now leads, which must not change the state.
    interrupt: begins a clean shutdown, as a signal handler does, just before a call or at one of its crash points.
        It may set a flag or raise. The call may then fail, and `close` follows.
    snapshots: False if the machine has none.
    durable: the machine keeps files in `env.dir`. It is crashed at each change to them.
    deduplicates: a command that is in the log twice takes effect once. See `Random.client` and `Random.serial`.
    isolated: the state is in global variables, so each replica needs a new process.
    rolling_upgrades: the old build must work under a leader with this one. `Random.upgrading` is the version gate.
    rollbacks: a node may also return to the old build until the upgrade is complete.
    excludes: what your library or your deployment never does. `whitewater schema machine` lists the names.
    """
    check_functions(new=new, command=command)
    resolve_lazy_imports()
    if applied and not durable:
        sys.exit("serve: applied= is only for a machine that keeps files; pass durable=True as well")
    if not snapshots and (snapshot or restore):
        sys.exit("serve: snapshots=False contradicts snapshot= and restore=; remove one of them")
    if close is None and isinstance(new, type) and callable(getattr(new, "close", None)):
        close = _call_close
    hooks = {"apply": apply, "snapshot": snapshot, "restore": restore} if snapshots else {"apply": apply}
    definition = Definition(
        name=name or default_name(new),
        declarations={
            "durable": durable,
            "closes": durable and close is not None,
            "deduplicates": deduplicates,
            "no_snapshots": not snapshots,
            "leadership": lead is not None,
            "interruptible": interrupt is not None,
            "isolated": isolated,
            "rolling_upgrades": rolling_upgrades,
            "rollbacks": rollbacks,
            "excludes": sorted(names(excludes)),
        },
        omit=names(omit),
        new=constructor(new, in_event_loop=inspect.iscoroutinefunction(apply or getattr(new, "apply", None))),
        generate=command,
        apply=_entry_hook("apply", apply),
        snapshot=snapshot or _call_snapshot,
        restore=_entry_hook("restore", restore),
        state=state,
        result=result,
        invariant=invariant,
        close=close,
        applied=applied,
        lead=lead,
        interrupt=interrupt,
        validate=lambda machine: _require_methods(machine, [method for method, hook in hooks.items() if not hook]),
    )
    if durable and not required_parameters(new):
        sys.exit("serve: a durable machine needs its folder; pass new=lambda env: Machine(env.dir)")
    server.run(definition)


def check_functions(**functions: object) -> None:
    for parameter, function in functions.items():
        if not callable(function):
            sys.exit(f"serve: `{parameter}` is a {type(function).__name__} object; pass a class or a function")


def default_name(new: object) -> str:
    if isinstance(new, functools.partial):
        return default_name(new.func)
    kind = _first_callee(new) if inspect.isfunction(new) and new.__name__ == "<lambda>" else new
    return kind.__name__ if isinstance(kind, type) else os.path.splitext(os.path.basename(sys.argv[0]))[0]


def _first_callee(function: Any) -> object:
    """Finds `Bank` in `lambda env: bank.Bank(env.dir)`. The name is needed before a machine can be built."""
    scope = {**function.__globals__, **inspect.getclosurevars(function).nonlocals}
    found = None
    for step in dis.get_instructions(function):
        if found is None and step.opname in ("LOAD_GLOBAL", "LOAD_DEREF"):
            found = scope.get(step.argval)
        elif inspect.ismodule(found) and step.opname in ("LOAD_ATTR", "LOAD_METHOD"):
            found = getattr(found, step.argval, None)
    return found


def names(omit: Iterable[str]) -> frozenset[str]:
    return frozenset([omit] if isinstance(omit, str) else omit)


def constructor(new: Callable[..., Any], in_event_loop: bool = False) -> Callable[[Env], Any]:
    parameters = required_parameters(new)
    if len(parameters) > 1:
        sys.exit(f"serve: `new` needs the arguments {', '.join(parameters)}; pass new=lambda env: Machine(...)")

    def build(env: Env) -> Any:
        if parameters == ["env"] and inspect.signature(new).parameters["env"].default is not inspect.Parameter.empty:
            return new(env=env)
        return new(env) if parameters else new()

    async def build_in_loop(env: Env) -> Any:
        # The constructor of an async machine may start tasks.
        machine = build(env)
        return await machine if inspect.isawaitable(machine) else machine

    return build_in_loop if in_event_loop else build


def _entry_hook(method: str, hook: Callable[..., object] | None) -> Callable[[Any, Any, Message], Any]:
    if hook:
        return lambda machine, payload, entry: with_entry(method, hook, [machine], payload, entry)
    return lambda machine, payload, entry: with_entry(method, getattr(machine, method), [], payload, entry)


def _call_snapshot(machine: Any) -> Any:
    return machine.snapshot()


def _call_close(machine: Any) -> Any:
    return machine.close()


def _require_methods(machine: object, methods: list[str]) -> None:
    for method in methods:
        if not callable(getattr(machine, method, None)):
            alternative = "" if method == "apply" else ", or snapshots=False if it has no snapshots"
            kind = type(machine).__name__
            raise UsageError(f"{kind} has no method `{method}`; pass {method}={kind}.its_name to serve{alternative}")
