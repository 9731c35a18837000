"""The services that are registered, on the command line."""

from etcd_pinwheel import Client


def test_the_command(pinwheel, etcd_member):
    with Client(etcd_member.endpoint) as etcd:
        web = etcd.register("web", "10.0.0.7:8080", metadata={"x": "\x1b[31m"}, drain=0)
        with web, etcd.services("web") as seen:
            seen.wait_for(len, timeout=20)
            assert "| web     |         1 |" in pinwheel("services").out
            shown = pinwheel("services", "web").out
            (plain,) = pinwheel("services", "web", "-w", "json").json
    assert "| x=\\x1b[31m |" in shown
    assert (plain["address"], plain["weight"]) == ("10.0.0.7:8080", 1)
    assert "go-zero has no common prefix" in pinwheel("services", "--layout", "go-zero").err
    refused = pinwheel("services", "--layout", "go-zero", "--root", "x")
    assert "--root: go-zero's keys begin with the service's name" in refused.err
