"""TLS flags with the default endpoint, in a private network namespace."""

import os
import shutil
import subprocess
import sys

import pytest

from tests.support.certificates import sign
from tests.support.real_etcds import ETCD, ETCDCTL, since

IN_A_NETWORK = ("unshare", "-n", "sh", "-c", 'ip link set lo up && exec "$@"', "sh")

PROGRAM = """
import subprocess, sys
from etcd_pinwheel.server_stub.local import LocalMember

etcd, etcdctl, *flags = sys.argv[1:]
scheme = "https" if flags else "http"
commands = {"etcdctl": [etcdctl], "pinwheel": [sys.executable, "-m", "etcd_pinwheel.cli"]}
with LocalMember(*flags, binary=etcd, client_scheme=scheme, ports=(2379, 2380)):
    started = [
        (name, flag, subprocess.Popen(
            [*command, flag, "--dial-timeout=6s", "--command-timeout=6s", "endpoint", "status"],
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True,
        ))
        for flag in ("--insecure-transport=false", "--insecure-skip-tls-verify")
        for name, command in commands.items()
    ]
    for name, flag, process in started:
        print(name, flag, process.communicate()[0].partition(",")[0] or "fails")
"""


def has_networks():
    if shutil.which("unshare") is None or shutil.which("ip") is None or os.geteuid() != 0:
        return False
    return subprocess.run([*IN_A_NETWORK, "true"], check=False, capture_output=True).returncode == 0


@pytest.mark.sampled(cases=1)
@pytest.mark.process
@pytest.mark.real_etcd
@since("3.7")
@pytest.mark.skipif(not has_networks(), reason="a private network needs root and unshare")
@pytest.mark.parametrize("has_tls", [False, True])
def test_tls_flags_apply_to_the_default_endpoint(has_tls, tmp_path):
    flags = []
    if has_tls:
        server = sign(tmp_path, "server", by=sign(tmp_path, "authority"))
        flags = [f"--cert-file={server.certificate_file}", f"--key-file={server.key_file}"]
    command = [*IN_A_NETWORK, sys.executable, "-c", PROGRAM, str(ETCD), str(ETCDCTL), *flags]
    done = subprocess.run(command, capture_output=True, text=True, timeout=90, check=False)
    usual = "127.0.0.1:2379"
    assert done.stdout.splitlines() == [
        "etcdctl --insecure-transport=false fails",  # nobody vouches for the certificate
        "pinwheel --insecure-transport=false fails",
        f"etcdctl --insecure-skip-tls-verify {usual if has_tls else 'fails'}",
        f"pinwheel --insecure-skip-tls-verify {usual if has_tls else 'fails'}",
    ], done.stderr
