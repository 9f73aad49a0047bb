"""Runs Whitewater from an ordinary test of pytest or unittest.

    def test_bank():
        assert_machine(Bank, lambda random, bank: {"account": random.text(), "amount": random.randint(1, 9)})

Each function runs the test's saved regressions and then new runs, and fails with the shrunk failure. `args` and the
environment variable WHITEWATER_ARGS add arguments for `whitewater test`, such as `--profile ci`.

The code under test runs in child processes, which repeat the test, with its fixtures, up to this call.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import os
import shlex
import shutil
import sys
import traceback
from collections.abc import Callable, Sequence
from math import inf
from pathlib import Path
from types import FrameType
from typing import TYPE_CHECKING, Any, NoReturn

if TYPE_CHECKING:
    import argparse
    from subprocess import Popen

    from whitewater import Node
    from whitewater_asyncio import Adapter
    from whitewater_store import Store

__all__ = ["assert_asyncio_raft", "assert_consumer", "assert_machine", "assert_raft", "assert_store"]

# These hide this module's frames from the tracebacks of pytest and unittest.
__tracebackhide__ = __unittest = True

_KINDS = ("machine", "store", "program")
_ROOT_MARKERS = ("whitewater.toml", "pyproject.toml", "setup.py", "setup.cfg", ".git")
_NOTHING_RAN = 4
# These options of pytest select tests or report on them, and so are not for a child process. Every other option is
# passed on, because a user may have defined it. Short options in lower case are reserved for pytest and its plugins.
_PARENT_OPTIONS = frozenset(
    """-f -k -l -m -n -q -r -s -v -x --basetemp --cache-clear --capture --color --debug --deselect --durations
    --durations-min --exitfirst --failed-first --ff --ignore --ignore-glob --junit-prefix --junit-xml --junitprefix
    --junitxml --last-failed --lf --log-file --looponfail --maxfail --pastebin --pdb --pyargs --quiet --stepwise
    --stepwise-reset --stepwise-skip --sw --sw-reset --sw-skip --tb --trace --verbose""".split()
)
_PYTEST_FILES = ("pytest.toml", ".pytest.toml", "pytest.ini", ".pytest.ini", "pyproject.toml", "tox.ini", "setup.cfg")

# In a child process, the descriptors of standard input and output, which the test runner must not use.
_protocol_streams: list[int] = []
# The frame of the last test function that has called Whitewater.
_last_test: list[FrameType] = []


def assert_machine(
    new: Callable[..., Any], command: Callable[[Any, Any], object], *, args: Sequence[str] = (), **options: Any
) -> None:
    """Tests a state machine. The other arguments are those of `whitewater_machine.serve`."""
    from whitewater_machine import serve

    _test("machine", args, functools.partial(serve, new, command, **options))


def assert_consumer(
    new: Callable[..., Any], command: Callable[[Any, Any], object], *, args: Sequence[str] = (), **options: Any
) -> None:
    """Tests a class of PySyncObj. The other arguments are those of `whitewater_machine.serve_consumer`."""
    from whitewater_machine import serve_consumer

    _test("machine", args, functools.partial(serve_consumer, new, command, **options))


def assert_store(store_class: type[Store], *, args: Sequence[str] = ()) -> None:
    """Tests a log store, on Linux."""
    from whitewater_store import serve

    _test("store", args, functools.partial(serve, store_class))


def assert_raft(node_class: type[Node], *, args: Sequence[str] = (), **options: Any) -> None:
    """Tests a Raft. The other arguments are those of `whitewater.play`."""
    from whitewater import play

    _test("program", args, functools.partial(play, node_class, **options))


def assert_asyncio_raft(adapter_class: type[Adapter], *, args: Sequence[str] = (), **options: Any) -> None:
    """Tests a Raft that uses asyncio. The other arguments are those of `whitewater_asyncio.serve`."""
    from whitewater_asyncio import serve

    _test("program", args, functools.partial(serve, adapter_class, **options))


def find_command() -> str:
    """Prefers the command of this Python environment, which need not be activated, because it matches the clients."""
    import sysconfig

    name = os.environ.get("WHITEWATER") or "whitewater"
    folders = [sysconfig.get_path("scripts"), *os.get_exec_path(), sysconfig.get_path("scripts", f"{os.name}_user")]
    if command := shutil.which(name, path=os.pathsep.join(folders)):
        return os.path.abspath(command)
    raise FileNotFoundError(
        f"cannot find the command `{name}`: install Whitewater's wheel with pip, or run "
        "`cargo install --path crates/cli` in its source; or set WHITEWATER to the command's path"
    )


def _test(kind: str, args: Sequence[str], serve: functools.partial[None]) -> None:
    subject = getattr(serve.args[0], "__qualname__", "")
    parent_test, _, parent_subject = os.environ.get("WHITEWATER_SUBJECT", "").rpartition(" ")
    wanted = [other for other in _KINDS if os.environ.get(f"WHITEWATER_{other.upper()}")]
    if not wanted:
        _run_command(kind, subject, shlex.split(args) if isinstance(args, str) else args)
    elif kind not in wanted:
        sys.exit(f"this test needs the option --{kind}, not --{wanted[0]}")
    elif sys.argv[1:] == [parent_test] and subject != parent_subject:
        sys.exit(f"this test got {parent_subject} at first, but now {subject}; give its parameters a fixed order")
    elif _protocol_streams:
        _serve_in_runner(serve)
    elif sys.stdin is not sys.__stdin__ and "WHITEWATER_CALLS" not in os.environ:
        _fail(f"WHITEWATER_{kind.upper()} is set, but Whitewater has not started this test; unset it")
    else:
        serve()


def _root_of(file: Path) -> Path:
    roots = (folder for folder in file.parents if any((folder / marker).exists() for marker in _ROOT_MARKERS))
    return next(roots, file.parent)


def _run_command(kind: str, subject: str, args: Sequence[str]) -> None:
    import subprocess

    file, name = _current_test()
    root = _root_of(file)
    test_id = f"{file.relative_to(root).as_posix()}::{name}"
    is_live = _shows_output()
    progress = "--progress=plain" if is_live else "--progress=none"
    try:
        command = [find_command(), "test", progress, f"--{kind}", test_id, *args]
    except FileNotFoundError as error:
        command, message = [], str(error)
    if not command:
        _fail(message)
    # The children start in another folder, and must still import the same modules.
    installed = tuple(os.path.join(prefix, "lib").lower() for prefix in (sys.prefix, sys.base_prefix))
    path = [os.path.abspath(folder) for folder in sys.path if not folder.lower().startswith(installed)]
    env = {"WHITEWATER_PYTHON": sys.executable, "WHITEWATER_SUBJECT": f"{test_id} {subject}"}
    settings = {**_interpreter_settings(), **_pytest_settings(file, root)}
    env.update({"PYTEST_ADDOPTS": "", **settings})
    if settings:
        env["WHITEWATER_SETTING"] = " ".join(f"{name}={shlex.quote(value)}" for name, value in settings.items())
    command += shlex.split(os.environ.get("WHITEWATER_ARGS", ""))
    process = subprocess.Popen(
        command,
        cwd=root,
        env={**os.environ, **env, "PYTHONPATH": os.pathsep.join(path)},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        errors="replace",
    )
    output = _read_output(process, is_live)
    if process.returncode == _NOTHING_RAN and "--regressions" in command:
        _skip("this test has no regressions")
    if process.returncode != 0:
        if is_live:
            headings = [line for line in output.splitlines() if line.startswith(("FAIL ", "error:"))]
            output = "\n".join([*headings, "The full report is above."])
        _fail(f"Whitewater exited with {process.returncode}; paths start at {root}\n{output}")
    if not is_live:
        print(output, end="")
    if "pytest" in sys.modules:
        print("not tested: checks that fail without raising, as those of pytest-check and `subtests` do")
    if _pytest_option("markexpr") or _pytest_option("keyword"):
        print("not tested: setup that reads the value of -k or -m; the child processes get neither")


def _shows_output() -> bool:
    """Whether pytest passes output on while a test runs, as with `-s`."""
    return _pytest_option("capture", "no") in ("no", "tee-sys")


def _pytest_option(name: str, default: str = "") -> object:
    """None outside pytest."""
    frames = _runner_frames("_pytest.runner", "item")
    return frames[0].f_locals["item"].config.getoption(name, default) if frames else None


def _read_output(process: Popen[str], is_live: bool) -> str:
    lines = []
    with process:
        try:
            for line in process.stdout or ():
                lines.append(line)
                if is_live:
                    print(line, end="", flush=True)
        except BaseException:
            # A test that times out must not wait for the campaign, or leave it running.
            process.kill()
            raise
    return "".join(lines)


def _fail(message: str) -> NoReturn:
    if "PYTEST_CURRENT_TEST" in os.environ and "pytest" in sys.modules:
        sys.modules["pytest"].fail(message, pytrace=False)
    raise AssertionError(message)


def _skip(reason: str) -> NoReturn:
    from unittest import SkipTest

    raise SkipTest(reason)


def _runner_frames(module: str, variable: str) -> list[FrameType]:
    """The calling frames in a module that have this local variable, innermost first."""
    frames = (frame for frame, _ in traceback.walk_stack(sys._getframe()))
    return [frame for frame in frames if frame.f_globals.get("__name__") == module and variable in frame.f_locals]


def _current_test() -> tuple[Path, str]:
    """Returns the file of the running test, and its name there."""
    if frames := _runner_frames("_pytest.runner", "item"):
        item = frames[0].f_locals["item"]
        file, name = item.getparent(sys.modules["pytest"].Module).obj.__file__, item.nodeid.partition("::")[2]
    elif frames := _runner_frames("unittest.case", "self"):
        case = frames[-1].f_locals["self"]
        file = sys.modules[type(case).__module__].__file__
        name = f"{type(case).__name__}::{case.id().rpartition('.')[2]}"
    else:
        raise RuntimeError("call this in a test, and run pytest or unittest; in a project, run `whitewater test`")
    # A child process stops at the first call, so a second would test the first one's code again.
    if frames[0] in _last_test:
        _fail(f"{name} calls Whitewater twice; give each call a test of its own, or parametrize the test")
    _last_test[:] = frames[:1]
    return Path(file).resolve(), name


def _interpreter_settings() -> dict[str, str]:
    """The environment variables that stand for the interpreter's options -O, -W, -X dev and -X lazy_imports."""
    values = {
        "PYTHONOPTIMIZE": sys.flags.optimize,
        "PYTHONWARNINGS": ",".join(sys.warnoptions),
        "PYTHONDEVMODE": int(sys.flags.dev_mode),
        "PYTHON_LAZY_IMPORTS": "all" if sys.get_lazy_imports() == "all" else "",
    }
    return {name: str(value) for name, value in values.items() if value}


