"""A copy of the releases that an application uses, to start from while etcd is down."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from ...endpoints import PathLike
from ...errors import SettingsError
from ..cache_file import read_cache_file, write_cache_file
from .release import Layer, to_json

Releases = Mapping[Layer, tuple[int, Mapping[str, Any]]]
"""For each layer that has one, its release's number and values."""

_LAYERS: Final = "layers"
"""Beside the releases: all layers that were copied, whether they have one or not. The last one says
whose settings they are. Releases have names with a slash."""


class ReleaseCacheFile:
    """One file, which is replaced as a whole. It has references to secrets, not the secrets."""

    def __init__(self, path: PathLike, namespace: str = "") -> None:
        """``namespace``: what all keys of the client that reads the settings begin with."""
        self.path = Path(path)
        self._namespace = namespace

    def write(self, layers: Sequence[Layer], releases: Releases) -> str:
        """Replace the copy; return whose it was, if it was of other settings. Raises OSError."""
        before, names = self._owner(), self._names(layers)
        named = {str(layer): {"release": n, "values": v} for layer, (n, v) in releases.items()}
        write_cache_file(self.path, to_json({_LAYERS: names, **named}))
        return "" if before == names[-1] else before

    def _names(self, layers: Sequence[Layer]) -> list[str]:
        return [f"{self._namespace}{layer}" for layer in layers]

    def _owner(self) -> str:
        try:
            return str(read_cache_file(self.path)[_LAYERS][-1])
        except (OSError, ValueError, TypeError, LookupError):
            return ""

    def read(self, layers: Sequence[Layer]) -> tuple[Releases, str] | None:
        """Return the copy of these layers, and what may be wrong with it; None: there is none.

        Raises SettingsError if it cannot be read, or is of another application or environment.
        """
        try:
            named = read_cache_file(self.path)
            copied = [str(each) for each in named.pop(_LAYERS, ())]
            found = {layer: named[str(layer)] for layer in layers if str(layer) in named}
            releases = {layer: (int(f["release"]), dict(f["values"])) for layer, f in found.items()}
        except FileNotFoundError:
            return None
        except (OSError, ValueError, TypeError, KeyError) as error:
            raise SettingsError(repr(error)) from None
        if not copied:  # earlier versions did not write them
            if named and list(named)[-1] not in map(str, layers):  # the last one is its owner's
                raise SettingsError(f"it is of other settings: it has {', '.join(named)}")
            return releases, "it does not say whose it is, because an earlier version wrote it"
        wanted = self._names(layers)
        if copied[-1] != wanted[-1]:
            raise SettingsError(f"it is of {copied[-1]}")
        if missing := [name for name in wanted if name not in copied]:
            return releases, f"it has no settings of {', '.join(missing)}, which are inherited now"
        return releases, ""
