"""Transaction conditions and operations."""

from collections.abc import Iterable
from typing import Any, Final, Self, TypeAlias

from ...client.operations.txn import check_depth
from ...protos.etcdserverpb import Compare, RequestOp, TxnRequest
from .messages import Text, delete_request, put_request, range_request
from .utils import to_bytes

_OPERATORS: Final = {
    None: "?",
    Compare.EQUAL: "==",
    Compare.NOT_EQUAL: "!=",
    Compare.LESS: "<",
    Compare.GREATER: ">",
}


class BaseCompare:
    """A field of a key, or of every key in a range, to compare in a transaction.

    Applying ``==``, ``!=``, ``<`` or ``>`` turns it into a condition, as in ``Version("k") > 0``.
    """

    def __init__(self, key: Text, range_end: Text | None = None) -> None:
        self.key = key
        self.range_end = range_end
        self.op: Compare.CompareResult | None = None
        self.value: Any = None

    def __eq__(self, other: object) -> Self:  # type: ignore[override]
        return self._compare(Compare.EQUAL, other)

    def __ne__(self, other: object) -> Self:  # type: ignore[override]
        return self._compare(Compare.NOT_EQUAL, other)

    def __lt__(self, other: object) -> Self:
        return self._compare(Compare.LESS, other)

    def __gt__(self, other: object) -> Self:
        return self._compare(Compare.GREATER, other)

    def _compare(self, op: Compare.CompareResult, value: object) -> Self:
        self.op, self.value = op, value
        return self

    def build_message(self) -> Compare:
        """Build etcd's ``Compare`` message.

        Raises:
            ValueError: No comparison operator was applied.
        """
        if self.op is None:
            raise ValueError(f"a condition must use ==, !=, < or >; got {self!r}")
        key, end = to_bytes(self.key), to_bytes(self.range_end or b"")
        message = Compare(key=key, range_end=end, result=self.op)
        self.build_compare(message)
        return message

    def build_compare(self, compare: Compare) -> None:
        """Set the message's target field and operand. Subclasses implement this."""
        raise NotImplementedError

    def __repr__(self) -> str:
        keys = repr(self.key) if self.range_end is None else f"{self.key!r}, {self.range_end!r}"
        return f"{type(self).__name__}({keys}) {_OPERATORS[self.op]} {self.value!r}"


class Value(BaseCompare):
    """A comparison of a key's value."""

    def build_compare(self, compare: Compare) -> None:
        compare.target, compare.value = Compare.VALUE, to_bytes(self.value)


class Version(BaseCompare):
    """A comparison of a key's version, which is 0 if the key does not exist."""

    def build_compare(self, compare: Compare) -> None:
        compare.target, compare.version = Compare.VERSION, int(self.value)


class Create(BaseCompare):
    """A comparison of the revision that created a key, which is 0 if the key does not exist."""

    def build_compare(self, compare: Compare) -> None:
        compare.target, compare.create_revision = Compare.CREATE, int(self.value)


class Mod(BaseCompare):
    """A comparison of the revision that last modified a key."""

    def build_compare(self, compare: Compare) -> None:
        compare.target, compare.mod_revision = Compare.MOD, int(self.value)


class Put:
    """An operation that writes a key."""

    def __init__(self, key: Text, value: Text, lease: Any = None, prev_kv: bool = False) -> None:
        self.key = key
        self.value = value
        self.lease = lease
        self.prev_kv = prev_kv


class Get:
    """An operation that reads a key or a range."""

    def __init__(self, key: Text, range_end: Text | None = None) -> None:
        self.key = key
        self.range_end = range_end


class Delete:
    """An operation that deletes a key or a range."""

    def __init__(self, key: Text, range_end: Text | None = None, prev_kv: bool = False) -> None:
        self.key = key
        self.range_end = range_end
        self.prev_kv = prev_kv


class Txn:
    """A nested transaction."""

    def __init__(
        self,
        compare: Iterable[BaseCompare],
        success: Iterable[Operation] | None = None,
        failure: Iterable[Operation] | None = None,
    ) -> None:
        self.compare = compare
        self.success = success
        self.failure = failure

    def build_message(self) -> TxnRequest:
        """Build etcd's ``TxnRequest`` message.

        Raises:
            InvalidArgument: Transactions are nested too deeply.
        """
        return self._build_message(1)

    def _build_message(self, depth: int) -> TxnRequest:
        return TxnRequest(
            compare=[each.build_message() for each in self.compare],
            success=requests_of(self.success, depth),
            failure=requests_of(self.failure, depth),
        )


Operation: TypeAlias = Put | Get | Delete | Txn


class Transactions:
    """The condition and operation classes, as exposed by ``client.transactions``."""

    value = Value
    version = Version
    create = Create
    mod = Mod
    put = Put
    get = Get
    delete = Delete
    txn = Txn


def requests_of(ops: Iterable[Operation] | None, depth: int = 1) -> list[RequestOp]:
    """Convert operations to etcd's ``RequestOp`` messages.

    Raises:
        TypeError: An item is not a put, get, delete or nested transaction.
    """
    return [] if ops is None else [_request_of(op, depth) for op in ops]


def _request_of(op: Operation, depth: int) -> RequestOp:
    check_depth(depth)
    match op:
        case Put():
            return RequestOp(request_put=put_request(op.key, op.value, op.lease, op.prev_kv))
        case Get():
            return RequestOp(request_range=range_request(op.key, op.range_end))
        case Delete():
            return RequestOp(request_delete_range=delete_request(op.key, op.range_end, op.prev_kv))
        case Txn():
            return RequestOp(request_txn=op._build_message(depth + 1))
    raise TypeError(
        f"an operation must be a put, get, delete or txn from client.transactions; got {op!r}"
    )
