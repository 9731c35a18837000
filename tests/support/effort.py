"""Scale randomized tests: a quick sample by default, and the full run with ``THOROUGH=1``."""

import os
from typing import TypeVar

T = TypeVar("T")

THOROUGH = os.environ.get("THOROUGH") == "1"


def scaled(quick: T, thorough: T) -> T:
    """Return the number of seeds or examples for this run.

    ``make prove`` repeats the unit tests that use Hypothesis or have the ``scaled`` marker.
    """
    return thorough if THOROUGH else quick
