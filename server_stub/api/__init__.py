"""A member's services, as plain async methods that are independent of the transport.

Start with call.py, which defines a service and the context that it receives.
"""

from collections.abc import Callable, Mapping

lazy from ..member.member import Member
lazy from .auth import Auth
lazy from .call import ClientBytes, HttpHandler, Method
lazy from .cluster import Cluster
lazy from .debug_vars import routes
lazy from .downgrades import Downgrades
lazy from .election import Election
lazy from .gateway import Gateway
lazy from .header import Headers
lazy from .health import Health
lazy from .http import Http
lazy from .interceptor import guarded
lazy from .kv import KV
lazy from .lease import LeaseService
lazy from .lock import Lock
lazy from .maintenance import Maintenance
lazy from .snapshots import Snapshots
lazy from .wait_queue import WaitQueues
lazy from .watch import Watch

# The services are imported lazily, because the listener needs only the call module.


def services(member: Member) -> Mapping[str, Method]:
    """Return the member's RPCs by path, each wrapped in the server interceptor."""
    settings, applier, store = member.settings, member.applier, member.store
    proposals, reads, access = member.proposals, member.reads, member.authenticator
    headers = Headers(member.cluster_id, member.raft, store)
    kv = KV(
        proposals, reads, store, applier, member.compactor, access, member.kinds, headers, settings
    )
    watch = Watch(store, member.watcher_sync, access, headers, settings)
    lease = LeaseService(
        proposals, member.lease_renewal, member.lessor, member.ids, access, headers
    )
    queues = WaitQueues(access, kv, lease, watch)
    pauses = settings.not_serving_during_defragment
    health = Health(proposals, member.failed, pauses_for_defragment=pauses)
    member.fence.subscribe(health.fence)
    instances = (
        kv,
        watch,
        lease,
        Lock(queues),
        Election(queues),
        Auth(access, member.passwords, proposals, reads, headers),
        Maintenance(
            proposals,
            applier,
            member.hashing,
            member.raft,
            member.backend,
            member.backend_file,
            member.leader_transfer,
            headers,
            settings,
            member.version,
            health.defragmenting,
        ),
        Snapshots(member.state_transfer, member.membership, headers),
        Downgrades(proposals, reads, member.membership, member.kinds, headers),
        Cluster(reads, member.membership, member.reconfiguration, member.promotion, headers),
        health,
    )
    guard = member.raft, member.stream_cutoff, access, settings.learner_reads
    methods = [method for service in instances for method in service.methods()]
    return {method.rpc.path: guarded(method, *guard) for method in methods}


def http_routes(
    member: Member,
    methods: Mapping[str, Method],
    traffic: ClientBytes,
    is_ready: Callable[[], bool] = lambda: True,
) -> Mapping[str, HttpHandler]:
    """Return the handlers for probes, the version and metrics, by path.

    ``is_ready`` reports whether the member has joined its cluster.
    """
    return Http(member, methods, traffic, is_ready).routes()


def debug_routes(member: Member) -> Mapping[str, HttpHandler]:
    """Return the handler for ``/debug/vars``, by path."""
    return routes(member.raft)


def gateway_routes(
    member: Member, methods: Mapping[str, Method], is_ready: Callable[[], bool] = lambda: True
) -> Mapping[str, HttpHandler]:
    """Return the JSON gateway's handlers, by path. They respond with 503 until ``is_ready()``."""
    tls = member.settings.tls
    by_certificate = tls is not None and tls.client_cert_auth
    return Gateway(
        methods, lambda: by_certificate and member.authenticator.is_on, is_ready
    ).routes()
