"""Third-party etcd clients: Python packages in separate virtual environments, and clientv3.

They cannot share the project's environment, because python-etcd3's generated code needs a much
older protobuf. Each environment is created under ``.venvs/`` on first use. All get the project's
grpcio version, so that the results compare clients rather than grpcio releases.
"""

import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import grpc

from benchmarks.support.real_etcd import BUILT

ENVIRONMENTS = Path(__file__).resolve().parents[2] / ".venvs"


@dataclass(frozen=True, slots=True)
class Peer:
    """A third-party client, with its distribution name and pinned requirements."""

    name: str
    """The name in tables."""
    distribution: str
    requirements: tuple[str, ...]
    python: str = sys.executable
    """The interpreter, or a version for uv to find if the client has no build for this one."""


PYTHON_ETCD3 = Peer("python-etcd3", "etcd3", ("etcd3==0.12.0", "protobuf==3.20.3"))
"""The last release of python-etcd3.

protobuf 3.20 is the newest version that loads its generated code. That version has no C extension
wheel for Python 3.15, so the client runs on pure-Python protobuf, as it does for its users.
"""
AETCD = Peer("aetcd", "aetcd", ("aetcd==1.0.0",))
ETCD3AIO = Peer("etcd3aio", "etcd3aio", ("etcd3aio==0.3.0",))

PYTHON_ETCD3_MASTER = Peer(
    "python-etcd3 (master)", "etcd-sdk-python", ("etcd-sdk-python==0.0.7", "protobuf")
)
"""python-etcd3's master branch, which was released only under this name."""
ETCD_CLIENT_PY = Peer("etcd-client-py", "etcd-client-py", ("etcd-client-py==0.6.1",), "3.14")
CLIENTV3 = f"clientv3 {BUILT['3.7']}"
"""The name of etcd's Go client in tables."""


class PeerUnavailable(Exception):
    """A third-party client could not be installed or built. The message has the reason."""


def interpreter(peer: Peer) -> Path:
    """Return the interpreter of a client's environment, creating the environment if necessary.

    Raises:
        PeerUnavailable: The client cannot be installed.
    """
    home = ENVIRONMENTS / peer.distribution
    python = home / "bin" / "python"
    requirements = [*peer.requirements, f"grpcio=={grpc.__version__}"]
    contents = "\n".join([sys.version, peer.python, *requirements])
    made_from = home / "made-from.txt"
    if python.exists() and made_from.exists() and made_from.read_text() == contents:
        return python
    try:
        _uv("venv", "--clear", "--no-project", f"--python={peer.python}", str(home))
        install(python, requirements)
    except (subprocess.CalledProcessError, OSError) as error:
        shutil.rmtree(home, ignore_errors=True)
        raise PeerUnavailable(f"{peer.name}: {reason(error)}") from error
    made_from.write_text(contents)
    return python


def go_program(source: Path) -> Path:
    """Build a Go program against the newest clientv3 if necessary, and return its path.

    Raises:
        PeerUnavailable: Go is not installed, or the build failed.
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
    _uv("pip", "install", f"--python={python}", *requirements)


def _uv(*arguments: str) -> None:
    command = [sys.executable, "-m", "uv", "--quiet", *arguments]
    subprocess.run(command, check=True, capture_output=True, text=True, timeout=300)


def reason(error: Exception) -> str:
    """Return the last line of a failed command's output, or else the error message."""
    if isinstance(error, subprocess.CalledProcessError):
        lines = str(error.stderr or error.stdout or "").strip().splitlines()
        return lines[-1] if lines else str(error)
    return str(error)
