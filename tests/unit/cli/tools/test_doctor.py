"""The output of ``pinwheel doctor``."""

import pytest

from etcd_pinwheel import Client, EtcdError, __version__
from etcd_pinwheel.cli.tools.doctor import format_finding, summary
from etcd_pinwheel.client.doctor.findings import by_severity, needs_action, note, problem, warning
from etcd_pinwheel.client.doctor.observations import EndpointFacts
from etcd_pinwheel.client.doctor.observe import Examination
from etcd_pinwheel.client.errors import DiscoveryFailed
from etcd_pinwheel.protos.errors import Code
from tests.support.client.observed import seen
from tests.support.faults.scripted_server import Script, refusal, scripted


def test_the_summary_of_a_healthy_cluster():
    assert summary([], seen()) == "No problems found: 3 members running etcd 3.6.1."
    url = "http://10.0.0.1:2379"
    root_only = EndpointFacts(url, is_for_root=True, page_version="3.6.11")
    assert summary([], seen(root_only)) == "No problems found: 1 member running etcd 3.6.11."


def test_findings_are_sorted_wrapped_and_escaped():
    found = by_severity([note("c"), warning("b"), problem("a", "why " * 30, "do it")])
    assert [each.what for each in found] == ["a", "b", "c"]
    assert summary(found, seen()) == "1 problem, 1 warning"
    assert not needs_action([note("c")])
    text = format_finding(found[0], colored=False)
    assert text.startswith("problem  a\n         why why")
    assert text.endswith("\n         -> do it\n")
    assert max(map(len, text.splitlines())) <= 79
    assert "\x1b" not in format_finding(problem("from \x1b[31m"), colored=False)


def test_conflicting_and_invalid_settings_are_reported(pinwheel, monkeypatch, tmp_path):
    file = tmp_path / "client.toml"
    file.write_text("timeout = 9.0\n")
    monkeypatch.setenv("ETCD_PINWHEEL_TIMEOUT", "7")
    ended = pinwheel("doctor", "--config", file, "-w", "json")
    found = [each["what"] for each in ended.json["findings"]]
    assert (
        f"timeout is set in two places: the ETCD_PINWHEEL_ variables and the file {file}." in found
    )
    monkeypatch.setenv("ETCD_PINWHEEL_TIMEOUT", "soon")
    ended = pinwheel("doctor")
    assert ended.code == 1
    assert "A client setting is invalid.\n         ETCD_PINWHEEL_TIMEOUT: " in ended.out


def test_an_unreadable_ca_file_is_a_finding(pinwheel, tmp_path):
    ended = pinwheel("doctor", "--cacert", tmp_path / "ca.pem", "-w", "json")
    found = ended.json["findings"][0]
    assert (ended.code, found["why"][:15]) == (1, "ca: cannot read")


def test_a_discovery_failure_is_a_finding(pinwheel, monkeypatch):
    def fail(*_, **__):
        raise DiscoveryFailed("_etcd-client._tcp.x could not be looked up")

    monkeypatch.setattr(Examination, "run", fail)
    ended = pinwheel("doctor")
    assert ended.code == 1
    assert ended.out.startswith("problem  DNS discovery failed.\n")
    assert ended.out.endswith(f"1 problem (etcd-pinwheel {__version__})\n")
    assert pinwheel("doctor", "-w", "json").json["client_version"] == __version__


def test_variables_that_the_library_ignores_are_pointed_out(pinwheel, monkeypatch, tmp_path):
    monkeypatch.setenv("ETCDCTL_CACERT", str(tmp_path / "ca.pem"))
    monkeypatch.setenv("ETCDCTL_WRITE_OUT", "json")
    monkeypatch.setenv("ETCDCTL_COMMAND_TIMEOUT", "1s")
    invalid, used = pinwheel("doctor", "--command-timeout=2s").json["findings"]
    assert invalid["why"].endswith("(from ETCDCTL_CACERT)")
    assert used["what"] == "These checks used ETCDCTL_ENDPOINTS and ETCDCTL_CACERT."
    assert used["advice"] == "For an application, set ETCD_PINWHEEL_ENDPOINTS and ETCD_PINWHEEL_CA."


def test_a_bad_value_of_a_flags_variable_names_the_variable(pinwheel, monkeypatch):
    monkeypatch.setenv("ETCDCTL_CONFIG", "missing.toml")
    assert "(from ETCDCTL_CONFIG)" in pinwheel("get", "k").err
    monkeypatch.setenv("ETCDCTL_DIAL_TIMEOUT", "soon")
    assert "ETCDCTL_DIAL_TIMEOUT: must be a duration" in pinwheel("doctor").err


@pytest.mark.parametrize(
    ("code", "text", "expected"),
    [
        (Code.UNIMPLEMENTED, "", "a proxy that has no route to etcd"),
        (Code.PERMISSION_DENIED, "RBAC: access denied", "Check its access rules"),
        (Code.PERMISSION_DENIED, "", "Check its access rules"),
        (Code.UNAUTHENTICATED, "", "requires authentication"),
        (Code.INTERNAL, "", "status INTERNAL without a message"),
    ],
)
def test_a_proxy_that_rejects_everything_is_a_problem(pinwheel, code, text, expected):
    with scripted(Script((refusal(code.value, text),))) as proxy:
        ended = pinwheel("doctor", "--endpoints", proxy.endpoint)
    assert ended.code == 1
    assert expected in " ".join(ended.out.split())
    assert "root role" not in ended.out


@pytest.mark.parametrize("transport", ["http2", "grpcio"])
def test_a_status_without_a_message_is_described(transport):
    with (
        scripted(Script((refusal(Code.UNIMPLEMENTED.value, ""),))) as proxy,
        Client(proxy.endpoint, transport=transport) as etcd,
        pytest.raises(EtcdError, match=r"^status UNIMPLEMENTED without a message"),
    ):
        etcd.get("key")
