"""The rules that decide which planned changes are applied.

A change is safe, or it has one of three risks:

* ``protected``: A recipe owns the key. The user can override the protection, for repairs.
* ``forbidden``: The change would corrupt a recipe's state, so there is no override.
* ``expired``: The key had a lease that no longer exists. The user chooses what replaces it.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from math import inf
from typing import Literal, TypeAlias

from ....client.errors import InvalidArgument, SettingsError
from ....client.recipes.configuration.release import Pointer
from ...fields import Fields
from ...key_range import KeyRange
from ...names import name_of
from ...reader import Reader
from ...screen import ActionRejected
from ...sentences import say
from ...values import is_kubernetes
from .ownership import CLAIMS, EPHEMERAL, Owner, owner_of
from .plan import Change, Origin
from .ttl import LeaseCache, ttl_in

Risk: TypeAlias = Literal["protected", "forbidden", "expired"]


@dataclass(frozen=True, slots=True)
class Verdict:
    """The risk of a change, and the recipe that it concerns."""

    risk: Risk | None = None
    owner: Owner | None = None

    @property
    def overwrites_release(self) -> bool:
        return self.risk == "forbidden" and self.owner is not None and self.owner.kind == "release"


class Inspector:
    """Assesses the changes of one request."""

    def __init__(self, etcd: Reader, origin: Origin, revision: int) -> None:
        """``revision`` is the store's revision before the action's first part."""
        self._etcd = etcd
        self._origin: Origin = origin
        self._revision = revision
        self._published: dict[bytes, bool] = {}
        self._latest_releases: dict[bytes, float] = {}
        self.leases = LeaseCache(etcd)

    async def assess(self, change: Change) -> Verdict:
        """Return the risk of a change. Raises ActionRejected for a key that Kubernetes owns."""
        _reject_kubernetes(change)
        source = change.source
        source_owner = owner_of(source.key, source.value, source.lease) if source else None
        if source_owner and source_owner.kind in EPHEMERAL:
            return Verdict("forbidden", source_owner)
        owner = _owner_of(change)
        if owner and (risk := await self._recipe_risk(change, owner)):
            return Verdict(risk, owner)
        if source_owner and change.deletes_source:
            return Verdict("protected", source_owner)
        return Verdict("expired" if await self._has_expired(change) else None)

    async def _recipe_risk(self, change: Change, owner: Owner) -> Risk | None:
        if change.value is None:
            return None if owner.kind == "orphan" else "protected"
        if change.changes_lease or change.new_ttl_seconds:
            return "protected" if owner.kind == "orphan" else "forbidden"
        if change.current is not None:
            return "forbidden" if owner.kind == "release" else "protected"
        return await self._creation_risk(change, owner)

    async def _creation_risk(self, change: Change, owner: Owner) -> Risk | None:
        if owner.kind in CLAIMS:
            # Even with a live lease: the former holder does not know the new key, so it never
            # releases it.
            return "forbidden"
        if owner.kind in EPHEMERAL:
            # Its owner may have deleted it on purpose while keeping the lease for other keys.
            is_undeleted = self._origin == "history" and not await self._has_expired(change)
            return "protected" if is_undeleted else "forbidden"
        if await self._has_expired(change):
            return "forbidden"
        if not owner.layer or self._origin == "user":
            return "protected"
        # Restoring deleted settings or a backup is safe. Mixing two release histories is not.
        if self._origin == "history":
            return "protected" if owner.release > await self._latest(owner.layer) else None
        return "protected" if await self._is_published(owner.layer) else None

    async def _has_expired(self, change: Change) -> bool:
        if not change.lease or change.source:  # The lease of an existing key is alive.
            return False
        return await self.leases.get(change.lease) is None

    async def _latest(self, layer: bytes) -> float:
        """Return the highest release that an environment's pointer knew before the action.

        A higher one is from a history that was deleted. Without a pointer, there is no limit.
        """
        if layer not in self._latest_releases:
            kv = await self._etcd.get(layer + b"current", revision=self._revision)
            try:
                self._latest_releases[layer] = Pointer.from_json(kv.value).latest if kv else inf
            except SettingsError:
                self._latest_releases[layer] = 0
        return self._latest_releases[layer]

    async def _is_published(self, layer: bytes) -> bool:
        """Check whether an environment had a pointer or releases before the action."""
        if layer not in self._published:
            ranges = (KeyRange.one(layer + b"current"), KeyRange.prefix(layer + b"releases/"))
            counts = [
                await self._etcd.count(each.start, each.end, revision=self._revision)
                for each in ranges
            ]
            self._published[layer] = any(counts)
        return self._published[layer]


def _owner_of(change: Change) -> Owner | None:
    """Return the key's owner before the change, or else after it."""
    current = change.current
    if current and (owner := owner_of(current.key, current.value, current.lease)):
        return owner
    if change.value is None:
        return None
    lease = current.lease if current and change.lease is None else change.lease
    return owner_of(change.key, change.value, lease or 0)


