"""Transaction conditions, written as Python comparisons.

``version("k") == 0`` returns a :class:`Compare`, which the server evaluates. A condition compares
one of :func:`version`, :func:`create_revision`, :func:`mod_revision`, :func:`value` and
:func:`lease`. The first three are 0 if the key does not exist. A condition on a range (such as
``prefix=True``) must hold for every key in the range.
"""

from dataclasses import dataclass, field, replace
from typing import Any, NoReturn, TypeAlias

from ...protos.etcdserverpb import Compare as ComparePb
from ..errors import InvalidArgument
from ..keys import KeyLike, LeaseLike, to_bytes, to_lease_id, to_range


@dataclass(frozen=True, slots=True)
class Compare:
    """A transaction condition, such as ``version("k") == 0``, which the server evaluates."""

    target: str
    """``version``, ``create_revision``, ``mod_revision``, ``value`` or ``lease``."""
    key: bytes
    """The key, or the start of the range."""
    range_end: bytes
    """The exclusive end of the range, or empty for a single key."""
    operator: str
    """``==``, ``!=``, ``<`` or ``>``."""
    operand: int | bytes
    """The right-hand side of the comparison."""
    namespace: bytes | None = field(default=None, repr=False, compare=False)
    """The prefix that ``key`` is relative to. None means the transaction's namespace.

    :meta private:
    """

    def __bool__(self) -> NoReturn:
        raise TypeError("a Compare is evaluated by the server: pass it to txn().when(...)")

    def to_pb(self, namespace: bytes = b"") -> ComparePb:
        """Return the protobuf message, for a transaction in the namespace with this prefix.

        :meta private:
        """
        operand: dict[str, Any] = {self.target: self.operand}
        return ComparePb(
            key=self._key_in(namespace),
            range_end=self.range_end,
            target=_TARGETS[self.target],
            result=_RESULTS[self.operator],
            **operand,
        )

    def _key_in(self, namespace: bytes) -> bytes:
        if self.namespace is None:
            return self.key
        full_key = self.namespace + self.key
        if full_key == namespace or not full_key.startswith(namespace):
            raise InvalidArgument(
                f"the condition on {full_key!r} is outside the transaction's namespace"
                f" {namespace!r}; commit on a client or namespace that contains both"
            )
        return full_key.removeprefix(namespace)


def still_held(namespace: bytes, key: bytes, fence: int) -> Compare:
    """Return the condition of a claim, which names the same key in any namespace's transaction."""
    return replace(create_revision(key) == fence, namespace=namespace)


_TARGETS = {
    "version": ComparePb.VERSION,
    "create_revision": ComparePb.CREATE,
    "mod_revision": ComparePb.MOD,
    "value": ComparePb.VALUE,
    "lease": ComparePb.LEASE,
}
_RESULTS = {
    "==": ComparePb.EQUAL,
    "!=": ComparePb.NOT_EQUAL,
    "<": ComparePb.LESS,
    ">": ComparePb.GREATER,
}

Operand: TypeAlias = KeyLike | LeaseLike


class Comparable:
    """A key attribute on the left-hand side of a transaction condition.

    The operators ``==``, ``!=``, ``<`` and ``>`` return a :class:`Compare` instead of a bool. As a
    result, this object is not hashable and cannot be looked up with ``in``.
    """

    __slots__ = ("_key", "_range_end", "_target")

    def __init__(self, target: str, key: bytes, range_end: bytes) -> None:
        self._target = target
        self._key = key
        self._range_end = range_end

    __hash__ = None  # type: ignore[assignment]

    def __eq__(self, operand: Operand) -> Compare:  # type: ignore[override]
        return self._compare("==", operand)

    def __ne__(self, operand: Operand) -> Compare:  # type: ignore[override]
        return self._compare("!=", operand)

    def __lt__(self, operand: Operand) -> Compare:
        return self._compare("<", operand)

    def __gt__(self, operand: Operand) -> Compare:
        return self._compare(">", operand)

    def __bool__(self) -> NoReturn:
        raise TypeError(
            f"{self!r} has no truth value: compare it in txn().when(...), or get() the key"
        )

    def __repr__(self) -> str:
        return f"{self._target}({self._key!r})"

    def _compare(self, operator: str, operand: Operand) -> Compare:
        return Compare(
            self._target, self._key, self._range_end, operator, self._right_side(operand)
        )

    def _right_side(self, operand: Any) -> int | bytes:
        if self._target == "value":
            return to_bytes(operand, "value")
        if self._target == "lease":
            return to_lease_id(operand)
        if not isinstance(operand, int) or isinstance(operand, bool):
            raise InvalidArgument(f"{self!r} must be compared with an integer; got {operand!r}")
        return operand


