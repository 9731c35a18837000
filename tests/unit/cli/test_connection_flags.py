"""The flags about the connection, in Go's spelling, as the client's settings."""

from contextlib import suppress

import click
import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from etcd_pinwheel import Config
from etcd_pinwheel.cli.connection import settings_of, with_tls
from etcd_pinwheel.cli.exits import BadArguments
from etcd_pinwheel.cli.flags import DURATION, INT64, SIZE, Verb, Verbs, to_click_syntax
from etcd_pinwheel.cli.verbs.arguments import lease_id, member_id
from etcd_pinwheel.client.endpoints import Endpoint

FILES = {"cacert": "ca.pem", "cert": "c.pem", "key": "c.key"}


@pytest.mark.parametrize(
    ("text", "seconds"),
    [("5s", 5), ("1m30s", 90), ("500ms", 0.5), (".5h", 1800), ("0", 0), ("5μs", 5e-6)],
)
def test_durations(text, seconds):
    assert DURATION.convert(text, None, None) == seconds


@pytest.mark.parametrize("text", ["5", "s", "5 s", "-5s", "5x", ""])
def test_an_invalid_duration_is_rejected(text):
    with pytest.raises(click.BadParameter, match="1m30s"):
        DURATION.convert(text, None, None)


OPTIONS = [
    click.Option(["--prefix"], is_flag=True),
    click.Option(["-w", "--write-out"]),
]


@pytest.mark.parametrize(
    ("words", "written", "denied"),
    [
        ("--prefix=true a", "--prefix a", []),
        ("--prefix=0 a", "a", ["prefix"]),
        ("-w=json a", "-w json a", []),
        ("--write-out=json a=b", "--write-out=json a=b", []),
        ("-- --prefix=0", "-- --prefix=0", []),
        ("--prefix=0 --prefix", "--prefix", []),
    ],
)
def test_flags_accept_go_syntax(words, written, denied):
    assert to_click_syntax(words.split(), OPTIONS) == (written.split(), denied)


FLAG_LIKE = st.sampled_from(["--", "--prefix=0", "--prefix=x", "-w=json", "-w", "--write-out"])


@given(FLAG_LIKE | st.text(), st.booleans())
def test_value_of_a_flag_is_never_translated(value, is_group):
    words = ["--write-out", value, "--prefix=0"]
    assert to_click_syntax(words, OPTIONS, stops_at_command=is_group) == (words[:2], ["prefix"])


@given(st.text("0123456789.-+_ehmsnuµ x") | st.text())
@example("9" * 5000 + "s")
@example("9" * 5000)
def test_any_flag_value_is_converted_or_rejected(text):
    for kind in (DURATION, INT64, SIZE):
        with suppress(click.BadParameter):
            assert -(2**63) <= kind.convert(text, None, None) < 2**63
    for parse in (lease_id, member_id):
        with suppress(BadArguments):
            assert 0 <= parse(text) < 2**64


def test_flags_after_a_child_command_belong_to_it():
    words = ["--write-out", "get", "--prefix=0", "serve", "--prefix=0"]
    written = ["--write-out", "get", "serve", "--prefix=0"]
    assert to_click_syntax(words, OPTIONS, stops_at_command=True) == (written, ["prefix"])


def test_a_flag_is_true_or_false():
    with pytest.raises(click.BadParameter, match="perhaps"):
        to_click_syntax(["--prefix=perhaps"], OPTIONS)


def test_endpoints_are_split_and_listed_once():
    given = {"endpoints": "a:1, http://b:1,https://c:1,a:1,"}
    assert settings_of(given) == {"endpoints": [*map(Endpoint, ["a:1", "b:1", "https://c:1"])]}


@pytest.mark.parametrize(
    ("flags", "is_secured"),
    [
        ({}, False),
        ({"insecure_transport": True, "insecure_skip_tls_verify": False}, False),
        ({"insecure_transport": False}, True),
        ({"insecure_skip_tls_verify": True}, True),
    ],
)
def test_a_tls_flag_applies_to_endpoints_from_any_source(flags, is_secured):
    assert with_tls(Config(), flags).endpoints[0].secure is is_secured
    written = Config.from_environment({"ETCD_PINWHEEL_ENDPOINTS": "a:1,https://c:1"})
    found = [each.secure for each in with_tls(written, flags).endpoints]
    assert found == [is_secured, True]


def test_certificate_flags_apply_to_endpoints_from_other_sources():
    assert settings_of(FILES) == {"ca": "ca.pem", "cert": "c.pem", "key": "c.key"}


@pytest.mark.parametrize(("seconds", "used"), [(2.0, 10.0), (30.0, 30.0), (0.0, None)])
def test_the_ping_interval_has_grpcs_minimum(seconds, used):
    assert settings_of({"keepalive_time": seconds}) == {"keepalive_time": used}


def test_endpoints_may_be_given_one_by_one(pinwheel, etcd_member):
    same = (etcd_member.endpoint, etcd_member.endpoint.replace("127.0.0.1", "localhost"))
    status = pinwheel("endpoint", "status", "--endpoints", same[0], "--endpoints", same[1])
    assert [line.split(",")[0] for line in status.out.splitlines()] == [*same]


@pytest.mark.parametrize(
    ("words", "left"),
    [
        ("get", {"auth_jwt_token", "endpoints", "password"}),
        ("--user=a get", {"user", "password", "endpoints"}),
        ("get --user=a", {"user", "password", "endpoints"}),
        ("get --user=", {"user", "auth_jwt_token", "password", "endpoints"}),
        ("get --password=a", {"password", "endpoints"}),
        ("--auth-jwt-token=a get --user=a", {"auth_jwt_token", "user", "password", "endpoints"}),
        ("get --discovery-srv=a", {"discovery_srv", "auth_jwt_token", "password"}),
    ],
)
def test_an_explicit_flag_overrides_a_conflicting_variable(words, left, monkeypatch):
    for name in ("AUTH_JWT_TOKEN", "ENDPOINTS", "PASSWORD"):
        monkeypatch.setenv(f"ETCDCTL_{name}", "from a variable")
    found = {}
    command = Verbs(commands={"get": Verb("get", callback=lambda: None)})
    command.main(words.split(), obj=found, standalone_mode=False)
    assert found.keys() == left


def test_empty_endpoints_do_not_select_the_default(pinwheel, etcd_member, monkeypatch):
    monkeypatch.setenv("ETCD_PINWHEEL_ENDPOINTS", etcd_member.endpoint)
    assert "at least one endpoint is required" in pinwheel("get", "a", "--endpoints=").err
    monkeypatch.setenv("ETCDCTL_ENDPOINTS", "")  # etcdctl ignores an empty variable
    assert pinwheel("get", "a").code == 0
