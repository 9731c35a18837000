"""Fixtures for the tests of stored data and of earlier releases' processes."""

import pytest

from benchmarks.support.previous_release import server_of
from tests.support.promises.stored_clusters import ARCHIVES

LAST_RELEASE = "75b75932"


@pytest.fixture(scope="module", params=ARCHIVES)
def stored(request):
    """The archive of each release that stored a cluster."""
    return ARCHIVES[request.param]


@pytest.fixture(scope="session")
def released_server(tmp_path_factory):
    """The script that runs the last release's server. That release's ``src`` is next to it."""
    return export_server(LAST_RELEASE, tmp_path_factory)


@pytest.fixture(scope="session")
def legacy_server(tmp_path_factory):
    """The script that runs a server of 0.2.0, which has only the legacy apply rules."""
    return export_server("68782b6", tmp_path_factory)


def export_server(commit, tmp_path_factory):
    try:
        return server_of(commit, tmp_path_factory.mktemp(commit))
    except (LookupError, FileNotFoundError) as error:
        pytest.skip(f"it needs the repository's history: {error}")