def version(
    key: KeyLike, range_end: KeyLike | None = None, *, prefix: bool = False, from_key: bool = False
) -> Comparable:
    """Refer to a key's version in a transaction condition.

    The version is the number of writes since the key was created, or 0 if the key does not exist.

    Args:
        key: The key, or the start of the range.
        range_end: Exclusive end of the range. None selects only ``key``.
        prefix: Select all keys that start with ``key``.
        from_key: Select all keys greater than or equal to ``key``.

    Returns:
        An object to compare with an integer, as in ``version("k") == 0``.
    """
    return Comparable("version", *to_range(key, range_end, prefix, from_key))


def create_revision(
    key: KeyLike, range_end: KeyLike | None = None, *, prefix: bool = False, from_key: bool = False
) -> Comparable:
    """Refer to the revision that created a key in a transaction condition.

    Args:
        key: The key, or the start of the range.
        range_end: Exclusive end of the range. None selects only ``key``.
        prefix: Select all keys that start with ``key``.
        from_key: Select all keys greater than or equal to ``key``.

    Returns:
        An object to compare with a revision. It equals 0 if the key does not exist.
    """
    return Comparable("create_revision", *to_range(key, range_end, prefix, from_key))


def mod_revision(
    key: KeyLike, range_end: KeyLike | None = None, *, prefix: bool = False, from_key: bool = False
) -> Comparable:
    """Refer to the revision that last modified a key in a transaction condition.

    For a compare-and-swap, write ``mod_revision(key) == kv.mod_revision``. Do not use
    ``kv.revision``, which is the store's revision and differs once another key has been written.

    Args:
        key: The key, or the start of the range.
        range_end: Exclusive end of the range. None selects only ``key``.
        prefix: Select all keys that start with ``key``.
        from_key: Select all keys greater than or equal to ``key``.

    Returns:
        An object to compare with a revision. It equals 0 if the key does not exist.
    """
    return Comparable("mod_revision", *to_range(key, range_end, prefix, from_key))


def value(
    key: KeyLike, range_end: KeyLike | None = None, *, prefix: bool = False, from_key: bool = False
) -> Comparable:
    """Refer to a key's value in a transaction condition.

    Args:
        key: The key, or the start of the range.
        range_end: Exclusive end of the range. None selects only ``key``.
        prefix: Select all keys that start with ``key``.
        from_key: Select all keys greater than or equal to ``key``.

    Returns:
        An object to compare with a string or bytes. If the key does not exist, every comparison is
        false.
    """
    return Comparable("value", *to_range(key, range_end, prefix, from_key))


def lease(
    key: KeyLike, range_end: KeyLike | None = None, *, prefix: bool = False, from_key: bool = False
) -> Comparable:
    """Refer to the lease that a key is attached to in a transaction condition.

    Args:
        key: The key, or the start of the range.
        range_end: Exclusive end of the range. None selects only ``key``.
        prefix: Select all keys that start with ``key``.
        from_key: Select all keys greater than or equal to ``key``.

    Returns:
        An object to compare with a lease or a lease ID. It equals 0 if the key has no lease.
    """
    return Comparable("lease", *to_range(key, range_end, prefix, from_key))
