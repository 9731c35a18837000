"""Run code as if a library were not installed."""

import subprocess
import sys

PROGRAM = """
import sys
sys.modules[sys.argv[1]] = None
from etcd_pinwheel import Client, ConfigError
try:
    print(repr(eval(sys.argv[2])))
except ConfigError as error:
    print(error)
"""


def outcome_without(library, expression):
    """Return the repr of an expression with ``Client``, or the text of its ConfigError.

    This takes a new interpreter, because a lazy import that an earlier test resolved stays so.
    """
    command = [sys.executable, "-c", PROGRAM, library, expression]
    return subprocess.check_output(command, text=True).strip()
