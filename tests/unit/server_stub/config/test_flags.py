"""The command line and the environment: etcd's flags, none ignored silently."""

import re
from dataclasses import replace
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.server_stub.config import (
    FlagError,
    HelpRequested,
    JwtSettings,
    PeerTlsSettings,
    Settings,
    VersionRequested,
    parse,
    usage,
)
from etcd_pinwheel.server_stub.config.flag import Support, flags_of
from etcd_pinwheel.server_stub.config.flags import BY_ANY_NAME, FLAGS
from tests.support.server_stub.command_lines import outcome


def refusal(*argv: str, **environ: str) -> str:
    with pytest.raises(FlagError) as caught:
        parse(argv, environ)
    return str(caught.value)


DEFAULTS = parse([], {})
CLIENT_URLS = (
    "--listen-client-urls=http://127.0.0.1:1",
    "--advertise-client-urls=http://127.0.0.1:1",
)


def test_defaults_are_etcds() -> None:
    assert parse([], {}) == DEFAULTS
    assert replace(DEFAULTS, listen_peer_urls=()) == Settings()
    assert Settings().request_timeout_seconds == 7.0
    assert Settings().wal_path == Path("default.etcd/member/wal")


@pytest.mark.parametrize(
    "argv",
    [
        ["--max-txn-ops=7"],
        ["--max-txn-ops", "7"],
        ["-max-txn-ops=7"],
        ["-max-txn-ops", "7"],
        ["--max-txn-ops=9", "--max-txn-ops=7"],
    ],
)
def test_flags_follow_go_syntax(argv: list[str]) -> None:
    assert parse(argv, {}).max_txn_ops == 7


@pytest.mark.parametrize(
    ("argv", "expected"),
    [
        (["--unsafe-no-fsync"], True),
        (["-unsafe-no-fsync=true"], True),
        (["--unsafe-no-fsync=false"], False),
        (["--unsafe-no-fsync", "--name=x"], True),
    ],
)
def test_switches(argv: list[str], expected: bool) -> None:
    assert parse(argv, {}).unsafe_no_fsync is expected


def test_a_switch_does_not_consume_the_next_argument() -> None:
    assert refusal("--unsafe-no-fsync", "true") == "'true' is not a valid flag"


def test_wrong_command_lines() -> None:
    assert refusal("--bogus") == "flag provided but not defined: -bogus"
    assert refusal("--bogus=1") == "flag provided but not defined: -bogus"
    assert refusal("start") == "'start' is not a valid flag"
    assert refusal("--name") == "flag needs an argument: -name"
    assert refusal("---name=x") == "bad flag syntax: ---name=x"
    assert refusal("--=x") == "bad flag syntax: --=x"
    assert refusal("--max-txn-ops=x").startswith('invalid value "x" for --max-txn-ops: ')
    assert "--pre-vote" in refusal("--pre-vote=maybe")


def test_help_and_version() -> None:
    for flag in ("--help", "-h", "-help"):
        with pytest.raises(HelpRequested, match="--listen-client-urls"):
            parse([flag], {})
    for argv in (["--version"], ["--name=x", "-version"], ["--version=true"]):
        with pytest.raises(VersionRequested):
            parse(argv, {})
    assert parse(["--version=false"], {}) == DEFAULTS


def test_help_lists_every_flag_and_why_some_are_not_supported() -> None:
    text = usage()
    assert max(map(len, text.splitlines())) <= 80, "a terminal is not wider"
    text = " ".join(text.split())
    for flag in FLAGS.values():
        assert f"--{flag.name} " in text
        if flag.support is not Support.SUPPORTED:
            assert flag.reason in text


def test_variables() -> None:
    settings = parse([], {"ETCD_MAX_TXN_OPS": "7", "ETCD_NAME": "x", "PATH": "/bin"})
    assert (settings.max_txn_ops, settings.name) == (7, "x")
    assert settings.data_dir == Path("x.etcd")
    assert settings.notices == ()


