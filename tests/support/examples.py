"""The location of the examples and integration pages that tests run.

tests/promises sets the environment variables ``EXAMPLES`` and ``INTEGRATION_DOCS`` to run the same
tests on the files of the last release.
"""

import os
from pathlib import Path

from .paths import ROOT

EXAMPLES = Path(os.environ.get("EXAMPLES") or ROOT / "examples")
INTEGRATION_DOCS = Path(os.environ.get("INTEGRATION_DOCS") or ROOT / "docs")
