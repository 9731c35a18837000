"""A minimal imitation of Docker and the kubelet in Linux namespaces, for the docs' examples.

The base image is this machine's ``/usr``, its Python and the tests' libraries, all read-only. The
network is an isolated bridge, and names resolve only through a hosts file.
"""

import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
import sysconfig
import venv
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import psutil

from tests.support.paths import ROOT
from tests.support.waiting import eventually

from .programs import WAIT_SECONDS

TOOLS = ("unshare", "nsenter", "mount", "chroot", "ip")
BASE_ENVIRON = {"PATH": "/opt/python/bin:/usr/bin:/bin", "HOME": "/"}
OFFLINE = {"PIP_NO_INDEX": "1", "PIP_NO_BUILD_ISOLATION": "0"}  # pip reads this 0 as "none"
"""Make pip build and install the package offline, with the libraries that are already installed."""


def why_not() -> str:
    """Return why containers cannot run here, or an empty string if they can."""
    if missing := [tool for tool in TOOLS if shutil.which(tool) is None]:
        return f"containers need {', '.join(missing)}"
    if os.geteuid() != 0:
        return "containers with another user need root"
    script = (
        "mount -t proc proc /proc; ip link add name b0 type bridge;"
        " ip link add name v0 type veth peer name v1; chroot --userspec=10001:10001 / true"
    )
    command = ["unshare", "--net", "--mount", "--pid", "--fork", "sh", "-ec", script]
    tried = subprocess.run(command, capture_output=True, text=True, check=False)
    return f"namespaces are not permitted: {tried.stderr.strip()}" if tried.returncode else ""


class Image:
    """A directory built from a Dockerfile. Unknown instructions are errors."""

    def __init__(self, root: Path, dockerfile: str, context: Path) -> None:
        self.root = root
        self.user, self.workdir = "0:0", "/"
        self.command: list[str] = []
        self.health_check: list[str] = []
        for line in dockerfile.splitlines():
            if not line.startswith("#"):
                self._carry_out(*line.split(" ", 1), context=context)

    def _carry_out(self, instruction: str, rest: str, context: Path) -> None:
        match instruction:
            case "FROM" if rest.startswith("python:"):
                self._lay_base()
            case "WORKDIR":
                self.workdir = rest
                self._inside(rest).mkdir(exist_ok=True)
            case "COPY":
                source, target = rest.split()
                if (context / source).is_dir():
                    shutil.copytree(context / source, self._inside(target), symlinks=True)
                else:
                    shutil.copy(context / source, self._inside(target))
            case "RUN":
                alone = ["unshare", "--net", *self.launcher(["sh", "-c", rest], OFFLINE)]
                ran = subprocess.run(alone, capture_output=True, text=True, check=False)
                assert ran.returncode == 0, ran.stdout + ran.stderr
            case "USER":
                self.user = rest
            case "HEALTHCHECK":
                self.health_check = json.loads(rest.partition("CMD ")[2])
            case "CMD":
                self.command = json.loads(rest)
            case _:
                raise AssertionError(f"{instruction} {rest} is not understood")

    def _inside(self, path: str) -> Path:
        return self.root / Path(self.workdir, path).relative_to("/")

    def _lay_base(self) -> None:
        python = self.root / "opt" / "python"
        venv.create(python, symlinks=True)
        (packages,) = python.glob("lib/*/site-packages")
        (packages / "libraries.pth").write_text("/opt/libraries\n")
        (python / "bin" / "pip").write_text('#!/bin/sh\nexec python -m pip "$@"\n')
        (python / "bin" / "pip").chmod(0o755)
        for folder in ("etc", "tmp", "proc"):
            (self.root / folder).mkdir()
        (self.root / "etc" / "nsswitch.conf").write_text("hosts: files\n")

    def launcher(
        self,
        command: Sequence[str],
        environ: Mapping[str, str],
        mounts: Mapping[str, Path] | None = None,
        read_only: bool = False,
    ) -> list[str]:
        """Return the arguments that run a command as PID 1, with writable ``mounts`` by path."""
        system = ["/usr", "/bin", "/lib", "/lib64", "/etc/ld.so.cache", sys.base_prefix]
        base = {each: Path(each) for each in system if Path(each).exists()}
        base["/opt/libraries"] = Path(sysconfig.get_path("purelib"))
        devices = {each: Path(each) for each in ("/dev/null", "/dev/urandom")}
        root = str(self.root)
        steps = [["mount", "--bind", root, root], ["mount", "-t", "proc", "proc", f"{root}/proc"]]
        # Outer mounts come first: Python may be installed below /tmp, which is often a mount too
        for place, source in sorted({**base, **devices, **(mounts or {})}.items()):
            target = self._inside(place)
            if source.is_dir():
                steps.append(["mkdir", "-p", str(target)])
            else:
                target.parent.mkdir(parents=True, exist_ok=True)
                target.touch()
            options = "bind,ro" if place in base else "bind"
            steps.append(["mount", "-o", options, str(source), str(target)])
        if read_only:
            steps.append(["mount", "-o", "remount,bind,ro", root])
        steps.append(["exec", *self.entry(root, command, environ)])
        script = "\n".join(map(shlex.join, steps))
        return ["unshare", "--mount", "--pid", "--fork", "sh", "-ec", script]

    def entry(self, root: str, command: Sequence[str], environ: Mapping[str, str]) -> list[str]:
        """Return the arguments that exec a command as the image's user, in a clean environment."""
        variables = [f"{name}={value}" for name, value in {**BASE_ENVIRON, **environ}.items()]
        inside = ["/usr/bin/env", "-i", "-C", self.workdir, *variables, *command]
        return ["chroot", f"--userspec={self.user}", "--groups=", root, *inside]


