"""How ``pinwheel doctor`` tells its findings."""

from etcd_pinwheel.cli.tools.doctor import summary, told
from etcd_pinwheel.client.doctor.findings import by_severity, needs_action, note, problem, warning
from etcd_pinwheel.client.doctor.observations import EndpointFacts
from etcd_pinwheel.client.doctor.observe import Examination
from etcd_pinwheel.client.errors import DiscoveryFailed
from tests.support.client.observed import seen


def test_nothing_is_wrong():
    assert summary([], seen()) == "Nothing is wrong: 3 members of etcd 3.6.1."
    url = "http://10.0.0.1:2379"
    reserved = EndpointFacts(url, is_for_root=True, page_version="3.6.11")
    assert summary([], seen(reserved)) == "Nothing is wrong: 1 member of etcd 3.6.11."


def test_how_it_is_told():
    found = by_severity([note("c"), warning("b"), problem("a", "why " * 30, "do it")])
    assert [each.what for each in found] == ["a", "b", "c"]
    assert summary(found, seen()) == "1 problem, 1 warning"
    assert not needs_action([note("c")])
    text = told(found[0], coloured=False)
    assert text.startswith("problem  a\n         why why")
    assert text.endswith("\n         -> do it\n")
    assert max(map(len, text.splitlines())) <= 79
    assert "\x1b" not in told(problem("from \x1b[31m"), coloured=False)


def test_a_wrong_setting_and_two_places(pinwheel, monkeypatch, tmp_path):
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
    assert "A setting of the client is wrong.\n         ETCD_PINWHEEL_TIMEOUT: " in ended.out


def test_a_file_that_cannot_be_read(pinwheel, tmp_path):
    ended = pinwheel("doctor", "--cacert", tmp_path / "ca.pem", "-w", "json")
    (found,) = ended.json["findings"]
    assert (ended.code, found["why"][:15]) == (1, "ca: cannot read")


def test_members_that_cannot_be_discovered(pinwheel, monkeypatch):
    def fail(*_, **__):
        raise DiscoveryFailed("_etcd-client._tcp.x could not be looked up")

    monkeypatch.setattr(Examination, "run", fail)
    ended = pinwheel("doctor")
    assert ended.code == 1
    assert ended.out.startswith("problem  The members cannot be discovered.\n")
