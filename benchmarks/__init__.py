"""The benchmarks. ``python -m benchmarks`` lists them, and docs/benchmarks/ has the results."""

import sys

from benchmarks.support.former_commands import FormerCommandFinder

sys.meta_path.insert(0, FormerCommandFinder())
