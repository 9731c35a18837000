"""``--config-file``: the same settings as from flags, or a message that names the place."""

from dataclasses import replace
from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.config import FlagError, Settings, parse

PLAIN = """\
name: infra1
heartbeat-interval: 50
pre-vote: false
corrupt-check-time: 600000000000
listen-client-urls: http://127.0.0.1:1,http://127.0.0.1:2
advertise-client-urls: http://127.0.0.1:1
log-outputs: [stderr, /tmp/log]
client-transport-security:
  cert-file: c
  key-file: k
peer-transport-security:
  auto-tls: true
  allowed-cn: [a, b]
  client-cert-auth: true
  trusted-ca-file: ca
"""


class File:
    """A configuration file, saved in several ways."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def read(self, content: str | bytes, *flags: str, **environ: str) -> Settings:
        self.path.write_bytes(content if isinstance(content, bytes) else content.encode())
        return parse([f"--config-file={self.path}", *flags], environ)

    def refusal(self, content: str | bytes) -> str:
        with pytest.raises(FlagError) as caught:
            self.read(content)
        text = str(caught.value)
        assert "\n" not in text
        return text


@pytest.fixture
def file(tmp_path: Path) -> File:
    return File(tmp_path / "etcd.yml")


def test_a_file_means_the_same_as_flags(file: File) -> None:
    flags = [
        "--name=infra1",
        "--heartbeat-interval=50",
        "--pre-vote=false",
        "--corrupt-check-time=10m",
        "--listen-client-urls=http://127.0.0.1:1,http://127.0.0.1:2",
        "--advertise-client-urls=http://127.0.0.1:1",
        "--log-outputs=stderr,/tmp/log",
        "--cert-file=c",
        "--key-file=k",
        "--peer-auto-tls",
        "--peer-cert-allowed-cn=a,b",
        "--peer-client-cert-auth",
        "--peer-trusted-ca-file=ca",
    ]
    from_flags, from_file = parse(flags, {}), file.read(PLAIN)
    assert replace(from_file, notices=()) == replace(from_flags, notices=())


@pytest.mark.parametrize(
    "content",
    [
        PLAIN.encode("utf-8-sig"),
        PLAIN.encode("utf-16"),
        PLAIN.encode("utf-16-le"),
        PLAIN.replace("\n", "\r\n").encode(),
        PLAIN.rstrip("\n").encode(),
        b"---\n" + PLAIN.encode() + b"...\n",
        PLAIN.replace("50", '"50"').replace("600000000000", '"600000000000"').encode(),
        PLAIN.replace("600000000000", "10m").encode(),
        PLAIN.replace("false", "No").replace("true", "Yes").encode(),
        PLAIN.replace("false", "off").replace("true", "ON").encode(),
        PLAIN.replace("1,http", "1, http").encode(),
        PLAIN.replace(
            "http://127.0.0.1:1,http://127.0.0.1:2", "[http://127.0.0.1:1, 'http://127.0.0.1:2']"
        ).encode(),
        PLAIN.replace("[stderr, /tmp/log]", "stderr,/tmp/log").encode(),
        PLAIN.replace("[a, b]", "a,b").encode(),
        PLAIN.replace("heartbeat-interval", "Heartbeat-Interval").encode(),
        PLAIN.replace(": ", ":\t").replace("\n", "\t# a comment\n").encode(),
        b"wal-dir:\ncors: ~\n" + PLAIN.encode(),
        b"initial-cluster-state: ''\nlog-level: \"\"\ncipher-suites: []\n" + PLAIN.encode(),
    ],
)
def test_files_as_people_save_them(file: File, content: bytes) -> None:
    assert file.read(content) == file.read(PLAIN)


@pytest.mark.parametrize(
    "content", ["", "\n", "# name: x\n", "---\n", "client-transport-security:\n"]
)
def test_a_file_without_settings(file: File, content: str) -> None:
    assert replace(file.read(content), notices=()) == parse([], {})


@pytest.mark.parametrize(
    "text", ["007", "1.10", "1e3", "yes", "2026-01-02", "12:30", "0x1F", "café"]
)
def test_texts_stay_as_they_are_written(file: File, text: str) -> None:
    """A token that YAML takes for a number would otherwise name another cluster."""
    assert file.read(f"initial-cluster-token: {text}").initial_cluster_token == text


@pytest.mark.parametrize(
    ("content", "flag", "warning"),
    [
        ("quota-backend-bytes: 8.589934592e+09", "--quota-backend-bytes=8589934592", ""),
        ("quota-backend-bytes: 1e9", "--quota-backend-bytes=1000000000", ""),
        ("snapshot-count: 500.0", "--snapshot-count=500", ""),
        ("snapshot-count: 09", "--snapshot-count=9", ""),
        ("snapshot-count: 18446744073709551615", f"--snapshot-count={2**63 - 1}", ""),
        ("corrupt-check-time: 5e+09", "--corrupt-check-time=5s", ""),
        ("grpc-keepalive-interval: -1", "--grpc-keepalive-interval=0", ""),
        ("watch-progress-notify-interval: 0", "--watch-progress-notify-interval=10m", ""),
        ("watch-progress-notify-interval: 5", "--watch-progress-notify-interval=100ms", "minimum"),
        ("log-level: Warning", "--log-level=warn", ""),
        ("log-level: debug\nlog-level: warn", "--log-level=warn", "more than once"),
        ("max-wals: 7\nmax-wals:", "--max-wals=5", "more than once"),
        ("---\nname: a\n---\n", "--name=a", ""),
        ("name: a\n---\nname: b", "--name=a", "first YAML document"),
        ("name: a\n---\n]] {{", "--name=a", "first YAML document"),
        ("<<: {name: a}", "--name=a", ""),
        ("<<: {name: b}\nname: !custom a", "--name=a", ""),
        ("initial-cluster-token: ''", "--initial-cluster-token=", ""),
        ("bcrypt-cost: 0", "--bcrypt-cost=10", "using the default"),
        ("enable-v2: junk", "--enable-v2=false", "using the default"),
        ("socket-options: {reuse-port: true}", "--socket-reuse-port", "has no effect"),
        ("discovery-config: {token: '', client: {dial-timeout: 5}}", "--name=default", ""),
    ],
)
def test_files_that_etcd_starts_with(file: File, content: str, flag: str, warning: str) -> None:
    settings = file.read(content)
    assert replace(settings, notices=()) == replace(parse([flag], {}), notices=())
    assert [warning in notice for notice in settings.notices] == ([True] if warning else [])


def test_a_config_file_overrides_flags_and_variables(file: File) -> None:
    settings = file.read("name: x", "--name=y", "--max-txn-ops=1", ETCD_MAX_WALS="7")
    assert replace(settings, notices=()) == parse(["--name=x"], {})
    assert settings.notices == (
        f"flags and ETCD_* variables are ignored because {file.path} is used",
    )
    alone = parse([f"--config-file={file.path}"], {"PATH": "/bin"})
    assert alone.notices == ()
    assert parse([], {"ETCD_CONFIG_FILE": str(file.path)}) == alone


def test_unknown_settings_are_noted(file: File) -> None:
    content = "elektion-timeout: 5\nclient-transport-security:\n  cert-fiel: x\n"
    assert file.read(content).notices[:2] == (
        f"elektion-timeout in {file.path} is unknown and ignored",
        f"client-transport-security.cert-fiel in {file.path} is unknown and ignored",
    )


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        ("snapshot-count: 1.5\n", 'invalid value "1.5" for snapshot-count'),
        ("snapshot-count: 1e999\n", 'invalid value "1e999" for snapshot-count'),
        ("name: &a [*a]\n", "alias *a inside its own anchor"),
        ("<<: x\n", "must refer to a mapping"),
        ("discovery-config: {token: t}", "list the members in --initial-cluster"),
        ("discovery-config: {client: {endpoints: [a]}}", "list the members in --initial-cluster"),
        ("discovery-config: {tokn: t}", "list the members in --initial-cluster"),
        ("discovery-srv: example.com", "list the members in --initial-cluster"),
        (
            "client-transport-security:\n\tauto-tls: true\n",
            "only spaces for that (at line 2, column 1)",
        ),
        ("name: x\n  wal-dir: y\n", "(at line 2, column 10)"),
        ("name: 'x\n", "quoted scalar from line 1"),
        ("name: café".encode("latin-1"), "the file is not UTF-8; save it as UTF-8"),
        ("```yaml\nname: x\n```\n", "remove the lines with ```"),
        ("name:\u00a0x\nwal-dir: y\n".encode(), "non-breaking spaces"),
        ("name:x\n", "must have lines like 'name: value'"),
        ("- name\n", "must have lines like 'name: value'"),
        ("name:\n  first: x\n", "name in {path} must be a value or a list of values"),
        ("log-outputs:\n- a: b\n", "log-outputs in {path} must be a value or a list of values"),
        (
            "client-transport-security: yes\n",
            "security in {path} must be a mapping",
        ),
        ("max-wals: many\n", 'invalid value "many" for max-wals in {path}: not a whole number'),
        ("pre-vote: maybe\n", 'invalid value "maybe" for pre-vote in {path}: not a boolean'),
        ("corrupt-check-time: 5 minutes\n", "for corrupt-check-time in {path}: not a duration"),
        (
            "client-transport-security:\n  allowed-cn: x\n",
            "security.allowed-cn in {path} is not supported",
        ),
    ],
)
def test_invalid_files_are_rejected_with_the_position(
    file: File, content: str | bytes, reason: str
) -> None:
    text = file.refusal(content)
    assert reason.format(path=file.path) in text
    assert str(file.path) in text


def test_files_that_cannot_be_read(tmp_path: Path) -> None:
    for path, reason in [(tmp_path, "Is a directory"), (tmp_path / "none", "No such file")]:
        with pytest.raises(FlagError, match=f"cannot read --config-file {path}: {reason}"):
            parse([f"--config-file={path}"], {})