def test_the_command_line_overrides_a_variable_with_a_warning() -> None:
    settings = parse(["--name=a"], {"ETCD_NAME": "b"})
    assert settings.name == "a"
    assert settings.notices == ("environment variable ETCD_NAME is overridden by --name",)


def test_an_empty_variable_is_not_set() -> None:
    assert parse([], {"ETCD_MAX_TXN_OPS": "", "ETCD_CONFIG_FILE": ""}) == DEFAULTS


def test_unknown_variables_are_reported() -> None:
    assert parse([], {"ETCD_BOGUS": "1"}).notices == (
        "environment variable ETCD_BOGUS is unknown and ignored",
    )
    assert parse([], {"ETCD_PINWHEEL_BALANCER": "round_robin"}).notices == ()


def test_errors_name_the_variable() -> None:
    assert refusal(ETCD_MAX_TXN_OPS="x").startswith('invalid value "x" for ETCD_MAX_TXN_OPS: ')


def other_value(name: str) -> str:
    """Return a value of a flag that is not its default."""
    flag = FLAGS[name]
    default = flag.read(flag.default)
    for candidate in (
        "true",
        "false",
        "7",
        "8s",
        "http://127.0.0.1:7",
        "x",
        "extensive",
        "proxy",
        "LeaseCheckpoint=true",
        "a=http://a:1",
        "existing",
        "revision",
        "debug",
        "console",
        "stale",
        "jwt,sign-method=HS256",
    ):
        try:
            if flag.read(candidate) != default:
                return candidate
        except ValueError:
            continue
    raise AssertionError(f"no other value for {name}")


@pytest.mark.parametrize(
    "name", [flag.name for flag in FLAGS.values() if flag.support is Support.REJECTED]
)
def test_rejected_flags_give_the_reason_and_accept_their_default(name: str) -> None:
    flag = FLAGS[name]
    assert flag.reason
    for spelled in flag.names:
        assert refusal(f"--{spelled}={other_value(name)}") == (
            f"--{spelled} is not supported: {flag.reason}"
        )
        assert parse([f"--{spelled}={flag.default}"], {}) == DEFAULTS


@pytest.mark.parametrize(
    "name",
    [
        flag.name
        for flag in FLAGS.values()
        if flag.support is Support.IGNORED and not flag.deprecation
    ],
)
def test_ignored_flags_are_reported_unless_they_have_their_default(name: str) -> None:
    flag = FLAGS[name]
    assert flag.reason
    for spelled in flag.names:
        *old, notice = parse([f"--{spelled}={other_value(name)}"], {}).notices
        assert notice == f"--{spelled} has no effect: {flag.reason}"
        assert len(old) == (spelled != name)
        assert parse([f"--{spelled}={flag.default}"], {}).notices == tuple(old)


def test_deprecated_flags_get_etcds_warning() -> None:
    """Whatever their value is, and wherever they are set."""
    given_up = [flag for flag in FLAGS.values() if flag.deprecation]
    assert {flag.name for flag in given_up} == {"max-snapshots", "v2-deprecation"}
    for flag in given_up:
        assert parse([f"--{flag.name}={flag.default}"], {}).notices == (flag.deprecation,)
        variable = "ETCD_" + flag.name.upper().replace("-", "_")
        assert parse([], {variable: flag.default}).notices == (flag.deprecation,)
    old = "--experimental-corrupt-check-time"
    told = (
        f"{old} is deprecated in v3.6 and will be decommissioned in v3.7."
        " Use '--corrupt-check-time' instead."
    )
    assert parse([f"{old}=0s"], {}).notices == (told,)
    assert parse([], {"ETCD_EXPERIMENTAL_CORRUPT_CHECK_TIME": "7s"}).notices == (told,)
    (told,) = parse(["--experimental-initial-corrupt-check"], {}).notices
    assert "Use '--feature-gates=InitialCorruptCheck=true' instead." in told


