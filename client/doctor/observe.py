"""Collection of the doctor's observations from a live cluster."""

import time
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from http.client import HTTPException
from statistics import median
from typing import Final
from urllib.parse import urlsplit

from ...protos.etcdserverpb import RangeRequest, TxnRequest
from ...protos.rpcs import KV_RANGE, KV_TXN
from ..auth.login import is_login_failure
from ..channel.failure_reason import ConnectCause
from ..config import Config
from ..endpoints import Endpoint, is_local
from ..errors import (
    CallError,
    ConfigError,
    EtcdError,
    LearnerCannotServe,
    NoLeader,
    NotEtcd,
    PermissionDenied,
    TimedOut,
    Unauthenticated,
)
from ..operations.maintenance import Status
from ..runtime.flow import REQUIRE_LEADER
from ..runtime.thread_pool import threads
from ..sync.client import Client
from ..transport.certificates import read_certificates
from ..transport.http2.setup import connection_setup
from . import probe
from .observations import (
    CERTIFICATE_CAUSES,
    HANGS,
    EndpointFacts,
    Observations,
    RequestCause,
    address_of,
)
from .text import Text

SAMPLES: Final = 5
MAX_HASHED_BYTES: Final = 256 << 20
"""Hashing reads all of a member's keys, so larger stores are hashed only on request."""
_PROBE_KEY: Final = "__pinwheel/doctor"
"""A key that does not exist."""
_REQUEST_CAUSES: Final[Mapping[type[CallError], RequestCause]] = {
    TimedOut: RequestCause.TIMED_OUT,
    NotEtcd: RequestCause.NOT_ETCD,
}


