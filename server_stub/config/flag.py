"""The ``Flag`` class, which describes a flag and binds it to a field of a settings dataclass."""

import dataclasses
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, Final, overload
lazy from textwrap import TextWrapper

from . import values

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
LEGACY: Final = "Legacy"
SECTIONS: Final = (
    *(MEMBER, CLUSTERING, SECURITY, AUTH, MONITORING, LOGGING, TUNING, UNSAFE),
    *(BEYOND_ETCD, CONFIG_FILE, LEGACY),
)
"""The headings in ``--help``, which are etcd's plus a few more."""


class FlagError(Exception):
    """An invalid or unsupported flag, environment variable or file setting."""


class Support(Enum):
    """The server's treatment of a flag that has a non-default value."""

    SUPPORTED = auto()
    IGNORED = auto()
    REJECTED = auto()


@dataclass(frozen=True, slots=True)
class Flag[T]:
    """A server flag."""

    section: str
    """One of ``SECTIONS``."""
    name: str
    default: str
    read: Callable[[str], T]
    help: str
    support: Support = Support.SUPPORTED
    reason: str = ""
    """Why the flag is ignored or rejected, as a clause that follows a colon."""
    old_name: str = ""
    """The flag's name in etcd 3.5."""
    gate: str = ""
    """The feature gate that replaces the flag since etcd 3.6."""
    deprecation: str = ""
    """etcd's deprecation warning for the flag."""
    zero: T | None = None
    """The value that replaces 0, if any."""

    @overload
    def field(self) -> T: ...
    @overload
    def field[U](self, default: U) -> U: ...
    def field(self, default: Any = None) -> Any:
        """Return a dataclass field that this flag sets, typed as the flag's value.

        ``default`` replaces the flag's default in settings that are constructed directly.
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
        """Parse a value, or raise a ``FlagError`` that refers to the flag as ``spelled``."""
        try:
            value = self.read(text)
        except ValueError as error:
            raise FlagError(f'invalid value "{text}" for {spelled}: {error}') from None
        return value if value or self.zero is None else self.zero

    def warning(self, spelled: str) -> str:
        """Return etcd's deprecation warning for the flag, or an empty string.

        ``spelled`` is the name as written on the command line, in the environment or in a file.
        """
        if not self.old_name or self.old_name not in spelled.lower().replace("_", "-"):
            return self.deprecation
        instead = f"--feature-gates={self.gate}=true" if self.gate else f"--{self.name}"
        return (
            f"--{self.old_name} is deprecated in v3.6 and will be decommissioned in v3.7."
            f" Use '{instead}' instead."
        )

    def usage(self) -> list[str]:
        """Return the flag's lines in ``--help``, wrapped at 80 columns."""
        if self.support is Support.REJECTED:
            about = f"Not supported: {self.reason}."
        elif self.support is Support.IGNORED:
            about = f"{self.help} (no effect: {self.reason})."
        else:
            about = f"{self.help}."
        text = TextWrapper(80, subsequent_indent="    ", break_on_hyphens=False)
        return [*text.wrap(f"  --{self.name} '{self.default}'"), *text.wrap(f"    {about}")]


def ignored(
    section: str,
    name: str,
    default: str,
    reader: Callable[[str], Any],
    help: str,  # noqa: A002 - named after the Flag field
    reason: str,
    **more: str,
) -> Flag[Any]:
    """Return a flag that is accepted and has no effect."""
    return Flag(section, name, default, reader, help, Support.IGNORED, reason, **more)


def rejected(
    section: str, name: str, default: str, reader: Callable[[str], Any], reason: str
) -> Flag[Any]:
    """Return a flag that is rejected unless it has its default value."""
    return Flag(section, name, default, reader, reason, Support.REJECTED, reason)


def flags_of(settings: type) -> dict[str, Flag[Any]]:
    """Return the flags that set the fields of a dataclass, by field name."""
    return {
        each.name: each.metadata["flag"]
        for each in dataclasses.fields(settings)
        if "flag" in each.metadata
    }


def fields_of(settings: type, by_flag: Mapping[str, Any]) -> dict[str, Any]:
    """Convert values keyed by flag name to the fields of a dataclass, skipping absent flags."""
    return {
        name: by_flag[flag.name]
        for name, flag in flags_of(settings).items()
        if flag.name in by_flag
    }
