"""Asking members one by one: those of ``--endpoints``, or with ``--cluster`` all of them."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from typing import Final, TypeVar

from ...client.config import Config
from ...client.endpoints import Endpoint, is_connection_url
from ...client.errors import EtcdError
from ...client.runtime.thread_pool import threads
from ...client.sync.client import Client
from ...protos.etcdserverpb import MemberListRequest
from ...protos.rpcs import CLUSTER_MEMBER_LIST
from ..exits import Failure, in_a_line
from ..output import stderr
from ..session import Session
from ..trust import trusting_what_is_there

Answer = TypeVar("Answer")

MOST_AT_ONCE: Final = 32


class Members:
    """The members that a command asks, by their endpoints as the user wrote them."""

    def __init__(self, session: Session, *, cluster: bool) -> None:
        """``cluster``: all members of the cluster, at the URLs that they advertise."""
        self.etcd: Client = session.etcd
        if cluster:
            self.endpoints = _advertised(session)
            self.etcd = session.client_at(config_for(session, self.endpoints))
        elif (written := session.flags.get("endpoints")) and not is_connection_url(written):
            self.endpoints = [each.strip() for each in written.split(",") if each.strip()]
        else:
            known = session.config.endpoints or session.etcd.sync_endpoints()
            self.endpoints = [
                each.url.removeprefix("http://") if each.scheme_given else each.target
                for each in known
            ]
        self.failed: EtcdError | None = None
        """The last error of a member that did not answer."""

    def ask(self, question: Callable[[str], Answer], purpose: str) -> list[tuple[str, Answer]]:
        """Ask all members at once; return the answers by endpoint, and print who gave none."""
        with threads(min(len(self.endpoints), MOST_AT_ONCE)) as pool:
            asked = [(each, pool.submit(question, each)) for each in self.endpoints]
            return [
                answer
                for endpoint, future in asked
                for answer in self._answer(endpoint, future.result, purpose)
            ]

    def ask_in_turn(
        self, question: Callable[[str], Answer], purpose: str
    ) -> Iterator[tuple[str, Answer]]:
        """Ask one member after the other, for what keeps a member from other work."""
        for endpoint in self.endpoints:
            yield from self._answer(endpoint, partial(question, endpoint), purpose)

    def _answer(
        self, endpoint: str, wait: Callable[[], Answer], purpose: str
    ) -> Iterator[tuple[str, Answer]]:
        try:
            yield endpoint, wait()
        except EtcdError as error:
            self.failed = error
            stderr.notice(f"Failed to {purpose} {endpoint} ({in_a_line(error)})")


def config_for(session: Session, urls: list[str]) -> Config:
    """Return the session's settings for other addresses of the same cluster."""
    config = session.config
    tls = config.tls_of(config.endpoints[0]) if config.endpoints else None
    is_unchecked = session.flags.get("insecure_skip_tls_verify")
    if tls is not None and is_unchecked:  # what is trusted so far is one member's certificate
        tls = replace(tls, ca=None, server_name=None)
    found = tuple(Endpoint(url, tls if url.startswith("https:") else None) for url in urls)
    config = replace(config, endpoints=found, discovery_srv=None)
    return trusting_what_is_there(config) if is_unchecked else config


def _advertised(session: Session) -> list[str]:
    """Return the client URLs of all members that have started."""
    request = MemberListRequest(linearizable=True)
    members = session.etcd.call(CLUSTER_MEMBER_LIST, request).members
    urls = list(dict.fromkeys(url for member in members for url in member.clientURLs))
    if not urls:
        raise Failure("no member of the cluster advertises a client URL")
    return urls