def _pytest_settings(file: Path, root: Path) -> dict[str, str]:
    """The environment variables that give a child process the options of this run of pytest."""
    frames = _runner_frames("_pytest.runner", "item")
    if not frames:
        return {}
    config = frames[0].f_locals["item"].config
    folder, parser = config.invocation_params.dir, config._parser.optparser
    words = shlex.split(os.environ.get("PYTEST_ADDOPTS", ""))
    for word in map(str, config.invocation_params.args):
        is_file = word.startswith("@") and parser.fromfile_prefix_chars
        words += (folder / word[1:]).read_text().splitlines() if is_file else [word]
    options = _own_options(words, parser._option_string_actions)
    if config.inipath:
        # On its own, a child would take the configuration that is nearest to the test.
        between = [parent for parent in file.parents if config.inipath.resolve().parent in parent.parents]
        if any((parent / name).exists() for parent in between for name in _PYTEST_FILES):
            options += ["-c", str(config.inipath)]
    settings = {"PYTEST_ADDOPTS": shlex.join(options)} if options else {}
    # Any value may be a relative path.
    if options and folder.resolve() != root:
        settings["WHITEWATER_PYTEST_DIR"] = os.path.relpath(folder.resolve(), root)
    return settings


def _own_options(words: list[str], actions: dict[str, argparse.Action]) -> list[str]:
    """Leaves out the paths of tests, and the parent's options with their values."""
    kept: list[str] = []
    is_wanted, missing_values = False, 0.0
    for word in itertools.takewhile(lambda word: word != "--", words):
        name, has_value = word.partition("=")[0], "=" in word
        if name not in actions and word[:2] in actions and not word.startswith("--"):
            # Short flags may be combined, and the last one may have a value: `-vxk name`, `-Werror`.
            while len(word) > 2 and actions[word[:2]].nargs == 0 and f"-{word[2]}" in actions:
                kept += [] if word[:2] in _PARENT_OPTIONS else [word[:2]]
                word = f"-{word[2:]}"
            name, has_value = word[:2], len(word) > 2
        if name in actions:
            count = actions[name].nargs
            is_wanted = name not in _PARENT_OPTIONS
            missing_values = 0 if has_value else count if isinstance(count, int) else 1 if count in (None, "?") else inf
        elif missing_values:
            missing_values -= 1
        else:
            is_wanted = False
        if is_wanted:
            kept.append(word)
    return kept