TOGETHER = {"listen-client-urls": ["--advertise-client-urls=http://127.0.0.1:7"]}
"""The other flags that some flags require."""
FITTING = {"election-timeout": "2000", "auto-compaction-retention": "30m"}
"""Values that suit the defaults of other flags."""


@pytest.mark.parametrize(
    ("field", "name"),
    [(field, flag.name) for field, flag in flags_of(Settings).items()],
)
def test_a_flag_sets_its_field(field: str, name: str) -> None:
    value = FITTING.get(name) or other_value(name)
    settings = parse([f"--{name}={value}", *TOGETHER.get(name, [])], {})
    assert getattr(settings, field) != getattr(DEFAULTS, field)


def test_lease_checkpoints_are_enabled_by_flag_or_gate() -> None:
    assert not parse(["--feature-gates=LeaseCheckpoint=false"], {}).lease_checkpoints
    assert parse(["--feature-gates=LeaseCheckpoint=true"], {}).lease_checkpoints
    assert parse(["--experimental-enable-lease-checkpoint"], {}).lease_checkpoints


def test_quota() -> None:
    assert parse([], {}).quota_backend_bytes == 2 << 30
    assert parse(["--quota-backend-bytes=-1"], {}).quota_backend_bytes == 0
    assert parse(["--quota-backend-bytes=5"], {}).quota_backend_bytes == 5


@pytest.mark.parametrize(
    ("mode", "retention", "expected"),
    [
        ("periodic", "0", (0.0, 0)),
        ("periodic", "2", (7200.0, 0)),
        ("periodic", "30m", (1800.0, 0)),
        ("periodic", "010", (36_000.0, 0)),
        ("revision", "1000", (0.0, 1000)),
        ("revision", "5m", (0.0, 300 * 10**9)),
    ],
)
def test_auto_compaction(mode: str, retention: str, expected: tuple[float, int]) -> None:
    settings = parse(
        [f"--auto-compaction-mode={mode}", f"--auto-compaction-retention={retention}"], {}
    )
    assert (
        settings.auto_compaction_period_seconds,
        settings.auto_compaction_revisions,
    ) == expected


def test_wrong_auto_compaction() -> None:
    assert "in periodic mode" in refusal("--auto-compaction-retention=x")
    assert "in periodic mode" in refusal("--auto-compaction-retention=-1h")
    assert "in revision mode" in refusal(
        "--auto-compaction-mode=revision", "--auto-compaction-retention=x"
    )


@pytest.mark.parametrize(
    "name",
    [
        *("snapshot-count", "snapshot-catchup-entries", "max-concurrent-streams"),
        *("backend-batch-interval", "backend-batch-limit", "compaction-sleep-interval"),
        *("watch-progress-notify-interval", "warning-unary-request-duration", "auth-token-ttl"),
        *("downgrade-check-time", "compact-hash-check-time", "self-signed-cert-validity"),
    ],
)
def test_zero_means_the_default_for_some_flags(name: str) -> None:
    """As in etcd, which would otherwise save a snapshot after every entry."""
    assert parse([f"--{name}=0"], {}) == DEFAULTS


def test_heartbeat_and_election_timeout_must_fit() -> None:
    assert refusal("--election-timeout=400") == (
        "--election-timeout[400ms] should be at least as 5 times as --heartbeat-interval[100ms]"
    )
    assert "from 1 to 50000" in refusal("--election-timeout=50001")
    assert "--corrupt-check-time must not be negative" in refusal("--corrupt-check-time=-1s")


def test_listening_requires_advertising() -> None:
    assert "--advertise-client-urls is required" in refusal(CLIENT_URLS[0])
    assert parse(CLIENT_URLS, {}).advertise_client_urls == ("http://127.0.0.1:1",)


