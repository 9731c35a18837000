"""``--feature-gates``: every gate of etcd 3.7 does what it says, or the log says why not."""

from dataclasses import replace

import pytest

from etcd_pinwheel.server_stub.config import FlagError, Settings, parse
from etcd_pinwheel.server_stub.config.feature_gates import GATES, enabled, feature_gates

DEFAULTS = {name for name, gate in GATES.items() if gate.default}


def settings(*argv: str) -> Settings:
    return parse(argv, {})


def on(text: str) -> set[str]:
    return set(enabled(feature_gates(text)))


def test_gates_that_are_on() -> None:
    assert on("") == DEFAULTS
    assert on("LeaseCheckpoint=true,FastLeaseKeepAlive=false") == (
        DEFAULTS - {"FastLeaseKeepAlive"} | {"LeaseCheckpoint"}
    )
    assert on("LeaseCheckpoint=true,LeaseCheckpoint=false") == DEFAULTS
    assert on(" LeaseCheckpoint = T ,,") == DEFAULTS | {"LeaseCheckpoint"}


def test_all_gates_of_a_stage() -> None:
    """Those that are named keep their own setting, wherever they are in the list."""
    alpha = {name for name, gate in GATES.items() if gate.stage == "alpha"}
    assert on("AllAlpha=true") == DEFAULTS | alpha
    assert on("LeaseCheckpoint=false,AllAlpha=true") == DEFAULTS | alpha - {"LeaseCheckpoint"}
    assert on("AllBeta=false,TxnModeWriteWithSharedBuffer=true") == {"TxnModeWriteWithSharedBuffer"}


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("Nonsense=true", "unrecognized feature gate: Nonsense; the gates are AllAlpha, "),
        ("LeaseCheckpoint", "missing bool value for LeaseCheckpoint"),
        ("LeaseCheckpoint=maybe", "invalid value of LeaseCheckpoint=maybe: "),
        ("=true", "unrecognized feature gate: ;"),
    ],
)
def test_wrong_gates(text: str, reason: str) -> None:
    with pytest.raises(FlagError) as refused:
        settings(f"--feature-gates={text}")
    assert f'invalid value "{text}" for --feature-gates: {reason}' in str(refused.value)


def test_a_gate_takes_effect_or_the_log_says_why_not() -> None:
    for name, gate in GATES.items():
        if name.startswith("All"):
            continue
        changed = settings(f"--feature-gates={name}={str(not gate.default).lower()}")
        if gate.no_effect_reason:
            (notice,) = changed.notices
            assert notice.endswith(f"has no effect: {gate.no_effect_reason}")
            assert name in notice
        elif name != "SetMemberLocalAddr":
            assert changed.notices == ()
            fields = ("initial_corrupt_check", "compact_hash_check", "lease_checkpoints")
            fields += ("not_serving_during_defragment",)
            assert sum(getattr(changed, field) for field in fields) == 1
        assert settings(f"--feature-gates={name}={str(gate.default).lower()}").notices == ()


@pytest.mark.parametrize(
    ("flag", "gate"),
    [
        ("initial-corrupt-check", "InitialCorruptCheck"),
        ("experimental-compact-hash-check-enabled", "CompactHashCheck"),
        ("experimental-enable-lease-checkpoint", "LeaseCheckpoint"),
        ("experimental-stop-grpc-service-on-defrag", "StopGRPCServiceOnDefrag"),
    ],
)
def test_a_flag_of_etcd_3_5_turns_its_gate_on(flag: str, gate: str) -> None:
    assert replace(settings(f"--{flag}"), notices=()) == settings(f"--feature-gates={gate}=true")


@pytest.mark.parametrize(
    ("urls", "address"),
    [
        ("http://10.0.0.7:2380", "10.0.0.7"),
        ("http://127.0.0.1:1,http://m.example:1,https://[fd00::1]:1,http://10.0.0.7:1", "fd00::1"),
        ("http://localhost:1,http://0.0.0.0:1", ""),
    ],
)
def test_the_local_address_for_peer_connections_is_set(urls: str, address: str) -> None:
    flag = f"--initial-advertise-peer-urls={urls}"
    assert settings(flag).local_address == ""
    found = settings(flag, "--feature-gates=SetMemberLocalAddr=true")
    assert found.local_address == address
    assert ["unable to set a member local address" in each for each in found.notices] == (
        [] if address else [True]
    )
