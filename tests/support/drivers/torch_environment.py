"""A CPU-only PyTorch in a separate environment under ``.venvs/``.

It is conda-forge's build, because PyPI's Linux wheel needs the CUDA libraries.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

from benchmarks.support.third_party_clients import ENVIRONMENTS, install, reason
from tests.support.paths import ROOT

HOME = ENVIRONMENTS / "torch"
PACKAGES = ("pytorch=2.13=cpu_generic*", "python=3.12")
"""PyTorch has no build for the newest Python, on which the tests may run."""
REQUIREMENTS = ["python-etcd==0.4.5", f"--editable={ROOT}"]
"""The dependency of PyTorch's built-in etcd backends, and this package."""


class TorchUnavailable(Exception):
    """The environment could not be created. The message gives the reason."""


def programs() -> Path:
    """Return the directory of ``torchrun`` and ``python``, creating it if necessary."""
    ENVIRONMENTS.mkdir(exist_ok=True)
    contents, made_from = "\n".join([*PACKAGES, *REQUIREMENTS]), HOME / "made-from.txt"
    if not made_from.exists() or made_from.read_text() != contents:
        _create()
        made_from.write_text(contents)
    return HOME / "bin"


def _create() -> None:
    if shutil.which("micromamba") is None:
        raise TorchUnavailable("torch is installed with micromamba, which is not on the PATH")
    shutil.rmtree(HOME, ignore_errors=True)
    create = ["micromamba", "create", "--yes", "--quiet", f"--prefix={HOME}"]
    channel = ["--override-channels", "--channel=conda-forge"]
    try:
        command = [*create, *channel, *PACKAGES]
        subprocess.run(command, check=True, capture_output=True, text=True)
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
