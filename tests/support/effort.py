"""Scale randomized tests: a quick sample by default, and the full run with ``THOROUGH=1``."""

import os

import pytest

THOROUGH = os.environ.get("THOROUGH") == "1"


def scaled[T](quick: T, thorough: T) -> T:
    """Return the number of seeds or examples for this run.

    ``make prove`` repeats the unit tests that use Hypothesis or have the ``scaled`` marker.
    """
    return thorough if THOROUGH else quick


def first_in_gate(first, *others):
    """Return the values of a parameter, with all but the first left to ``make prove``."""
    return [first, *(pytest.param(each, marks=pytest.mark.slow) for each in others)]
