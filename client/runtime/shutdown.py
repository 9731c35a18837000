"""The imports of unary calls that finalizers make during interpreter shutdown.

By then Python has emptied ``sys.modules`` and removed its finders, so an import inside a function
fails even for a module that was loaded. The standard library has such imports too. The modules are
therefore loaded at exit, and put back into ``sys.modules`` when a finalizer uses the client.
"""

from __future__ import annotations

import sys
from importlib import import_module
from types import SimpleNamespace
from typing import Any, Final

_MODULES: Final = (
    "copyreg",  # for copy.copy
    "base64",  # for JWTs
    "json",
    "encodings.idna",  # for host names
    "encodings.utf_16_le",  # for password files from PowerShell
    "..stored_json",
    "..interceptors.exactly_once",
)
_MODULES_IF_LOADED: Final = (f"{__name__.rsplit('.', 2)[0]}.transport.http2.tls",)

_saved: Final[dict[str, Any]] = {}


def save_modules() -> None:
    """Load the modules while that is still possible. Raises ImportError and OSError."""
    loaded = [name for name in _MODULES_IF_LOADED if name in sys.modules]
    for name in (*loaded, *_MODULES):
        module = import_module(name, __package__)
        # Python clears the globals of a module that stays alive, possibly before the finalizer
        _saved[module.__name__] = SimpleNamespace(**vars(module))


def restore_modules() -> None:
    """Make the saved modules importable again. Call it only during interpreter shutdown."""
    for name, module in _saved.items():
        if sys.modules.get(name) is None:
            sys.modules[name] = module
