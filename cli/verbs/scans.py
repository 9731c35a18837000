"""Reads of large ranges, with a progress line on a terminal."""

from contextlib import suppress
from copy import copy
from typing import Final

from ...client.errors import CallError, Compacted
from ...protos.errors import Code
from ...protos.etcdserverpb import RangeRequest, RangeResponse
from ...protos.rpcs import KV_RANGE, KV_RANGE_STREAM
from ..exits import Failure
from ..output.progress import Progress
from ..session import Session
lazy from ...client.streams.scan import Scan

PAGE_KEYS: Final = 10_000
"""A range with up to this many keys takes one request, and shows no progress."""
_PAGED_FIELDS: Final = frozenset({"key", "range_end", "revision", "serializable", "keys_only"})
"""A request with any other field, such as a limit or a sort order, is sent as it is."""


def read_range(session: Session, request: RangeRequest) -> RangeResponse:
    """Return the response to a Range request, reading it in pages if possible."""
    if request.range_end and all(field.name in _PAGED_FIELDS for field, _ in request.ListFields()):
        with suppress(Compacted):  # no compaction can overtake a single request
            return _read_pages(session, request)
    return session.etcd.call(KV_RANGE, request)


def _read_pages(session: Session, request: RangeRequest) -> RangeResponse:
    first, merged = copy(request), RangeResponse()
    first.limit = PAGE_KEYS
    with Progress() as progress:
        for page in session.etcd._core.iterate(Scan, first, lambda page: page):
            if not merged.HasField("header"):
                merged.header.CopyFrom(page.header)
                merged.count = page.remaining
            merged.kvs.extend(page.kvs)
            if page.more:
                read = len(merged.kvs)
                progress.update(read / max(merged.count, 1), f"{read:,} of {merged.count:,} keys")
    return merged


def stream_range(session: Session, request: RangeRequest) -> RangeResponse:
    """Read a range with etcd 3.7's RangeStream, and merge the chunks into one response."""
    merged = RangeResponse()
    chunks = session.etcd.stream(KV_RANGE_STREAM, request, timeout=session.config.timeout)
    try:
        with Progress() as progress:
            for chunk in chunks:
                merged.MergeFrom(chunk.range_response)
                if len(merged.kvs) > PAGE_KEYS:
                    progress.update(None, f"{len(merged.kvs):,} keys")
    except CallError as error:
        if error.code is Code.UNIMPLEMENTED:
            raise Failure(f"{error.text}; retry without --stream") from error
        raise
    return merged
