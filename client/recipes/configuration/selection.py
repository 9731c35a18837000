"""The choice of settings to copy from one environment to another."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from ...errors import InvalidArgument
from .paths import ABSENT, Steps, check_spelling, parse_path, path_text, value_at


@dataclass(frozen=True, slots=True)
class Selection:
    """Paths of settings. The path of a section or list covers everything in it."""

    only: frozenset[Steps] | None
    """None selects every setting that is not excluded."""
    exclude: frozenset[Steps]

    @classmethod
    def of(cls, only: str | Iterable[str] | None, exclude: str | Iterable[str]) -> Selection:
        """Validate the arguments of ``copy_from``. Raises InvalidArgument."""
        return cls(None if only is None else _paths("only", only), _paths("exclude", exclude))

    @property
    def is_everything(self) -> bool:
        """Whether the copy does not depend on the target's values."""
        return self.only is None and not self.exclude

    def apply(self, source: Mapping[str, Any], target: Mapping[str, Any]) -> dict[str, Any]:
        """Return the selected settings of the source with the other settings of the target.

        Raises InvalidArgument for an unknown path, because a misspelled exclusion would overwrite
        the setting that it was meant to protect.
        """
        named = self.exclude.union(self.only or ())
        unknown = [
            steps
            for steps in sorted(named, key=path_text)
            if value_at(source, steps) is ABSENT and value_at(target, steps) is ABSENT
        ]
        if unknown:
            check_spelling(source, unknown[0])
            check_spelling(target, unknown[0])
            names = ", ".join(repr(path_text(steps)) for steps in unknown)
            raise InvalidArgument(
                f"neither environment defines {names:.200}; use the paths that a diff shows"
            )
        parents = {steps[:count] for steps in named for count in range(len(steps))}

        def combine(new: Any, old: Any, here: Steps, *, is_selected: bool) -> Any:
            if here in self.exclude:
                return old
            is_selected = is_selected or here in (self.only or ())
            whole = new if is_selected else old
            if here not in parents:
                return whole
            new, old = _members(new), _members(old)
            members = {
                step: combine(
                    new.get(step, ABSENT),
                    old.get(step, ABSENT),
                    (*here, step),
                    is_selected=is_selected,
                )
                for step in new | old
            }
            return _assembled(members, whole, here)

        result = combine(source, target, (), is_selected=self.only is None)
        return {} if result is ABSENT else dict(result)


def _members(value: Any) -> dict[str | int, Any]:
    if isinstance(value, Mapping):
        return dict(value)
    return dict(enumerate(value)) if isinstance(value, list) else {}


def _assembled(members: Mapping[str | int, Any], whole: Any, here: Steps) -> Any:
    """Return the section or list with these members. ``whole`` is the value that they replace."""
    present = {step: value for step, value in members.items() if value is not ABSENT}
    if not present:
        # A section goes with its last setting, but an item must keep its place in the list.
        if isinstance(whole, list) or (isinstance(whole, Mapping) and _is_item(here)):
            return type(whole)()
        return ABSENT if _members(whole) else whole
    has_names = any(isinstance(step, str) for step in present)
    kind, noun = (Mapping, "section") if has_names else (list, "list")
    is_mixed = has_names and any(isinstance(step, int) for step in present)
    if is_mixed or not (whole is ABSENT or isinstance(whole, kind)):
        problem = f"is a {noun} in only one environment"
    elif has_names:
        return present
    elif present.keys() == set(range(len(present))):
        return [present[position] for position in range(len(present))]
    else:
        problem = "would have a gap between its items"
    raise InvalidArgument(f"{path_text(here)!r} {problem}; copy all of it or none")


def _is_item(steps: Steps) -> bool:
    return bool(steps) and isinstance(steps[-1], int)


def _paths(argument: str, given: object) -> frozenset[Steps]:
    paths = list(given) if isinstance(given, Iterable) and not isinstance(given, str) else [given]
    # An empty path, as from an unset shell variable, would select every setting.
    if not all(isinstance(each, str) and each for each in paths):
        raise InvalidArgument(f"{argument} must be a path or a list of paths; got {given!r:.100}")
    return frozenset(parse_path(str(each)) for each in paths)