def _serve_in_runner(serve: Callable[[], None]) -> None:
    sys.stdout.flush()
    # A fixture such as `capsys` may have replaced these.
    sys.stdin, sys.stdout, sys.stderr = sys.__stdin__, sys.__stdout__, sys.__stderr__
    for number, descriptor in enumerate(_protocol_streams):
        os.dup2(descriptor, number)
    serve()
    # The rest of the test is for the parent. A skip is the quickest way to its teardown.
    with open(os.devnull, "wb") as nothing:
        print(end="", flush=True)
        os.dup2(nothing.fileno(), 1)
        os.dup2(nothing.fileno(), 2)
    _skip("Whitewater has finished")


class _ChildPlugin:
    """Turns off the options that would move a test to another process, stop it, or overwrite the parent's reports."""

    def pytest_configure(self, config: Any) -> None:
        config.option.xmlpath, config.option.usepdb = None, False
        # Without the plugin, an option of that name is the user's own.
        for plugin, (name, value) in {"html": ("htmlpath", None), "rerunfailures": ("reruns", 0)}.items():
            if config.pluginmanager.hasplugin(plugin):
                setattr(config.option, name, value)

    def pytest_load_initial_conftests(self, early_config: Any, args: list[str]) -> None:
        known = early_config.known_args_namespace
        flags = {"numprocesses": "-n0", "no_cov": "--no-cov", "timeout_method": "--timeout=0"}
        args += [flag for option, flag in flags.items() if hasattr(known, option)]
        # pytest-cov starts in this same hook, before the arguments are parsed again.
        known.no_cov, known.cov_source = True, []


