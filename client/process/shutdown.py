"""The imports of unary calls that finalizers make during interpreter shutdown.

By then Python has emptied ``sys.modules`` and removed its finders, so a lazy import that is still
unresolved fails even for a module that was loaded. So does an import inside one of the standard
library's functions. The modules are therefore loaded at exit, and put back into ``sys.modules``
when a finalizer uses the client.
"""

import sys
from importlib import import_module
from types import ModuleType, SimpleNamespace
from typing import Any, Final

_NAMES: Final = (
    "copyreg",  # for copy.copy
    "base64",  # for JWTs
    "json",
    "encodings.idna",  # for host names
    "encodings.utf_16_be",  # for password files without a byte-order mark
    "encodings.utf_16_le",
)
_saved: Final[dict[str, Any]] = {}


def save_modules(*loaded: ModuleType) -> None:
    """Save these modules, and load the others while that is possible.

    Raises ImportError and OSError.
    """
    for module in (*loaded, *map(import_module, _NAMES)):
        # Python clears the globals of a module that stays alive, possibly before the finalizer
        _saved[module.__name__] = SimpleNamespace(**vars(module))


def restore_modules() -> None:
    """Make the saved modules importable again. Call it only during interpreter shutdown."""
    for name, module in _saved.items():
        if sys.modules.get(name) is None:
            sys.modules[name] = module
