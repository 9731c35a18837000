# Generated from client/aio/conditional.py by client/regenerate.py: edit that file.
"""The conditional writes of one key."""

from typing import cast

from ..arguments import Duration, Ttl
from ..core.service_base import Configurable
from ..error_handler.retry_modes import Retry
from ..keys import KeyLike, LeaseLike
from ..operations import conditional
from ..operations.conditional import PutIfAbsentResult
from ..results import KeyValue, SwapResult
from .drivers.core import SyncCore


class ConditionalWrites(Configurable[SyncCore]):
    """The methods of clients and namespaces that write one key if a condition holds."""

    def put_if_absent(
        self,
        key: KeyLike,
        value: KeyLike = b"",
        *,
        lease: LeaseLike | None = None,
        ttl: Ttl | None = None,
        retry: Retry | None = None,
        timeout: Duration | None = None,
    ) -> PutIfAbsentResult:
        """Write a key only if it does not exist.

        Example::

            result = etcd.put_if_absent("owner", "me", ttl=60)
            if not result:
                print("owned by", result.current.text)

        Args:
            key: The key to create.
            value: Its value.
            lease: Lease, or lease ID, to attach the key to. None leaves the key without a lease.
            ttl: Seconds until the key expires, as for :meth:`put`. Cannot be combined with
                ``lease``.
            retry: Retry mode for an attempt with an unknown outcome; see :data:`.Retry`. None uses
                the client's ``retry``.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            A :class:`.SwapResult` that is true if this call created the key. Otherwise this call
            wrote nothing, and the result's ``current`` is the existing key.

        Raises:
            LeaseNotFound: The lease has expired, was revoked or never existed.
            OutcomeUnknown: The key may or may not have been written. With ``at_least_once``, this
                includes a retry that finds the key, which an earlier attempt may have created.
        """
        result = self.compare_and_swap(
            key, None, value, lease=lease, ttl=ttl, retry=retry, timeout=timeout
        )
        return cast("PutIfAbsentResult", result)

    def compare_and_swap(
        self,
        key: KeyLike,
        expected: KeyValue | KeyLike | None,
        value: KeyLike,
        *,
        lease: LeaseLike | None = None,
        ttl: Ttl | None = None,
        retry: Retry | None = None,
        timeout: Duration | None = None,
    ) -> SwapResult:
        """Write a key only if it is in the expected state.

        Example::

            etcd.compare_and_swap("state", "starting", "running")

            kv = etcd.get("config")
            if not etcd.compare_and_swap("config", kv, "edited"):
                print("another client has changed it")

        Args:
            key: The key to write.
            expected: A ``str`` or ``bytes`` that the value must equal, a :class:`KeyValue` since
                which the key must not have been modified, or None if the key must not exist.
            value: The new value.
            lease: Lease, or lease ID, to attach the key to. As with :meth:`put`, None detaches the
                key from its current lease.
            ttl: Seconds until the key expires, as for :meth:`put`. Cannot be combined with
                ``lease``.
            retry: Retry mode for an attempt with an unknown outcome; see :data:`.Retry`. None uses
                the client's ``retry``.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            A result that is true if this call wrote the key. Otherwise this call wrote nothing, and
            the result's ``current`` can be the ``expected`` of the next call.

        Raises:
            InvalidArgument: ``expected`` is a :class:`KeyValue` of another key.
            LeaseNotFound: The lease has expired, was revoked or never existed.
            OutcomeUnknown: The key may or may not have been written. With ``at_least_once``, this
                includes a retry whose condition fails, which an earlier attempt may have caused.
        """
        return self._core.execute(
            conditional.compare_and_swap,
            key,
            expected,
            value,
            lease=lease,
            ttl=ttl,
            retry=retry,
            timeout=timeout,
        )


__generated__ = True  # for process/reentrancy.py