def _change_folder(folder: str) -> None:
    if calls := os.environ.get("WHITEWATER_CALLS"):
        os.environ["WHITEWATER_CALLS"] = os.path.abspath(calls)
    try:
        os.chdir(folder)
    except OSError as error:
        sys.exit(f"WHITEWATER_PYTEST_DIR: {error}; name the folder in which pytest ran")


def _enter_checkout(test_id: str) -> str:
    """Makes the test of an old release import that release's modules, and returns its ID in its own project."""
    file, _, name = test_id.partition("::")
    path, here = Path(file).resolve(), Path.cwd()
    root = _root_of(path)
    if root != here:
        folders = [Path(folder).resolve() for folder in sys.path]
        counterparts = [root / folder.relative_to(here) for folder in folders if folder.is_relative_to(here)]
        # These also precede a copy of the new release that is installed.
        sys.path[:0] = map(str, [*counterparts, root, root / "src"])
        _change_folder(str(root))
    return f"{path.relative_to(root).as_posix()}::{name}"


def _run_child(test_id: str) -> None:
    """Runs one test up to its call of Whitewater."""
    import unittest

    _protocol_streams.extend(os.dup(number) for number in range(3))
    os.dup2(2, 1)
    file, _, name = test_id.partition("::")
    path = os.path.abspath(file)
    # A machine without a class is named after its script.
    sys.argv = [file, test_id]
    # A subtest would keep a failed assertion from Whitewater.
    unittest.TestCase.subTest = lambda *_, **__: contextlib.nullcontext()  # type: ignore[method-assign]
    try:
        import pytest
    except ModuleNotFoundError:
        module = Path(file).with_suffix("")
        sys.path.append(str(module.parent.resolve()))
        unittest.main(".".join(module.parts), name.replace("::", "."), [file], exit=False, verbosity=0)
    else:
        pytest.hookimpl(tryfirst=True)(_ChildPlugin.pytest_configure)
        pytest.hookimpl(tryfirst=True)(_ChildPlugin.pytest_load_initial_conftests)
        # The parent has selected this test, whatever the project's default selection is.
        options = ["-k", "", "-m", "", "-qq", "-rs", "--capture=no", "--tb=short", "-o", "faulthandler_timeout=0"]
        if folder := os.environ.get("WHITEWATER_PYTEST_DIR"):
            _change_folder(folder)
        # The test comes last, or an option of PYTEST_ADDOPTS with any number of values would take it for one.
        pytest.main([*options, "-o", "cache_dir=.whitewater/pytest", f"{path}::{name}"], plugins=[_ChildPlugin()])
    sys.exit(f"{test_id} was skipped or has failed in a child process, before its call of Whitewater")


if __name__ == "__main__":
    # The test imports this file under its own name, and must find the streams there.
    import whitewater_testing

    is_old_release = sys.argv[1] == "--old-release"
    whitewater_testing._run_child(_enter_checkout(sys.argv[2]) if is_old_release else sys.argv[1])
