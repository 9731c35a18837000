"""``pinwheel watch -- COMMAND`` as a process, with the system's own limits."""

import os
import subprocess
import sys

import pytest

from etcd_pinwheel import Client


@pytest.mark.process
def test_a_large_value_and_an_ascii_locale(etcd_member):
    with Client(etcd_member.endpoint) as etcd:
        etcd.put("conf/large", b"\0" * 1_000_000)
        etcd.put("conf/small", "日本")
    ascii_locale = {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    watch = ["watch", f"--endpoints={etcd_member.endpoint}", "--rev=1", "--prefix", "conf/"]
    command = ["sh", "-c", "printenv ETCD_WATCH_VALUE >&2; exit 1"]
    done = subprocess.run(
        [sys.executable, "-m", "etcd_pinwheel.cli", *watch, "--", *command],
        env={**os.environ, **ascii_locale},
        capture_output=True,
        timeout=60,
        check=False,
    )
    warning, value, error = done.stderr.decode().splitlines()
    assert warning.startswith('Warning: cannot run sh for key "conf/large": ')
    assert (value, error) == ('"日本"', "Error: sh exited with code 1")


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
