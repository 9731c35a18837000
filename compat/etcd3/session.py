"""Base class of the clients: endpoints, stubs, authentication and error translation."""

from collections.abc import Callable, Iterable, Iterator
from functools import cached_property, wraps
from typing import Any, Concatenate, Final, NoReturn, Self

lazy import grpc

from ...client.channel.endpoint_view import ConnectivityState
from ...client.endpoints import PathLike, Tls, active_isolation
from ...client.runtime.flow import Metadata
from . import exceptions, stubs
from .calls import StubClient
from .endpoints import Endpoint, grpc_options_of
from .watch import Watcher

_ERRORS: Final = {
    "DEADLINE_EXCEEDED": exceptions.ConnectionTimeoutError,
    "FAILED_PRECONDITION": exceptions.PreconditionFailedError,
    "INTERNAL": exceptions.InternalServerError,
    "UNAVAILABLE": exceptions.ConnectionFailedError,
}


class EtcdTokenCallCredentials:
    """A ``grpc.AuthMetadataPlugin`` that adds an auth token to calls on a grpcio channel."""

    def __init__(self, access_token: str) -> None:
        self._metadata = (("token", access_token),)

    def __call__(self, context: object, callback: Callable[[Metadata, None], object]) -> None:
        callback(self._metadata, None)


def translate_errors[S: "Session", **P, T](
    method: Callable[Concatenate[S, P], T],
) -> Callable[Concatenate[S, P], T]:
    """Decorate a method to raise python-etcd3's exception for each status code that has one."""

    @wraps(method)
    def wrapper(self: S, /, *args: P.args, **kwargs: P.kwargs) -> T:
        try:
            result = method(self, *args, **kwargs)
        except Exception as error:
            self._raise(error)
        if self.endpoint_in_use.last_failed:
            self._choose_endpoint()
        return result

    return wrapper


