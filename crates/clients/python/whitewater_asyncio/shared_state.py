"""Finds state that all nodes share here, although each real process would have its own."""

from __future__ import annotations

import dis
import inspect
import os
import sys
from collections import deque
from collections.abc import Iterator
from types import ModuleType


def is_in_project(module: ModuleType) -> bool:
    file: str = getattr(module, "__file__", None) or next(iter(getattr(module, "__path__", ())), "")
    is_installed = file.startswith(os.path.dirname(os.__file__)) or "-packages" in file
    return bool(file) and not is_installed and not file.endswith((".so", ".pyd", "_pb2.py"))


def warn_of_shared_state(adapter_class: type) -> None:
    """An empty container is there to be filled. What the adapter's own module shares is taken to be on purpose."""
    names = [name for module in _imported_by(adapter_class.__module__) for name in _empty_containers(module)]
    if names:
        print(
            f"warning: all nodes share {', '.join(names)}, because the adapter imports the Raft at its top; "
            "import it only inside `start`, so that each node gets its own copy",
            file=sys.stderr,
        )


def _imported_by(root: str) -> list[ModuleType]:
    """The project's modules that the module `root` uses, directly or not."""
    modules = [sys.modules[root]] if root in sys.modules else []
    for module in modules:
        for value in list(vars(module).values()):
            other = inspect.getmodule(value) if isinstance(value, ModuleType) or callable(value) else None
            if other and other not in modules and is_in_project(other) and not other.__name__.startswith("whitewater"):
                modules.append(other)
    return modules[1:]


def _empty_containers(module: ModuleType) -> Iterator[str]:
    for name, value in vars(module).items():
        if _is_empty_container(name, value):
            yield f"{module.__name__}.{name}"
        elif isinstance(value, type) and value.__module__ == module.__name__:
            own = _assigned_in_init(value)
            yield from (f"{name}.{field}" for field, it in vars(value).items() if _is_empty_container(field, it) and field not in own)


def _is_empty_container(name: str, value: object) -> bool:
    # The standard library adds names such as `__annotations__`, `_field_defaults` and `_unhashable_values_`.
    is_generated = name.endswith("_") or name == "_field_defaults"
    return isinstance(value, (dict, list, set, deque)) and not value and not is_generated


def _assigned_in_init(cls: type) -> set[str]:
    code = getattr(vars(cls).get("__init__"), "__code__", None)
    return {step.argval for step in dis.get_instructions(code) if step.opname == "STORE_ATTR"} if code else set()
