"""Known bugs of other implementations, planted one at a time to check that the rules detect them.

Each mutant patches functions of the product during one run. Its docstring describes the bug.
"""

import inspect
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from typing import Any
from unittest.mock import patch

from . import faults_of_drivers, faults_of_logs, faults_of_members, faults_of_votes
from .patching import Patch

Mutation = Callable[[Patch], None]


@dataclass(frozen=True, slots=True)
class Mutant:
    """One bug."""

    name: str
    detail: str
    """A description of the bug, and the project that had it."""
    apply: Mutation


def _collect() -> dict[str, Mutant]:
    modules = (faults_of_votes, faults_of_logs, faults_of_members, faults_of_drivers)
    mutations = [
        mutation
        for module in modules
        for mutation in vars(module).values()
        if inspect.isfunction(mutation) and mutation.__module__ == module.__name__
    ]
    return {
        mutation.__name__: Mutant(mutation.__name__, inspect.getdoc(mutation) or "", mutation)
        for mutation in mutations
        if not mutation.__name__.startswith("_")
    }


MUTANTS: dict[str, Mutant] = _collect()
"""All mutants, by the name of their function."""


@contextmanager
def mutated(name: str) -> Iterator[None]:
    """Plant a bug in the product for the duration of the block."""
    with ExitStack() as stack:

        def replace(target: Any, attribute: str, value: Any) -> None:
            stack.enter_context(patch.object(target, attribute, value))

        MUTANTS[name].apply(replace)
        yield