class Session:
    """A ``Client``, wrapped in the low-level attributes that python-etcd3 applications use."""

    endpoint_in_use: Endpoint
    """The endpoint that ``channel`` connects to. The balancer routes all other calls."""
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
        """Create a client. It connects on first use, or immediately if ``user`` is set.

        Args:
            endpoints: The members to connect to.
            timeout: Seconds per call, including retries. None means 60 for most calls.
            user: The user to authenticate as.
            password: The user's password.
            failover: Ignored. Calls always fail over to a healthy member.
            **settings: Other ``Client`` options, such as ``balancer``.

        Raises:
            ValueError: There are no endpoints, or only one of ``user`` and ``password`` is set.
            grpc.RpcError: Authentication failed.
        """
        if (user is None) != (password is None):
            missing, present = ("user", "password") if user is None else ("password", "user")
            raise ValueError(f"{missing} is required when {present} is set")
        self.endpoints = {endpoint.netloc: endpoint for endpoint in endpoints or ()}
        self._endpoints = list(self.endpoints.values())
        """A private copy, because subclasses written for 0.12 overwrite ``endpoints``."""
        self._channel: grpc.Channel | None = None
        """The channel that the application assigned, if any."""
        self.timeout = timeout
        self.failover = failover
        given: dict[str, Any] = {
            # TLS settings and credentials come only from arguments, never from the environment.
            **dict.fromkeys(("ca", "cert", "key", "server_name", "token")),
            "username": _to_str(user),
            "password": _to_str(password),
            "grpc_options": grpc_options_of(self._endpoints),
            **settings,
        }
        self.pinwheel = StubClient([each.native for each in self._endpoints], **given)
        """The underlying ``Client``, which has the features that python-etcd3 lacks."""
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
        """Return a new ``Watcher``, which manages callback watches."""
        return Watcher(self.pinwheel, self.timeout)

    @property
    def channel(self) -> grpc.Channel:
        """A grpcio channel to a healthy member, for the application's stubs."""
        if self._channel is not None:
            return self._channel
        self._choose_endpoint()
        return self.endpoint_in_use.use()

    @channel.setter
    def channel(self, channel: grpc.Channel) -> None:
        self._channel = channel

    @property
    def metadata(self) -> Metadata | None:
        """The current auth token as metadata for calls on ``channel``, or None without a user."""
        return self.pinwheel.metadata()

    @metadata.setter
    def metadata(self, _: Metadata | None) -> None:
        """Ignore the value. Applications set it to refresh the token, which is automatic here."""

    @property
    def call_credentials(self) -> grpc.CallCredentials | None:
        """The current auth token as grpcio call credentials, or None without a user."""
        if not (metadata := self.metadata):
            return None
        plugin: Any = EtcdTokenCallCredentials(str(dict(metadata)["token"]))
        return grpc.metadata_call_credentials(plugin)

    @call_credentials.setter
    def call_credentials(self, _: grpc.CallCredentials | None) -> None:
        """Ignore the value, like the ``metadata`` setter."""

    @staticmethod
    def get_secure_creds(
        ca_cert: PathLike, cert_key: PathLike | None = None, cert_cert: PathLike | None = None
    ) -> grpc.ChannelCredentials:
        """Load TLS credentials for an ``Endpoint``.

        Args:
            ca_cert: Path of the CA certificate.
            cert_key: Path of the client's private key.
            cert_cert: Path of the client certificate.

        Returns:
            grpcio channel credentials.

        Raises:
            OSError: A file cannot be read.
        """
        tls = read_tls(ca_cert, cert_key, cert_cert)
        return grpc.ssl_channel_credentials(tls.ca, tls.key, tls.cert)  # type: ignore[arg-type]

    def close(self) -> None:
        """Cancel the watches and close the connections. Leases and locks last until they expire."""
        self.watcher.close()
        self.pinwheel.close()
        for endpoint in self._endpoints:
            endpoint.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @translate_errors
    def _call_unary(self, function: Callable[..., Any], request: object) -> Any:
        return function(request, self.timeout)

    def _call_stream(self, function: Callable[..., Any], request: object) -> Iterator[Any]:
        try:
            yield from function(request, self.timeout)
        except Exception as error:
            self._raise(error)

    def _raise(self, error: Exception) -> NoReturn:
        """Raise python-etcd3's exception for an ``RpcError``'s code, or else re-raise the error."""
        code = getattr(error, "code", None)
        is_rpc_error = callable(code) and isinstance(error, grpc.RpcError)
        kind = _ERRORS.get(code().name) if is_rpc_error else None  # type: ignore[misc]
        if kind is None:
            raise error
        if kind is not exceptions.PreconditionFailedError:
            self.endpoint_in_use.fail()
        raise kind(str(error)) from error

    def _choose_endpoint(self) -> None:
        """Select the healthiest endpoint for ``channel``, preferring the current one in a tie."""
        views = self.pinwheel.endpoints

        def rank(endpoint: Endpoint) -> tuple[bool, bool, bool]:
            view = views.get(endpoint.native.url)
            is_down = view is not None and view.state is ConnectivityState.FAILING
            return is_down, endpoint.is_failed(), endpoint is not self.endpoint_in_use

        self.endpoint_in_use = min(self._endpoints, key=rank)
        self.endpoint_in_use.last_failed = 0.0


def _to_str(given: str | bytes | None) -> str | None:
    return given.decode() if isinstance(given, bytes) else given


def read_tls(ca: PathLike, key: PathLike | None, cert: PathLike | None) -> Tls:
    """Read the files immediately like python-etcd3, because the application may delete them."""
    pems = [None if path is None else _read_pem(path) for path in (ca, cert, key)]
    return Tls(ca=pems[0], cert=pems[1], key=pems[2])


def _read_pem(path: PathLike) -> bytes:
    try:
        with open(path, "rb") as file:  # not pathlib, which the client does not import
            return file.read()
    except OSError:
        if active_isolation() is None:
            raise
        return b"unreadable"  # the test server needs no certificates
