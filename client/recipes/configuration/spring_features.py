"""Checks for features of Spring and Quarkus that change a file's meaning but are not applied."""

import re
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from .dotted_names import nest
from .paths import below
from .profiles import relaxed, take

_IMPORT: Final = ("spring", "config", "import")
_AROUND_FILE_NAME: Final = re.compile(r"^(?:optional:)?(?:file:|classpath:)?/*|\[\.\w+\]$")
"""The parts of ``optional:file:.env[.properties]`` that are not the file's name."""
_SUFFIXES: Final = (".properties", ".yml", ".yaml")


def check_imports(file: Path, documents: Iterable[Mapping[Any, Any]]) -> None:
    """Raise ValueError if a document imports a file that is next to its own."""
    for location in (each for document in documents for each in take(document, _IMPORT)[0]):
        name = _AROUND_FILE_NAME.sub("", location)
        if (file.parent / name).is_file():
            raise ValueError(
                f"{'.'.join(_IMPORT)} names {name}, which is not read; copy its settings into "
                "this file, and remove the import"
            )


def check_profile_files(file: Path, profiles: Iterable[str]) -> None:
    """Raise ValueError if an active profile has a separate file, as in application-prod.yml."""
    for profile in sorted(profiles):
        for name in (f"{file.stem}-{profile}{suffix}" for suffix in _SUFFIXES):
            if (file.parent / name).is_file():
                raise ValueError(
                    f"the profile {profile} also has settings in {name}, which is not read; move "
                    "them to the end of this file, under that profile, and delete that file"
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
