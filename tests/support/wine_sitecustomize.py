"""Work around a socket leak in Wine 8. wine.py installs this file as ``sitecustomize``.

If a process is killed just as it enters ``select``, Wine keeps its sockets open, so a member cannot
restart on its ports. Here, ``Popen.kill`` first lets a member block outside ``select``. The member
still gets no chance to clean up.
"""

import mmap
import selectors
import subprocess
import sys
import time
import zlib

SERVER = ["-m", "etcd_pinwheel.server_stub"]
RUNNING, KILL_PENDING, BLOCKED = 1, 2, 3
WAIT_SECONDS = 2  # a paused member never responds

real_select, real_kill = selectors.SelectSelector.select, subprocess.Popen.kill


def shared_state(command):
    """Open the byte that a member shares with its parent. Both know its arguments."""
    return mmap.mmap(-1, 1, tagname=f"member-{zlib.crc32(' '.join(command[1:]).encode())}")


def select(selector, timeout=None):
    while own_state[0] != RUNNING:
        own_state[0] = BLOCKED
        time.sleep(1)
    return real_select(selector, timeout)


def kill(process):
    if list(process.args[1:3]) == SERVER and process.poll() is None:
        with shared_state(process.args) as state:
            if state[0] == RUNNING:
                state[0] = KILL_PENDING
            deadline = time.monotonic() + WAIT_SECONDS
            while state[0] == KILL_PENDING and time.monotonic() < deadline:
                time.sleep(0.001)
    real_kill(process)


subprocess.Popen.kill = kill
if sys.orig_argv[1:3] == SERVER:
    own_state = shared_state(sys.orig_argv)
    own_state[0] = RUNNING
    selectors.SelectSelector.select = select
