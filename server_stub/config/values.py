"""Parsers for flag values, which accept what Go's flag package and etcd accept.

Each parser converts text to a typed value or raises ``ValueError`` with the reason. The caller adds
the flag's name to the error.
"""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from ipaddress import ip_address
from pathlib import Path
from typing import Final
from urllib.parse import SplitResult, urlsplit

from ...base.text.go_syntax import boolean as boolean
from ...base.text.go_syntax import duration as duration
from ...base.text.nesting import parse_json

LOG_LEVELS: Final = ("debug", "info", "warn", "error", "dpanic", "panic", "fatal")
_DEFAULT_QUOTA_BYTES: Final = 2 << 30


@dataclass(frozen=True, slots=True)
class Url:
    """A URL to listen on or to advertise. ``str()`` returns it as written."""

    scheme: str
    host: str
    """The host, or the path of a Unix socket."""
    port: int
    text: str

    @property
    def address(self) -> tuple[str, int]:
        """The host and port, without the scheme."""
        return self.host, self.port

    @property
    def is_socket(self) -> bool:
        """Whether the URL refers to a Unix socket."""
        return self.scheme in ("unix", "unixs")

    @property
    def is_secure(self) -> bool:
        """Whether the URL uses TLS."""
        return self.scheme in ("https", "unixs")

    def __str__(self) -> str:
        return self.text


def text(value: str) -> str:
    """Return the text unchanged."""
    return value


def utf_8(value: str) -> str:
    """Parse text that other members receive. Unlike a path, it cannot hold arbitrary bytes."""
    try:
        value.encode()
    except UnicodeEncodeError:
        raise ValueError("must be valid UTF-8") from None
    return value


def path(value: str) -> Path | None:
    """Parse a path, or return None for an empty string."""
    return Path(value) if value else None


def data_dir(value: str, member: str) -> Path:
    """Return the data directory, which defaults to ``<member>.etcd``."""
    return Path(value or f"{member}.etcd")


def integer(value: str) -> int:
    """Parse a signed 64-bit integer, in decimal or with one of Go's prefixes (0, 0o, 0b, 0x)."""
    number = _whole_number(value)
    if not -(2**63) <= number < 2**63:
        raise ValueError("out of range (64 bits)")
    return number


def unsigned(value: str) -> int:
    """Parse an unsigned 64-bit integer, capped so that it also fits a signed one."""
    number = _whole_number(value)
    if number < 0:
        raise ValueError("must not be negative")
    if number >= 2**64:
        raise ValueError("out of range (64 bits)")
    return min(number, 2**63 - 1)


def _whole_number(value: str) -> int:
    if not re.fullmatch(r"[+-]?[0-9][0-9a-zA-Z_]*", value):
        raise ValueError("not a whole number")
    old_octal = re.fullmatch(r"([+-]?)0([0-7]+)", value)
    try:
        return int(old_octal[1] + old_octal[2], 8) if old_octal else int(value, 0)
    except ValueError:
        raise ValueError("not a whole number") from None


def quota(value: str) -> int:
    """Parse the quota in bytes, and return 0 for no quota.

    As in etcd, a value of 0 selects the default and a negative value disables the quota.
    """
    return max(integer(value) or _DEFAULT_QUOTA_BYTES, 0)


def between(low: int, high: int) -> Callable[[str], int]:
    """Return a parser for integers from ``low`` to ``high``."""

    def bounded(value: str) -> int:
        number = integer(value)
        if not low <= number <= high:
            raise ValueError(f"must be from {low} to {high}")
        return number

    return bounded


def meaning[T](meanings: Mapping[str, T]) -> Callable[[str], T]:
    """Return a parser that accepts only the keys of ``meanings``, and returns their values."""

    def parse(value: str) -> T:
        if value not in meanings:
            raise ValueError("must be one of " + ", ".join(map(repr, meanings)))
        return meanings[value]

    return parse


def one_of(*choices: str) -> Callable[[str], str]:
    """Return a parser that accepts only ``choices``."""
    return meaning({choice: choice for choice in choices})