class Examination:
    """One run of the doctor, which queries all of a client's endpoints concurrently.

    Args:
        etcd: The client whose endpoints are queried.
        with_hashes: Whether to hash the members' data. None does so up to ``MAX_HASHED_BYTES``.
    """

    def __init__(self, etcd: Client, *, with_hashes: bool | None) -> None:
        self._etcd = etcd
        self._config = etcd._resolved_config
        self._with_hashes = with_hashes
        self._hash_denied = False

    def run(self) -> Observations:
        """Collect the observations without modifying the cluster."""
        endpoints = self._config.endpoints or self._etcd.sync_endpoints()
        with threads(max(len(endpoints), 4)) as pool:
            facts = list(pool.map(self._endpoint, endpoints))
            found = [each.status for each in facts if each.status is not None]
            auth_error = next((each.error for each in facts if each.auth_failed), "")
            own_days = self._own_certificate_days()
            if not found and not any(each.is_for_root for each in facts):
                return Observations(facts, auth_error=auth_error, own_certificate_days=own_days)
            members = self._try(lambda: self._etcd.members.list(serializable=True)) or ()
            urls = [url for member in members for url in member.client_urls]
            reasons = [] if self._config.proxy else list(pool.map(self._unreachable, urls))
            unreachable = {url: why for url, why in zip(urls, reasons, strict=False) if why}
            others = self._others(facts, set(urls) - set(unreachable))
            ids = {member.id for member in members}
            problems = list(pool.map(lambda url: self._why_unusable(url, ids), others))
            revision = self._revision(found)
            facts = list(pool.map(lambda each: self._with_hash(each, revision), facts))
        seen = Observations(
            endpoints=facts,
            members=sorted(members, key=lambda member: member.name),
            unreachable=unreachable,
            unusable={url: why for url, why in zip(others, problems, strict=True) if why},
            auth_error=auth_error,
            own_certificate_days=own_days,
        )
        if not seen.is_leaderless:
            seen = self._with_quorum_checks(seen)
        return replace(seen, denied_checks=self._denied_checks(facts))

    def _with_quorum_checks(self, seen: Observations) -> Observations:
        """Add the observations that require a leader."""
        try:
            seen = replace(seen, read_seconds=_duration(self._read))
        except Unauthenticated as error:
            return replace(seen, auth_error=error.text)
        except CallError as error:
            seen = replace(seen, read_error=error.text)
        status = self._try(self._etcd.auth.status)
        return replace(
            seen,
            alarms=self._try(self._etcd.maintenance.alarms) or (),
            authenticates=None if status is None else status.enabled,
        )

    def _read(self) -> None:
        """Send a linearizable read. Even a permission error proves that a quorum responded."""
        with suppress(PermissionDenied):
            self._etcd.get(_PROBE_KEY)

    def _endpoint(self, endpoint: Endpoint) -> EndpointFacts:
        facts = EndpointFacts(endpoint.url)
        request = partial(self._etcd.maintenance.status, endpoint.url)
        try:
            status = request()  # not timed, because the first request also connects
            facts = replace(facts, seconds=_duration(request), status=status)
        except PermissionDenied:
            facts = replace(facts, is_for_root=True)
        except CallError as error:
            facts = _diagnose(error, self._config, endpoint)
        if not facts.error and (denial := self._denial_by_proxy(endpoint)):
            cause = RequestCause.DENIED_BY_PROXY
            return replace(facts, error=denial, cause=cause, is_for_root=False)
        if facts.status is None and not isinstance(facts.cause, ConnectCause):
            facts = self._root_cause(facts, endpoint)
        if facts.cause or self._config.proxy or endpoint.url.startswith("unix"):
            return facts
        return self._port(facts, endpoint)

    def _denial_by_proxy(self, endpoint: Endpoint) -> str:
        """Return the message with which a proxy denies a read. Only etcd's denial proves health."""
        read = RangeRequest(key=_PROBE_KEY.encode(), serializable=True)
        try:
            self._etcd.call(KV_RANGE, read, endpoint=endpoint.url)
        except PermissionDenied as error:
            return "" if error.needs else error.text
        except CallError:  # the linearizable read reports other failures
            pass
        return ""

    def _root_cause(self, facts: EndpointFacts, endpoint: Endpoint) -> EndpointFacts:
        """Look for the faults that show up as a failed login, a rejected token or a timeout."""
        if reason := self._etcd._core.caller.channel.exclusions().get(facts.url):
            return EndpointFacts(facts.url, reason, RequestCause.WRONG_CLUSTER)
        # A learner or a member without a leader rejects this before it asks for a token
        metadata = {**(self._config.metadata or {}), **dict(REQUIRE_LEADER)}
        try:
            with Client(config=replace(self._anonymous(endpoint), metadata=metadata)) as etcd:
                etcd.call(KV_TXN, TxnRequest(), endpoint=endpoint.url)
        except NoLeader as error:
            cause = RequestCause.NO_LEADER
            return replace(facts, error=error.text, cause=cause, auth_failed=False)
        except CallError as error:
            return replace(facts, is_learner=isinstance(error, LearnerCannotServe))
        return facts

    def _port(self, facts: EndpointFacts, endpoint: Endpoint) -> EndpointFacts:
        setup = connection_setup(self._config, endpoint)
        with suppress(OSError, HTTPException):
            port = probe.inspect_port(setup)
            return replace(
                facts,
                connect_seconds=port.connect_seconds,
                clock_ahead_seconds=port.clock_ahead_seconds,
                certificate_days=port.certificate_days,
                page_version=port.version,
            )
        return facts

    def _own_certificate_days(self) -> float | None:
        """Return the days until the earliest expiry of any endpoint's client certificate."""
        used = filter(None, map(self._config.tls_of, self._config.endpoints))
        pems = {read_certificates(tls).cert for tls in used}
        days = [probe.days_left(pem) for pem in pems if pem is not None]
        return min((each for each in days if each is not None), default=None)

    def _unreachable(self, url: str) -> str:
        parts = urlsplit(url)
        if not parts.hostname or parts.scheme.startswith("unix"):  # a file of the member's machine
            return ""
        return probe.why_unreachable(
            parts.hostname, parts.port or 2379, self._config.connect_timeout
        )

    def _others(self, facts: Sequence[EndpointFacts], urls: Iterable[str]) -> list[str]:
        """Return the advertised URLs to test: not endpoints, nor local URLs of a remote cluster."""
        given = {each.url for each in facts}
        here = any(each.is_local for each in facts)
        others = {url for url in urls if url.startswith("http")} - given
        return sorted(url for url in others if here or not is_local(url))

    def _why_unusable(self, url: str, ids: Collection[int]) -> str:
        """Return why clients cannot use an advertised URL, or an empty string if they can."""
        try:
            config = self._config_for(url)
        except ConfigError as error:
            return error.problem
        (endpoint,) = config.endpoints
        try:
            with Client(config=config) as etcd:
                status = etcd.maintenance.status(endpoint.url)
        except PermissionDenied, Unauthenticated:
            return ""
        except CallError as error:
            facts = _diagnose(error, config, endpoint)
            if facts.other_scheme:
                return Text("The server uses {scheme}://", scheme=facts.other_scheme)
            has_own_tls = endpoint.tls is not None  # borrowed from another endpoint, may not match
            return "" if has_own_tls and facts.cause in CERTIFICATE_CAUSES else facts.error
        return "" if status.header.member_id in ids else Text("The URL belongs to another cluster")

    def _config_for(self, url: str) -> Config:
        """Return the config for an advertised URL, without credentials: the URL is untrusted."""
        own = next((each.tls for each in self._config.endpoints if each.tls), None)
        return self._anonymous(Endpoint(url, own if url.startswith("https") else None))

    def _anonymous(self, endpoint: Endpoint) -> Config:
        """Return the config for one endpoint, without a password or a token."""
        return Config(
            endpoints=(endpoint,),
            ca=self._config.ca,
            cert=self._config.cert,
            key=self._config.key,
            key_password=self._config.key_password,
            server_name=self._config.server_name,
            proxy=self._config.proxy,
            timeout=self._config.connect_timeout,
        )

    def _denied_checks(self, facts: Sequence[EndpointFacts]) -> list[Text]:
        """Return descriptions of the data that could not be read because it requires root."""
        denied = []
        if any(each.is_for_root for each in facts):
            denied.append(Text("the status of members"))
        if self._hash_denied and len(facts) > 1:
            denied.append(Text("a hash of their data"))
        return denied

    def _revision(self, found: Sequence[Status]) -> int:
        """Return the revision at which to compare hashes, or 0 to skip the comparison."""
        is_small = all(status.db_size_in_use_bytes <= MAX_HASHED_BYTES for status in found)
        if not found or self._with_hashes is False or (self._with_hashes is None and not is_small):
            return 0
        return min(status.header.revision for status in found)

    def _with_hash(self, facts: EndpointFacts, revision: int) -> EndpointFacts:
        if facts.status is None or not revision:
            return facts
        hash_kv = self._etcd.maintenance.hash_kv
        try:
            return replace(facts, hash=hash_kv(facts.url, revision=revision))
        except PermissionDenied:
            self._hash_denied = True
        except EtcdError:
            pass
        return facts

    def _try[T](self, request: Callable[[], T]) -> T | None:
        """Return a request's result, or None if it fails or is denied."""
        try:
            return request()
        except EtcdError:
            return None


