"""Observations of a healthy cluster, which tests modify."""

from dataclasses import replace

from etcd_pinwheel.client.channel.failure_reason import ConnectCause
from etcd_pinwheel.client.doctor.observations import EndpointFacts, Observations
from etcd_pinwheel.client.operations.maintenance import Status
from etcd_pinwheel.client.operations.members import Member
from etcd_pinwheel.client.results import Header

MIB = 1 << 20


def endpoint(number, **facts):
    """Return a member's endpoint, with these facts in its status."""
    own = {name: facts.pop(name) for name in list(facts) if name in EndpointFacts.__slots__}
    header = Header(facts.pop("cluster", 1), number, 50, 2)
    status = Status(
        header=header,
        version="3.6.1",
        db_size_bytes=MIB,
        db_size_in_use_bytes=MIB,
        db_size_quota_bytes=2048 * MIB,
        leader=1,
        raft_term=2,
        raft_index=5000,
        raft_applied_index=5000,
        learner=False,
        errors=(),
        storage_version="3.6.0",
    )
    return EndpointFacts(
        own.pop("url", f"http://10.0.0.{number}:2379"),
        **{"status": replace(status, **facts), "seconds": 0.002, **own},
    )


def silent(number, error="Connection refused", cause=ConnectCause.REFUSED, **facts):
    return EndpointFacts(f"http://10.0.0.{number}:2379", error, cause, **facts)


def member(number, **facts):
    urls = ((f"http://10.0.0.{number}:2380",), (f"http://10.0.0.{number}:2379",))
    return replace(Member(number, f"m{number}", *urls, learner=False), **facts)


def seen(*endpoints, members=3, **facts):
    if isinstance(members, int):
        members = [member(number) for number in range(1, members + 1)]
    return Observations(endpoints or [endpoint(1), endpoint(2), endpoint(3)], members, **facts)