def test_a_url_given_twice_is_listened_on_once() -> None:
    url = "http://127.0.0.1:1"
    settings = parse([f"--listen-client-urls={url},{url}", CLIENT_URLS[1]], {})
    assert [each.text for each in settings.listen_client_urls] == [url]


def test_the_members_of_a_cluster() -> None:
    settings = parse(["--initial-cluster=a=http://a:1,b=http://b:1,a=http://a:2"], {})
    assert settings.initial_cluster == (("a", ("http://a:1", "http://a:2")), ("b", ("http://b:1",)))
    assert settings.notices == ()


@pytest.mark.parametrize("members", ["a", "a=", "a=b", ",", "a=http://a:1/x"])
def test_an_invalid_cluster(members: str) -> None:
    assert refusal(f"--initial-cluster={members}").startswith(
        f'invalid value "{members}" for --initial-cluster: '
    )


def test_a_learner_is_promoted_or_kept_in_reserve() -> None:
    both = ("--learner-auto-promote", "--standby-failover=5s")
    assert "mutually exclusive" in refusal(*both)
    assert parse(both[1:], {}).standby_failover_seconds == 5.0
    assert "at least twice as long as --election-timeout[1000ms]" in refusal(
        "--standby-failover=1999ms"
    )
    assert "must not be negative" in refusal("--standby-failover=-1s")


def test_tokens() -> None:
    assert parse(["--auth-token=simple"], {}).jwt is None
    jwt = parse(["--auth-token=jwt,pub-key=p,priv-key=k,sign-method=RS256,ttl=10m"], {}).jwt
    assert jwt == JwtSettings(
        sign_method="RS256",
        private_key_file=Path("k"),
        public_key_file=Path("p"),
        ttl_seconds=600.0,
    )
    assert 'must be "simple"' in refusal("--auth-token=secret")
    assert "sign-method must be one of" in refusal("--auth-token=jwt,priv-key=k")
    assert "ttl must be positive" in refusal("--auth-token=jwt,sign-method=HS256,ttl=0s")
    assert "nonsense" in refusal("--auth-token=jwt,sign-method=HS256,nonsense=1")


def test_a_full_log_file() -> None:
    rotated = ("--enable-log-rotation", "--log-outputs=/tmp/log")
    settings = parse([*rotated, '--log-rotation-config-json={"maxsize": 5, "maxbackups": 2}'], {})
    assert (settings.log_file_bytes, settings.log_backups) == (5_000_000, 2)
    assert "requires exactly one file" in refusal("--enable-log-rotation")
    assert "expected JSON" in refusal(*rotated, "--log-rotation-config-json=5")
    assert "expected JSON" in refusal(*rotated, '--log-rotation-config-json={"maxsize": 1e999}')


TLS_URLS = ("--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=https://a:1")


def test_tls() -> None:
    tls = parse(
        [
            *TLS_URLS,
            "--cert-file=c",
            "--key-file=k",
            "--trusted-ca-file=ca",
            "--client-cert-auth",
            "--tls-min-version=TLS1.3",
        ],
        {},
    ).tls
    assert tls is not None
    assert (tls.cert_file, tls.key_file, tls.trusted_ca_file) == (Path("c"), Path("k"), Path("ca"))
    assert tls.client_cert_auth
    assert tls.min_version == "TLS1.3"


def test_inconsistent_tls_flags() -> None:
    assert refusal("--cert-file=c") == "--cert-file and --key-file must be set together"
    assert "cannot listen on TLS for https://127.0.0.1:1" in refusal(*TLS_URLS)
    files = ("--cert-file=c", "--key-file=k")
    assert "requires --trusted-ca-file" in refusal(*TLS_URLS, *files, "--client-cert-auth")
    assert "must not be higher" in refusal(
        *TLS_URLS, *files, "--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"
    )
    assert "no listen URL uses https" in parse(files, {}).notices[0]


