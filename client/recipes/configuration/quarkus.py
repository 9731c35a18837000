"""Quarkus profiles, which prefix a name (``%prod.port``) or name a YAML section (``"%prod":``).

The rules are those of https://smallrye.io/smallrye-config/Main/config/profiles/.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from .file_options import FileOptions, OptionNeeded

BUILT_IN_PROFILES: Final = ("dev", "test", "prod")
"""The profiles that every Quarkus application has, even if its file does not mention them."""

_PREFIXED: Final = re.compile(r"%(\w[\w, -]*)(?:\.(.+))?", re.DOTALL)


@dataclass(frozen=True, slots=True)
class Override:
    """Settings that apply if one of the profiles is active."""

    profiles: Sequence[str]
    values: Mapping[Any, Any]


def split_overrides(document: Mapping[Any, Any]) -> tuple[dict[Any, Any], list[Override]]:
    """Return a document's shared settings, and its overrides without their prefixes."""
    shared: dict[Any, Any] = {}
    sections: dict[str, Mapping[Any, Any]] = {}
    prefixed: dict[str, dict[str, Any]] = {}
    for name, value in document.items():
        found = _PREFIXED.fullmatch(name) if isinstance(name, str) else None
        if found and found[2]:
            prefixed.setdefault(found[1], {})[found[2]] = value
        elif found and isinstance(value, Mapping | None):
            sections[found[1]] = value or {}
        else:
            shared[name] = value
    return shared, [
        Override(names.replace(",", " ").split(), values)
        for names, values in (*sections.items(), *prefixed.items())
    ]


def has_quarkus_settings(document: Mapping[Any, Any]) -> bool:
    """Return whether a document configures Quarkus itself, as ``quarkus.http.port`` does."""
    return any(str(name).partition(".")[0] == "quarkus" for name in document)


def profiles_of(overrides: Iterable[Override]) -> list[str]:
    """Return the profiles that the overrides mention."""
    return list(dict.fromkeys(name for each in overrides for name in each.profiles))


def in_merge_order(overrides: Iterable[Override], active: Sequence[str]) -> list[Mapping[Any, Any]]:
    """Return the overrides that apply. The last profile wins, and ``%a`` wins over ``%a,b``."""
    ranks = {name: rank for rank, name in enumerate(active)}

    def priority(override: Override) -> tuple[int, int]:
        return max(ranks.get(name, -1) for name in override.profiles), -len(override.profiles)

    applying = (each for each in overrides if any(name in ranks for name in each.profiles))
    return [each.values for each in sorted(applying, key=priority) if each.values]


def unapplied_profiles(documents: Iterable[Mapping[Any, Any]], options: FileOptions) -> list[str]:
    """Reject the overrides in a file that is read without a profile. Raises OptionNeeded.

    A name in any other file may start with a percent sign too. So if the options say to keep names
    as they are written, this returns a warning instead.
    """
    overrides = (each for document in documents for each in split_overrides(document)[1])
    names = profiles_of(each for each in overrides if each.values)
    if not names:
        return []
    problem = f"the file has the Quarkus profiles {', '.join(names):.200}"
    advice = f"select one with {options.spell('profile', names[0])}"
    if options.dotted_names == "keep":
        return [f"{problem}, which were not applied; {advice}"]
    keep = options.spell("dotted_names", "keep")
    raise OptionNeeded("profile", problem, f"{advice}, or pass {keep} to keep the names as written")
