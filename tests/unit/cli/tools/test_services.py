"""The output and the flags of ``pinwheel services``."""

from etcd_pinwheel import Client


def test_services_and_instances_are_listed(pinwheel, etcd_member):
    with Client(etcd_member.endpoint) as etcd:
        web = etcd.register("web", "10.0.0.7:8080", metadata={"x": "\x1b[31m"}, drain=0)
        with web, etcd.services("web") as seen:
            seen.wait_for(len, timeout=20)
            assert "| web     |         1 |" in pinwheel("services").out
            shown = pinwheel("services", "web").out
            (plain,) = pinwheel("services", "web", "-w", "json").json
    assert "| x=\\x1b[31m |" in shown
    assert (plain["address"], plain["weight"]) == ("10.0.0.7:8080", 1)


def test_go_zero_requires_a_service_and_rejects_a_root(pinwheel):
    assert "SERVICE is required" in pinwheel("services", "--layout", "go-zero").err
    rejected = pinwheel("services", "--layout", "go-zero", "--root", "x")
    assert "--root does not apply to go-zero" in rejected.err