def words(value: str) -> tuple[str, ...]:
    """Parse a comma-separated list, which may be empty."""
    return tuple(word.strip() for word in value.split(",")) if value else ()


def word_set(value: str) -> frozenset[str]:
    """Parse a comma-separated set."""
    return frozenset(words(value))


def log_outputs(value: str) -> tuple[str, ...]:
    """Parse the log destinations. An empty string selects the default."""
    found = words(value) or ("default",)
    if "systemd/journal" in found:
        raise ValueError("use stderr, which systemd forwards to the journal")
    return found


def log_level(value: str) -> str:
    """Parse a log level. Like etcd, this ignores case and accepts ``warning`` for ``warn``."""
    return "warn" if value.lower() == "warning" else one_of(*LOG_LEVELS)(value.lower())


def log_rotation(value: str) -> tuple[int, int]:
    """Parse the rotation JSON into the maximum file size in bytes and the number of backups."""
    try:
        options = parse_json(value)
        size_mb, backups = int(options.get("maxsize") or 100), int(options.get("maxbackups") or 0)
    except ValueError, TypeError, AttributeError, OverflowError:
        raise ValueError('expected JSON like {"maxsize": 100, "maxbackups": 5}') from None
    if size_mb < 1 or backups < 0:
        raise ValueError("maxsize must be positive, and maxbackups must not be negative")
    return size_mb * 1_000_000, backups


def urls(value: str) -> tuple[Url, ...]:
    """Parse a comma-separated list of URLs, dropping duplicates."""
    return tuple(dict.fromkeys(url(part) for part in words(value)))


def url(value: str) -> Url:
    """Parse a URL of the form ``scheme://host:port`` or ``unix://path``."""
    try:
        parts = urlsplit(value)
    except ValueError as error:
        raise ValueError(f"{error}: {value}") from None
    if parts.scheme not in ("http", "https", "unix", "unixs"):
        raise ValueError(f"URL scheme must be http, https, unix, or unixs: {value}")
    if parts.scheme in ("unix", "unixs"):
        return Url(parts.scheme, parts.netloc + parts.path, 0, value)
    port = _port(parts, value)
    if parts.path or parts.query or parts.fragment or parts.username is not None:
        raise ValueError(f"URL must not contain a path: {value}")
    return Url(parts.scheme, parts.hostname or "", port, value)


def _port(parts: SplitResult, value: str) -> int:
    try:
        port = parts.port
    except ValueError:
        port = None
    if port is None:
        raise ValueError(f'URL address does not have the form "host:port": {value}')
    return port


def bind_urls(value: str) -> tuple[Url, ...]:
    """Parse listen URLs, whose hosts must be ``localhost`` or IP addresses."""
    parsed = urls(value)
    for each in parsed:
        if each.host == "localhost" or each.is_socket:
            continue
        try:
            ip_address(each.host.partition("%")[0])
        except ValueError:
            raise ValueError(f"expected IP in URL for binding ({each})") from None
    return parsed


def required_bind_urls(value: str) -> tuple[Url, ...]:
    """Parse one or more listen URLs."""
    return bind_urls(value) or _none_given()


def advertised_urls(value: str) -> tuple[str, ...]:
    """Parse one or more URLs to advertise."""
    return tuple(each.text for each in urls(utf_8(value)) or _none_given())


def _none_given() -> tuple[Url, ...]:
    raise ValueError("no valid URLs given")


def initial_cluster(value: str) -> tuple[tuple[str, tuple[str, ...]], ...]:
    """Parse ``name=url,name=url,...`` into names and peer URLs. A name may repeat.

    Like etcd, this skips empty entries, such as the one after the last comma of a template's loop.
    """
    members: dict[str, tuple[str, ...]] = {}
    for part in filter(None, words(utf_8(value))):
        name, equals, peer_url = part.partition("=")
        if not equals or not name:
            raise ValueError(f'expected "name=url": {part}')
        url(peer_url)
        members[name] = (*members.get(name, ()), peer_url)
    if value and not members:  # an empty result would start a separate cluster of one member
        raise ValueError('expected at least one "name=url"')
    return tuple(members.items())
