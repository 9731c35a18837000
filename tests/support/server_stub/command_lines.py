"""Parse the server's command line and list the flags in a help text."""

import os
import re
import subprocess
from pathlib import Path

from etcd_pinwheel.server_stub.config import (
    FlagError,
    HelpRequested,
    VersionRequested,
    parse,
)


def outcome(argv: list[str]) -> str:
    """Return the result of a command line; any other exception is a bug."""
    try:
        parse(argv, {})
    except FlagError as error:
        return f"refused: {error}"
    except HelpRequested, VersionRequested:
        return "asked"
    return "read"


def listed_flags(etcd: Path | str) -> dict[str, str]:
    """Return the flags that an etcd lists, with their defaults."""
    text = subprocess.run([os.fspath(etcd), "--help"], capture_output=True, text=True).stdout
    flags = dict(re.findall(r"^  --([a-z0-9-]+)(?: '?([^'\n]*)'?)?$", text, re.MULTILINE))
    assert len(flags) >= 80
    return flags
