"""examples/operations/two_sites.py fails over to the copy in another cluster, and goes back."""

from collections.abc import Callable
from pathlib import Path

import pytest

pytestmark = pytest.mark.process


@pytest.mark.parametrize("server_kind", ["bundled"])  # it starts its own
def test_applications_fail_over_to_the_copy_and_back(run_example: Callable[..., str]) -> None:
    said = run_example(Path("two_sites.py"))
    first, complete, *others = said.splitlines()
    assert first == "the second site has blue"
    assert complete.endswith("with 1 key")
    assert others == [
        "the mirror: replication was stopped: the checkpoint was removed",
        "the first site has green",
        "the application reads green",
        "behind by 0 revisions",
    ]
