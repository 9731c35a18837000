"""The feature gates of etcd 3.7: which there are, and what they change here."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Final, Literal

from .values import boolean, words


@dataclass(frozen=True, slots=True)
class Gate:
    """A feature that ``--feature-gates`` turns on or off."""

    stage: Literal["alpha", "beta"]
    default: bool = False
    same: str = ""
    """Why changing it makes no difference here, as the second half of a sentence; empty: it does
    what it says."""


GATES: Final[Mapping[str, Gate]] = {
    "AllAlpha": Gate("alpha"),
    "AllBeta": Gate("beta"),
    "CompactHashCheck": Gate("alpha"),
    "FastLeaseKeepAlive": Gate("beta", True, "leases are always renewed in the fast way"),
    "InitialCorruptCheck": Gate("alpha"),
    "LeaseCheckpoint": Gate("alpha"),
    "LeaseCheckpointPersist": Gate("alpha", False, "checkpoints are always kept"),
    "PriorityRequest": Gate("alpha", False, "requests that end leases always have priority"),
    "SetMemberLocalAddr": Gate("alpha"),
    "StopGRPCServiceOnDefrag": Gate("alpha"),
    "TxnModeWriteWithSharedBuffer": Gate("beta", True, "it only applies to the Go implementation"),
}
_GROUPS: Final = {"AllAlpha": "alpha", "AllBeta": "beta"}

Chosen = Mapping[str, bool]
"""Gates that were set, to their default or not."""


def feature_gates(value: str) -> Chosen:
    """Read ``Gate=true,Gate=false``; of two for one gate, the last one counts.

    ``AllAlpha`` and ``AllBeta`` set those that are not named. Raises ``ValueError`` for unknown
    gates.
    """
    chosen: dict[str, bool] = {}
    for part in filter(None, words(value)):
        name, equals, setting = (text.strip() for text in part.partition("="))
        if name not in GATES:
            raise ValueError(f"unrecognized feature gate: {name}; there are {', '.join(GATES)}")
        if not equals:
            raise ValueError(f"missing bool value for {name}")
        try:
            chosen[name] = boolean(setting)
        except ValueError as error:
            raise ValueError(f"invalid value of {name}={setting}: {error}") from None
    for group, stage in _GROUPS.items():
        if group in chosen:
            rest = (name for name, gate in GATES.items() if gate.stage == stage)
            chosen = {**dict.fromkeys(rest, chosen[group]), **chosen}
    return dict(sorted(chosen.items()))


def enabled(chosen: Chosen) -> frozenset[str]:
    """Return the gates that are on."""
    return frozenset(name for name, gate in GATES.items() if chosen.get(name, gate.default))


def without_effect(chosen: Chosen) -> Iterator[str]:
    """Yield what to say in the log about gates whose change makes no difference."""
    for name, setting in chosen.items():
        gate = GATES[name]
        if gate.same and setting != gate.default:
            yield f"--feature-gates: {name}={str(setting).lower()} has no effect: {gate.same}"
