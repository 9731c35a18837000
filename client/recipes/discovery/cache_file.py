"""The cache file of a service's instances, used at startup while etcd is down."""

import json
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from ....base import environment
from ....base.text.nesting import check_depth
from ...errors import InvalidArgument
from ...paths import PathLike, full_path
from ...stored_json import MAX_STORED_DEPTH
from ..cache_file import read_cache_file, write_cache_file
from .instance import Instance

_UNREADABLE: Final = (OSError, ValueError, TypeError, LookupError, RecursionError)


class UnusableCacheFile(Exception):
    """The cache file is missing, corrupt or belongs to another service."""


class InstanceCacheFile:
    """The cache file of one service. Its methods block and are thread-safe.

    ``prefix`` is the service's key prefix, including the client's namespace. It is stored in the
    file to identify the service.
    """

    def __init__(self, path: PathLike, prefix: str) -> None:
        if not isinstance(path, str | os.PathLike) or not Path(path).name:
            raise InvalidArgument(f"the cache file must be a file path; got {path!r}")
        self.path = Path(full_path(path))
        self._prefix = prefix
        self.latest: Mapping[str, Instance] = {}
        """The instances to save. :meth:`save` reads this, so a delayed thread writes fresh data."""
        self._saved: Mapping[str, Instance] | None = None
        self._saving = environment.new_lock()

    @property
    def is_saved(self) -> bool:
        return self.latest is self._saved

    def read(self) -> list[Instance]:
        """Return the cached instances. Raises UnusableCacheFile."""
        try:
            return self._read()
        except FileNotFoundError:
            raise UnusableCacheFile(f"cache file {self.path} does not exist yet") from None
        except _UNREADABLE as error:
            problem = f"{type(error).__name__}: {error}"
            raise UnusableCacheFile(f"cache file {self.path} cannot be used: {problem}") from None

    def _read(self) -> list[Instance]:
        found = read_cache_file(self.path)
        check_depth(found, MAX_STORED_DEPTH + 2)  # A registration nests its metadata less deeply.
        if "service" not in found:
            raise ValueError("it is not a service cache file")
        if found["service"] != self._prefix:
            raise ValueError(f"it belongs to {found['service']}, not {self._prefix}")
        return [_instance_of(fields) for fields in found["instances"]]

    def save(self) -> str:
        """Write :attr:`latest`, and return why the old file was unusable (empty if it was fine).

        Raises OSError, or TypeError or ValueError if the metadata is not JSON-serializable.
        """
        with self._saving:
            latest, problem = self.latest, ""
            try:
                self._read()
            except FileNotFoundError:
                pass
            except _UNREADABLE as error:
                problem = f"{type(error).__name__}: {error}"
            instances = [_fields_of(latest[name]) for name in sorted(latest)]
            write_cache_file(
                self.path, json.dumps({"service": self._prefix, "instances": instances})
            )
            self._saved = latest
            return problem


def _fields_of(instance: Instance) -> dict[str, Any]:
    return {
        "id": instance.id,
        "address": instance.address,
        "metadata": dict(instance.metadata),
        "weight": instance.weight,
    }


def _instance_of(fields: Mapping[str, Any]) -> Instance:
    name, address = str(fields["id"]), str(fields["address"])
    return Instance(name, address, dict(fields["metadata"]), fields["weight"])
