"""The benchmark of one member: every kind of call and disk, in a small run."""

import pytest

from benchmarks.operations.capacity import __main__ as capacity


def test_missing_prerequisites_are_reported_before_measuring(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("PATH", "")
    monkeypatch.setattr(capacity, "measure", None)
    with pytest.raises(SystemExit, match="strace is required"):
        capacity.main([])
