"""Loads what lazy imports (PEP 810) have put off, so that the outcome does not depend on who uses them first."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Callable, Iterator
from itertools import islice
from operator import attrgetter
from types import LazyImportType, ModuleType


def resolve_lazy_imports(first: int = 0, is_wanted: Callable[[ModuleType], bool] = lambda _: True) -> None:
    """Covers `sys.modules` from position `first`, and what that loads, except for the standard library's own imports.

    Making the statements eager would break a cycle of imports. This runs once the importers are complete.
    """
    tried: set[tuple[str, str]] = set()
    while pending := [it for it in _pending(first, is_wanted) if it not in tried]:
        tried.update(pending)
        for module, path in pending:
            # The program may never use an import that fails. If it does, it gets the error then.
            with contextlib.suppress(Exception, SystemExit):
                attrgetter(path)(sys.modules[module])


def _pending(first: int, is_wanted: Callable[[ModuleType], bool]) -> Iterator[tuple[str, str]]:
    """Yields the name of a module, and the path of an attribute that is not loaded."""

    def is_covered(name: str) -> bool:
        if name.partition(".")[0] in sys.stdlib_module_names:
            return False
        return issubclass(type(sys.modules.get(name)), ModuleType) and is_wanted(sys.modules[name])

    for name in filter(is_covered, list(islice(sys.modules, first, None))):
        # `vars` would load a module of `importlib.util.LazyLoader`.
        names = object.__getattribute__(sys.modules[name], "__dict__")
        yield from ((name, key) for key, value in list(names.items()) if type(value) is LazyImportType)
    # `lazy import a.b` binds only `a`. The interpreter remembers `b`, and forgets it after loading it once.
    for name in sorted(sys.lazy_modules):
        package, _, path = name.partition(".")
        if path and is_covered(package):
            yield package, path
