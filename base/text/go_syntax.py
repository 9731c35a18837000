"""Booleans and durations in Go's syntax, as used by the flags of etcd and etcdctl.

The parsers raise ``ValueError`` with a reason for the caller to include in its message.
"""

import re
from contextlib import suppress
from decimal import Decimal
from fractions import Fraction
from typing import Final

_TRUE: Final = frozenset({"1", "t", "T", "TRUE", "true", "True"})
_FALSE: Final = frozenset({"0", "f", "F", "FALSE", "false", "False"})
_SECONDS_PER_UNIT: Final = {
    "ns": Fraction(1, 10**9),
    "us": Fraction(1, 10**6),
    "µs": Fraction(1, 10**6),
    "μs": Fraction(1, 10**6),
    "ms": Fraction(1, 1000),
    "s": Fraction(1),
    "m": Fraction(60),
    "h": Fraction(3600),
}
_DURATION_PART: Final = re.compile(r"(\d+\.?\d*|\.\d+)(ns|us|µs|μs|ms|s|m|h)")
_MAX_DURATION_SECONDS: Final = 2**63 / 1e9


def boolean(value: str) -> bool:
    """Parse a boolean like Go's ``strconv.ParseBool``."""
    if value in _TRUE:
        return True
    if value in _FALSE:
        return False
    raise ValueError("not a boolean; use true or false")


def duration(value: str) -> float:
    """Parse a Go duration such as "100ms", "1h2m3.5s", "-1s" or "0" into seconds."""
    unsigned_text = value[1:] if value[:1] in ("+", "-") else value
    if unsigned_text == "0":
        return 0.0
    total = Fraction(0)
    position = 0
    while position < len(unsigned_text):
        part = _DURATION_PART.match(unsigned_text, position)
        if part is None:
            break
        total += (
            Fraction(part[1].rstrip(".") if part[1][0] != "." else "0" + part[1])
            * (_SECONDS_PER_UNIT[part[2]])
        )
        position = part.end()
    if not unsigned_text or position != len(unsigned_text):
        raise ValueError('not a duration; use a value such as "100ms" or "1h30m"')
    if total >= _MAX_DURATION_SECONDS:
        raise ValueError("duration is out of range")
    return float(-total if value[0] == "-" else total)


def seconds(text: str) -> float:
    """Parse a duration as settings are written: a number of seconds, or a Go duration."""
    with suppress(ValueError):
        return float(text)
    try:
        return duration(text.strip())
    except ValueError:
        accepted = "a number of seconds, or a duration such as '500ms' or '1m30s'"
        raise ValueError(f"must be {accepted}; got {text!r}") from None


def option_seconds(name: str, text: str) -> float:
    """Parse a balancer option as :func:`seconds` does, and name it in the error."""
    try:
        return seconds(text)
    except ValueError as error:
        raise ValueError(f"{name} {error}") from None


def duration_text(seconds: float) -> str:
    """Format seconds as a Go duration, such as "100ms", "1m0s" or "1h0m0.5s"."""
    whole = round(seconds * 10**9)
    for unit, length in (("ns", 1), ("µs", 10**3), ("ms", 10**6)):
        if 0 < abs(whole) < length * 1000:
            return f"{Decimal(whole) / length:f}{unit}"
    minutes, rest = divmod(abs(whole), 60 * 10**9)
    text = f"{Decimal(rest) / 10**9:f}s"
    if minutes:
        hours, minutes = divmod(minutes, 60)
        text = f"{hours}h{minutes}m{text}" if hours else f"{minutes}m{text}"
    return f"-{text}" if whole < 0 else text
