"""PyTorch in a separate environment under ``.venvs/``, because it takes several gigabytes."""

import os
import subprocess
import sys
import venv
from pathlib import Path

from benchmarks.support.third_party_clients import ENVIRONMENTS, install, reason
from tests.support.paths import ROOT

HOME = ENVIRONMENTS / "torch"
REQUIREMENTS = ["torch==2.16.0", "numpy", "python-etcd==0.4.5", f"--editable={ROOT}"]
"""python-etcd is the dependency of PyTorch's built-in etcd backends."""


class TorchUnavailable(Exception):
    """The environment could not be created. The message gives the reason."""


def programs() -> Path:
    """Return the directory of ``torchrun`` and ``python``, creating it if necessary."""
    ENVIRONMENTS.mkdir(exist_ok=True)
    contents, made_from = "\n".join(REQUIREMENTS), HOME / "made-from.txt"
    if not made_from.exists() or made_from.read_text() != contents:
        _create()
        made_from.write_text(contents)
    return HOME / "bin"


def _create() -> None:
    try:
        venv.create(HOME, clear=True, symlinks=True)
        install(HOME / "bin" / "python", REQUIREMENTS)
    except (subprocess.SubprocessError, OSError) as error:
        raise TorchUnavailable(f"torch could not be installed: {reason(error)}") from error


def variables(bin_directory: Path) -> dict[str, str]:
    """Return environment variables with which torch uses only loopback."""
    return os.environ | {
        "PATH": os.pathsep.join([str(bin_directory), os.environ["PATH"]]),
        "PET_LOCAL_ADDR": "127.0.0.1",
        "GLOO_SOCKET_IFNAME": "lo0" if sys.platform == "darwin" else "lo",
    }