@given(st.lists(st.text(max_size=12), max_size=4))
def test_random_command_lines_are_accepted_or_rejected(argv: list[str]) -> None:
    assert outcome(argv)


@given(st.sampled_from(sorted(BY_ANY_NAME)), st.text(max_size=12))
def test_random_values_are_accepted_or_rejected_with_the_flag(name: str, text: str) -> None:
    answer = outcome([f"--{name}={text}"])
    assert answer == "read" or re.match(r"refused: .*--[a-z]|refused: couldn't find", answer, re.S)


NEWER_FLAGS = """
    bootstrap-defrag-threshold-megabytes client-cert-allowed-hostname client-cert-file
    client-key-file compact-hash-check-enabled compact-hash-check-time compaction-batch-limit
    compaction-sleep-interval corrupt-check-time discovery-cacert discovery-cert
    discovery-dial-timeout discovery-endpoints discovery-insecure-skip-tls-verify
    discovery-insecure-transport discovery-keepalive-time discovery-keepalive-timeout
    discovery-key discovery-password discovery-request-timeout discovery-token discovery-user
    distributed-tracing-address distributed-tracing-instance-id
    distributed-tracing-sampling-rate distributed-tracing-service-name downgrade-check-time
    enable-distributed-tracing experimental-bootstrap-defrag-threshold-megabytes
    experimental-compact-hash-check-enabled experimental-compact-hash-check-time
    experimental-compaction-sleep-interval experimental-distributed-tracing-sampling-rate
    experimental-downgrade-check-time experimental-enable-lease-checkpoint-persist
    experimental-max-learners experimental-memory-mlock experimental-snapshot-catchup-entries
    experimental-stop-grpc-service-on-defrag experimental-txn-mode-write-with-shared-buffer
    experimental-warning-unary-request-duration feature-gates listen-client-http-urls log-format
    max-concurrent-streams max-learners memory-mlock peer-client-cert-file peer-client-key-file
    peer-skip-client-san-verification raft-read-timeout raft-write-timeout
    snapshot-catchup-entries tls-max-version tls-min-version warning-apply-duration
    warning-unary-request-duration watch-progress-notify-interval
"""
"""Those of 3.5.2 to 3.7, which 3.5.1 does not have."""


def test_the_flags_of_newer_releases_are_known() -> None:
    assert set(NEWER_FLAGS.split()) <= set(BY_ANY_NAME)


PEER_URLS = ("--listen-peer-urls=https://127.0.0.1:1",)
PEER_FILES = ("--peer-cert-file=c", "--peer-key-file=k")


def test_tls_between_members() -> None:
    given = ("--peer-trusted-ca-file=ca", "--peer-client-cert-auth", "--peer-cert-allowed-cn=m")
    settings = parse([*PEER_URLS, *PEER_FILES, *given], {})
    assert settings.notices == ()
    assert settings.peer_tls == PeerTlsSettings(
        cert_file=Path("c"),
        key_file=Path("k"),
        trusted_ca_file=Path("ca"),
        client_cert_auth=True,
        allowed_cn="m",
    )
    assert parse([*PEER_URLS, *PEER_FILES], {}).tls is None


def test_a_member_may_listen_in_plaintext_and_connect_with_tls() -> None:
    settings = parse(["--peer-trusted-ca-file=ca"], {})
    assert settings.peer_tls == PeerTlsSettings(trusted_ca_file=Path("ca"))
    assert "plaintext" in settings.notices[0]


def test_wrong_tls_between_members() -> None:
    assert "set --peer-cert-file and --peer-key-file" in refusal(*PEER_URLS)
    assert "must be set together" in refusal(*PEER_URLS, "--peer-cert-file=c")
    assert "requires --peer-trusted-ca-file" in refusal(
        *PEER_URLS, *PEER_FILES, "--peer-client-cert-auth"
    )
    assert "requires --peer-trusted-ca-file" in refusal("--peer-cert-allowed-cn=m")
