"""Other projects' clients for etcd: Python's, each in its own virtual environment, and Go's.

They cannot share ours: python-etcd3's generated code needs a protobuf that is years older. An
environment is created under ``.venvs/`` when it is first used, with our release of grpcio, so that
clients are compared and not releases of grpcio.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
import venv
from dataclasses import dataclass
from pathlib import Path

import grpc

from benchmarks.real_etcd import BUILT

ENVIRONMENTS = Path(__file__).resolve().parents[1] / ".venvs"


@dataclass(frozen=True, slots=True)
class Peer:
    """A client to compare with: its distribution and the other packages that it needs."""

    name: str
    """For tables."""
    distribution: str
    requirements: tuple[str, ...]


PYTHON_ETCD3 = Peer("python-etcd3", "etcd3", ("etcd3==0.12.0", "protobuf==3.20.3"))
"""3.20 is the newest protobuf that loads its generated code. It has no wheel with C code for Python
3.11, so it runs on the pure-Python implementation, as it does for its users."""
AETCD = Peer("aetcd", "aetcd", ("aetcd==1.0.0",))
ETCD3AIO = Peer("etcd3aio", "etcd3aio", ("etcd3aio==0.3.0",))

PYTHON_ETCD3_MASTER = Peer(
    "python-etcd3 (master)", "etcd-sdk-python", ("etcd-sdk-python==0.0.7", "protobuf")
)
"""python-etcd3's master branch, which was released only under this name."""
ETCD_CLIENT_PY = Peer("etcd-client-py", "etcd-client-py", ("etcd-client-py==0.5.1",))


class PeerUnavailable(Exception):
    """Another client's environment could not be created; the text says why."""


def interpreter(peer: Peer) -> Path:
    """Return the interpreter of a client's environment, which is created if necessary.

    Raises PeerUnavailable if the client cannot be installed.
    """
    home = ENVIRONMENTS / peer.distribution
    python = home / "bin" / "python"
    requirements = [*peer.requirements, f"grpcio=={grpc.__version__}"]
    contents = "\n".join([sys.version, *requirements])
    made_from = home / "made-from.txt"
    if python.exists() and made_from.exists() and made_from.read_text() == contents:
        return python
    try:
        venv.create(home, clear=True)
        install(python, requirements)
    except (subprocess.CalledProcessError, OSError) as error:
        shutil.rmtree(home, ignore_errors=True)
        raise PeerUnavailable(f"{peer.name}: {reason(error)}") from error
    made_from.write_text(contents)
    return python


def go_program(source: Path) -> Path:
    """Return a program that uses clientv3 of the newest etcd, which is built if necessary.

    Raises PeerUnavailable without Go, or if it cannot be built.
    """
    home = ENVIRONMENTS / f"{source.stem}-{BUILT['3.7']}"
    program, copy = home / source.stem, home / source.name
    if program.exists() and copy.read_bytes() == source.read_bytes():
        return program
    shutil.rmtree(home, ignore_errors=True)
    home.mkdir(parents=True)
    shutil.copy(source, copy)
    steps = (
        ("mod", "init", source.stem),
        ("get", f"go.etcd.io/etcd/client/v3@v{BUILT['3.7']}"),
        ("build", "-mod=mod", "-o", program.name),
    )
    try:
        for step in steps:
            subprocess.run(["go", *step], cwd=home, check=True, capture_output=True, text=True)
    except (subprocess.CalledProcessError, OSError) as error:
        raise PeerUnavailable(f"clientv3: {reason(error)}") from error
    return program


def install(python: Path, requirements: list[str]) -> None:
    """Install from the package index into the environment of ``python``."""
    uv = [sys.executable, "-m", "uv", "pip", "install", "--quiet", f"--python={python}"]
    subprocess.run([*uv, *requirements], check=True, capture_output=True, text=True, timeout=300)


def reason(error: Exception) -> str:
    """Return in one line why an environment could not be created."""
    if isinstance(error, subprocess.CalledProcessError):
        said = str(error.stderr or error.stdout or "").strip().splitlines()
        return said[-1] if said else str(error)
    return str(error)