def _reject_kubernetes(change: Change) -> None:
    states = [(kv.key, kv.value) for kv in (change.current, change.source) if kv]
    for key, value in (*states, (change.key, change.value or b"")):
        if is_kubernetes(key, value):
            raise ActionRejected(say("keys.kubernetes", name_of(key)))


def requires_word(change: Change, origin: Origin) -> bool:
    """Check whether production rejects a change without the cluster's name, even if it is safe.

    The ``restore`` and ``import`` routes have always overwritten keys without it.
    """
    is_ttl_change = change.changes_lease and origin == "user"
    return change.value is None or change.deletes_source or is_ttl_change


def is_destructive(change: Change, origin: Origin) -> bool:
    """Check whether the page asks for the cluster's name in production, even for a safe change.

    It also asks before overwriting a key, except for an edit, whose diff the user has just seen.
    """
    return requires_word(change, origin) or (change.current is not None and origin != "user")


@dataclass(frozen=True, slots=True)
class Choices:
    """The user's decisions about risky changes. Without a decision, the action is rejected."""

    protected: str
    """``skip`` or ``override``. Both skip forbidden changes."""
    expired: str
    """``skip``, ``ttl`` (a new lease), ``former-ttl`` (the same, with the TTL from the export
    file) or ``permanent``."""
    ttl_seconds: int

    @classmethod
    def of(cls, fields: Fields, defaults: Mapping[str, str]) -> Choices:
        """Parse the ``protected``, ``expired`` and ``ttl`` fields. Raises InvalidArgument."""
        allowed = {
            "protected": ("skip", "override"),
            "expired": ("skip", "ttl", "former-ttl", "permanent"),
        }
        chosen = {name: fields.text(name, defaults.get(name, "")) for name in allowed}
        for name, choice in chosen.items():
            if choice and choice not in allowed[name]:
                names = ", ".join(map(repr, allowed[name]))
                raise InvalidArgument(f"{name} must be one of {names}; got {choice!r:.40}")
        return cls(chosen["protected"], chosen["expired"], ttl_in(fields, 0))

    def to_fields(self) -> Mapping[str, str | int]:
        return {"protected": self.protected, "expired": self.expired, "ttl": self.ttl_seconds}

    def resolve(self, change: Change, verdict: Verdict) -> Change | None:
        """Return the change to apply, or None to skip it. Raises ActionRejected."""
        if verdict.risk == "expired":
            return self._replace_lease(change)
        if verdict.owner is None:
            return change
        is_override = self.protected == "override"
        # Overriding the rest would point an environment at releases from a different history.
        if not self.protected or (is_override and verdict.overwrites_release):
            name = name_of(change.key)
            raise ActionRejected(say(f"keys.{verdict.risk}", name, verdict.owner.kind))
        return change if is_override and verdict.risk == "protected" else None

    def _replace_lease(self, change: Change) -> Change | None:
        if self.expired == "skip":
            return None
        if self.expired == "permanent":
            return replace(change, lease=0)
        ttls = {"ttl": self.ttl_seconds, "former-ttl": change.former_ttl_seconds}
        if not (seconds := ttls.get(self.expired)):
            raise ActionRejected(say("keys.lease-expired", name_of(change.key)))
        return replace(change, lease=None, new_ttl_seconds=seconds)
