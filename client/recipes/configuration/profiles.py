"""The selection of documents from a file that has Spring or Quarkus profiles.

Spring's rules are those of https://docs.spring.io/spring-boot/reference/features/profiles.html:

- Later documents override earlier ones. Lists are replaced whole, and empty sections are ignored.
- The value of ``on-cloud-platform`` counts as a profile. Selectors are removed from the result.
- ``spring.profiles.active`` selects nothing here, because it usually names the developer's profile.
"""

import re
from collections.abc import Container, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from .dotted_names import Index, nest, split_name
from .file_options import FileOptions, OptionNeeded
from .paths import below
from .quarkus import (
    BUILT_IN_PROFILES,
    Override,
    has_quarkus_settings,
    in_merge_order,
    profiles_of,
    split_overrides,
)

DEFAULT_PROFILE: Final = "default"
MAX_EXPRESSION_TOKENS: Final = 200

_ON_PROFILE: Final = ("spring", "config", "activate", "on-profile")
_ON_PLATFORM: Final = ("spring", "config", "activate", "on-cloud-platform")
_PROFILES: Final = ("spring", "profiles")
"""The selector before Spring Boot 2.4, and the section that has ``include`` and ``group``."""
_NAME: Final = r"[^\s()!&|]+"


@dataclass(frozen=True, slots=True)
class _Document:
    """A document's settings, and the conditions under which they apply."""

    values: Mapping[Any, Any]
    conditions: Sequence[Sequence[str]]
    """Lists of profile expressions. One expression in each list must match."""

    @classmethod
    def of(cls, values: Mapping[Any, Any]) -> _Document:
        profiles, values = take(values, _ON_PROFILE)
        platforms, values = take(values, _ON_PLATFORM)
        legacy, values = take(values, _PROFILES)
        excluded = [[each] for each in legacy if each.startswith("!")]  # These must all hold.
        included = [each for each in legacy if not each.startswith("!")]
        return cls(values, [each for each in (profiles, platforms, included, *excluded) if each])

    @property
    def profiles(self) -> list[str]:
        """The profiles that the conditions mention."""
        return re.findall(_NAME, " ".join(" ".join(each) for each in self.conditions))

    def applies(self, active: Container[str]) -> bool:
        return all(any(matches(each, active) for each in one_of) for one_of in self.conditions)


def select_documents(
    documents: Sequence[Mapping[Any, Any]], options: FileOptions, named_for: str = ""
) -> tuple[Sequence[Mapping[Any, Any]], set[str]]:
    """Return the documents that apply, without their selectors, and the active profiles.

    ``named_for`` is the profile in a file name such as ``application-prod.yml``. Raises ValueError.
    """
    if options.profile is None and len(documents) < 2:
        return documents, set()
    parsed = [_Document.of(each) for each in documents]
    known = list(dict.fromkeys(name for each in parsed for name in each.profiles))
    default = options.spell("profile", DEFAULT_PROFILE)
    for_shared = f"pass {default} for the shared settings"
    if options.profile is None:
        if known:
            example = next((name for name in known if name != DEFAULT_PROFILE), "NAME")
            raise OptionNeeded(
                "profile",
                f"the file has the profiles {', '.join(known)}",
                f"select one with {options.spell('profile', example)}, or {for_shared}",
            )
        if path := _first_override(documents):
            raise OptionNeeded(
                "profile",
                f"{path} has different values in two documents, and neither has a profile",
                f"pass {default} to let later documents override earlier ones",
            )
        return documents, set()
    wanted = names_in(options.profile)
    if not wanted:  # probably an unset variable in a deployment script
        raise OptionNeeded("profile", "the profile name is empty", for_shared)
    split = [split_overrides(each.values) for each in parsed]
    prefixes = profiles_of(each for _, overrides in split for each in overrides)
    known = list(dict.fromkeys([*known, *prefixes]))
    is_quarkus = bool(prefixes) or any(map(has_quarkus_settings, documents))
    accepted = {*known, named_for, DEFAULT_PROFILE, *(BUILT_IN_PROFILES if is_quarkus else ())}
    for name in wanted:
        if name not in accepted and not _group(parsed, name):
            others = f", only {', '.join(known)}" if known else ""
            raise OptionNeeded("profile", f"the file has no profile {name!r}{others}", for_shared)
    active = _with_included(parsed, set(wanted))
    applying = [parts for each, parts in zip(parsed, split, strict=True) if each.applies(active)]
    shared = [values for values, _ in applying]
    overrides = [each for _, found in applying for each in found]
    with_parents = _with_parents(shared, overrides, wanted)
    return [*shared, *in_merge_order(overrides, with_parents)], {*active, *with_parents}


def included_profiles(documents: Sequence[Mapping[Any, Any]]) -> set[str]:
    """Return the profiles that a file activates even if none is selected."""
    included = _with_included([_Document.of(each) for each in documents], {DEFAULT_PROFILE})
    return {*included, *_with_parents(documents, (), ())} - {DEFAULT_PROFILE}


