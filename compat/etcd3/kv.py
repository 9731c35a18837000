"""The key-value part of python-etcd3's client."""

from collections.abc import Iterable, Iterator
from typing import Any

from ...client.keys import FROM_KEY, prefix_end
from ...client.operations.kv import drop_default_order
from ...protos import etcdserverpb as pb
from . import messages
from .leases import Lease
from .messages import Entry, Text
from .session import Session
from .transactions import BaseCompare, Create, Operation, Put, Transactions, Txn, Value, requests_of


class KeyValueMethods(Session):
    """Reads, writes, transactions and compaction."""

    transactions = Transactions()

    # Private in python-etcd3, but applications call them for options that its public API lacks.
    _build_get_range_request = staticmethod(messages.range_request)
    _build_put_request = staticmethod(messages.put_request)
    _build_delete_request = staticmethod(messages.delete_request)
    _get_secure_creds = staticmethod(Session.get_secure_creds)
    _ops_to_requests = staticmethod(requests_of)

    # Reads

    def get(self, key: Text, **kwargs: Any) -> Entry | tuple[None, None]:
        """Read one key.

        Args:
            key: The key to read.
            **kwargs: Options of :func:`.range_request`, such as ``serializable`` or ``revision``.

        Returns:
            ``(value, metadata)``, or ``(None, None)`` if the key does not exist.
        """
        return next(_entries(self.get_response(key, **kwargs)), (None, None))

    def get_prefix(self, key_prefix: Text, **kwargs: Any) -> Iterator[Entry]:
        """Read all keys with a prefix.

        Args:
            key_prefix: The prefix to match.
            **kwargs: Options of :func:`.range_request`, such as ``sort_order`` or ``limit``.

        Returns:
            An iterator of ``(value, metadata)`` pairs. The key is ``metadata.key``.
        """
        return _entries(self.get_prefix_response(key_prefix, **kwargs))

    def get_range(self, range_start: Text, range_end: Text, **kwargs: Any) -> Iterator[Entry]:
        """Read a range of keys. The request is sent when iteration starts.

        Args:
            range_start: The first key of the range.
            range_end: The exclusive end of the range.
            **kwargs: Options of :func:`.range_request`.

        Yields:
            A ``(value, metadata)`` pair for each key.
        """
        yield from _entries(self.get_range_response(range_start, range_end, **kwargs))

    def get_all(self, **kwargs: Any) -> Iterator[Entry]:
        """Read every key. The request is sent when iteration starts.

        Args:
            **kwargs: Options of :meth:`get_all_response`.

        Yields:
            A ``(value, metadata)`` pair for each key.
        """
        yield from _entries(self.get_all_response(**kwargs))

    def get_response(
        self, key: Text, serializable: bool = False, **kwargs: Any
    ) -> pb.RangeResponse:
        """Read one key, and return the raw response.

        Args:
            key: The key to read.
            serializable: Read the member's local state, which may be stale.
            **kwargs: Other options of :func:`.range_request`.

        Returns:
            etcd's ``RangeResponse``.
        """
        return self._range(key, serializable=serializable, **kwargs)

    def get_prefix_response(self, key_prefix: Text, **kwargs: Any) -> pb.RangeResponse:
        """Read all keys with a prefix, and return the raw response.

        Args:
            key_prefix: The prefix to match.
            **kwargs: Options of :func:`.range_request`.

        Returns:
            etcd's ``RangeResponse``.

        Raises:
            TypeError: ``kwargs`` contains ``key`` or ``range_end``.
        """
        if kwargs.keys() & {"key", "range_end"}:
            raise TypeError("Don't use key or range_end with a prefix, which sets both")
        return self._range(key_prefix, range_end=prefix_end(key_prefix), **kwargs)

    def get_range_response(
        self,
        range_start: Text,
        range_end: Text,
        sort_order: str | None = None,
        sort_target: str | None = "key",
        **kwargs: Any,
    ) -> pb.RangeResponse:
        """Read a range of keys, and return the raw response.

        Args:
            range_start: The first key of the range.
            range_end: The exclusive end of the range.
            sort_order: ``"ascend"``, ``"descend"`` or None.
            sort_target: ``"key"``, ``"version"``, ``"create"``, ``"mod"`` or ``"value"``.
            **kwargs: Other options of :func:`.range_request`.

        Returns:
            etcd's ``RangeResponse``.
        """
        sorting = {"sort_order": sort_order, "sort_target": sort_target}
        return self._range(range_start, range_end=range_end, **sorting, **kwargs)

    def get_all_response(
        self,
        sort_order: str | None = None,
        sort_target: str | None = "key",
        keys_only: bool = False,
    ) -> pb.RangeResponse:
        """Read every key, and return the raw response.

        Args:
            sort_order: ``"ascend"``, ``"descend"`` or None.
            sort_target: ``"key"``, ``"version"``, ``"create"``, ``"mod"`` or ``"value"``.
            keys_only: Omit the values.

        Returns:
            etcd's ``RangeResponse``.
        """
        return self.get_range_response(
            FROM_KEY, FROM_KEY, sort_order, sort_target, keys_only=keys_only
        )

    def _range(self, key: Text, **options: Any) -> pb.RangeResponse:
        request = drop_default_order(self._build_get_range_request(key, **options))
        response: pb.RangeResponse = self._call_unary(self.kvstub.Range, request)
        return response

    # Writes

    def put(
        self, key: Text, value: Text, lease: Lease | int | None = None, prev_kv: bool = False
    ) -> pb.PutResponse:
        """Create or overwrite a key.

        Args:
            key: The key to write.
            value: The new value. A string is encoded as UTF-8.
            lease: A lease or lease ID to attach the key to.
            prev_kv: Include the previous key-value pair in the response.

        Returns:
            etcd's ``PutResponse``.
        """
        request = self._build_put_request(key, value, lease, prev_kv)
        response: pb.PutResponse = self._call_unary(self.kvstub.Put, request)
        return response

    def put_if_not_exists(self, key: Text, value: Text, lease: Lease | int | None = None) -> bool:
        """Create a key, unless it exists.

        Args:
            key: The key to create.
            value: Its value.
            lease: A lease or lease ID to attach the key to.

        Returns:
            Whether the key was created.
        """
        return self.transaction([Create(key) == 0], [Put(key, value, lease)], [])[0]

    def replace(self, key: Text, initial_value: Text, new_value: Text) -> bool:
        """Compare and swap a key's value.

        Args:
            key: The key to update.
            initial_value: The value that the key must have.
            new_value: The value to write.

        Returns:
            Whether the comparison succeeded and the key was written.
        """
        return self.transaction([Value(key) == initial_value], [Put(key, new_value)], [])[0]

    def delete(self, key: Text, prev_kv: bool = False, return_response: bool = False) -> Any:
        """Delete one key.

        Args:
            key: The key to delete.
            prev_kv: Include the deleted key-value pair in the response.
            return_response: Return the response instead of a bool.

        Returns:
            Whether the key existed, or etcd's ``DeleteRangeResponse`` with ``return_response``.
        """
        request = self._build_delete_request(key, prev_kv=prev_kv)
        response = self._call_unary(self.kvstub.DeleteRange, request)
        return response if return_response else response.deleted > 0

    def delete_prefix(self, prefix: Text) -> pb.DeleteRangeResponse:
        """Delete all keys with a prefix.

        Args:
            prefix: The prefix to match. It must not be empty.

        Returns:
            etcd's ``DeleteRangeResponse``.
        """
        request = self._build_delete_request(prefix, prefix_end(prefix))
        response: pb.DeleteRangeResponse = self._call_unary(self.kvstub.DeleteRange, request)
        return response

    def transaction(
        self,
        compare: Iterable[BaseCompare],
        success: Iterable[Operation] | None = None,
        failure: Iterable[Operation] | None = None,
    ) -> tuple[bool, list[Any]]:
        """Execute an atomic if/then/else transaction.

        Example::

            tx = etcd.transactions
            etcd.transaction([tx.version("k") == 0], [tx.put("k", "v")], [tx.get("k")])

        Args:
            compare: The conditions, built from ``transactions``.
            success: The operations to execute if every condition holds.
            failure: The operations to execute otherwise.

        Returns:
            Whether every condition held, and one result per executed operation. A read's result is
            a list of ``(value, metadata)`` pairs. Any other result is etcd's ``ResponseOp``.

        Raises:
            ValueError: A condition has no comparison operator.
            TypeError: An operation is not a put, get, delete or nested transaction.
        """
        response = self._call_unary(self.kvstub.Txn, Txn(compare, success, failure).build_message())
        return response.succeeded, messages.results_of(response)

    def compact(self, revision: int, physical: bool = False) -> None:
        """Discard the history before a revision.

        Args:
            revision: The oldest revision to keep.
            physical: Wait until the compacted revisions are removed from the database.
        """
        self._call_unary(
            self.kvstub.Compact, pb.CompactionRequest(revision=revision, physical=physical)
        )


def _entries(response: pb.RangeResponse) -> Iterator[Entry]:
    return messages.entries_of(response, response.header)
