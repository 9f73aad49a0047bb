"""Replaces functions of the standard library, also where they have already been imported or stored."""

from __future__ import annotations

import gc
from collections.abc import Callable
from types import BuiltinFunctionType, CellType, FunctionType
from typing import Any


class Substitute:
    """Stands in for a built-in function: it does not bind as a method, and is pickled by name."""

    def __init__(self, module: str, name: str, function: Callable[..., Any]) -> None:
        self.__module__ = module
        self.__name__ = self.__qualname__ = name
        self._function = function

    def __call__(self, *arguments: Any, **named: Any) -> Any:
        return self._function(*arguments, **named)

    def __reduce__(self) -> str:
        return self.__name__


def set_class_method(owner: type, function: Callable[..., Any]) -> None:
    """Changes a built-in class in place. A subclass would break `type(x) is`, `isinstance` and pickles."""
    try:
        import ctypes

        modified = ctypes.pythonapi.PyType_Modified
    except (ImportError, AttributeError):
        # This is not a complete CPython. The class keeps the real clock, which Whitewater also varies.
        return
    gc.get_referents(vars(owner))[0][function.__name__] = classmethod(function)
    modified.restype = None
    modified(ctypes.py_object(owner))


def _update_frozen(frozen: frozendict[Any, Any], values: dict[Any, Any]) -> None:
    """Changes it in place, because a copy could not reach every holder. In CPython it is a dict followed by a hash."""
    try:
        import ctypes
    except ImportError:
        # As in `set_class_method`, the real function stays.
        return
    kind = type(frozen)
    # An object's header ends with the address of its type.
    address = ctypes.c_void_p.from_address(id(frozen) + object.__basicsize__ - ctypes.sizeof(ctypes.c_void_p))
    assert address.value == id(kind), f"the header of a frozendict ends with {address.value}, not {id(kind)}"
    address.value = id(dict)
    try:
        dict.update(frozen, values)
    finally:
        address.value = id(kind)


def replace_everywhere(pairs: list[tuple[Any, Any]]) -> None:
    """Replaces each built-in function in globals, dicts, frozendicts, class attributes, closures and defaults.

    A function that is held in a tuple or a list is left alone, which is how the caller keeps the original.
    """
    substitutes = dict(pairs)

    def is_stale(value: object) -> bool:
        return type(value) is BuiltinFunctionType and value in substitutes

    # Each lookup of a class method, such as `datetime.now`, makes a new but equal object.
    stale = [value for value in gc.get_objects() if type(value) is BuiltinFunctionType and value in substitutes]
    holders = gc.get_referrers(*stale)
    # A function holds its defaults in a tuple, and a class its attributes in a dict.
    holders += gc.get_referrers(*[holder for holder in holders if type(holder) in (tuple, dict)])
    # Classes go first, because writing to their dicts directly would leave the attribute cache stale.
    for owner in holders:
        if issubclass(type(owner), type):
            for name in [name for name, value in vars(owner).items() if is_stale(value)]:
                setattr(owner, name, substitutes[vars(owner)[name]])
    for holder in holders:
        kind = type(holder)
        if issubclass(kind, dict):
            dict.update(holder, {key: substitutes[old] for key, old in list(dict.items(holder)) if is_stale(old)})
        elif issubclass(kind, frozendict):
            _update_frozen(holder, {key: substitutes[old] for key, old in frozendict.items(holder) if is_stale(old)})
        elif kind is CellType and any(map(is_stale, gc.get_referents(holder))):
            holder.cell_contents = substitutes[holder.cell_contents]
        elif kind is FunctionType and any(map(is_stale, holder.__defaults__ or ())):
            holder.__defaults__ = tuple(substitutes[old] if is_stale(old) else old for old in holder.__defaults__)
