"""Service registration and discovery. Cited issues are bugs reported in other projects."""

import json
import os
import signal
import subprocess
import sys
import textwrap
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import pytest

from etcd_pinwheel import (
    Client,
    EventType,
    InvalidArgument,
    LeaseNotFound,
    NoInstances,
    PermissionDenied,
    SkyDnsLayout,
    TraefikLayout,
)
from etcd_pinwheel.client.aio.recipes import registration as aio_registration
from etcd_pinwheel.client.recipes.discovery.layouts import Layout, OwnLayout
from etcd_pinwheel.client.sync.recipes import registration as sync_registration
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0
WEB = "10.0.0.7:80"


def shown(view: Any) -> dict[str, bool]:
    """Return the ids that a view shows, and whether they are stale."""
    return {name: instance.stale for name, instance in view.snapshot().items()}


def becomes(view: Any, expected: dict[str, bool]) -> None:
    view.wait_for(lambda present: shown(present) == expected, timeout=WAIT_SECONDS)


def test_a_service_registers_and_deregisters(etcd: Any, connect: Callable[..., Any]) -> None:
    with etcd.services("web") as web:
        with pytest.raises(NoInstances, match="web"):
            web.pick()
        with etcd.register("web", WEB, metadata={"zone": "a"}, weight=2, drain=0.01) as me:
            becomes(web, {WEB: False})
            assert web.pick() == me.instance
            assert web.pick().metadata == {"zone": "a"}
            me.update(weight=0)
            web.wait_for(lambda view: view[WEB].weight == 0, timeout=WAIT_SECONDS)
            with pytest.raises(NoInstances):
                web.pick()
            eventually(lambda: me.registered, WAIT_SECONDS, message="its own answer may come later")
        becomes(web, {})
        assert not me.registered


def test_services_that_share_a_name_prefix_are_not_listed(etcd: Any) -> None:
    with (
        etcd.register("user-admin", WEB, drain=0),
        etcd.register("user/admin", WEB, drain=0),
        etcd.register("user", "10.0.0.8:80", drain=0),
        etcd.services("user") as users,
    ):
        assert "10.0.0.8:80" in users
        assert WEB not in users


def test_an_instance_registers_again_after_losing_its_lease(
    etcd: Any, direct: Client, proxy: FaultProxy, connect: Callable[..., Any]
) -> None:
    """go-kratos/kratos#3883, zeromicro/go-zero#4201, gogf/gf#3167, smallnest/rpcx#420."""
    registrar = connect([proxy.endpoint])
    with etcd.services("web") as web, registrar.register("web", WEB, drain=0):
        for _ in range(2):
            becomes(web, {WEB: False})
            proxy.stall()  # or it may come back before this thread sees it stale
            for lease in direct.leases.list():
                with suppress(LeaseNotFound):  # an earlier lease may have expired
                    direct.leases.revoke(lease)
            becomes(web, {WEB: True})
            proxy.heal()
        becomes(web, {WEB: False})


def test_an_instance_registers_again_after_its_key_is_deleted(
    etcd: Any, direct: Client, proxy: FaultProxy, connect: Callable[..., Any]
) -> None:
    """zeromicro/go-zero#4960."""
    registrar = connect([proxy.endpoint])
    with etcd.services("web") as web, registrar.register("web", WEB, drain=0):
        becomes(web, {WEB: False})
        proxy.stall()  # or it may come back before this thread sees it stale
        direct.delete("services/", prefix=True)
        becomes(web, {WEB: True})
        proxy.heal()
        becomes(web, {WEB: False})


def test_deregistering_leaves_no_keys(etcd: Any, direct: Client) -> None:
    """apache/dubbo-go#688, multigres/multigres#1376: entries without a lease."""
    before = set(direct.leases.list())
    with etcd.register("web", WEB, drain=0):
        (kv,) = direct.get_prefix("services/web/")
        assert kv.lease in direct.leases.list()
    assert direct.count("services/", prefix=True) == 0
    assert set(direct.leases.list()) == before


def test_closing_the_client_deregisters_the_instance(
    connect: Callable[..., Any], server: LocalMember, direct: Client
) -> None:
    etcd = connect([server.endpoint])
    etcd.register("web", WEB).open()
    with direct.services("web") as web:
        becomes(web, {WEB: False})
        etcd.close(timeout=WAIT_SECONDS)
        becomes(web, {})


def test_an_instance_registers_only_when_ready(etcd: Any) -> None:
    """apache/shenyu#1266."""
    with etcd.services("web") as web, etcd.register("web", WEB, ready=False, drain=0) as me:
        assert not me.registered
        assert shown(web) == {}
        me.set_ready()
        becomes(web, {WEB: False})
        me.set_ready(False)
        becomes(web, {})


