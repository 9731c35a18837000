"""Fan-out of a request to each of ``--endpoints``, or to every member with ``--cluster``."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import partial
from typing import Final

from ...client.channel.plaintext import usable_endpoints
from ...client.config import Config
from ...client.endpoints import Endpoint, is_connection_url
from ...client.errors import EtcdError
from ...client.runtime.thread_pool import threads
from ...client.sync.client import Client
from ...protos.etcdserverpb import Member, MemberListRequest
from ...protos.rpcs import CLUSTER_MEMBER_LIST
from ..exits import Failure, failure_reason
from ..output import stderr
from ..session import Session
from ..trust import pin_server_certificates

MAX_CONCURRENT_CALLS: Final = 32


class Members:
    """The members that a command calls, identified by their endpoints as the user wrote them."""

    def __init__(self, session: Session, *, cluster: bool) -> None:
        """Select the configured endpoints or, with ``cluster``, the usable advertised URLs."""
        self.etcd: Client = session.etcd
        if cluster:
            self.endpoints = _advertised_urls(session)
            self.etcd = session.client_at(config_for(session, self.endpoints))
        elif (written := session.flags.get("endpoints")) and not is_connection_url(written):
            self.endpoints = [each.strip() for each in written.split(",") if each.strip()]
        else:
            self.endpoints = [
                each.url.removeprefix("http://") if each.scheme_given else each.target
                for each in session.endpoints
            ]
        self.last_error: EtcdError | None = None
        """The error of the last member whose call failed."""

    def call_concurrently[Result](
        self, call: Callable[[str], Result], action: str
    ) -> list[tuple[str, Result]]:
        """Call all members concurrently, and return each successful endpoint with its result.

        A failure is printed to stderr as ``Failed to <action> <endpoint> (<reason>)``.
        """
        with threads(min(len(self.endpoints), MAX_CONCURRENT_CALLS)) as pool:
            futures = [(each, pool.submit(call, each)) for each in self.endpoints]
            return [
                result
                for endpoint, future in futures
                for result in self._collect(endpoint, future.result, action)
            ]

    def call_sequentially[Result](
        self, call: Callable[[str], Result], action: str
    ) -> Iterator[tuple[str, Result]]:
        """Call the members one at a time, for requests that block a member."""
        for endpoint in self.endpoints:
            yield from self._collect(endpoint, partial(call, endpoint), action)

    def _collect[Result](
        self, endpoint: str, get_result: Callable[[], Result], action: str
    ) -> Iterator[tuple[str, Result]]:
        """Yield the member's result, or report its error and yield nothing."""
        try:
            yield endpoint, get_result()
        except EtcdError as error:
            self.last_error = error
            stderr.notice(f"Failed to {action} {endpoint} ({failure_reason(error)})")


def usable_urls(session: Session, member: Member) -> list[str]:
    """Return a member's client URLs, without those that would drop the session's TLS."""
    return [url for url in member.clientURLs if _usable_endpoints(session, [url])]


def why_unusable(member: Member) -> str:
    """Explain why a member has no :func:`usable_urls`."""
    if not member.clientURLs:
        return f"{member.name} advertises no client URL"
    return f"{member.name} advertises only {', '.join(member.clientURLs)}, but TLS is required"


def config_for(session: Session, urls: list[str]) -> Config:
    """Return the session's configuration for :func:`usable_urls` of the same cluster."""
    config = session.config
    tls = next(filter(None, map(config.tls_of, config.endpoints)), None)
    skips_verify = session.flags.get("insecure_skip_tls_verify")
    if tls is not None and skips_verify:  # the current CA is one member's own certificate
        tls = replace(tls, ca=None, server_name=None)
    endpoints = tuple(
        Endpoint(each.url, tls) if each.secure else each
        for each in _usable_endpoints(session, urls)
    )
    config = replace(config, endpoints=endpoints, discovery_srv=None)
    return pin_server_certificates(config) if skips_verify else config


def _usable_endpoints(session: Session, urls: Iterable[str]) -> list[Endpoint]:
    return usable_endpoints(urls, session.endpoints, has_tls=session.config.has_tls)


def _advertised_urls(session: Session) -> list[str]:
    """Return the usable client URLs of all members that have started."""
    request = MemberListRequest(linearizable=True)
    urls: list[str] = []
    for member in session.etcd.call(CLUSTER_MEMBER_LIST, request).members:
        usable = usable_urls(session, member)
        if member.clientURLs and not usable:  # without it, the result would look complete
            raise Failure(f"{why_unusable(member)}; omit --cluster, and list --endpoints instead")
        urls += usable
    if not urls:
        raise Failure("no member advertises a client URL; omit --cluster")
    return list(dict.fromkeys(urls))
