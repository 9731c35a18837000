"""The machine and software versions that a benchmark ran on."""

import os
import platform
import re
import sys
from collections.abc import Mapping
from datetime import UTC, datetime
from importlib.metadata import version
from pathlib import Path


def machine() -> dict[str, str]:
    """Describe the machine and the versions, with the date."""
    averages = os.getloadavg() if hasattr(os, "getloadavg") else ()
    loads = ", ".join(f"{load:.1f}" for load in averages) or "unknown"
    return {
        "date": datetime.now(UTC).strftime("%Y-%m-%d %H:%M UTC"),
        "cpu": f"{os.cpu_count()} x {processor()}",
        "system": f"{platform.system()} {platform.release()}",
        "load before the run": loads,
        "python": sys.version.split()[0],
        "grpcio": version("grpcio"),
        "protobuf": version("protobuf"),
    }


def processor() -> str:
    """Return the CPU model, or the architecture if the kernel does not report a model."""
    try:
        named = re.search(r"model name\s*:\s*(.+)", Path("/proc/cpuinfo").read_text())
    except OSError:
        named = None
    return named[1] if named else platform.machine()


def facts_in_words(facts: Mapping[str, str]) -> str:
    """Describe a run in one sentence, the date first."""
    others = (f"{name}: {value}" for name, value in facts.items() if name != "date")
    return f"Measured {'; '.join([facts.get('date', 'at an unknown time'), *others])}."
