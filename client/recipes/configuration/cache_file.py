"""The cache file of an application's releases, used at startup while etcd is down."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from ...errors import SettingsError
from ...paths import PathLike, full_path
from ..cache_file import read_cache_file, write_cache_file
from .limits import check_stored
from .release import Layer, to_json

Releases = Mapping[Layer, tuple[int, Mapping[str, Any]]]
"""The release number and values of each layer that has a release."""

_LAYERS: Final = "layers"
"""The JSON field that lists all cached layers, including those without a release. The last layer
identifies the file's owner. The field cannot collide with a layer name, which contains a slash."""


class ReleaseCacheFile:
    """A cache file that is replaced atomically. It stores secret references, never secrets.

    ``namespace`` is the key prefix of the client that reads the settings.
    """

    def __init__(self, path: PathLike, namespace: str = "") -> None:
        self.path = Path(full_path(path))
        self._namespace = namespace

    def write(self, layers: Sequence[Layer], releases: Releases) -> str:
        """Replace the file. Return its previous owner if that differs, or else an empty string.

        Raises OSError, or InvalidArgument for values that JSON cannot represent.
        """
        before, names = self._owner(), self._names(layers)
        named = {str(layer): {"release": n, "values": v} for layer, (n, v) in releases.items()}
        write_cache_file(self.path, to_json({_LAYERS: names, **named}))
        return "" if before == names[-1] else before

    def _names(self, layers: Sequence[Layer]) -> list[str]:
        return [f"{self._namespace}{layer}" for layer in layers]

    def _owner(self) -> str:
        try:
            return str(read_cache_file(self.path)[_LAYERS][-1])
        except OSError, ValueError, TypeError, LookupError, RecursionError:
            return ""

    def layers_in(self, layers: Sequence[Layer]) -> list[Layer]:
        """Return the layers of which the file has a release. An unusable file has none."""
        with suppress(SettingsError):
            if cached := self.read(layers):
                return list(cached[0])
        return []

    def read(self, layers: Sequence[Layer]) -> tuple[Releases, str] | None:
        """Return the cached releases and a warning (possibly empty), or None if there is no file.

        Raises SettingsError if the file is unreadable or belongs to another application or
        environment.
        """
        try:
            named = read_cache_file(self.path)
            copied = [str(each) for each in named.pop(_LAYERS, ())]
            found = {layer: named[str(layer)] for layer in layers if str(layer) in named}
            releases = {layer: (int(f["release"]), dict(f["values"])) for layer, f in found.items()}
            for _, values in releases.values():
                check_stored(values)
        except FileNotFoundError:
            return None
        except (OSError, ValueError, TypeError, KeyError, OverflowError, RecursionError) as error:
            raise SettingsError(repr(error)) from None
        if not copied:  # Older versions did not list the layers.
            if named and list(named)[-1] not in map(str, layers):  # The owner's release comes last.
                raise SettingsError(f"it belongs to other settings: {', '.join(named)}")
            return releases, "its owner is unknown, because an earlier version wrote it"
        wanted = self._names(layers)
        if copied[-1] != wanted[-1]:
            raise SettingsError(f"it belongs to {copied[-1]}")
        if missing := [name for name in wanted if name not in copied]:
            return releases, f"it lacks the newly inherited settings of {', '.join(missing)}"
        return releases, ""
