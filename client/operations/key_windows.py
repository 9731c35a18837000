"""Consecutive pages of a range in nearly linear time, without RangeStream.

etcd counts all keys of a range, whatever the limit. Paging to the end of a range therefore takes
quadratic time. Each request here covers only a *window* that probably has a few pages.

Keys are read as numbers, and a window is a multiple of the distance that the last page covered. A
window that ends too early grows to the next larger distance that has occurred before, because the
gaps between the parts of a key space repeat. A window that was too wide is remembered with its
count, and limits the later ones. A wrong guess costs time, but never changes a page.

Only etcd gets windows, because other servers may understand only prefixes (server_profile.py).
"""

from bisect import bisect_left
from copy import copy
from typing import Final

from ...protos.errors import Code
from ...protos.etcdserverpb import RangeRequest, RangeResponse
from ...protos.rpcs import KV_RANGE
from ..arguments import Duration
from ..error_handler.request_kinds import consistency_of
from ..errors import CallError, FutureRevision
from ..interceptors.caller import Caller
from ..keys import FROM_KEY
from ..runtime.flow import Flow
from ..server_profile import Profile, profile_of

CHEAP_COUNT: Final = 5000
"""etcd counts this many keys in about the time that another request would take."""
WINDOW_PAGES: Final = 2
"""The width of a window, as a multiple of the distance that a page covered."""
REUSED_PAGES: Final = 8
"""A known window with up to this many pages left is better than a guess."""
MIN_GROWTH: Final = 4
MAX_GUESSES: Final = 8
"""The number of new windows for one page, before it uses one that is known to be wide enough."""
WINDOW_SHARE: Final = 0.05
"""Windows are used only while a request takes less than this share of the page's timeout."""
_KEY_BYTES: Final = 1024
"""Later bytes do not affect a key's number."""
_CODE_POINTS: Final = range(1, 0xD800), range(0xE000, 0x110000)
"""All characters except NUL and the surrogates, which UTF-8 cannot encode."""


class KeyWindows:
    """A reader of consecutive pages, which learns the distribution of the keys."""

    def __init__(self) -> None:
        self._width = 0
        """The width of the next window, or 0 for the rest of the range."""
        self._widths: dict[int, int] = {}
        """The latest width of each order of magnitude."""
        self._keys_until: dict[bytes, int] = {}
        """The number of unread keys before the end of each earlier window."""
        self._fastest_seconds = float("inf")
        self._uses_windows = False
        self._are_keys_text = True

    def read(
        self, caller: Caller, request: RangeRequest, timeout: Duration | None = None
    ) -> Flow[RangeResponse]:
        """Read a range with a limit, in key order. Only the first page has the right ``count``."""
        deadline = caller.deadline(timeout)
        has_time = self._fastest_seconds < WINDOW_SHARE * caller.resolve_timeout(timeout)
        page, part = None, copy(request)
        for end in self._ends(request) if self._uses_windows and has_time else [request.range_end]:
            part.range_end = end
            response = yield from self._send(caller, copy(part), deadline)
            if end == request.range_end:
                is_etcd = profile_of(response.header) is Profile.ETCD
                self._uses_windows = is_etcd and response.count > CHEAP_COUNT
            if not response.more and len(response.kvs) < response.count and not caller.hides_keys:
                raise keys_missing(len(response.kvs), response.count)
            self._keys_until[end] = response.count + (0 if page is None else len(page.kvs))
            if page is None:
                page = response
            else:
                page.kvs.extend(response.kvs)
            page.more = response.more or len(page.kvs) > request.limit
            if page.more:
                break
            # A full page needs one more key, to find out whether it is the last
            part.key, part.limit = end, max(request.limit - len(page.kvs), 1)
            if part.revision <= 0:
                part.revision = response.header.revision
        assert page is not None
        del page.kvs[request.limit :]
        if page.more and page.kvs:
            self._record(request.key, page)
        return page

    def _ends(self, request: RangeRequest) -> list[bytes]:
        """Return the ends of the growing windows for a page, and then the end of the range."""
        last = request.range_end
        known = {end: n for end, n in self._keys_until.items() if end == last or end > request.key}
        enough = (end for end, keys in known.items() if keys > request.limit)
        bound = min(enough, key=known.__getitem__, default=last)
        ends: list[bytes] = []
        if known.get(bound, 0) > REUSED_PAGES * request.limit:
            start, width = _number(request.key), self._width
            limit = 256**_KEY_BYTES if bound == FROM_KEY else _number(bound)
            while width and start + width < limit and len(ends) < MAX_GUESSES:
                end = (start + width).to_bytes(_KEY_BYTES).rstrip(b"\0")
                end = _text_from(end) if self._are_keys_text else end
                if end and end not in ends and (bound == FROM_KEY or end < bound):
                    ends.append(end)
                wider = (each for each in self._widths.values() if each >= MIN_GROWTH * width)
                width = min(wider, default=0)
        return [*ends, last] if bound == last else [*ends, bound, last]

    def _record(self, start: bytes, page: RangeResponse) -> None:
        first, last, read = page.kvs[0].key, page.kvs[-1].key, len(page.kvs)
        if _valid_start(first + last).encode() != first + last:
            self._are_keys_text = False
        self._keys_until = {end: n - read for end, n in self._keys_until.items() if n > read}
        with_gap = max(0, WINDOW_PAGES * (_number(last) - _number(start)))
        self._width = max(0, WINDOW_PAGES * (_number(last) - _number(first))) or with_gap
        self._widths[with_gap.bit_length() // 4] = with_gap

    def _send(self, caller: Caller, request: RangeRequest, deadline: float) -> Flow[RangeResponse]:
        started, is_first = caller.now(), self._fastest_seconds == float("inf")
        need = consistency_of(KV_RANGE, request)
        try:
            response = yield from caller.invoke(KV_RANGE, request, caller.left(deadline), need=need)
        except FutureRevision:
            if is_first or not request.serializable:
                raise
            # An earlier request has shown that the revision exists, so this member is behind
            request = copy(request)
            request.serializable = False
            response = yield from caller.invoke(KV_RANGE, request, caller.left(deadline))
        self._fastest_seconds = min(self._fastest_seconds, caller.now() - started)
        return response


def keys_missing(read: int, count: int) -> CallError:
    """Return the error for pages that lack keys."""
    text = f"the pages had only {read} of {count} keys; read the range in one request"
    return CallError(text, code=Code.DATA_LOSS, rpc=KV_RANGE.path)


def _text_from(bound: bytes) -> bytes:
    """Round a bound up to text. Return an empty one if all text is smaller.

    Interceptors and proxies decode the keys of an application that uses only text.
    """
    text = _valid_start(bound).partition("\0")[0]
    if text.encode() == bound:
        return bound
    for length in range(len(text), -1, -1):
        start = text[:length].encode()
        for points in _CODE_POINTS:
            index = bisect_left(points, bound[len(start) :], key=lambda point: chr(point).encode())
            if index < len(points):
                return start + chr(points[index]).encode()
    return b""


def _valid_start(key: bytes) -> str:
    """Return a key up to its first byte that is not valid UTF-8."""
    try:
        return key.decode()
    except UnicodeDecodeError as error:
        return key[: error.start].decode()


def _number(key: bytes) -> int:
    return int.from_bytes(key[:_KEY_BYTES].ljust(_KEY_BYTES, b"\0"))
