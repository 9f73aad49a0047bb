"""Answers the calls of the state machine protocol, for one replica at a time."""

from __future__ import annotations

import functools
import gc
import inspect
from base64 import b64decode, b64encode
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from . import commands, randomness, snapshots
from .calls import Runner
from .clock import Clock
from .crashes import CrashPoints
from .dump import Dumper, TooLarge
from .env import Env, NodeId
from .errors import UsageError, describe
from .shapes import CLASS, attributes, is_left_out, layout_of, remember_class_containers

Message = dict[str, Any]
PROTOCOL = 1
_REVISION = 2
_MAX_OMITTED = 10


@dataclass
class Definition:
    """How to build and call a machine. Each function may be async."""

    name: str
    declarations: dict[str, object]
    omit: frozenset[str]
    new: Callable[[Env], Any]
    generate: Callable[[randomness.Random, Any], Any]
    apply: Callable[[Any, Any, Message], Any]
    snapshot: Callable[[Any], Any]
    restore: Callable[[Any, Any, Message], Any]
    state: Callable[[Any], Any] | None = None
    result: Callable[[Any], Any] | None = None
    invariant: Callable[[Any], Any] | None = None
    close: Callable[[Any], Any] | None = None
    applied: Callable[[Any], Any] | None = None
    lead: Callable[[Any, bool], Any] | None = None
    interrupt: Callable[[Any], Any] | None = None
    validate: Callable[[Any], None] | None = None
    text: Callable[[Any], str] | None = None
    library_attributes: frozenset[str] = frozenset()


