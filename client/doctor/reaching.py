"""Checks of endpoint connectivity, advertised URLs and clock skew. No I/O."""

from collections.abc import Iterator, Mapping
from itertools import groupby
from typing import Final
from urllib.parse import urlsplit

from ..channel.failure_reason import ConnectCause
from ..endpoints import is_local
from ..operations.members import Member
from .findings import CERTIFICATE_DAYS, Finding, left, problem, warning
from .observations import EndpointFacts, Observations, RequestCause, address_of
from .text import Text, Value

SLOW_SECONDS: Final = 0.1
MAX_CLOCK_SKEW_SECONDS: Final = 2.0
_WILDCARD_HOSTS: Final = ("0.0.0.0", "::")
"""Wildcard listen addresses. Clients treat them as localhost, if they accept them at all."""

_OTHER_SERVICE: Final = Text("Another service is listening on that port. Correct the address.")
_NEEDS_VOTER: Final = Text("It is a learner. Add a running voter to the endpoints.")
_DEFAULT_ADVICE: Final = Text("Check the address and the member's log.")
_ADVICE: Final[Mapping[ConnectCause | RequestCause | None, Text]] = {
    ConnectCause.UNRESOLVED: Text("Correct the hostname, or contact your DNS administrator."),
    ConnectCause.NO_ROUTE: Text("Check the network route to the member."),
    ConnectCause.REFUSED: Text(
        "Nothing is listening on that port. Start the member or correct the address."
    ),
    ConnectCause.NO_RESPONSE: Text(
        "The address is wrong, a firewall is dropping packets, or the member is hung."
    ),
    ConnectCause.HUNG: Text("The member is hung, or another service is listening on that port."),
    ConnectCause.CLOSED: Text(
        "Check the TLS settings. If this is a load balancer, check its backends."
    ),
    ConnectCause.PROXY: Text("Check the proxy setting and the proxy's log."),
    ConnectCause.NOT_HTTP2: _OTHER_SERVICE,
    ConnectCause.CERTIFICATE_NAME: Text(
        "Correct the address, or set server_name in a --config file."
    ),
    ConnectCause.CERTIFICATE_EXPIRED: Text("Renew the member's certificate."),
    ConnectCause.CERTIFICATE_NOT_YET_VALID: Text("Compare the clocks of the two machines."),
    ConnectCause.CERTIFICATE_UNTRUSTED: Text(
        "Pass the CA certificate that signed it: --cacert FILE."
    ),
    ConnectCause.CLIENT_CERTIFICATE: Text(
        "Pass a client certificate that the member trusts: --cert FILE --key FILE."
    ),
    RequestCause.TIMED_OUT: Text("Increase --command-timeout, or check the member's load."),
    RequestCause.NOT_ETCD: _OTHER_SERVICE,
    RequestCause.DENIED_BY_PROXY: Text(
        "A proxy in front of etcd denies this client's reads. Check its access rules."
    ),
}


def judge(seen: Observations) -> Iterator[Finding]:
    """Yield the findings about connectivity to the members."""
    for each in seen.endpoints:
        yield from _connection(each, seen)
        yield from _risks(each)
    yield from _clusters(seen)
    if seen.members and len(seen.clusters) < 2:
        yield from _missing(seen)
        yield from _advertised(seen)
    yield from _clocks(seen)


def _connection(endpoint: EndpointFacts, seen: Observations) -> Iterator[Finding]:
    name, reason = endpoint.name, endpoint.error
    peers = {address_of(url) for member in seen.members for url in member.peer_urls}
    clients = {address_of(url) for member in seen.members for url in member.client_urls}
    if endpoint.cause is ConnectCause.PEER_PORT or name in peers - clients:
        yield problem(
            "{name} is a peer address, not a client address.",
            advice="Use {addresses}." if clients else "Use the client port, 2379 by default.",
            name=name,
            addresses=tuple(sorted(clients)),
        )
    elif endpoint.cause is ConnectCause.TLS_REQUIRED:
        what = Text("{name} cannot be used: the server requires TLS.", name=name)
        yield problem(what, advice="Use https://{name}.", name=name)
    elif endpoint.cause is ConnectCause.TLS_UNSUPPORTED:
        what = Text("{name} cannot be used: the server does not use TLS.", name=name)
        yield problem(what, advice="Use http://{name}.", name=name)
    elif endpoint.cause is RequestCause.LOGIN_FAILED:
        if not seen.is_leaderless:  # health.py reports that
            what = Text("{name} responds, but logging in failed.", name=name)
            advice = _NEEDS_VOTER if endpoint.is_learner else _ADVICE[RequestCause.TIMED_OUT]
            yield problem(what, "{reason}", advice, reason=reason)
    elif endpoint.cause is RequestCause.WRONG_CLUSTER:
        what = Text("{name} failed the cluster ID check.", name=name)
        yield problem(what, "{reason}", "Use the endpoints of only one cluster.", reason=reason)
    elif reason and not (endpoint.auth_failed or endpoint.is_leaderless):
        advice = _ADVICE.get(endpoint.cause, _DEFAULT_ADVICE)
        yield problem("{name} cannot be reached.", "{reason}", advice, name=name, reason=reason)


