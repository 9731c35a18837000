"""The fast path for the most common Range request: the current value of one key.

The store keeps each key-value serialized, so the response is put together from bytes. That skips
the slicing, parsing and serializing of :mod:`..apply.ranges`, which gives the same response.
"""

from typing import Final

from ...protos.etcdserverpb import RangeRequest, RangeResponse
from ..apply.ranges import has_filters, serialized_response
from ..mvcc.store import Store
from .call import Pieces
from .header import Headers

_COUNT_OF_ONE: Final = RangeResponse(count=1).SerializeToString()


def is_single_key(request: RangeRequest) -> bool:
    """Return whether the fast path serves `request`. A limit or sort order changes nothing."""
    return not (
        request.range_end
        or request.revision
        or request.count_only
        or request.keys_only
        or has_filters(request)
    )


def read_single_key(store: Store, headers: Headers, key: bytes) -> Pieces:
    """Return the serialized ``RangeResponse`` for the current value of `key`."""
    value = store.get(key)
    if value is None:
        return Pieces((headers.serialized(),))
    return Pieces((headers.serialized() + serialized_response((value,)) + _COUNT_OF_ONE,))
