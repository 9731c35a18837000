"""Recognition of the keys that recipes own (sans-I/O).

A namespace can put any prefix in front of a recipe's keys, so the patterns match the end of a key.
Where a name alone is ambiguous, the lease or the value has to match too.
"""

import re
from dataclasses import dataclass
from typing import Final, Literal, TypeAlias

from ....client.config import EXACTLY_ONCE_PREFIX
from ....client.recipes.configuration.release import ROOT
from ....client.recipes.mirroring.leased_keys import LEASED
from ....client.recipes.mirroring.progress import MIRRORS
from ...sources.blockers import LOCK_WORD

Kind: TypeAlias = Literal[
    "release",
    "pointer",
    "report",
    "registration",
    "claim",
    "orphan",
    "job",
    "job-claim",
    "group",
    "once",
    "marker",
    "mirror",
]

CLAIMS: Final[frozenset[Kind]] = frozenset({"claim", "job-claim"})
"""Keys that exclude other clients for as long as they exist."""
EPHEMERAL: Final[frozenset[Kind]] = frozenset(
    {*CLAIMS, "report", "registration", "group", "once", "marker"}
)
"""Keys that are only meaningful with the lease that their owner gave them."""

_SETTINGS: Final = re.compile(
    rb"(%s/[^/]+/[^/]+/)(?:(current)|(?:releases|rollouts)/(\d{10})|instances/([0-9a-f]{1,16}))\Z"
    % ROOT.encode()
)
_JOB_ID: Final = rb"[0-9a-f]{4}-[0-9a-f]{16}-[0-9a-f]{8}"
_BY_NAME: Final[dict[Kind, re.Pattern[bytes]]] = {
    "job-claim": re.compile(rb"\.queue/claims/%s\Z" % _JOB_ID),
    "job": re.compile(rb"\.queue/(?:(?:jobs/|notes/|withdrawn/|later/\d+-)%s\Z|dedup/)" % _JOB_ID),
    "group": re.compile(
        rb"\.(?:party|barrier/(?:arrived|baton))/[0-9a-f]{1,16}\Z|\.barrier/entered\Z"
    ),
    "once": re.compile(rb"\.once/done/."),
    "marker": re.compile(re.escape(EXACTLY_ONCE_PREFIX.encode())),
    "mirror": re.compile(b"%s|%s" % (re.escape(MIRRORS), re.escape(LEASED))),
}
_LEASE_ID: Final = re.compile(rb"/(?!\d+\Z)(?:[1-7][0-9a-f]{15}|[1-9a-f][0-9a-f]{13,14})\Z")
"""A last segment like the 63-bit lease IDs that etcd generates, but unlike a timestamp."""


@dataclass(frozen=True, slots=True)
class Owner:
    """The role that a key has in a recipe."""

    kind: Kind
    layer: bytes = b""
    """For settings keys, the prefix of their application and environment, with any namespace."""
    release: int = 0
    """For a release or the record of its canary, the release number."""


def owner_of(key: bytes, value: bytes, lease: int) -> Owner | None:
    """Return a key's role in a recipe, or None for an ordinary key."""
    if owner := _settings_owner(key, value, lease):
        return owner
    for kind, pattern in _BY_NAME.items():
        if pattern.search(key):
            return Owner(kind)
    if not lease:
        # etcdctl's claims are empty. Without a lease, such a key blocks its lock forever.
        # Ordinary keys end with hex IDs too, so the name must also suggest a lock.
        is_orphan = not value and _LEASE_ID.search(key) and LOCK_WORD.search(key)
        return Owner("orphan") if is_orphan else None
    if _is_registration(key, value, lease):
        return Owner("registration")
    return Owner("claim") if key.endswith(b"/%x" % lease) else None


def _settings_owner(key: bytes, value: bytes, lease: int) -> Owner | None:
    found = _SETTINGS.search(key)
    if found is None:
        return None
    layer, (_, pointer, release, instance) = key[: found.end(1)], found.groups()
    if release:
        return Owner("release", layer, int(release))
    # The value is not parsed, so that a damaged pointer is still recognized.
    if pointer and b'"release"' in value and b'"latest"' in value:
        return Owner("pointer", layer)
    return Owner("report", layer) if instance == b"%x" % lease else None


def _is_registration(key: bytes, value: bytes, lease: int) -> bool:
    """Check whether a leased key has one of the layouts in ``recipes.discovery.layouts``."""
    is_default = value.startswith(b'{"Op":') and b'"Addr":' in value
    is_kratos = value.startswith(b'{"id":') and b'"endpoints":' in value
    is_go_zero = key.endswith(b"/%d" % lease)
    is_skydns = key.endswith(b"/%x" % lease) and value.startswith(b'{"host":') and b"skydns/" in key
    is_traefik = b"/loadBalancer/servers/%d/" % lease in key
    return is_default or is_kratos or is_go_zero or is_skydns or is_traefik
