"""Call metrics take a limited amount of memory."""

from etcd_pinwheel.server_stub.api.call import MAX_VERSIONS, OTHER_VERSION, Counts


def test_unbounded_client_versions_are_counted_together() -> None:
    counts = Counts()
    for number in range(MAX_VERSIONS + 50):
        counts.count_version(f"3.7.{number}")
    counts.count_version("3.7.0")
    assert len(counts.by_version) == MAX_VERSIONS + 1
    assert (counts.by_version["3.7.0"], counts.by_version[OTHER_VERSION]) == (2, 50)
