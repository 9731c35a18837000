"""A ``dataclass`` decorator that lets the standard library compile each method on first use.

Compiling six methods for every class would take a fifth of the time in which a script imports the
client and gets a key, and the script calls few of them. The result is an ordinary dataclass.
Compiling reads no file and takes no lock, so it also works after a fork or a chroot.

Only the modules that every client imports need this decorator.
"""

from __future__ import annotations

import dataclasses
import sys
from functools import partial
from typing import TYPE_CHECKING, Any, Final

_NO_METHODS: Final = {"init": False, "repr": False, "eq": False}


class _Placeholder:
    """A descriptor that replaces itself with the method that ``options`` make a dataclass get."""

    def __init__(self, owner: type, name: str, options: dict[str, bool]) -> None:
        self._owner = owner
        self._name = name
        self._options = options

    def __get__(self, instance: object, cls: type | None = None) -> Any:
        owner = self._owner
        # dataclass() looks up its own module, and finalizers may run when sys.modules is empty
        sys.modules.setdefault(dataclasses.__name__, dataclasses)
        # A subclass inherits the fields, so its methods are the ones that the owner would get
        names = {"__module__": owner.__module__, "__qualname__": owner.__qualname__}
        twin = type(owner.__name__, (owner,), {"__doc__": "A temporary class.", **names})
        method = vars(dataclasses.dataclass(**_NO_METHODS | self._options)(twin))[self._name]
        setattr(owner, self._name, method)
        return method.__get__(instance, cls)


def _decorate(
    cls: Any,
    *,
    repr: bool = True,  # noqa: A002 (the standard library's name)
    eq: bool = True,
    frozen: bool = False,
    kw_only: bool = False,
    slots: bool = False,
) -> Any:
    has_frozen_base = frozen and dataclasses.is_dataclass(cls)  # then the subclass must say so
    layout = {"frozen": has_frozen_base, "kw_only": kw_only, "slots": slots}
    cls = dataclasses.dataclass(**_NO_METHODS, **layout)(cls)
    params = cls.__dataclass_params__
    params.init, params.repr, params.eq, params.frozen = True, repr, eq, frozen
    methods = {
        "__init__": (True, {"init": True, "slots": slots}),
        "__repr__": (repr, {"repr": True}),
        "__eq__": (eq, {"eq": True}),
        "__hash__": (eq, {"eq": True}),
        "__getstate__": (frozen and slots, {"slots": True}),
        "__setstate__": (frozen and slots, {"slots": True}),
    }
    for name, (is_wanted, options) in methods.items():
        if is_wanted and name not in vars(cls):
            setattr(cls, name, _Placeholder(cls, name, {**options, "frozen": frozen}))
    if frozen:
        _freeze(cls)
    elif eq:
        cls.__hash__ = None
    return cls


def _freeze(cls: Any) -> None:
    """Reject changes. The generated methods are bound to their class, so no twin can lend them."""

    def assign(self: Any, name: str, value: object) -> None:
        if type(self) is cls or name in cls.__dataclass_fields__:
            raise dataclasses.FrozenInstanceError(f"cannot assign to field {name!r}")
        super(cls, self).__setattr__(name, value)

    def delete(self: Any, name: str) -> None:
        if type(self) is cls or name in cls.__dataclass_fields__:
            raise dataclasses.FrozenInstanceError(f"cannot delete field {name!r}")
        super(cls, self).__delattr__(name)

    cls.__setattr__, cls.__delattr__ = assign, delete


if TYPE_CHECKING:
    from dataclasses import dataclass as dataclass
else:

    def dataclass(**options):
        """Return a class decorator, like ``dataclasses.dataclass`` with the same options."""
        return partial(_decorate, **options)
