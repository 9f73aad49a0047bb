"""Gives the running node its own clock, randomness, folder and modules, and refuses what is not simulated."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import importlib
import io
import logging
import os
import random
import subprocess
import sys
import tempfile
import threading
from collections.abc import AsyncGenerator, Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from itertools import islice
from typing import TYPE_CHECKING, Any

from whitewater_machine import randomness
from whitewater_machine.clock import Clock
from whitewater_machine.lazy_imports import resolve_lazy_imports
from whitewater_machine.patching import Substitute, replace_everywhere

from .endpoints import USE_ENDPOINTS, Loop, choose_address
from .shared_state import is_in_project

if TYPE_CHECKING:
    from .node import AsyncioNode

_EPOCH = 1_700_000_000
_STEPS_PER_COLLECTION = 10_000
_REFUSED_EVENTS = {
    **dict.fromkeys(
        [f"socket.{name}" for name in ("__new__", "bind", "connect", "sendto", "getaddrinfo", "gethostbyname")],
        f"a real socket is not simulated; {USE_ENDPOINTS}",
    ),
    **dict.fromkeys(
        ["subprocess.Popen", "os.system", "os.fork", "os.posix_spawn"],
        "a child process is not simulated; start only the Raft itself",
    ),
    "mmap.__new__": "mmap is not simulated; use ordinary writes, or Adapter.storage",
}
# The audit events that change files, with their number of paths.
_FILE_EVENTS = {"open": 1, "sqlite3.connect": 1, "os.mkdir": 1, "os.remove": 1, "os.rmdir": 1, "os.truncate": 1}
_FILE_EVENTS.update({"os.rename": 2, "os.link": 2, "os.symlink": 2})
# Whitewater kills the program's process group, so only a process outside it can clean up.
_JANITOR = "import sys; sys.stdin.read(); import shutil; shutil.rmtree(sys.argv[1], True)"


class Sandbox:
    def __init__(self) -> None:
        self.node: AsyncioNode | None = None
        self.root = ""
        self._random = random.Random(0)
        self._folder = ""
        self._steps = self._module_count = 0
        self._generators: dict[int, AsyncioNode | None] = {}
        self._handlers: dict[logging.Logger, list[logging.Handler]] = {}

    def enter(self, node: AsyncioNode) -> None:
        self.node = node
        self._random = node.random
        asyncio._set_running_loop(node.loop)  # type: ignore[arg-type]
        if self._folder != node.disk.folder:
            self._folder = node.disk.folder
            os.chdir(self._folder)
        if node.modules:
            sys.modules.update(node.modules)
            for (package, name), module in node.submodules.items():
                vars(package)[name] = module
        self._module_count = len(sys.modules)

    def leave(self, node: AsyncioNode) -> None:
        if len(sys.modules) > self._module_count:
            self._claim_modules(node)
        if node.modules:
            for name in node.modules:
                del sys.modules[name]
            # Otherwise `from package import module` would find this node's copy in a shared package.
            for package, name in node.submodules:
                vars(package).pop(name, None)
        self._steps += 1
        if self._steps % _STEPS_PER_COLLECTION == 0:
            gc.collect(0)
        self.node = None

    def _claim_modules(self, node: AsyncioNode) -> None:
        """What a node imports from the project is its own, so globals are neither shared nor survive a crash."""
        # The interpreter has one record of lazy submodules for all nodes, so none may be left for a later step.
        resolve_lazy_imports(self._module_count, is_in_project)
        for name, module in list(islice(sys.modules.items(), self._module_count, None)):
            if is_in_project(module):
                node.modules[name] = module
        for name, module in node.modules.items():
            package, _, child = name.rpartition(".")
            if package in sys.modules and package not in node.modules:
                node.submodules[sys.modules[package], child] = module

    def reset(self, nodes: list[AsyncioNode]) -> None:
        """Ends a run's tasks now. Left to the garbage collector, their `finally` blocks would run in another node."""
        if not self.root:
            self._install()
        with contextlib.redirect_stderr(io.StringIO()), contextlib.redirect_stdout(io.StringIO()):
            while nodes:
                node = nodes.pop()
                self.enter(node)
                for task in list(node.loop.tasks.values()):
                    coroutine: Any = task.get_coro()
                    with contextlib.suppress(Exception, asyncio.CancelledError, SystemExit):
                        coroutine.close()
                self.leave(node)
                del node
            task = coroutine = None  # type: ignore[assignment]
            asyncio._set_running_loop(Loop(0))  # type: ignore[arg-type]
            gc.collect()
        self._steps = 0
        self._generators.clear()
        vars(tempfile)["_name_sequence"] = None
        # A Raft that adds a handler at each start would otherwise log each line thousands of times.
        for logger in _loggers():
            logger.handlers = list(self._handlers.get(logger, ()))

    def _install(self) -> None:
        memory = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None
        self.root = os.path.realpath(tempfile.mkdtemp(prefix="whitewater-", dir=memory))
        self._janitor = subprocess.Popen(
            [sys.executable, "-ISc", _JANITOR, self.root],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        sys.path[:] = map(os.path.abspath, sys.path)
        tempfile.tempdir = os.curdir
        _NodeClock(self).install()
        self._install_randomness()
        self._install_guards()
        self._install_shutdown()
        _order_awaitables()
        sys.set_asyncgen_hooks(self._adopt_generator, self._close_generator)
        with contextlib.suppress(ImportError):
            _shorten_sqlite_logs()
        with contextlib.suppress(ImportError):
            # aiohttp connects through this, perhaps in the very step that loads it.
            _patch(importlib.import_module("aiohappyeyeballs"), "start_connection", choose_address)
        # A log file is not state, and pytest's handlers would keep every record of the campaign.
        _patch(logging.FileHandler, "_open", lambda _: io.StringIO())
        _patch(logging.FileHandler, "handle", lambda handler, record: print(handler.format(record)))
        for logger in _loggers():
            self._handlers[logger] = [it for it in logger.handlers if not type(it).__module__.startswith("_pytest")]
        # Finalizers must run at the same steps in every process.
        gc.disable()
        gc.freeze()

    def _adopt_generator(self, generator: AsyncGenerator[Any, Any]) -> None:
        self._generators[id(generator)] = self.node

    def _close_generator(self, generator: AsyncGenerator[Any, Any]) -> None:
        """As on a real loop, a task runs the `finally` blocks of an abandoned generator."""
        if node := self._generators.pop(id(generator), None):
            node.loop.call_soon(lambda: node.loop.create_task(generator.aclose()))

    def _install_randomness(self) -> None:
        sources: dict[str, Callable[..., Any]] = {
            "random": lambda: self._random.random(),
            "getrandbits": lambda count: self._random.getrandbits(count),
        }
        replace_everywhere([(getattr(random, name), Substitute("random", name, it)) for name, it in sources.items()])
        # The module's other functions are methods of this object, and draw from those two.
        vars(vars(random)["_inst"]).update(sources)
        randomness.install()
        real_seed = random.Random.seed

        def seed(generator: random.Random, a: Any = None, version: int = 2) -> None:
            real_seed(generator, self._random.getrandbits(64) if a is None else a, version)

        _patch(random.Random, "seed", seed)

    def _install_shutdown(self) -> None:
        real = ThreadPoolExecutor.shutdown

        def shutdown(executor: ThreadPoolExecutor, wait: bool = True, *, cancel_futures: bool = False) -> None:
            real(executor, wait, cancel_futures=cancel_futures)
            if self.node:
                self.node.loop.threads.shut_down(executor, wait=wait, cancel_futures=cancel_futures)

        _patch(ThreadPoolExecutor, "shutdown", shutdown)

    def _install_guards(self) -> None:
        self._guard(threading.Thread, "start", "a thread is not simulated; use a task, or replace this part in start()")
        for name in ("__init__", "call_soon", "call_at"):
            remedy = "import and create the Raft in start(), on asyncio.get_event_loop()"
            self._guard(asyncio.BaseEventLoop, name, f"another event loop is not simulated; {remedy}")

        def audit(event: str, arguments: tuple[Any, ...]) -> None:
            if event in _REFUSED_EVENTS and self.node:
                self.node.loop.refuse(_REFUSED_EVENTS[event])
            if event in _FILE_EVENTS and self.node:
                _check_file_event(self.node, event, arguments)

        sys.addaudithook(audit)

    def _guard(self, owner: type, name: str, message: str) -> None:
        real = getattr(owner, name)

        def guarded(*arguments: Any, **named: Any) -> Any:
            return self.node.loop.refuse(message) if self.node else real(*arguments, **named)

        _patch(owner, name, guarded)


class _NodeClock(Clock):
    def __init__(self, sandbox: Sandbox) -> None:
        super().__init__()
        self._sandbox = sandbox

    def _monotonic(self) -> float:
        return self._sandbox.node.loop.now if self._sandbox.node else 0

    def _nanoseconds(self) -> int:
        return _EPOCH * 10**9 + round(self._monotonic() * 1e9)

    def _sleep(self, seconds: float) -> None:
        if self._sandbox.node:
            self._sandbox.node.loop.now += seconds

    def _time_functions(self) -> dict[str, Callable[..., Any]]:
        functions: dict[str, Callable[..., Any]] = {**super()._time_functions(), "sleep": self._sleep}
        # Code may pass a time from these to `loop.call_at`.
        for name in ("monotonic", "perf_counter"):
            functions[name] = self._monotonic
            functions[f"{name}_ns"] = lambda: round(self._monotonic() * 1e9)
        return functions


def _check_file_event(node: AsyncioNode, event: str, arguments: tuple[Any, ...]) -> None:
    if isinstance(arguments[0], int) or (event == "open" and not arguments[2] & (os.O_WRONLY | os.O_RDWR | os.O_CREAT)):
        return
    for name in map(os.fsdecode, arguments[: _FILE_EVENTS[event]]):
        path = os.path.abspath(name.removeprefix("file:"))
        if path.startswith(node.disk.folder + os.sep):
            node.disk.uses_files = True
        elif name != os.devnull and "__pycache__" not in name and not (event == "os.mkdir" and os.path.isdir(path)):
            if event == "open" and os.path.isdir(path):
                continue  # `tempfile` names the folder here, and the file in a second event.
            node.loop.refuse(f"{name} is outside the node's simulated disk; give the Raft a relative path")


def _order_awaitables() -> None:
    """`as_completed` puts coroutines in a set before it starts them, and so in the order of their addresses."""
    real: Any = asyncio.as_completed

    def in_order(fs: Iterable[Any], **options: Any) -> Any:
        # The real function refuses these.
        if asyncio.isfuture(fs) or asyncio.iscoroutine(fs):
            return real(fs, **options)
        return real([asyncio.ensure_future(awaitable) for awaitable in fs], **options)

    for module in list(sys.modules.values()):
        if getattr(module, "__dict__", {}).get("as_completed") is real:
            _patch(module, "as_completed", in_order)


def _shorten_sqlite_logs() -> None:
    """A file is read whole after each write, and SQLite's write-ahead log would grow to 4 MB."""
    import sqlite3

    real = sqlite3.connect

    def connect(*arguments: Any, **named: Any) -> Any:
        connection = real(*arguments, **named)
        connection.execute("PRAGMA wal_autocheckpoint = 8").close()
        return connection

    _patch(sqlite3, "connect", connect)


def _loggers() -> list[logging.Logger]:
    return [it for it in (logging.root, *logging.root.manager.loggerDict.values()) if isinstance(it, logging.Logger)]


_patch = setattr
