"""Any flags, variables or configuration file give settings or a FlagError."""

import re
from contextlib import suppress

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from etcd_pinwheel.base.text.go_syntax import duration, duration_text
from etcd_pinwheel.server_stub.config import FlagError, VersionRequested, parse, values
from etcd_pinwheel.server_stub.config.flags import FLAGS
from etcd_pinwheel.server_stub.config.restore_command import parse_restore
from tests.support.malformed import DEPTHS, as_bytes, each_extreme, mutated

STRUCTURED = {
    "initial-cluster": "default=http://localhost:2380,b=https://[::1]:2380,b=unix://b:1",
    "listen-peer-urls": "http://127.0.0.1:2380,http://[fe80::1%eth0]:1",
    "auth-token": "jwt,priv-key=a.pem,sign-method=RS256,ttl=1h30m",
    "feature-gates": "AllAlpha=true,SetMemberLocalAddr=true",
    "auto-compaction-retention": "1h0.5s",
    "cipher-suites": "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
    "cors": "https://a.example.org,*",
    "version": "false",
}
FILE = """\
%YAML 1.1
---
base: &base {cert-file: "a\\x41.pem", key-file: 'b.pem'}
name: default  # a comment
snapshot-count: 1e4
grpc-keepalive-interval: 7200000000000
log-outputs: [stderr]
initial-cluster: >-
  default=http://localhost:2380
peer-transport-security:
  <<: *base
  auto-tls: !!bool no
discovery-config:
  dial-timeout: 0
---
second: document
"""
YAML_TOKENS = (
    *("&a ", "*a", "*base", "<<: ", "? ", "- ", ": ", "!!", "!<", "!%ff ", "\n  ", "|9", "---\n"),
    *("\\U", "\\UFFFFFFFF", "\\ud800", "\\0", "%TAG ! ", "%YAML 1.9\n"),
)


def read(argv, environ=None):
    with suppress(FlagError, VersionRequested):
        parse(argv, environ or {})


@pytest.fixture(scope="module")
def file(tmp_path_factory):
    path = tmp_path_factory.mktemp("config") / "etcd.yml"

    def write(text):
        path.write_bytes(as_bytes(text))
        return [f"--config-file={path}"]

    return write


@st.composite
def flags(draw):
    name = draw(st.sampled_from(sorted(STRUCTURED)) | st.sampled_from(sorted(FLAGS)))
    return name, draw(mutated(STRUCTURED.get(name) or FLAGS[name].default))


@given(flags().filter(lambda flag: flag[0] != "config-file"))
@example(("version", "maybe"))
def test_any_flag_or_variable(flag):
    name, text = flag
    read([f"--{name}={text}"])
    read([], {f"ETCD_{name.upper().replace('-', '_')}": text})
    with suppress(FlagError):
        parse_restore(["snapshot.db", f"--{name}={text}"])


def test_extreme_json_in_a_flag():
    for data in each_extreme({"maxsize": 1, "maxbackups": 1}):
        with suppress(ValueError):
            values.log_rotation(data.decode(errors="surrogateescape"))


@given(mutated(STRUCTURED["initial-cluster"]))
def test_an_initial_cluster_is_rejected_or_survives_a_round_trip(text):
    try:
        members = values.initial_cluster(text)
    except ValueError:
        return
    written = ",".join(f"{name}={url}" for name, urls in members for url in urls)
    assert values.initial_cluster(written) == members


@given(st.integers(-(10**15), 10**15))
def test_a_duration_survives_a_round_trip(nanoseconds):
    assert duration(duration_text(nanoseconds / 10**9)) == nanoseconds / 10**9


@given(text=mutated(FILE, tokens=YAML_TOKENS))
@example(text='name: "\\UFFFFFFFF"')
@example(text="%YAML 1.9\n---\nname: a")
@example(text="name: a\n---\n" + "#" * 5000 + "\udcff")
def test_any_file(file, text):
    read(file(text))


@pytest.mark.parametrize("escape", ["\\0", "\\ud800"])
def test_a_character_that_no_path_can_contain_is_rejected(file, escape):
    with pytest.raises(FlagError, match=r"data-dir in .* must not contain the character"):
        parse(file(f'data-dir: "a{escape}"'), {})


@pytest.mark.parametrize(
    "flag",
    [
        "--name=\udcff",
        "--initial-cluster-token=\udcff",
        "--initial-cluster=default=http://\udcff:1",
        "--advertise-client-urls=http://\udcff:1",
    ],
    ids=ascii,
)
def test_what_other_members_receive_must_be_utf_8(flag):
    with pytest.raises(FlagError, match="must be valid UTF-8"):
        parse([flag], {})


def aliases(first, step):
    """Return nine levels of aliases, each of which repeats the one before nine times."""
    lines = (f"a{n + 1}: &a{n + 1} " + step.format(", ".join([f"*a{n}"] * 9)) for n in range(9))
    return f"a0: &a0 {first}\n" + "\n".join(lines)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        pytest.param(aliases("[x]", "[{}]"), "aliases are expanded", id="lists"),
        pytest.param(aliases("{x: 1}", "{{<<: [{}]}}"), "aliases are expanded", id="merges"),
        pytest.param(
            re.sub(r"a.: ", "? ", aliases("[x]", "[{}]")), "aliases are expanded", id="keys"
        ),
        pytest.param(
            f"a: &a {'x' * 10_000}\nname: [{'*a, ' * 2000}]", "aliases are expanded", id="long text"
        ),
        pytest.param(
            "a0: &a0 x\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}]\n" for n in range(1500)),
            "limit of 100 levels",
            id="chain of aliases",
        ),
        pytest.param("name: &a [*a]", "inside its own anchor", id="list in itself"),
        pytest.param("a: &a {<<: *a}", "inside its own anchor", id="mapping in itself"),
        *(
            pytest.param("a: " + "[" * n + "]" * n, "limit of 100 levels", id=f"flow {n}")
            for n in DEPTHS
        ),
        *(
            pytest.param("a:\n" + "- " * n + "x", "limit of 100 levels", id=f"block {n}")
            for n in DEPTHS
        ),
    ],
)
def test_a_file_that_expands_or_nests_too_far_is_rejected(file, text, problem):
    with pytest.raises(FlagError, match=f"cannot use --config-file .*{problem}"):
        parse(file(text), {})
