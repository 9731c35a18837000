"""A paged read of a range at one revision.

The first page is a plain Range request, which fixes the revision and counts the keys. The rest of
a large range comes from a RangeStream if possible, and otherwise from bounded requests
(key_windows.py). When a stream fails, such a request reads its page again. Retries, logins and
errors are therefore always those of a unary call. The next page opens a stream on another member.

A scan that ends with fewer keys than the first page has counted raises an error.
"""

from collections.abc import Callable, Sequence
from copy import copy
from typing import Final, NamedTuple

from ...protos import mvccpb
from ...protos.errors import Code
from ...protos.etcdserverpb import RangeRequest, ResponseHeader
from ...protos.rpcs import KV_RANGE
from ..arguments import INT64_MAX, Duration, whole_number
from ..errors import CallError
from ..interceptors.caller import Caller
from ..keys import KeyLike
from ..operations.key_windows import CHEAP_COUNT, KeyWindows, keys_missing
from ..operations.kv import range_request
from ..results import RangeResult, to_key_values
from ..runtime.flow import AttemptFailed, Flow
from ..server_profile import Profile, profile_of
from .range_stream import RangeStream

MIN_STREAMED_PAGE: Final = 1000
"""The server sizes a stream's messages, so a smaller page would no longer limit their size."""
STREAM_SHARE: Final = 0.25
"""The share of a page's timeout that the stream gets. The rest is for reading the page again."""
MAX_STREAMS: Final = 4
"""The number of streams that one scan may open. They keep failing on a slow link, for example."""


class Page(NamedTuple):
    """The fields of a RangeResponse. Building one would copy every key."""

    header: ResponseHeader
    kvs: Sequence[mvccpb.KeyValue]
    remaining: int
    """The number of keys from the start of this page to the end of the range."""
    more: bool

    def to_result(self) -> RangeResult:
        """Convert the page for the application."""
        revision = self.header.revision
        kvs = to_key_values(self.kvs, revision)
        return RangeResult(revision, self.header, kvs, self.remaining, self.more)


class Scan[T]:
    """A :class:`.Series` of pages.

    Args:
        caller: The client or view to read with.
        request: The request for the first page, without sorting or revision filters.
        convert: Converts a page to the result.
        timeout: The timeout of each page.
        next_size: Returns the size of the page after a result. It rules out a stream.
    """

    def __init__(
        self,
        caller: Caller,
        request: RangeRequest,
        convert: Callable[[Page], T],
        timeout: Duration | None = None,
        next_size: Callable[[T], int] | None = None,
    ) -> None:
        self.has_next = True
        self._caller = caller
        self._request = request
        self._first_key = request.key
        self._convert = convert
        self._seconds = caller.resolve_timeout(timeout)
        self._next_size = next_size
        self._windows = KeyWindows()
        self._header: ResponseHeader | None = None
        self._remaining = self._read = 0
        self._stream: RangeStream | None = None
        self._tried: list[str] = []
        self._was_quick = False
        # The application's interceptors would not see the keys of a stream
        may_stream = not (caller.has_interceptors or next_size or request.limit < MIN_STREAMED_PAGE)
        self._streams_left = MAX_STREAMS if may_stream else 0

    def next(self) -> Flow[T]:
        """Read the next page."""
        caller, request = self._caller, self._request
        caller.channel.check_open()
        deadline = caller.deadline(self._seconds)
        page = (yield from self._from_stream()) or (yield from self._from_windows(deadline))
        self._read += len(page.kvs)
        self.has_next = page.more and bool(page.kvs)
        if not self.has_next:
            yield from self._check_complete(page, deadline)
        result = self._convert(page)
        if self.has_next:
            self._remaining -= len(page.kvs)
            request.key = page.kvs[-1].key + b"\0"
            if request.revision <= 0:
                request.revision = page.header.revision
            if self._next_size is not None:
                request.limit = self._next_size(result)
        return result

    @property
    def needs_closing(self) -> bool:
        """Whether this process has an open stream for the scan."""
        return self._stream is not None and not self._caller.channel.is_forked

    def close(self) -> None:
        """End the stream, if there is one."""
        stream, self._stream = self._stream, None
        if stream is not None:
            stream.close()

    def _check_complete(self, last: Page, deadline: float) -> Flow[None]:
        """Raise CallError if the server has left out keys."""
        caller, count = self._caller, self._read + last.remaining - len(last.kvs)
        if caller.hides_keys and not last.more:
            return
        if self._read < count and self._request.revision > 0:
            # kine's first page may name a later revision than the one at which it counted
            whole = copy(self._request)
            whole.key, whole.count_only = self._first_key, True
            count = (yield from caller.invoke(KV_RANGE, whole, caller.left(deadline))).count
        if self._read < count:
            raise keys_missing(self._read, count)

    def _from_windows(self, deadline: float) -> Flow[Page]:
        caller = self._caller
        started = caller.now()
        response = yield from self._windows.read(caller, self._request, caller.left(deadline))
        self._was_quick = caller.now() - started < STREAM_SHARE * self._seconds / 2
        if self._header is None:
            self._remaining = response.count
            if profile_of(response.header) is not Profile.ETCD:
                self._streams_left = 0
        self._header = response.header
        return Page(response.header, response.kvs, self._remaining, response.more)

    def _from_stream(self) -> Flow[Page | None]:
        """Return the next page, or None if no stream provides it."""
        is_wanted = self._streams_left and self._was_quick and self._remaining > CHEAP_COUNT
        if self._header is None or not (self._stream or is_wanted):
            return None
        started = self._caller.now()
        deadline, more = started + STREAM_SHARE * self._seconds, False
        try:
            if self._stream is None:
                self._streams_left -= 1
                self._stream = RangeStream(self._caller)
                rest = copy(self._request)
                rest.limit = 0
                yield from self._stream.open(rest, deadline, self._tried)
            kvs, more = yield from self._stream.take(self._request.limit, deadline)
        except (AttemptFailed, CallError) as error:
            if error.code in (Code.UNIMPLEMENTED, Code.RESOURCE_EXHAUSTED):
                self._streams_left = 0
            return None
        finally:
            if not more:
                self.close()
        if not more and len(kvs) < self._remaining:  # a stream that ends early must lose no key
            return None
        if telemetry := self._caller.telemetry:
            telemetry.record_page(self._tried[-1], started, self._caller.now())
        return Page(self._header, kvs, self._remaining, more)


def pages(
    caller: Caller,
    key: KeyLike,
    range_end: KeyLike | None = None,
    *,
    prefix: bool = False,
    from_key: bool = False,
    page_size: int = 1000,
    revision: int = 0,
    serializable: bool = False,
    keys_only: bool = False,
    timeout: Duration | None = None,
    next_size: Callable[[RangeResult], int] | None = None,
) -> Scan[RangeResult]:
    """Validate the arguments of :meth:`.AsyncKV.pages`, and return the scan."""
    request = range_request(
        key,
        range_end,
        prefix=prefix,
        from_key=from_key,
        limit=whole_number("page_size", page_size, 1, INT64_MAX),
        revision=revision,
        serializable=serializable,
        keys_only=keys_only,
    )
    return Scan(caller, request, Page.to_result, timeout, next_size)
