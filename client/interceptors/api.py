"""The interceptor interface, and the function that links interceptors into a chain."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any, TypeAlias

from ..arguments import is_async, yields
from ..errors import InvalidArgument
from ..runtime.flow import Flow
from .call import Call

Proceed: TypeAlias = Callable[[Call], Flow[Any]]
"""The rest of the chain. ``yield from proceed(call)`` returns the response or raises."""


class Interceptor:
    """The base class of interceptors, which observe or change the calls of a client.

    Override :meth:`before` and :meth:`after` for simple cases, or :meth:`intercept` to wait, to
    replace the response or to handle an error. The same object works with :class:`Client` and
    :class:`AsyncClient`, so its methods are not coroutines and must not block. They may run on
    several threads at once.

    Example::

        class Tenant(Interceptor):
            def before(self, call):
                call.metadata["x-tenant"] = "acme"

        etcd = Client(interceptors=[Tenant()])
    """

    per_attempt: bool = False
    """Whether to run for each attempt, after the endpoint is picked, instead of once per call."""

    def before(self, call: Call) -> Any:
        """Inspect or change a call before it is sent.

        Args:
            call: The call. Its ``request`` and ``metadata`` may be changed.

        Returns:
            None to continue, or a response message to return without sending anything.
        """
        return None

    def after(self, call: Call, response: Any, error: BaseException | None) -> None:
        """Observe the outcome of a call. It is called whenever :meth:`before` returned.

        Args:
            call: The call, with the ``endpoint`` of its last attempt.
            response: The response message, or None if the call failed.
            error: The exception, or None if the call succeeded. The failure of a single attempt
                is an :class:`AttemptFailed`. Cancellation and Ctrl-C are reported, too.
        """

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        """Run the rest of the chain. The default calls :meth:`before` and :meth:`after` around it.

        Write it as a generator, with ``yield from`` where a coroutine would use ``await``.

        Args:
            call: The call.
            proceed: The rest of the chain. Call it any number of times, or not at all.

        Returns:
            The response message.
        """
        response = self.before(call)
        if response is None:
            try:
                response = yield from proceed(call)
            except BaseException as error:
                self.after(call, None, error)
                raise
        self.after(call, response, None)
        return response

    def on_stream(self, call: Call) -> None:
        """Inspect a stream, or change its metadata, each time it opens or reopens.

        Watches, lease keep-alives and snapshots use streams. Their messages do not pass through
        the chain.

        Args:
            call: The stream's RPC, endpoint and metadata. Its ``request`` is None.
        """


def chain(interceptors: Sequence[Interceptor], last: Proceed) -> Proceed:
    """Link interceptors, outermost first, into one function that ends in ``last``."""
    for interceptor in reversed(interceptors):
        last = _link(interceptor.intercept, last)
    return last


def _link(intercept: Callable[[Call, Proceed], Flow[Any]], proceed: Proceed) -> Proceed:
    return lambda call: intercept(call, proceed)


def to_interceptors(value: Iterable[Interceptor]) -> tuple[Interceptor, ...]:
    """Validate an ``interceptors`` argument."""
    if isinstance(value, str) or not isinstance(value, Iterable):
        raise InvalidArgument(f"must be a list of Interceptor instances; got {value!r}")
    interceptors = tuple(value)
    for each in interceptors:
        if not isinstance(each, Interceptor):
            raise InvalidArgument(f"each must be an Interceptor instance; got {each!r}")
        for name in ("before", "after", "intercept", "on_stream"):
            method, where = getattr(each, name), f"{type(each).__name__}.{name}"
            if is_async(method):
                raise InvalidArgument(f"{where} must not be async; use 'yield from' in intercept()")
            if name != "intercept" and yields(method):
                raise InvalidArgument(f"{where} must not yield; only intercept() can wait")
    return interceptors