def matches(expression: str, active: Container[str]) -> bool:
    """Evaluate a profile expression such as ``prod & (eu | !us)``. Raises ValueError."""
    tokens = re.findall(rf"{_NAME}|\S", expression)[::-1]
    if len(tokens) > MAX_EXPRESSION_TOKENS:
        raise ValueError(
            f"a profile expression exceeds {MAX_EXPRESSION_TOKENS} names and operators"
        )
    malformed = ValueError(
        f"the profile expression {expression!r} is malformed; "
        "combine names with !, & and |, and use parentheses to mix & and |"
    )

    def operand() -> bool:
        token = tokens.pop() if tokens else ")"
        if token == "!":
            return not operand()
        if token == "(":
            return operation(until=")")
        if token in ("&", "|", ")"):
            raise malformed
        return token in active

    def operation(until: str) -> bool:
        results, operators = [operand()], set[str]()
        while (token := tokens.pop() if tokens else "") != until:
            operators.add(token)
            if operators not in ({"&"}, {"|"}):
                raise malformed
            results.append(operand())
        return all(results) if "&" in operators else any(results)

    return operation(until="")


def _with_included(documents: Sequence[_Document], wanted: set[str]) -> set[str]:
    """Add the profiles that ``spring.profiles.include`` and ``spring.profiles.group`` activate."""
    active: set[str] = set()
    while added := wanted - active:
        active |= added
        applying = [each for each in documents if each.applies(active)]
        for document in applying:
            wanted.update(take(document.values, (*_PROFILES, "include"))[0])
        for name in added:
            wanted.update(_group(applying, name))
    return active


def _with_parents(
    shared: Sequence[Mapping[Any, Any]], overrides: Sequence[Override], wanted: Sequence[str]
) -> list[str]:
    """Return the Quarkus profiles and their ancestors, lowest priority first."""
    parents: dict[str, list[str]] = {}
    for override in sorted(overrides, key=lambda each: -len(each.profiles)):
        if names := _parents(override.values):
            parents.update(dict.fromkeys(override.profiles, names))
    pending = [*(name for each in shared for name in _parents(each)), *wanted]
    found: dict[str, None] = {}
    while pending:
        if (name := pending.pop()) not in found:
            found[name] = None
            names = parents.get(name, [])
            pending += names
            names.clear()  # Profiles may share the list, and rereading it would be quadratic.
    return list(reversed(found))


def _parents(values: Mapping[Any, Any]) -> list[str]:
    paths = ((root, "config", "profile", "parent") for root in ("smallrye", "quarkus"))
    return [name for path in paths for name in take(values, path)[0]]


def _group(documents: Sequence[_Document], name: str) -> list[str]:
    path = (*_PROFILES, "group", name)
    return [member for each in documents for member in take(each.values, path)[0]]


def take(values: Mapping[Any, Any], path: Sequence[str]) -> tuple[list[str], dict[Any, Any]]:
    """Return the list of names at a path, whether nested or dotted, and the other settings."""
    found: list[str] = []
    rest = dict(values)
    wanted = [relaxed(part) for part in path]
    for name, value in values.items():
        if not relaxed(name).startswith(wanted[0]):
            continue
        parts = [relaxed(part) for part in split_name(name) if not isinstance(part, Index)]
        if parts == wanted and not isinstance(value, Mapping):
            found += names_in(rest.pop(name))
        elif isinstance(value, Mapping) and parts == wanted[:-1][: len(parts)]:
            inner, rest[name] = take(value, path[len(parts) :])
            found += inner
            if value and not rest[name]:
                del rest[name]
    return found, rest


def relaxed(name: Any) -> str:
    """Normalize a name as Spring does, so that ``onProfile`` equals ``on-profile``."""
    return str(name).lower().replace("-", "").replace("_", "")


def names_in(value: Any) -> list[str]:
    """Return the items of a list or of a comma-separated string."""
    items = value if isinstance(value, list | tuple) else [value]
    names = (name for each in items if each is not None for name in str(each).split(","))
    return [name.strip() for name in names if name.strip()]


def _first_override(documents: Sequence[Mapping[Any, Any]]) -> str:
    """Return the first setting to which two documents give different values, if any."""
    seen: dict[Any, Any] = {}
    nested = (nest([each], is_partial=True) for each in documents)
    return next(filter(None, (_add_new(seen, each, "") for each in nested)), "")


def _add_new(seen: dict[Any, Any], values: Mapping[Any, Any], path: str) -> str:
    for name, value in values.items():
        if isinstance(value, Mapping) and isinstance(seen.setdefault(name, {}), dict):
            if found := _add_new(seen[name], value, below(path, name)):
                return found
        elif seen.setdefault(name, value) != value:
            return below(path, name)
    return ""