def copy_clone(target: Path) -> None:
    """Copy the files of a fresh clone that pip needs."""
    others = (".*", "__pycache__", "*.egg-info")
    folders = {"build", "dist", "results", "tests", "docs", "examples"}

    def left_out(folder: str, names: list[str]) -> set[str]:
        found = shutil.ignore_patterns(*others)(folder, names)
        return found | folders if Path(folder) == ROOT else found

    shutil.copytree(ROOT, target, symlinks=True, ignore=left_out)


class Container:
    """A command running in an image, with a dedicated IP address."""

    def __init__(
        self, parent: subprocess.Popen[bytes], image: Image, environ: Mapping[str, str], host: str
    ) -> None:
        self.host = host
        self._parent, self._image, self._environ = parent, image, environ
        eventually(lambda: bool(psutil.Process(parent.pid).children()), WAIT_SECONDS)
        (self.process,) = psutil.Process(parent.pid).children()

    def is_running(self) -> bool:
        return self._parent.poll() is None

    def run(self, command: Sequence[str]) -> subprocess.CompletedProcess[str]:
        """Run another command in the container, like a health check."""
        enter = ["nsenter", f"--target={self.process.pid}", "--net", "--mount", "--pid"]
        inside = self._image.entry(str(self._image.root), command, self._environ)
        return subprocess.run(
            [*enter, *inside], capture_output=True, text=True, timeout=WAIT_SECONDS, check=False
        )

    def stop(self, number: int = signal.SIGTERM) -> int:
        """Send PID 1 a signal from outside, and return its exit code."""
        with suppress(psutil.NoSuchProcess):
            self.process.send_signal(number)
        return self._parent.wait(WAIT_SECONDS)

    def assert_confined(self) -> None:
        """Assert that the command is PID 1, is not root, and has a read-only root file system."""
        assert f"NSpid:\t{self.process.pid}\t1\n" in self._status()
        assert set(self.process.uids()) == {10001}
        assert "Read-only file system" in self.run(["touch", "/app/file"]).stderr

    def _status(self) -> str:
        return Path(f"/proc/{self.process.pid}/status").read_text()


class Node:
    """A host for containers, which can reach each other and the thread that created the node."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self._folder, self._stack = folder, stack
        self._started = 0
        self._hosts = folder / "hosts"
        self._names = {"localhost": "127.0.0.1"}
        self.publish({})
        _configure("b0", "10.0.0.1", before="link add name b0 type bridge")

    def publish(self, names: Mapping[str, str]) -> None:
        """Make names resolve to these addresses in all containers."""
        self._names |= names
        self._hosts.write_text("".join(f"{host} {name}\n" for name, host in self._names.items()))

    def volume(self, name: str, mode: int, group: int = 0) -> Path:
        """Return the root-owned directory of a named volume."""
        folder = self._folder / name
        folder.mkdir(exist_ok=True)
        os.chown(folder, 0, group)
        folder.chmod(mode)
        return folder

    @property
    def next_host(self) -> str:
        """The address of the next container. Addresses are never reused."""
        return f"10.0.0.{self._started + 2}"

    def start(
        self,
        image: Image,
        command: Sequence[str],
        environ: Mapping[str, str],
        mounts: Mapping[str, Path],
        read_only: bool,
    ) -> Container:
        """Start a container that shares the test's output."""
        host, link = self.next_host, f"v{self._started}"
        self._started += 1
        launcher = image.launcher(
            command, environ, {**mounts, "/etc/hosts": self._hosts}, read_only
        )
        outside = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        try:
            with own_network():
                peer = f"peer name {link} netns /proc/{os.getpid()}/fd/{outside}"
                _configure("eth0", host, before=f"link add name eth0 type veth {peer}")
                parent = subprocess.Popen(launcher, stdin=subprocess.DEVNULL)
        finally:
            os.close(outside)
        container = Container(parent, image, environ, host)
        self._stack.callback(container.stop, signal.SIGKILL)
        subprocess.run(["ip", "link", "set", link, "master", "b0", "up"], check=True)
        # Until then, a health check would find the mounts incomplete
        eventually(lambda: not container.is_running() or _has_entered(container), WAIT_SECONDS)
        return container


def _has_entered(container: Container) -> bool:
    with suppress(psutil.Error):
        return container.process.name() not in {"unshare", "sh"}
    return False


def _configure(link: str, host: str, before: str) -> None:
    steps = [before, f"address add {host}/24 dev {link}", f"link set {link} up", "link set lo up"]
    subprocess.run(["ip", "-batch", "-"], input="\n".join(steps), text=True, check=True)


@contextmanager
def own_network() -> Iterator[None]:
    """Move this thread, and the threads and processes that it starts, into an empty network."""
    with Path("/proc/thread-self/ns/net").open("rb") as former:
        os.unshare(os.CLONE_NEWNET)
        try:
            yield
        finally:
            os.setns(former, os.CLONE_NEWNET)
