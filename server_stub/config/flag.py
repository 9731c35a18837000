"""What a flag is, and how a class of settings says which flag sets a field."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, Final, Generic, TypeVar, overload

from . import values

T = TypeVar("T")
U = TypeVar("U")

MEMBER: Final = "Member"
CLUSTERING: Final = "Clustering"
SECURITY: Final = "Security"
AUTH: Final = "Auth"
MONITORING: Final = "Profiling and Monitoring"
LOGGING: Final = "Logging"
TUNING: Final = "Tuning"
UNSAFE: Final = "Unsafe"
BEYOND_ETCD: Final = "Beyond etcd"
CONFIG_FILE: Final = "Configuration file"
FORMER: Final = "Of former releases"
SECTIONS: Final = (
    *(MEMBER, CLUSTERING, SECURITY, AUTH, MONITORING, LOGGING, TUNING, UNSAFE),
    *(BEYOND_ETCD, CONFIG_FILE, FORMER),
)
"""The headings in the text of ``--help``: etcd's, and a few more."""


class FlagError(Exception):
    """A wrong or unsupported flag or variable; the text names it."""


class Support(Enum):
    """What happens if a flag is set to another value than its default."""

    SUPPORTED = auto()
    IGNORED = auto()
    REFUSED = auto()


@dataclass(frozen=True, slots=True)
class Flag(Generic[T]):
    """A flag of the server."""

    section: str
    """One of ``SECTIONS``."""
    name: str
    default: str
    read: Callable[[str], T]
    help: str
    support: Support = Support.SUPPORTED
    reason: str = ""
    """Why it is ignored or refused, as the second half of a sentence."""
    old_name: str = ""
    """Its name in etcd 3.5."""
    gate: str = ""
    """The feature gate that replaces it since etcd 3.6."""
    deprecation: str = ""
    """What etcd says when it is set, because a later release will not have it."""
    zero: T | None = None
    """What 0 stands for. None: for itself."""

    @overload
    def field(self) -> T: ...
    @overload
    def field(self, default: U) -> U: ...
    def field(self, default: Any = None) -> Any:
        """Return a field of a dataclass that this flag sets; type checkers see its value.

        ``default`` is for settings that are not made from flags, where the flag's does not fit.
        """
        value = self.value(self.default, self.name) if default is None else default
        return dataclasses.field(default=value, metadata={"flag": self})

    @property
    def names(self) -> tuple[str, ...]:
        return (self.name, self.old_name) if self.old_name else (self.name,)

    @property
    def is_switch(self) -> bool:
        """Whether the flag without a value means true."""
        return self.read is values.boolean

    @property
    def is_integer(self) -> bool:
        return self.default.isdecimal() and self.read is not values.text

    @property
    def is_duration(self) -> bool:
        return self.read is values.duration

    def value(self, text: str, spelled: str) -> T:
        """Read a value; raises ``FlagError``, which names the flag as ``spelled``."""
        try:
            value = self.read(text)
        except ValueError as error:
            raise FlagError(f'invalid value "{text}" for {spelled}: {error}') from None
        return value if value or self.zero is None else self.zero

    def warning(self, spelled: str) -> str:
        """Return what etcd says of a flag that it gives up; empty: nothing.

        ``spelled`` is how it was set: on the command line, as a variable or in a file.
        """
        if not self.old_name or self.old_name not in spelled.lower().replace("_", "-"):
            return self.deprecation
        instead = f"--feature-gates={self.gate}=true" if self.gate else f"--{self.name}"
        return (
            f"--{self.old_name} is deprecated in v3.6 and will be decommissioned in v3.7."
            f" Use '{instead}' instead."
        )

    def usage(self) -> list[str]:
        """Return its lines in the text of ``--help``, for a terminal of 80 columns."""
        from textwrap import TextWrapper  # only help needs it

        if self.support is Support.REFUSED:
            about = f"Refused: {self.reason}."
        elif self.support is Support.IGNORED:
            about = f"{self.help} (without effect: {self.reason})."
        else:
            about = f"{self.help}."
        text = TextWrapper(80, subsequent_indent="    ", break_on_hyphens=False)
        return [*text.wrap(f"  --{self.name} '{self.default}'"), *text.wrap(f"    {about}")]


def ignored(
    section: str,
    name: str,
    default: str,
    reader: Callable[[str], Any],
    help: str,  # noqa: A002 - the word of the table's column
    reason: str,
    **more: str,
) -> Flag[Any]:
    """Return a flag that is accepted and has no effect."""
    return Flag(section, name, default, reader, help, Support.IGNORED, reason, **more)


def refused(
    section: str, name: str, default: str, reader: Callable[[str], Any], reason: str
) -> Flag[Any]:
    """Return a flag that is refused unless it has its default."""
    return Flag(section, name, default, reader, reason, Support.REFUSED, reason)


def flags_of(settings: type) -> dict[str, Flag[Any]]:
    """Return the flags that set the fields of a dataclass, by the names of the fields."""
    return {
        each.name: each.metadata["flag"]
        for each in dataclasses.fields(settings)
        if "flag" in each.metadata
    }


def fields_of(settings: type, by_flag: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields whose flags are among these values, which are by the names of the flags."""
    return {
        name: by_flag[flag.name]
        for name, flag in flags_of(settings).items()
        if flag.name in by_flag
    }
