"""Access to ``stored-<release>.tar.xz``, the data that each release since 68782b6 wrote.

Never regenerate an archive with a later release. Each contains:

- ``cluster/``: the voters a, b and c and the learner d, with authentication enabled. Member c was
  killed with SIGKILL and missed the last writes. Member d started from the leader's snapshot.
- ``backup.db``: a snapshot of that cluster.
- ``standby/``: a member that a mirror copied ``shop/`` to. It lacks the last three changes.
- ``files/``: cache files, a TOML configuration and the console's notes. Since 2bf4425, there is
  also a configuration in YAML and one in JSON. The pickles in older archives are not promised.
- ``expected.json``: what the release itself read from all of this.

The write-ahead logs are stored as sparse files, so extracting a fresh copy takes milliseconds.
"""

import dataclasses
import json
import tarfile
from collections.abc import Iterator, Mapping
from contextlib import chdir, contextmanager
from datetime import datetime
from enum import Enum
from pathlib import Path
from typing import Any

from etcd_pinwheel import Client
from tests.support.paths import PROMISES

from .stored import members_on, unpack

TIMEOUT_SECONDS = 30
ROOT_USER = {"username": "root", "password": "root-password"}
CLERK = {"username": "clerk", "password": "clerk-password"}
WEB_INSTANCES = [
    ("192.0.2.7:8080", "192.0.2.7:8080", {"zone": "a"}, 3),
    ("second", "192.0.2.8:8080", {}, 1),
]
"""The ID, address, metadata and weight of each instance of the service ``web``."""


class Archive:
    """The data of one release, and the contents of its ``expected.json``."""

    def __init__(self, release: str) -> None:
        self._name = f"stored-{release}.tar.xz"
        with tarfile.open(PROMISES / self._name) as archive:
            self.expected = json.load(archive.extractfile("expected.json"))

    def extract(self, directory: Path) -> Path:
        """Extract a fresh copy of the data, and return its directory."""
        return unpack(self._name, directory)


ARCHIVES = {
    release: Archive(release) for release in ("68782b6", "99e7d28", "9e49142", "2bf4425", "75b7593")
}


@contextmanager
def running_cluster(
    data: Path, *, binaries: Mapping[str, Path | None] | None = None
) -> Iterator[dict[str, str]]:
    """Run all four members, and yield their endpoints by name.

    The stored peer URLs are Unix sockets relative to the working directory, so a process can run
    only one such cluster at a time. ``binaries`` is that of :func:`members_on`.
    """
    members = json.loads((data / "expected.json").read_bytes())["members"]
    peer_urls = {name: urls[0] for name, _, urls, _ in members}
    with (
        chdir(data / "cluster"),
        members_on(data / "cluster", peer_urls, binaries=binaries) as endpoints,
    ):
        yield dict(zip(peer_urls, endpoints, strict=True))


@contextmanager
def running_alone(data: Path, name: str) -> Iterator[str]:
    """Run one member of the cluster as a new single-member cluster, and yield its endpoint."""
    with members_on(data / "cluster", {name: None}, "--force-new-cluster") as (endpoint,):
        yield endpoint


def voters(endpoints: Mapping[str, str]) -> list[str]:
    """Return the endpoints of the members that were stored as voters."""
    return [endpoints[name] for name in "abc"]


def root_client(endpoints: str | list[str]) -> Client:
    """Return a client that authenticates as root."""
    return Client(endpoints, timeout=TIMEOUT_SECONDS, **ROOT_USER)


def all_keys(etcd: Client, **options: Any) -> list[list[Any]]:
    """Return every key with its metadata, in the format of ``expected.json``."""
    return [
        [
            kv.key.decode("latin-1"),
            kv.value.decode("latin-1"),
            kv.create_revision,
            kv.mod_revision,
            kv.version,
            kv.lease,
        ]
        for kv in etcd.range(b"\0", from_key=True, **options)
    ]


def instances_of(service: Any) -> list[tuple[Any, ...]]:
    """Return the instances of a service in the format of ``WEB_INSTANCES``."""
    return sorted(
        (each.id, each.address, dict(each.metadata), each.weight) for each in service.instances
    )


def describe(value: Any, like: Any) -> Any:
    """Convert a value to the format of ``expected.json``.

    Objects are reduced to the attributes in ``like``, because later releases may add more. Their
    class names are not compared, because those are not stored.
    """
    if isinstance(value, Enum):
        return f"{type(value).__name__}.{value.name}"
    fields = like if isinstance(like, dict) else {}
    if dataclasses.is_dataclass(value):
        names = fields.keys() - {"class"}
        attributes = {name: describe(getattr(value, name), fields[name]) for name in names}
        return {"class": fields.get("class"), **attributes}
    if isinstance(value, Mapping):
        return {str(key): describe(each, fields.get(str(key))) for key, each in value.items()}
    if isinstance(value, list | tuple):
        models = dict(enumerate(like)) if isinstance(like, list) else {}
        return [describe(each, models.get(index)) for index, each in enumerate(value)]
    if isinstance(value, bytes):
        return repr(value)
    return value.isoformat() if isinstance(value, datetime) else value
