"""What python-etcd3's client is made of: endpoints, stubs, a user, and its way to fail."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import cached_property, wraps
from pathlib import Path
from typing import Any, Concatenate, Final, NoReturn, ParamSpec, Self, TypeVar

from ...client.channel.endpoint_view import ConnectivityState
from ...client.endpoints import PathLike, Tls
from ...client.runtime.flow import Metadata
from . import exceptions, stubs
from . import lazy_grpc as grpc
from .calls import Calls
from .endpoints import Endpoint, grpc_options_of
from .watch import Watcher

P = ParamSpec("P")
T = TypeVar("T")
S = TypeVar("S", bound="Session")

_ERRORS: Final = {
    "DEADLINE_EXCEEDED": exceptions.ConnectionTimeoutError,
    "FAILED_PRECONDITION": exceptions.PreconditionFailedError,
    "INTERNAL": exceptions.InternalServerError,
    "UNAVAILABLE": exceptions.ConnectionFailedError,
}


class EtcdTokenCallCredentials:
    """Adds a token to calls over a channel of grpcio's: a ``grpc.AuthMetadataPlugin``."""

    def __init__(self, access_token: str) -> None:
        self._metadata = (("token", access_token),)

    def __call__(self, context: object, callback: Callable[[Metadata, None], object]) -> None:
        callback(self._metadata, None)


def translated(method: Callable[Concatenate[S, P], T]) -> Callable[Concatenate[S, P], T]:
    """Make a method raise python-etcd3's errors, for the codes that have one."""

    @wraps(method)
    def translating(self: S, /, *args: P.args, **kwargs: P.kwargs) -> T:
        try:
            result = method(self, *args, **kwargs)
        except Exception as error:
            self._raise(error)
        if self.endpoint_in_use.last_failed:
            self._choose_endpoint()
        return result

    return translating


class Session:
    """A ``Client``, and the attributes by which programs reach below python-etcd3's methods."""

    endpoint_in_use: Endpoint
    """The endpoint of ``channel``. Other calls go where the balancer sends them."""
    watcher: Watcher

    def __init__(
        self,
        endpoints: Iterable[Endpoint] | None = None,
        timeout: float | None = None,
        user: str | None = None,
        password: str | None = None,
        failover: bool = False,
        **settings: Any,
    ) -> None:
        """Connect when first used; with a ``user`` now, to raise if the password is wrong.

        ``timeout``: seconds for each call, its retries included. ``failover``: without effect,
        calls always go to a member that works. ``settings``: others of a ``Client``.
        """
        if (user is None) != (password is None):
            raise ValueError("user and password: both or none are needed")
        self.endpoints = {endpoint.netloc: endpoint for endpoint in endpoints or ()}
        self._endpoints = list(self.endpoints.values())
        """The same; subclasses for 0.12 have used the other name for lists of their own."""
        self._channel: grpc.Channel | None = None
        """One that the program has set."""
        self.timeout = timeout
        self.failover = failover
        given: dict[str, Any] = {
            # Where to connect, and as who, is the program's word alone, whatever the variables say
            **dict.fromkeys(("ca", "cert", "key", "server_name", "token")),
            "username": _text(user),
            "password": _text(password),
            "grpc_options": grpc_options_of(self._endpoints),
            **settings,
        }
        self.pinwheel = Calls([each.own for each in self._endpoints], **given)
        """The ``Client`` that makes the calls; it has everything that python-etcd3 lacks."""
        self.endpoint_in_use = self._endpoints[0]
        self.watcher = self.get_watcher()
        if user is not None:
            try:
                self.pinwheel.metadata()
            except BaseException:
                self.close()
                raise

    @cached_property
    def authstub(self) -> Any:
        return stubs.AuthStub(self.pinwheel)

    @cached_property
    def clusterstub(self) -> Any:
        return stubs.ClusterStub(self.pinwheel)

    @cached_property
    def kvstub(self) -> Any:
        return stubs.KVStub(self.pinwheel)

    @cached_property
    def leasestub(self) -> Any:
        return stubs.LeaseStub(self.pinwheel)

    @cached_property
    def maintenancestub(self) -> Any:
        return stubs.MaintenanceStub(self.pinwheel)

    @cached_property
    def auth_stub(self) -> Any:
        return self.authstub

    def get_watcher(self) -> Watcher:
        """Return a new owner of watches with callbacks."""
        return Watcher(self.pinwheel, self.timeout)

    @property
    def channel(self) -> grpc.Channel:
        """A channel of grpcio's to a member that works, for the program's own stubs."""
        if self._channel is not None:
            return self._channel
        self._choose_endpoint()
        return self.endpoint_in_use.use()

    @channel.setter
    def channel(self, channel: grpc.Channel) -> None:
        self._channel = channel

    @property
    def metadata(self) -> Metadata | None:
        """The present token, for calls over ``channel``; None: the client has no user."""
        return self.pinwheel.metadata()

    @metadata.setter
    def metadata(self, _: Metadata | None) -> None:
        """Do nothing: programs set it to renew the token, which the client does itself."""

    @property
    def call_credentials(self) -> grpc.CallCredentials | None:
        """The same as ``metadata``, as credentials."""
        if not (metadata := self.metadata):
            return None
        plugin: Any = EtcdTokenCallCredentials(str(dict(metadata)["token"]))
        return grpc.metadata_call_credentials(plugin)

    @call_credentials.setter
    def call_credentials(self, _: grpc.CallCredentials | None) -> None:
        """Do nothing, as for ``metadata``."""

    @staticmethod
    def get_secure_creds(
        ca_cert: PathLike, cert_key: PathLike | None = None, cert_cert: PathLike | None = None
    ) -> grpc.ChannelCredentials:
        """Read the credentials of an Endpoint from files. Raises OSError."""
        tls = read_tls(ca_cert, cert_key, cert_cert)
        return grpc.ssl_channel_credentials(tls.ca, tls.key, tls.cert)  # type: ignore[arg-type]

    def close(self) -> None:
        """End the watches and the connections. Leases and locks stay until they expire."""
        self.watcher.close()
        self.pinwheel.close()
        for endpoint in self._endpoints:
            endpoint.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _raise(self, error: Exception) -> NoReturn:
        """Raise python-etcd3's error for an RpcError, if it has one; else the error itself."""
        code = getattr(error, "code", None)
        is_of_call = callable(code) and isinstance(error, grpc.RpcError)
        kind = _ERRORS.get(code().name) if is_of_call else None  # type: ignore[misc]
        if kind is None:
            raise error
        if kind is not exceptions.PreconditionFailedError:
            self.endpoint_in_use.fail()
        raise kind(str(error)) from error

    def _choose_endpoint(self) -> None:
        """Use the endpoint that is most likely to work; the present one if it is as good."""
        views = self.pinwheel.endpoints

        def doubts(endpoint: Endpoint) -> tuple[bool, bool, bool]:
            view = views.get(endpoint.own.url)
            is_down = view is not None and view.state is ConnectivityState.FAILING
            return is_down, endpoint.is_failed(), endpoint is not self.endpoint_in_use

        self.endpoint_in_use = min(self._endpoints, key=doubts)
        self.endpoint_in_use.last_failed = 0.0


def _text(given: str | bytes | None) -> str | None:
    return given.decode() if isinstance(given, bytes) else given


def read_tls(ca: PathLike, key: PathLike | None, cert: PathLike | None) -> Tls:
    """Read certificates now, as python-etcd3 does: a program may delete the files afterwards."""
    pems = [None if path is None else Path(path).read_bytes() for path in (ca, cert, key)]
    return Tls(ca=pems[0], cert=pems[1], key=pems[2])
