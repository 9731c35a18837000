"""Key range arguments in etcdctl's syntax."""

from collections.abc import Sequence

from ...client.errors import InvalidArgument
from ...client.keys import bytes_of, to_range
from ..exits import BadArguments


def range_of(words: Sequence[str], *, prefix: bool, from_key: bool) -> tuple[bytes, bytes]:
    """Return the inclusive start and the exclusive end of ``KEY [RANGE_END]``."""
    if not 1 <= len(words) <= 2:
        raise BadArguments(f"expected KEY and an optional RANGE_END; got {len(words)} arguments")
    if prefix and from_key:
        raise BadArguments("`--prefix` and `--from-key` cannot be set at the same time, choose one")
    if len(words) == 2 and (prefix or from_key):
        flag = "--prefix" if prefix else "--from-key"
        raise BadArguments(f"{flag} cannot be combined with RANGE_END; got {words[1]!r}")
    try:
        key, end = map(bytes_of, words) if len(words) == 2 else (bytes_of(words[0]), None)
        return to_range(key, end, prefix, from_key)
    except InvalidArgument as error:
        raise BadArguments(str(error)) from error
