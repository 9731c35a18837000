"""The state of a layer's releases, and the check that a change is based on it."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from hashlib import sha256
from typing import Any, Final, Self, TypeAlias

from ...errors import InvalidArgument, SettingsConflict
from ...results import KeyValue
from .reach import Reach
from .release import Canary, Layer, Pointer, Release

BasedOn: TypeAlias = int | str | None
"""The number of the active release, a token for the whole state, or None for no check."""

_TOKEN: Final = re.compile(r"r[0-9]+-[0-9a-f]{8}")


@dataclass(frozen=True, slots=True)
class ReleaseState:
    """The active release and the canaries of an application's environment, read together.

    Args:
        release: The active release, or None.
        trials: The running canaries.
        token: A value for ``based_on`` that stands for this state. Any later change invalidates
            it, even one that has been reverted.
    """

    release: Release | None
    trials: tuple[Canary, ...]
    token: str

    @property
    def values(self) -> Mapping[str, Any]:
        """The values of the active release, which are empty if there is none."""
        return self.release.values if self.release else {}


@dataclass(frozen=True, slots=True)
class CanaryChange:
    """The result of widening, promoting, aborting or resuming a canary.

    Args:
        canary: The canary with its latest limits, or None if the call changed nothing.
        token: A value for ``based_on`` that stands for the state after the call.
        reach: The instances that the canary selects, or selected before its promotion. None
            after an abort.
        ended_trials: The other canaries that a promotion ended.
    """

    canary: Canary | None
    token: str
    reach: Reach | None = None
    ended_trials: tuple[Canary, ...] = ()


@dataclass(frozen=True, slots=True)
class Head:
    """A layer's pointer, and the revision that wrote it."""

    layer: Layer
    pointer: Pointer
    revision: int
    """0 if nothing has been published."""

    @classmethod
    def parse(cls, layer: Layer, kv: KeyValue | None) -> Self:
        """Parse a layer's pointer key. Raises SettingsError."""
        if kv is None:
            return cls(layer, Pointer(), 0)
        return cls(layer, Pointer.from_json(kv.value), kv.mod_revision)

    @property
    def token(self) -> str:
        """The token for this state.

        The revision reveals changes that were reverted. The digest tells apart two layers, and
        pointers that share a revision because their keys were copied.
        """
        pointer = self.pointer
        trials = [
            (each.release, sorted(each.labels.items()), float(each.percent))
            for each in pointer.trials
        ]
        state = ascii((str(self.layer), pointer.release, pointer.latest, trials))
        return f"r{self.revision}-{sha256(state.encode()).hexdigest()[:8]}"

    def check(self, based_on: BasedOn) -> None:
        """Raise SettingsConflict unless this is the state that a change is based on."""
        if based_on is None:
            return
        if isinstance(based_on, str) and _TOKEN.fullmatch(based_on):
            if based_on == self.token:
                return
            problem = f"{self.layer} is not in the state {based_on}; {self.describe()}"
        elif isinstance(based_on, int):
            if based_on == self.pointer.release:
                return
            active = self.pointer.release
            problem = f"the active release of {self.layer} is {active}, not {based_on}"
        else:
            raise InvalidArgument(
                f"based_on must be a release number or a token from state(); got {based_on!r:.60}"
            )
        raise SettingsConflict(f"nothing was published: {problem}; read it again and retry")

    def describe(self) -> str:
        """Describe the state, as in "release 3 is active, and canary 4 is running"."""
        number, trials = self.pointer.release, self.pointer.trials
        active = f"release {number} is active" if number else "no release is active"
        running = ", ".join(str(each.release) for each in trials)
        if len(trials) > 1:
            return f"{active}, and canaries {running} are running"
        return f"{active}, and canary {running} is running" if trials else active
