"""Checks of endpoint connectivity, advertised URLs and clock skew. No I/O."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby
from typing import Final
from urllib.parse import urlsplit

from ..channel.failure_reason import (
    NO_RESPONSE,
    NOT_HTTP2,
    SERVER_CLOSED,
    UNRESOLVED,
    UNTRUSTED_CERTIFICATE,
    WRONG_CERTIFICATE_NAME,
)
from ..endpoints import is_local
from ..operations.members import Member
from .findings import CERTIFICATE_DAYS, Finding, left, problem, warning
from .observations import HANGS, EndpointFacts, Observations, address_of
from .text import Text, Value

SLOW_SECONDS: Final = 0.1
MAX_CLOCK_SKEW_SECONDS: Final = 2.0
_WILDCARD_HOSTS: Final = ("0.0.0.0", "::")
"""Wildcard listen addresses. Clients treat them as localhost, if they accept them at all."""

_ADVICE: Final = (
    (
        "refused",
        Text("Nothing is listening on that port. Start the member or correct the address."),
    ),
    (
        NO_RESPONSE,
        Text("The address is wrong, a firewall is dropping packets, or the member is hung."),
    ),
    (WRONG_CERTIFICATE_NAME, Text("Correct the address, or set server_name in a --config file.")),
    ("expired", Text("Renew the member's certificate.")),
    ("not yet valid", Text("Compare the clocks of the two machines.")),
    (UNTRUSTED_CERTIFICATE, Text("Pass the CA certificate that signed it: --cacert FILE.")),
    ("Name or service not known", Text("Correct the hostname, or contact your DNS administrator.")),
    (UNRESOLVED, Text("Correct the hostname, or contact your DNS administrator.")),
    (
        NOT_HTTP2,
        Text("Another service is listening on that port. Correct the address."),
    ),
    ("Deadline Exceeded", Text("Increase --command-timeout, or check the member's load.")),
    ("No route", Text("Check the network route to the member.")),
    (SERVER_CLOSED, Text("This may be the peer port, or the server may require TLS.")),
)
"""Advice for a connection error, keyed by a fragment of its message. The first match wins."""


def judge(seen: Observations) -> Iterator[Finding]:
    """Yield the findings about connectivity to the members."""
    for each in seen.endpoints:
        yield from _connection(each)
        yield from _port(each, seen)
    yield from _clusters(seen)
    if seen.members and len(seen.clusters) < 2:
        yield from _missing(seen)
        yield from _advertised(seen)
    yield from _clocks(seen)


def _connection(endpoint: EndpointFacts) -> Iterator[Finding]:
    name, reason = endpoint.name, endpoint.trouble
    if endpoint.other_scheme == "https":
        what = Text("{name} cannot be used: the server requires TLS.", name=name)
        yield problem(what, "{reason}", "Use https://{name}.", name=name, reason=reason)
    elif endpoint.other_scheme:
        what = Text("{name} cannot be used: the server does not use TLS.", name=name)
        yield problem(what, "{reason}", "Use http://{name}.", name=name, reason=reason)
    elif reason and not endpoint.auth_failed:
        advice = _advice_for(reason)
        yield problem("{name} cannot be reached.", "{reason}", advice, name=name, reason=reason)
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


def _advice_for(reason: str) -> Text:
    if reason == HANGS:
        return Text("The member is hung, or another service is listening on that port.")
    return next((advice for fragment, advice in _ADVICE if fragment in reason), Text(""))


def _port(endpoint: EndpointFacts, seen: Observations) -> Iterator[Finding]:
    peers = {address_of(url) for member in seen.members for url in member.peer_urls}
    clients = {address_of(url) for member in seen.members for url in member.client_urls}
    if endpoint.name in peers - clients:
        yield problem(
            "{name} is a peer address, not a client address.",
            advice="Use {addresses}." if clients else "",
            name=endpoint.name,
            addresses=tuple(sorted(clients)),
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
    silent = sum(bool(each.trouble) for each in seen.endpoints)  # each may be a missing member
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
        local = tuple(url for url in member.client_urls if is_local(url))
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
