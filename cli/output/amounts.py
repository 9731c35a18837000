"""Durations and sizes in etcdctl's notation."""

from typing import Final

_SIZE_UNITS: Final = ("B", "kB", "MB", "GB", "TB", "PB", "EB")


def duration(seconds: float) -> str:
    """Format a duration as Go does, such as ``12.345678ms`` or ``1m2.5s``."""
    nanoseconds = round(seconds * 1e9)
    if nanoseconds < 1_000:
        return f"{nanoseconds}ns" if nanoseconds else "0s"
    if nanoseconds < 1_000_000:
        return f"{_decimal(nanoseconds, 3)}µs"
    if nanoseconds < 1_000_000_000:
        return f"{_decimal(nanoseconds, 6)}ms"
    minutes, rest = divmod(nanoseconds, 60_000_000_000)
    hours, minutes = divmod(minutes, 60)
    longer = f"{hours}h{minutes}m" if hours else f"{minutes}m" if minutes else ""
    return f"{longer}{_decimal(rest, 9)}s"


def _decimal(number: int, places: int) -> str:
    """Format ``number / 10**places`` without trailing zeros."""
    whole, part = divmod(number, 10**places)
    return f"{whole}.{part:0{places}}".rstrip("0").rstrip(".")


def size(size_bytes: int) -> str:
    """Format a byte count with a decimal unit, such as ``20 kB`` or ``1.2 MB``."""
    if size_bytes < 10:
        return f"{size_bytes} B"
    power = min((len(str(size_bytes)) - 1) // 3, len(_SIZE_UNITS) - 1)
    value = int(size_bytes / 1000**power * 10 + 0.5) / 10
    return (
        f"{value:.1f} {_SIZE_UNITS[power]}" if value < 10 else f"{value:.0f} {_SIZE_UNITS[power]}"
    )
