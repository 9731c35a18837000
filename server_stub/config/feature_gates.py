"""The feature gates of etcd 3.7 and their effect on the bundled server."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Final, Literal

from .values import boolean, words


@dataclass(frozen=True, slots=True)
class Gate:
    """A feature that ``--feature-gates`` turns on or off."""

    stage: Literal["alpha", "beta"]
    default: bool = False
    no_effect_reason: str = ""
    """Why the gate has no effect, as a clause that follows a colon. Empty if it has one."""


GATES: Final[Mapping[str, Gate]] = {
    "AllAlpha": Gate("alpha"),
    "AllBeta": Gate("beta"),
    "CompactHashCheck": Gate("alpha"),
    "FastLeaseKeepAlive": Gate("beta", True, "lease renewals always take the fast path"),
    "InitialCorruptCheck": Gate("alpha"),
    "LeaseCheckpoint": Gate("alpha"),
    "LeaseCheckpointPersist": Gate("alpha", False, "checkpoints are always persisted"),
    "PriorityRequest": Gate("alpha", False, "lease revocations always have priority"),
    "SetMemberLocalAddr": Gate("alpha"),
    "StopGRPCServiceOnDefrag": Gate("alpha"),
    "TxnModeWriteWithSharedBuffer": Gate("beta", True, "it only applies to the Go implementation"),
}
_GROUPS: Final = {"AllAlpha": "alpha", "AllBeta": "beta"}

Chosen = Mapping[str, bool]
"""The gates that were set explicitly, even if to their defaults."""


def feature_gates(value: str) -> Chosen:
    """Parse ``Gate=true,Gate=false``, or raise ``ValueError``. A gate's last value wins.

    ``AllAlpha`` and ``AllBeta`` set the gates of their stage that are not listed.
    """
    chosen: dict[str, bool] = {}
    for part in filter(None, words(value)):
        name, equals, setting = (text.strip() for text in part.partition("="))
        if name not in GATES:
            raise ValueError(f"unrecognized feature gate: {name}; the gates are {', '.join(GATES)}")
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
    """Return the gates that are enabled."""
    return frozenset(name for name, gate in GATES.items() if chosen.get(name, gate.default))


def without_effect(chosen: Chosen) -> Iterator[str]:
    """Yield a warning for each changed gate that has no effect."""
    for name, setting in chosen.items():
        gate = GATES[name]
        if (reason := gate.no_effect_reason) and setting != gate.default:
            yield f"--feature-gates: {name}={str(setting).lower()} has no effect: {reason}"
