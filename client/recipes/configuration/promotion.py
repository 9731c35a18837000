"""The reasons not to promote or widen a canary. No I/O."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from ...errors import CanaryRejected, SettingsError
from .paths import ABSENT, Steps, path_text
from .reach import Reach
from .release import Canary, Layer
from .values import is_same

MAX_NAMED: Final = 5
"""The number of instances or settings that a message names."""


def overwritten(
    base: Mapping[str, Any], active: Mapping[str, Any], canary: Mapping[str, Any]
) -> list[str]:
    """Return the paths of the changes from ``base`` to ``active`` that a canary lacks.

    A canary holds complete settings, so promoting it would discard those changes.
    """
    return [path_text(steps) for steps in _conflicts((), base, active, canary)]


def _conflicts(steps: Steps, base: Any, active: Any, canary: Any) -> Iterator[Steps]:
    is_new_section = base is ABSENT and bool(active)
    earlier = {} if is_new_section else base
    if all(isinstance(each, Mapping) for each in (earlier, active, canary)):
        for name in {**active, **earlier}:
            inner = (each.get(name, ABSENT) for each in (earlier, active, canary))
            yield from _conflicts((*steps, name), *inner)
    elif not is_same(base, active) and not is_same(active, canary):
        yield steps


def check_promotion(layer: Layer, number: int, reach: Reach, paths: Sequence[str]) -> None:
    """Raise CanaryRejected if instances rejected a release, or it would overwrite ``paths``.

    The message has every reason, because forcing the promotion overrides them all.
    """
    problems = []
    if reach.rejected_by:
        names = list(dict.fromkeys(reach.rejected_by))  # Worker processes share a name.
        problems.append(
            f"was rejected by {len(reach.rejected_by)} of {reach.selected} selected instances:"
            f" {_listed(names)}; {names[0]} reports: {reach.first_error}"
        )
    if paths:
        problems.append(f"would overwrite changes made since its canary started: {_listed(paths)}")
    if problems:
        fix = "start a new canary from the active settings" if paths else "abort the canary"
        error = CanaryRejected(
            f"release {number} of {layer} {'; it also '.join(problems)};"
            f" {fix}, or force the promotion"
        )
        error.add_note("to promote it anyway, pass force=True")
        raise error


def adds_instances(before: Canary, after: Canary) -> bool:
    """Return whether new limits may select an instance that the old ones did not."""
    return after.percent > before.percent or not before.labels.items() <= after.labels.items()


def check_widening(layer: Layer, number: int, paths: Sequence[str]) -> None:
    """Raise SettingsError if a canary would overwrite ``paths`` on further instances."""
    if paths:
        raise SettingsError(
            f"release {number} of {layer} would overwrite changes made since its canary started:"
            f" {_listed(paths)}; start a new canary from the active settings, or force the change"
        )


def _listed(names: Sequence[str]) -> str:
    return ", ".join(names[:MAX_NAMED]) + (", ..." if len(names) > MAX_NAMED else "")
