"""Paginated reads, including reads from lagging members."""

from collections.abc import Sequence
from typing import Any

import pytest

from etcd_pinwheel import CallError, FutureRevision, Interceptor
from etcd_pinwheel.client.runtime.flow import AttemptFailed, Send
from etcd_pinwheel.client.streams import scan
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos.etcdserverpb import RangeRequest, RangeResponse, ResponseHeader
from etcd_pinwheel.protos.mvccpb import KeyValue
from tests.support.client.harness import A, B, C, ClientHarness

REVISION = 7
KEYS = (b"p/0", b"p/1", b"p/2")
BEHIND = AttemptFailed(table.FUTURE_REVISION.wire_code, table.FUTURE_REVISION.text)


def page(request: RangeRequest) -> RangeResponse:
    keys = [key for key in KEYS if key >= request.key]
    return RangeResponse(
        header=ResponseHeader(revision=REVISION),
        kvs=[KeyValue(key=key) for key in keys[: request.limit]],
        more=len(keys) > request.limit,
    )


def read(harness: ClientHarness, behind: Sequence[int], **options: Any) -> list[list[bytes]]:
    """Read all pages. A lagging member rejects the requests whose indexes are in ``behind``."""

    def answer(step: Send) -> Any:
        return BEHIND if len(harness.sent) - 1 in behind else page(step.request)

    pages = scan.pages(harness.call, "p/", prefix=True, page_size=1, **options)
    seen = []
    while pages.has_next:
        seen.append([each.key for each in harness.run_flow(pages.next(), answer)])
    return seen


def sent_requests(harness: ClientHarness) -> list[tuple[int, bool]]:
    """Return each request's revision and whether it was serializable."""
    return [(step.request.revision, step.request.serializable) for step in harness.sent]


def test_a_page_from_a_lagging_member_is_retried_as_linearizable() -> None:
    harness = ClientHarness("round_robin", A, B, C)
    assert read(harness, [1], serializable=True) == [[key] for key in KEYS]
    assert sent_requests(harness) == [
        (0, True),
        (REVISION, True),
        (REVISION, False),
        (REVISION, True),
    ]


def test_a_page_at_the_implicit_revision_is_retried_as_linearizable() -> None:
    harness = ClientHarness("round_robin", A, B, C)
    assert read(harness, [2], serializable=True, revision=5) == [[key] for key in KEYS]
    assert sent_requests(harness) == [(5, True), (5, True), (5, True), (5, False)]


def test_both_reads_of_a_page_share_its_timeout() -> None:
    harness = ClientHarness("round_robin", A, B, C)
    harness.attempt_seconds = 0.5
    read(harness, [1], serializable=True, timeout=2.0)
    assert [step.timeout_seconds for step in harness.sent] == [2.0, 2.0, 1.5, 2.0]


@pytest.mark.parametrize(
    ("behind", "options"),
    [
        ([0], {"serializable": True, "revision": 9}),  # perhaps no member has reached it
        ([0], {"revision": 9}),
        ([1], {}),
        ([1, 2], {"serializable": True}),
    ],
)
def test_a_future_revision_raises_on_the_first_page(
    behind: list[int], options: dict[str, Any]
) -> None:
    harness = ClientHarness("round_robin", A, B, C)
    with pytest.raises(FutureRevision):
        read(harness, behind, **options)
    assert len(harness.sent) == behind[-1] + 1


@pytest.mark.parametrize("interceptors", [[], [Interceptor()]])
def test_a_page_that_ends_the_range_too_early_raises(interceptors):
    harness = ClientHarness("round_robin", A, interceptors=interceptors)
    pages = scan.pages(harness.call, "p/", prefix=True, page_size=1)
    with pytest.raises(CallError, match="only 1 of 3 keys"):
        harness.run_flow(pages.next(), lambda _: RangeResponse(kvs=[{"key": KEYS[0]}], count=3))
