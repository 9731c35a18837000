"""A copy of the instances of a service, to start from while etcd is down."""

from __future__ import annotations

import json
import os
import threading
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from ...endpoints import PathLike
from ...errors import InvalidArgument
from ..cache_file import read_cache_file, write_cache_file
from .instance import Instance

_UNREADABLE: Final = (OSError, ValueError, TypeError, LookupError, RecursionError)


class UnusableCacheFile(Exception):
    """A copy cannot be started from; the text says why."""


class InstanceCacheFile:
    """One file with the instances of one service. Its methods block; any thread may call them."""

    def __init__(self, path: PathLike, prefix: str) -> None:
        """``prefix``: of the service's keys, with the client's namespace: it says whose it is."""
        if not isinstance(path, str | os.PathLike) or not Path(path).name:
            raise InvalidArgument(f"copy: the path of a file is needed, not {path!r}")
        self.path = Path(path).expanduser().absolute()  # the program may change its directory
        self._prefix = prefix
        self.latest: Mapping[str, Instance] = {}
        """What :meth:`save` writes. So a thread that is late does not write what is old."""
        self._saved: Mapping[str, Instance] | None = None
        self._saving = threading.Lock()

    @property
    def is_saved(self) -> bool:
        return self.latest is self._saved

    def read(self) -> list[Instance]:
        """Return the instances. Raises UnusableCopy."""
        try:
            return self._read()
        except FileNotFoundError:
            raise UnusableCacheFile(f"there is no local copy {self.path} yet") from None
        except _UNREADABLE as error:
            problem = f"{type(error).__name__}: {error}"
            raise UnusableCacheFile(
                f"the local copy {self.path} cannot be used: {problem}"
            ) from None

    def _read(self) -> list[Instance]:
        found = read_cache_file(self.path)
        if "service" not in found:
            raise ValueError("it is not of a service")
        if found["service"] != self._prefix:
            raise ValueError(f"it is of {found['service']}, not of {self._prefix}")
        return [_instance_of(fields) for fields in found["instances"]]

    def save(self) -> str:
        """Write :attr:`latest`; return what was wrong with the file that it replaces, or nothing.

        Raises OSError, and TypeError or ValueError for metadata that JSON cannot hold.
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
