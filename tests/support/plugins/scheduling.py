"""Start the longest tests first, so that a parallel run does not end with one busy worker."""

import math

import pytest

LONG_TIMEOUT_SECONDS = 180
"""A test that asks for at least this timeout is expected to be long."""


@pytest.hookimpl(wrapper=True, tryfirst=True)  # after every other plugin has selected its tests
def pytest_collection_modifyitems(config, items):
    yield
    if workers := getattr(config, "workerinput", {}).get("workercount"):
        items[:] = spread(items, workers)


def timeout_of(item):
    marker = item.get_closest_marker("timeout")
    return (marker.args[0] or math.inf) if marker else 0  # timeout(0) means no limit


def spread(items, workers):
    """Deal the long tests out to the heads of the equal slices that xdist gives its workers."""
    long = [item for item in items if timeout_of(item) >= LONG_TIMEOUT_SECONDS]
    long.sort(key=timeout_of, reverse=True)
    others = [item for item in items if timeout_of(item) < LONG_TIMEOUT_SECONDS]
    ordered = []
    for worker in range(workers):
        head = long[worker::workers]
        size = (len(items) - len(ordered)) // (workers - worker)
        room = max(0, size - len(head))
        ordered += head + others[:room]
        del others[:room]
    return ordered + others
