"""Run pytest on Linux without the things that macOS lacks.

    python -m tests.support.macos -n 2 tests/unit tests/contract

The tests get an empty ``/proc``, only one IPv4 loopback address, a soft limit of 256 open files and
a temporary directory behind a symlink. The pytest processes also lose the functions and constants
that only Linux has. The kernel, its errno numbers and ``sys.platform`` are still Linux's.

This needs ``unshare``, ``ip`` and permission to create user namespaces.
"""

import os
import shutil
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

import psutil

SETUP = """
ip link set lo up
ip address del 127.0.0.1/8 dev lo
ip address add 127.0.0.1/32 dev lo
mount --rbind /proc "$PSUTIL_PROCFS"
mount -t tmpfs -o ro none /proc
ulimit -Sn 256
exec "$@"
"""
LINUX_ONLY = {
    os: ("fdatasync", "memfd_create", "posix_fadvise", "posix_fallocate", "sched_getaffinity"),
    socket: ("TCP_KEEPIDLE", "TCP_QUICKACK", "TCP_USER_TIMEOUT"),
}


def pytest_load_initial_conftests():
    psutil.PROCFS_PATH = os.environ["PSUTIL_PROCFS"]  # psutil does work on macOS
    for module, names in LINUX_ONLY.items():
        for name in names:
            vars(module).pop(name, None)
    if hasattr(os, "process_cpu_count"):  # on Linux, it calls sched_getaffinity
        os.process_cpu_count = os.cpu_count


def main():
    with tempfile.TemporaryDirectory() as directory:
        procfs, private, link = (Path(directory, name) for name in ("procfs", "private", "tmp"))
        procfs.mkdir()
        private.mkdir()
        link.symlink_to(private)
        isolated = ["unshare", "--map-root-user", "--mount", "--net", "sh", "-ec", SETUP, "sh"]
        # As tests.support.macos, the plugin would import its package before pytest can rewrite it.
        shutil.copy(__file__, Path(directory, "macos_plugin.py"))
        pytest = [sys.executable, "-m", "pytest", "-p", "macos_plugin", *sys.argv[1:]]
        environment = {
            **os.environ,
            "PSUTIL_PROCFS": str(procfs),
            "TMPDIR": str(link),
            "PYTHONPATH": directory,
        }
        return subprocess.run([*isolated, *pytest], env=environment).returncode


if __name__ == "__main__":
    sys.exit(main())
