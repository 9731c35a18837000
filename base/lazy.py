"""Module attributes that are imported on first use (PEP 562).

Imports dominate the run time of a short script, and most scripts need few of the package's modules.
A module that uses this also imports the same names under ``TYPE_CHECKING``, for type checkers and
editors. An annotation such as ``lazy.Lock`` still works with ``typing.get_type_hints``.
"""

import sys
from collections.abc import Callable, Mapping
from importlib import import_module
from typing import Any


def lazy_attributes(
    module: str, homes: Mapping[str, str]
) -> tuple[Callable[[str], Any], Callable[[], list[str]]]:
    """Return the ``__getattr__`` and ``__dir__`` of a module.

    Args:
        module: The module's ``__name__``.
        homes: For each attribute, the module that defines it, as in an import statement. A
            submodule is its own home.
    """
    namespace = vars(sys.modules[module])

    def load(name: str) -> Any:
        if name not in homes:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        home = import_module(homes[name], namespace["__package__"])
        value = namespace[name] = home if homes[name] == f".{name}" else getattr(home, name)
        return value

    return load, lambda: sorted({*namespace, *homes})
