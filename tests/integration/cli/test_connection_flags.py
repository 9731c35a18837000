"""Connection flags against real servers."""

import subprocess

import pytest

from etcd_pinwheel.cli.program import run
from tests.support.real_etcds import ETCDCTL, since


@pytest.mark.process
@pytest.mark.real_etcd
def test_a_stale_token_in_the_environment(guarded_etcd, monkeypatch):
    monkeypatch.setenv("ETCDCTL_AUTH_JWT_TOKEN", "stale")
    server = f"--endpoints={guarded_etcd.endpoint}"
    assert run([server, "get", "a"], "pinwheel") != 0
    assert run([server, "--user=root:secret", "get", "a"], "pinwheel") == 0


@pytest.mark.process
@pytest.mark.real_etcd
@since("3.7")
@pytest.mark.parametrize(
    "words",
    ["lock NAME true", "elect NAME a", "elect a NAME", "elect -l NAME", "watch NAME", "get NAME"],
)
def test_the_largest_request(guarded_etcd, words, capfd):
    """etcdctl refuses the same."""
    login = (f"--endpoints={guarded_etcd.endpoint}", "--user=root:secret")
    command = [*login, "--max-request-bytes=1000", *words.replace("NAME", 2000 * "n").split()]
    theirs = subprocess.run([ETCDCTL, *command], check=False, capture_output=True, text=True)
    assert "larger than max" in theirs.stderr
    assert run(command, "pinwheel") == 1
    assert "bytes exceed --max-request-bytes=1000\n" in capfd.readouterr().err


@pytest.mark.process
def test_a_lock_within_the_largest_request(pinwheel):
    assert pinwheel("--max-request-bytes=1000", "lock", "a", "--", "true").code == 0
