"""Clients of an etcd that requires a token for Status, as the newest releases do."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Any

import pytest

from etcd_pinwheel import Unauthenticated
from tests.support.secured.etcds import ALICE, Secured, secured
from tests.support.secured.newer_status import GuardedStatus, counted, guarded_status
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
FAST_PROBES = {
    "balancer": "health_aware",
    "balancer_options": {"probe_interval": 0.05},
}
NO_USER = "etcdserver: user name is empty"
INVALID_TOKEN = "etcdserver: invalid auth token"
NOT_ROOT = "etcdserver: permission denied"


@pytest.fixture(scope="module")
def etcd() -> Iterator[Secured]:
    with secured() as etcd:
        yield etcd


@pytest.fixture(params=[False, True], ids=["any user", "root only"])
def for_root_alone(request: pytest.FixtureRequest) -> bool:
    return bool(request.param)


@pytest.fixture
def fronts(etcd: Secured, for_root_alone: bool) -> Iterator[dict[str, GuardedStatus]]:
    """Two fake members."""
    with ExitStack() as stack:
        enter = stack.enter_context
        yield dict(
            enter(guarded_status(etcd.endpoints[0], for_root_alone=for_root_alone))
            for _ in range(2)
        )


def assert_none_ejected(client: Any) -> None:
    for view in client.endpoints.values():
        assert view.status.eligible, view
        assert view.status.ejections == 0, view
        assert view.health is None or view.health.serving


def wait_for_probes(client):
    for url in [*client.endpoints] * 5:
        last = client.endpoints[url].health
        eventually(lambda url=url, last=last: client.endpoints[url].health is not last)


@pytest.mark.sampled(cases=1)
def test_probes_carry_the_token(
    fronts: dict[str, GuardedStatus], connect: Connect, for_root_alone: bool
) -> None:
    count_of = counted(list(fronts.values()))
    alice = connect([*fronts], **FAST_PROBES, **ALICE)
    with alice.watch("a", prefix=True) as watch:
        wait_for_probes(alice)
        assert count_of(NOT_ROOT if for_root_alone else "")
        assert count_of(NOT_ROOT) <= 2 * len(fronts)
        assert count_of(INVALID_TOKEN) == 0
        assert_none_ejected(alice)
        alice.put("a", "here")
        assert watch.next_event(10.0).value == b"here"


@pytest.mark.sampled(cases=1)
def test_an_expired_token_takes_no_endpoint_out_of_rotation(
    etcd: Secured, fronts: dict[str, GuardedStatus], connect: Connect
) -> None:
    alice = connect([*fronts], **FAST_PROBES, **ALICE)
    alice.put("a", "")
    etcd.outdate_tokens()
    wait_for_probes(alice)
    assert_none_ejected(alice)
    alice.put("a", "")


def test_a_client_without_a_user_keeps_its_endpoints(
    fronts: dict[str, GuardedStatus], connect: Connect
) -> None:
    count_of = counted(list(fronts.values()))
    anonymous = connect([*fronts], **FAST_PROBES)
    with pytest.raises(Unauthenticated):
        anonymous.get("a")
    wait_for_probes(anonymous)
    assert count_of(NO_USER)
    assert_none_ejected(anonymous)


def test_a_rejected_status_request_is_retried_with_a_token(
    etcd: Secured, fronts: dict[str, GuardedStatus], connect: Connect, for_root_alone: bool
) -> None:
    """``maintenance.status`` does not wait for a token, and may be rejected without one."""
    root = connect([*fronts], username="root", password="root's")
    for endpoint in fronts:
        assert root.maintenance.status(endpoint).leader
    etcd.ctl("user", "passwd", "root", "--interactive=false", stdin="root's")
    assert root.maintenance.status().leader