def test_an_instance_is_registered_while_its_health_check_passes(
    etcd: Any, work: Callable[[Any], Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    healthy = [False]
    check = work(lambda: healthy[0])
    with (
        etcd.services("web") as web,
        etcd.register("web", WEB, check=check, check_interval=0.02, drain=0),
    ):
        assert shown(web) == {}
        healthy[0] = True
        becomes(web, {WEB: False})
        healthy[0] = False
        becomes(web, {})


def test_health_that_expires_during_the_write_removes_it(etcd, direct, monkeypatch):
    now = [0.0]
    for module in (aio_registration, sync_registration):
        monkeypatch.setattr(module, "monotonic", lambda: now[0])

    class SlowLayout(OwnLayout):
        def write(self, service, instance, lease_id, *, leaving=False):
            if lease_id:
                now[0] = 1e6
            return super().write(service, instance, lease_id, leaving=leaving)

    options = {"check": lambda: True, "check_interval": 600, "drain": 0, "layout": SlowLayout()}
    with (
        direct.watch("", prefix=True, filters=["noput"]) as watch,
        etcd.register("web", WEB, **options),
    ):
        assert watch.next_event(WAIT_SECONDS).type is EventType.DELETE


def test_processes_with_one_address_are_one_instance(
    connect: Callable[..., Any], server: LocalMember
) -> None:
    """benoitc/gunicorn#3074, nacos-group/nacos-sdk-python#21; explicit IDs separate them."""
    first, second = connect([server.endpoint]), connect([server.endpoint])
    with first.services("web") as web, first.register("web", WEB, drain=0):
        with second.register("web", WEB, drain=0), second.register("web", WEB, id="2", drain=0):
            becomes(web, {WEB: False, "2": False})
        becomes(web, {WEB: False})


def test_picks_follow_the_weights(etcd: Any) -> None:
    with (
        etcd.register("web", "10.0.0.1:80", weight=3, drain=0),
        etcd.register("web", "10.0.0.2:80", drain=0),
        etcd.services("web") as web,
    ):
        web.sync()
        pick = getattr(web, "_inner", web).pick  # avoids a thread switch per pick
        picks = [pick().host for _ in range(4000)]
        assert 2800 < picks.count("10.0.0.1") < 3200, "3000 are expected, give or take 27"
        others = {web.pick(other_than=["10.0.0.1:80"]).host for _ in range(50)}
        assert others == {"10.0.0.2"}
        assert web.pick(other_than=["10.0.0.1:80", "10.0.0.2:80"]), "better one of them than none"
        assert [each.host for each in web.instances] == ["10.0.0.1", "10.0.0.2"]


def test_a_fractional_weight_from_another_client_is_honored(etcd: Any) -> None:
    for name, weight in {"one": 1, "half": 0.5, "none": None}.items():
        value = {"Op": 0, "Addr": "10.0.0.1:80", "Metadata": {"weight": weight}}
        etcd.put(f"services/web/{name}", json.dumps(value))
    with etcd.services("web") as web:
        pick = getattr(web, "_inner", web).pick  # avoids a thread switch per pick
        picks = [pick().id for _ in range(5000)]
        assert 850 < picks.count("half") < 1150, "1000 are expected, give or take 28"


def test_an_instance_without_weight_is_not_in_dns(etcd: Any, direct: Client) -> None:
    """CoreDNS would send it most of the calls."""
    with etcd.register("web.example.org", WEB, layout=SkyDnsLayout(), drain=0) as me:
        assert direct.count("/skydns/org/example/web/", prefix=True) == 1
        me.update(weight=0)
        eventually(lambda: not direct.count("/skydns/", prefix=True), WAIT_SECONDS)
        assert not me.registered
        me.update(weight=2)
        eventually(lambda: me.registered, WAIT_SECONDS)
        assert direct.count("/skydns/", prefix=True) == 1


@pytest.mark.parametrize("layout", [SkyDnsLayout(), TraefikLayout()])
def test_an_instance_without_weight_gets_no_calls_at_once(etcd: Any, layout: Layout) -> None:
    """Its key is deleted, which must not look like a crash of most or all instances."""
    with (
        etcd.services("web", layout=layout) as web,
        etcd.register("web", WEB, layout=layout, drain=0) as me,
    ):
        becomes(web, {WEB: False})
        changes = web.changes()
        me.update(weight=0)
        assert changes.next_change(WAIT_SECONDS).kind == "deleted", "and not changed to a stale one"
        with pytest.raises(NoInstances):
            web.pick()


def test_a_rejected_registration_raises(etcd: Any) -> None:
    with pytest.raises(InvalidArgument, match="address"):
        etcd.register("web", "nowhere").open()
    for wrong in ({"ttl": 0}, {"drain": -1}, {"ready": "yes"}, {"check_interval": 0}):
        with pytest.raises(InvalidArgument):
            etcd.register("web", WEB, **wrong)
    with pytest.raises(InvalidArgument, match="must be a non-empty name"):
        etcd.services("")
    assert issubclass(PermissionDenied, Exception)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("way", ["with", "signal"])
def test_sigterm_deregisters_the_instance(way: str, server: LocalMember, direct: Client) -> None:
    """go-chassis/go-chassis#710, apache/dubbo#2514: callers have time to notice."""
    program = f"""
        import signal, sys, time
        from etcd_pinwheel import Client
        def work():
            for _ in range(600):
                time.sleep(0.1)  # a signal just before a sleep is handled only when the sleep ends
        etcd = Client({server.endpoint!r})
        if {way!r} == "signal":
            etcd.close_on_signal(drain=0.01)
            etcd.register("web", {WEB!r}).open()
            etcd.lock("door", ttl=60).open()
            work()
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
        with etcd, etcd.register("web", {WEB!r}, drain=0.01):
            work()
    """
    with direct.services("web") as web:
        process = subprocess.Popen([sys.executable, "-c", textwrap.dedent(program)])
        try:
            becomes(web, {WEB: False})
            if way == "signal":
                eventually(lambda: direct.count("door/", prefix=True) == 1)
            os.kill(process.pid, signal.SIGTERM)
            assert process.wait(WAIT_SECONDS) == 143
            becomes(web, {})
            assert direct.count("door/", prefix=True) == 0
        finally:
            process.kill()
            process.wait()
