"""Make file permissions apply to root, so that permission tests also run in containers."""

import ctypes
import os
import sys
from contextlib import contextmanager

CAPABILITY_VERSION_3 = 0x20080522
CAP_DAC_OVERRIDE = 1
CAP_DAC_READ_SEARCH = 2


@contextmanager
def enforced_permissions(capabilities=(CAP_DAC_OVERRIDE,)):
    """Drop the calling thread's capability to bypass file permissions, and restore it after."""
    if sys.platform != "linux" or os.geteuid() != 0:
        yield
        return
    libc = ctypes.CDLL(None, use_errno=True)
    header = (ctypes.c_uint32 * 2)(CAPABILITY_VERSION_3, 0)
    sets = (ctypes.c_uint32 * 6)()  # effective, permitted, inheritable: low words, then high words
    assert libc.capget(header, sets) == 0
    effective = sets[0]
    sets[0] &= ~sum(1 << each for each in capabilities)
    assert libc.capset(header, sets) == 0
    try:
        yield
    finally:
        sets[0] = effective
        assert libc.capset(header, sets) == 0


@contextmanager
def private_parent():
    """Forbid the search of the directory above the working one, as after ``sudo -u``."""
    parent = os.path.dirname(os.getcwd())
    os.chmod(parent, 0)
    try:
        with enforced_permissions((CAP_DAC_OVERRIDE, CAP_DAC_READ_SEARCH)):
            yield
    finally:
        os.chmod(parent, 0o700)