def _risks(endpoint: EndpointFacts) -> Iterator[Finding]:
    name = endpoint.name
    days = endpoint.certificate_days
    if days is not None and days < CERTIFICATE_DAYS:
        yield warning(
            "The certificate of {name} expires in {time}.",
            "Once it expires, clients cannot connect.",
            "Renew it. Members reload it automatically.",
            name=name,
            time=left(days),
        )
    if endpoint.seconds is not None and endpoint.seconds > SLOW_SECONDS:
        yield warning(
            "{name} takes {milliseconds} ms to report its status.",
            "Network latency is high, or the member is overloaded.",
            "Check its load and disk.",
            name=name,
            milliseconds=round(endpoint.seconds * 1000),
        )


def _clusters(seen: Observations) -> Iterator[Finding]:
    ids = sorted((status.header.cluster_id, each.name) for each, status in seen.answering)
    groups = [
        tuple(name for _, name in found) for _, found in groupby(ids, key=lambda pair: pair[0])
    ]
    if len(groups) > 1:
        listing: Value = groups[0]
        for group in groups[1:]:
            listing = Text("{some}; {others}", some=listing, others=group)
        yield problem(
            "The endpoints belong to different clusters.",
            "Each has its own keys: {clusters}.",
            "Use the endpoints of only one cluster.",
            clusters=listing,
        )


def _missing(seen: Observations) -> Iterator[Finding]:
    answering = {member.id for _, member in seen.known}
    given = {each.name for each in seen.endpoints}

    def is_given(member: Member) -> bool:
        return member.id in answering or any(address_of(url) in given for url in member.client_urls)

    missing = [member for member in seen.members if member.client_urls and not is_given(member)]
    silent = sum(bool(each.error) for each in seen.endpoints)  # each may be a missing member
    if len(missing) > silent:
        yield warning(
            "The endpoints do not include {members}.",
            "Clients cannot fail over to members that are not listed.",
            "Add {addresses}, unless an endpoint is a proxy for all members.",
            members=tuple(member.name for member in missing),
            addresses=",".join(address_of(member.client_urls[0]) for member in missing),
        )


def _advertised(seen: Observations) -> Iterator[Finding]:
    follow = Text("Clients that discover endpoints from the cluster cannot use it.")
    for endpoint, member in seen.known:
        name = member.name
        fix = Text("Restart {name} with different --advertise-client-urls.", name=name)
        # A socket is local on purpose, and a member that has one may also advertise an address
        addresses = [url for url in member.client_urls if not url.startswith("unix")]
        local = tuple(filter(is_local, addresses))
        if wildcards := tuple(url for url in local if urlsplit(url).hostname in _WILDCARD_HOSTS):
            yield warning(
                "{name} advertises {urls}, a wildcard address.",
                "A wildcard address is valid only for listening. {follow}",
                fix,
                name=name,
                urls=wildcards,
                follow=follow,
            )
        elif local and not endpoint.is_local:
            what = Text("{name} advertises {urls}, a loopback address.", name=name, urls=local)
            yield warning(what, follow, fix)
        elif unreachable := tuple(url for url in member.client_urls if url in seen.unreachable):
            yield warning(
                "{name} advertises {urls}, which cannot be reached.",
                "{reasons}. {follow}",
                fix,
                name=name,
                urls=unreachable,
                reasons=tuple(dict.fromkeys(seen.unreachable[url] for url in unreachable)),
                follow=follow,
            )
        elif unusable := tuple(url for url in member.client_urls if url in seen.unusable):
            yield warning(
                "{name} advertises {urls}, which clients cannot use.",
                "{reasons}. {follow}",
                fix,
                name=name,
                urls=unusable,
                reasons=tuple(dict.fromkeys(seen.unusable[url] for url in unusable)),
                follow=follow,
            )


def _clocks(seen: Observations) -> Iterator[Finding]:
    ahead = {
        each.name: each.clock_ahead_seconds
        for each in seen.endpoints
        if each.clock_ahead_seconds is not None
    }
    wrong = {
        name: seconds for name, seconds in ahead.items() if abs(seconds) > MAX_CLOCK_SKEW_SECONDS
    }
    if not wrong:
        return
    clocks = tuple(
        Text("{name} is {seconds} s ahead", name=name, seconds=round(seconds))
        if seconds > 0
        else Text("{name} is {seconds} s behind", name=name, seconds=round(-seconds))
        for name, seconds in wrong.items()
    )
    why = Text("Certificates and tokens may be rejected, and log timestamps will not match.")
    if (
        len(wrong) == len(ahead)
        and max(wrong.values()) - min(wrong.values()) <= MAX_CLOCK_SKEW_SECONDS
    ):
        yield warning(
            "This machine's clock differs: {clocks}.",
            why,
            "Synchronize it with NTP.",
            clocks=clocks,
        )
    else:
        yield warning(
            "The clocks differ: {clocks}.", why, "Synchronize them with NTP.", clocks=clocks
        )
