"""Checks for features of Spring and Quarkus that change a file's meaning but are not applied."""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from .dotted_names import nest
from .file_options import FileOptions
from .paths import below
from .profiles import DEFAULT_PROFILE, names_in, relaxed, take
from .values import all_values

_IMPORT: Final = ("spring", "config", "import")
_PLACEHOLDER: Final = re.compile(r"\$\{[\w.-]+[:}]")
_SUFFIXES: Final = (".properties", ".yml", ".yaml")


def check_imports(values: Mapping[Any, Any]) -> None:
    """Raise ValueError if the settings are incomplete without another file."""
    if take(values, _IMPORT)[0]:
        raise ValueError(
            f"{'.'.join(_IMPORT)} is not followed; copy the imported settings into this file, and "
            "remove the import"
        )


def check_profile_files(file: Path, options: FileOptions) -> None:
    """Raise ValueError if a selected profile has a file of its own, as in application-prod.yml."""
    profiles = [each for each in names_in(options.profile) if each != DEFAULT_PROFILE]
    for name in (f"{file.stem}-{each}{suffix}" for each in profiles for suffix in _SUFFIXES):
        if (file.parent / name).is_file():
            raise ValueError(
                f"the profile also has settings in {name}, which is not read; move them into "
                f"this file, or pass {options.spell('profile', DEFAULT_PROFILE)} and publish "
                f"{name} to its own environment"
            )


def check_relaxed_names(documents: Sequence[Mapping[Any, Any]]) -> None:
    """Raise ValueError if an override works only in Spring, where maxSize is max-size."""
    spellings: dict[Any, Any] = {}
    for document in documents:
        _add_spellings(spellings, nest([document], is_partial=True), "")


def _add_spellings(earlier: dict[Any, Any], values: Mapping[Any, Any], path: str) -> None:
    """Compare a section with the earlier ones. ``earlier`` is a tree by relaxed name and name."""
    for name in values:
        spellings = earlier.get(relaxed(name))
        if isinstance(name, str) and spellings and name not in spellings:
            other = below(path, next(iter(spellings)))
            raise ValueError(f"{below(path, name)} would not override {other}; use one spelling")
    for name, value in values.items():
        inner = earlier.setdefault(relaxed(name), {}).setdefault(name, {})
        if isinstance(value, Mapping):
            _add_spellings(inner, value, below(path, name))


def has_framework_settings(documents: Sequence[Mapping[Any, Any]]) -> bool:
    """Return whether a file belongs to a Spring or Quarkus application."""
    roots = {str(name).partition(".")[0] for document in documents for name in document}
    return not roots.isdisjoint(("spring", "quarkus"))


def paths_with_placeholders(values: Mapping[Any, Any]) -> list[str]:
    """Return the settings that have a placeholder such as ``${DB_HOST}``."""
    texts = ((path, value) for path, value in all_values(values) if isinstance(value, str))
    return [path for path, text in texts if _PLACEHOLDER.search(text)]
