"""Sizes in etcdctl's notation."""

from typing import Final

_SIZE_UNITS: Final = ("B", "kB", "MB", "GB", "TB", "PB", "EB")


def size(size_bytes: int) -> str:
    """Format a byte count with a decimal unit, such as ``20 kB`` or ``1.2 MB``."""
    if size_bytes < 10:
        return f"{size_bytes} B"
    power = min((len(str(size_bytes)) - 1) // 3, len(_SIZE_UNITS) - 1)
    value = int(size_bytes / 1000**power * 10 + 0.5) / 10
    return (
        f"{value:.1f} {_SIZE_UNITS[power]}" if value < 10 else f"{value:.0f} {_SIZE_UNITS[power]}"
    )
