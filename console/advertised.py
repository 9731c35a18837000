"""Access to members that are not among the client's endpoints, at their advertised URLs. No I/O.

An advertised URL may be unreachable behind a proxy or NAT, and may even lead to another cluster.
The console therefore uses it only through a separate client, for status and maintenance requests,
and does not take every failure there as proof that the member is down.
"""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from ..client.channel.plaintext import usable_endpoints
from ..client.config import Config
from ..client.config_sources.schema import DEFAULT_POLICY
from ..client.doctor.observations import address_of
from ..client.endpoints import Endpoint, is_local
from ..client.operations.members import Member
from .member_state import StatusReport, member_states, reported_leader


def advertised_endpoints(
    members: Sequence[Member], given: Collection[Endpoint], *, has_credentials: bool = False
) -> Mapping[int, Endpoint]:
    """Return an endpoint for each member that advertises a URL that is safe to try, by member ID.

    The client's rules for discovered endpoints apply, and stricter ones, because nobody asked for
    this discovery. The URL must belong to that member alone, and may be local only if a given
    endpoint is. Credentials leave the machine in plaintext only if they already do, because a
    local endpoint may be an encrypted tunnel.
    """
    uses = Counter(address_of(url) for member in members for url in set(member.client_urls))
    uses.update(address_of(each.url) for each in given)
    uses_tls = any(each.secure for each in given)
    allows_local = any(is_local(each.url) for each in given)
    allows_exposure = not has_credentials or any(each.in_the_open for each in given)
    tls = next((each.tls for each in given if each.tls), None)

    def is_safe(endpoint: Endpoint) -> bool:
        return (
            endpoint.secure == uses_tls
            and (allows_local or not is_local(endpoint.url))
            and (allows_exposure or not endpoint.in_the_open)
        )

    found: dict[int, Endpoint] = {}
    for member in members:
        own = [url for url in member.client_urls if uses[address_of(url)] == 1]
        if safe := next(filter(is_safe, usable_endpoints(own, given)), None):
            found[member.id] = replace(safe, tls=tls)
    return found


def direct_config(config: Config, endpoints: Sequence[Endpoint], cluster_id: int) -> Config:
    """Return the configuration of the separate client.

    The pinned cluster ID keeps the login from reaching another cluster.
    """
    return replace(
        config,
        endpoints=tuple(endpoints),
        cluster_id=cluster_id,
        discovery_srv=None,
        discovery_srv_name=None,
        sync_interval=None,
        balancer=DEFAULT_POLICY,
        balancer_options={},
        metrics=False,
        tracing=False,
    )


def conclusive_reports(
    members: Sequence[Member], reports: Mapping[str, StatusReport]
) -> Mapping[str, StatusReport]:
    """Return the reports without those failures at advertised URLs that the network may explain.

    That is the case if nothing shows that advertised URLs work from here, or if the failures would
    mean lost quorum although the cluster may have a leader.
    """
    addresses = {address_of(url) for member in members for url in member.client_urls}
    are_routable = any(
        address_of(url) in addresses
        for url, each in reports.items()
        if not each.is_discovered or each.status or each.reason == "denied"
    )
    voters = [each for each in member_states(members, reports.values()) if not each.is_learner]
    has_quorum = 2 * sum(each.is_up for each in voters) > len(voters)
    is_denied = any(each.reason == "denied" for each in reports.values())
    may_have_leader = is_denied or reported_leader(reports.values()) != 0
    if are_routable and (has_quorum or not may_have_leader):
        return reports
    return {
        url: each
        for url, each in reports.items()
        if not (each.is_discovered and each.reason == "unreachable")
    }