class Host:
    def __init__(self, definition: Definition, clock: Clock) -> None:
        self._definition, self._clock = definition, clock
        self._runner = Runner()
        self._finish = self._runner.finish
        self._machine: Any = None
        self._folder: str | None = None
        self._dumper = Dumper()
        self._own_ids: dict[str, NodeId] = {}
        self._persist_later: Callable[[], Any] | None = None
        self._crash_points: CrashPoints | None = None
        self._interrupted = False
        self._first_class_state: dict[str, Any] = {}
        remember_class_containers()

    def handle(self, request: Message) -> Message:
        call = request["call"]
        if "now_ms" in request:
            self._clock.set(request["now_ms"])
            randomness.seed_globals(request["seed"])
        self._crash_points, self._interrupted = None, False
        self._clock.cover_sqlite()
        try:
            response = self._dispatch(call, request)
        except BaseException as error:
            # `sys.exit` and a cancelled task also fail the run. A machine may shut down with a KeyboardInterrupt.
            if isinstance(error, KeyboardInterrupt) and not self._interrupted:
                raise
            response = {"error": describe(error)}
        if self._crash_points and self._crash_points.crashed:
            response["crashed"] = True
        if self._interrupted:
            response["interrupted"] = True
        return {"reply": call, **response}

    def _dispatch(self, call: str, request: Message) -> Message:
        if call not in ("hello", "start", "generate", "apply", "snapshot", "persist", "restore", "lead", "stop"):
            raise UsageError(f"unknown call `{call}`; update the whitewater_machine package")
        response: Message = getattr(self, f"_{call}")(request)
        return response

    def _hello(self, request: Message) -> Message:
        if request["protocol"] != PROTOCOL:
            raise UsageError(f"protocol {request['protocol']} is unknown; update the whitewater_machine package")
        declared = {name: value for name, value in self._definition.declarations.items() if value}
        declared.update(hash_seeds=True, saved_calls=True)
        return {"name": self._definition.name, "revision": _REVISION, **declared}

    def _start(self, request: Message) -> Message:
        self._stop(request)
        # Closing the previous replica must not influence this one.
        self._clock.reset()
        randomness.seed_globals(request["seed"])
        self._folder = request.get("dir")
        self._dumper = Dumper(self._definition.omit | self._definition.library_attributes, self._folder)
        with self._crashing(request):
            self._machine = self._finish(self._definition.new(Env(request["node"], self._folder, self._crash_point)))
        if self._definition.validate:
            self._definition.validate(self._machine)
        self._own_ids = {name: value for name, value in attributes(self._machine).items() if type(value) is NodeId}
        response = {**self._applied(), **self._observe(), **self._omitted()}
        # A durable machine may have loaded its class attributes from its files.
        if "state" in response and not self._definition.state and not self._folder:
            self._check_class_state(response["state"])
        return response

    def _check_class_state(self, state: Any) -> None:
        """Replicas in one process share class attributes, so a new one would differ for no visible reason."""
        for owner, name in layout_of(type(self._machine)).shared:  # type: ignore[arg-type]
            content = state.get(name) if isinstance(state, dict) else None
            if self._first_class_state.setdefault(name, content) != content:
                raise UsageError(
                    f"new: the class attribute {owner.__name__}.{name} still holds the previous replica's data; "
                    "create it in __init__, or pass isolated=True"
                )

    def _omitted(self) -> Message:
        selected = self._select()
        if self._definition.state:
            _check_selection(selected, self._machine)
        omitted = self._dumper.omissions(selected)
        # This is no error, because the attribute may appear later.
        unmatched = sorted(self._definition.omit & self._dumper.unmatched)
        omitted += [f"{name} (in omit=, but a new machine has no such attribute)" for name in unmatched]
        omitted += [] if self._clock.cover_sqlite() else ["dates from SQLite (this Python hides its clock)"]
        return {"omitted": omitted[:_MAX_OMITTED]} if omitted else {}

    def _select(self) -> Any:
        select = self._definition.state
        return self._finish(select(self._machine)) if select else self._machine

    def _applied(self) -> Message:
        if self._definition.applied is None or self._interrupted:
            return {}
        index = self._finish(self._definition.applied(self._machine))
        if index is not None and (type(index) is not int or index < 0):
            raise UsageError(f"applied: got {index!r}; return the index of the last applied entry, or 0")
        return {"applied": index or 0}

    def _generate(self, request: Message) -> Message:
        random = randomness.for_request(
            request["seed"], request["run_seed"], request["client"], request["serial"], request.get("value_size", 0)
        )
        random.upgrading = request.get("upgrading", False)
        command = self._finish(self._definition.generate(random, self._machine))
        if command is None:
            raise UsageError("command: it returned None; return a command in every state")
        encoded = commands.encode(command)
        text = self._definition.text(command) if self._definition.text else encoded
        return {"command": b64encode(encoded.encode()).decode(), "text": text}

    def _apply(self, request: Message) -> Message:
        results = []
        with self._crashing(request):
            for entry in request["entries"]:
                command = commands.decode(b64decode(entry["command"]))
                # A result may alias the state, so it is dumped before the next entry.
                results.append(self._result(self._finish(self._definition.apply(self._machine, command, entry))))
        return {"results": results, **({} if request.get("skip_state") else self._observe())}

    def _lead(self, request: Message) -> Message:
        if self._definition.lead:
            self._finish(self._definition.lead(self._machine, request["leader"]))
        return self._observe()

    def _result(self, result: Any) -> Any:
        if self._definition.result and not isinstance(result, BaseException):
            result = self._finish(self._definition.result(result))
        try:
            return self._dumper.dump(result)
        except TooLarge:
            raise UsageError("apply: the result exceeds 4 MiB; select a part of it with result=") from None

    def _snapshot(self, request: Message) -> Message:
        self._persist_later = None
        with self._crashing(request):
            snapshot = self._finish(self._definition.snapshot(self._machine))
        if inspect.isroutine(snapshot) or isinstance(snapshot, functools.partial):
            self._persist_later = snapshot
            return {}
        # A service that serialises at once may return its live data, so this must not wait for `persist`.
        return {**_snapshot_response(snapshot), **self._applied()}

    def _persist(self, request: Message) -> Message:
        persist, self._persist_later = self._persist_later, None
        if persist is None:
            raise UsageError("persist: no snapshot is pending; send `snapshot` first")
        with self._crashing(request):
            snapshot = self._finish(persist())
        return {**_snapshot_response(snapshot), **self._applied()}

    def _restore(self, request: Message) -> Message:
        data = snapshots.decode(b64decode(request["data"]))
        with self._crashing(request):
            restored = self._finish(self._definition.restore(self._machine, data, request))
        # A class method such as `from_snapshot` returns a new machine.
        if type(restored) is type(self._machine):
            self._machine = restored
        return {**self._observe(), **self._applied()}

    def _stop(self, request: Message) -> Message:
        machine, self._machine, self._persist_later = self._machine, None, None
        if machine is None:
            return {}
        if self._definition.close:
            self._finish(self._definition.close(machine))
        self._runner.cancel_tasks()
        del machine
        if self._folder:
            # Files in a reference cycle must be closed now, not while the next replica uses the folder.
            gc.collect()
        return {}

    @contextmanager
    def _crashing(self, request: Message) -> Iterator[None]:
        crash, interrupt_at = request.get("crash"), request.get("interrupt_at")
        if crash and self._folder:
            self._crash_points = CrashPoints(self._folder, crash["at"], crash["dir"])
        elif interrupt_at == 1:
            self._interrupt()
        elif interrupt_at and self._folder:
            self._crash_points = CrashPoints(self._folder, interrupt_at - 1, self._interrupt)
        if self._crash_points:
            with self._crash_points.watching():
                yield
        else:
            yield

    def _interrupt(self) -> None:
        self._interrupted = True
        if self._definition.interrupt:
            self._definition.interrupt(self._machine)

    def _crash_point(self) -> None:
        if self._crash_points:
            self._crash_points.check(even_if_unchanged=True)

    def _observe(self) -> Message:
        # A machine that is shutting down may no longer be readable.
        if self._interrupted:
            return {}
        select = self._definition.state
        try:
            state = self._dumper.dump(self._select())
        except TooLarge:
            return {"state_too_large": True}
        if state is None and not select:
            kind = type(self._machine).__name__
            raise UsageError(f"new: found no state in a {kind}; return the machine, or select its data with state=")
        if isinstance(state, dict) and not select:
            # Replicas differ in the ID that they were given. An ID that `apply` stores is still compared.
            for name, own_id in self._own_ids.items():
                if getattr(self._machine, name, None) is own_id:
                    state.pop(name, None)
            state.pop(CLASS, None)
        violation = self._violation()
        return {"state": state, "invariant": violation} if violation else {"state": state}

    def _violation(self) -> str | None:
        if self._definition.invariant is None:
            return None
        try:
            verdict = self._finish(self._definition.invariant(self._machine))
        except AssertionError as error:
            return describe(error)
        if isinstance(verdict, (str, BaseException)):
            return str(verdict) if verdict else None
        if isinstance(verdict, Collection):
            return f"the invariant returned {verdict!r}" if len(verdict) else None
        return None if verdict is None or verdict else f"the invariant returned {verdict!r}"


def _check_selection(selected: Any, machine: object) -> None:
    """Rejects a `state=` that names something without content, such as `items` for `items()`."""
    kind = type(selected)
    parts = selected.values() if kind in (dict, frozendict) else selected if kind in (list, tuple) else ()
    # A selection such as `vars(machine)` includes the machine's callbacks. They are only listed as omitted.
    held = {id(value) for value in attributes(machine).values()}
    methods = [part for part in parts if inspect.isroutine(part) and id(part) not in held and id(selected) not in held]
    for part in [selected, *methods]:
        if inspect.isroutine(part):
            raise UsageError(f"state: got the function `{part.__name__}`, which is never compared; call it")
        if is_left_out(part):
            raise UsageError(f"state: got a {type(part).__name__}, which is never compared; return the machine's data")


def _snapshot_response(snapshot: object) -> Message:
    if isinstance(snapshot, BaseException):
        return {"declined": describe(snapshot)}
    return {"data": b64encode(snapshots.encode(snapshot)).decode()}