def _duration(request: Callable[[], object]) -> float:
    """Return the median duration of a request, in seconds."""
    elapsed = []
    for _ in range(SAMPLES):
        started = time.perf_counter()
        request()
        elapsed.append(time.perf_counter() - started)
    return median(elapsed)


def _diagnose(error: CallError, config: Config, endpoint: Endpoint) -> EndpointFacts:
    """Find the cause of a failed status request.

    The client's error has only a message, or none if it was still connecting. A new connection
    gives a typed cause, whichever transport and balancer the client uses.
    """
    url = endpoint.url
    if isinstance(error, Unauthenticated):
        return EndpointFacts(url, error.text, auth_failed=True)
    seconds = min(config.connect_timeout, config.timeout)
    setup = connection_setup(config, endpoint)._replace(connect_seconds=seconds)
    if failure := probe.connect_failure(setup):
        reason = str(failure).removeprefix(f"{address_of(url)}: ")
        is_hung = failure.cause is ConnectCause.HUNG
        return EndpointFacts(url, HANGS if is_hung else reason, failure.cause)
    if is_login_failure(error):
        return EndpointFacts(url, error.text, RequestCause.LOGIN_FAILED)
    return EndpointFacts(url, error.reasons.get(url, error.text), _REQUEST_CAUSES.get(type(error)))
