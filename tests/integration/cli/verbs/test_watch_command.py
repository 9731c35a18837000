"""``pinwheel watch -- COMMAND`` as a process, with the system's own limits."""

import os
import signal
import subprocess
import sys

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.cli.signals import handling


@pytest.mark.process
def test_a_large_value_and_an_ascii_locale(etcd_member):
    with Client(etcd_member.endpoint) as etcd:
        etcd.put("conf/small", "日本")
        etcd.put("conf/large", b"\0" * 1_000_000)
    ascii_locale = {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    watch = ["watch", f"--endpoints={etcd_member.endpoint}", "--rev=1", "--prefix", "conf/"]
    command = ["sh", "-c", "printenv ETCD_WATCH_VALUE >&2"]
    done = subprocess.run(
        [sys.executable, "-m", "etcd_pinwheel.cli", *watch, "--", *command],
        env={**os.environ, **ascii_locale},
        capture_output=True,
        timeout=60,
        check=False,
    )
    value, error = done.stderr.decode().splitlines()
    assert (done.returncode, value) == (1, '"日本"')
    assert error.startswith('Error: cannot run sh for key "conf/large": ')


@pytest.mark.process
def test_a_closed_output_is_an_error_with_a_command(etcd_member, etcd_client):
    etcd_client.put("k", "v")
    watch = ["watch", f"--endpoints={etcd_member.endpoint}", "--rev=1", "k", "--", "true"]
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-m", "etcd_pinwheel.cli", *watch], **pipes) as watching:
        watching.stdout.close()
        assert watching.wait(60) == 1
        assert watching.stderr.read().startswith(b"Error: standard output was closed")


@pytest.mark.process
def test_a_failure_ends_the_watch_even_if_sigchld_is_ignored(pinwheel, etcd_client):
    etcd_client.put("k", "v")
    etcd_client.put("k", b"\0" * 1_000_000)  # ends a watch that has missed the failure
    with handling({signal.SIGCHLD: signal.SIG_IGN}):
        ended = pinwheel("watch", "--rev=1", "k", "--", "false")
    assert ended.err == "Error: false exited with code 1\n"


def test_keys_are_relative_to_the_namespace(etcd_member):
    with Client(etcd_member.endpoint) as etcd:
        etcd.put("app/k", "old")
        revision = etcd.put("app/k", "new").revision
    watch = ["watch", f"--endpoints={etcd_member.endpoint}", f"--rev={revision}", "--prev-kv", "k"]
    done = subprocess.run(
        [sys.executable, "-m", "etcd_pinwheel.cli", *watch, "--", "false"],
        env={**os.environ, "ETCD_PINWHEEL_NAMESPACE": "app/"},
        capture_output=True,
        timeout=60,
        check=False,
    )
    assert done.stdout.decode().split() == ["PUT", "k", "old", "k", "new"]
