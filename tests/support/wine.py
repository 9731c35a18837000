"""Run pytest in a Windows Python under Wine, against the installed wheel.

    python -m tests.support.wine -- tests/platforms

This needs micromamba, and Debian's wine, wine64, wine64-preloader and binutils. Without the
preloader, Linux may put a process's heap on an address that Wine needs. The Python, its
dependencies and the Wine prefix are cached in ``.venvs/wine-<version>``.
Every run builds and installs the wheel.
"""

import argparse
import fcntl
import hashlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from contextlib import contextmanager
from pathlib import Path

from . import wheels
from .lazy_imports import backport
from .paths import ROOT

VERSION = "3.14"
"""The newest Windows Python that the tests can get from conda-forge. The package requires a newer
one, so pip has to ignore that requirement, and the tests run in a copy with backported imports."""
EXTRAS = ("bench", "console", "metrics", "settings", "srv", "tracing")
TOOLS = ("wine", "wineserver", "ld", "micromamba")
SITECUSTOMIZE = Path(__file__).with_name("wine_sitecustomize.py")
INPUTS = (Path(__file__), SITECUSTOMIZE, ROOT / "pyproject.toml", ROOT / "constraints.txt")
"""The files that decide what the cache contains."""
DLL_OVERRIDES = (
    "mscoree,mshtml=",  # Wine would offer to download Mono and Gecko
    "winemenubuilder.exe=",  # it writes to the user's home directory
    "winebus.sys,wineusb.sys=",  # no test needs devices
    "mountmgr.sys=",  # it makes os.stat, and so every import, four times slower
    "wbemprox=",  # the WMI queries of the platform module crash Wine 8
    "ucrtbase=n,b",  # Microsoft's C runtime comes with Python; numpy crashes Wine's
)
PRNG_LIBRARY = "LIBRARY bcryptprimitives.dll\nEXPORTS\nProcessPrng = advapi32.SystemFunction036\n"
"""Forwards the one function that grpcio and Rust extensions need and Wine 8 lacks."""
CREATE_VENV = "import shutil, venv; shutil.copy2 = shutil.copy; venv.create('venv')"
"""Avoids CopyFile2, which Wine 8 lacks."""
LINUX_VARIABLES = ("PYTHON", "PIP_", "VIRTUAL_ENV", "TMPDIR", "DISPLAY", "WAYLAND_DISPLAY", "WINE")


class Windows:
    """A Wine prefix with a Windows Python and a virtual environment.

    A virtual environment's ``python.exe`` is a launcher that runs Python as its child. Users have
    that process tree, so the tests have it too.
    """

    def __init__(self, version):
        self.version = version
        self.home = ROOT / ".venvs" / f"wine-{version}"
        self.python = self.home / "venv" / "Scripts" / "python.exe"
        self.environment = {
            **{
                name: os.environ[name]
                for name in os.environ
                if not name.startswith(LINUX_VARIABLES)
            },
            "WINEPREFIX": str(self.home / "prefix"),
            "WINEDEBUG": "-all,err+virtual",  # the reason why a process cannot start
            "WINEDLLOVERRIDES": ";".join(DLL_OVERRIDES),
            "LC_ALL": "C.UTF-8",  # for file names; the Windows code page is still 1252
            "ETCDS": "none",  # Linux programs
        }
        self._relays = []

    @contextmanager
    def running(self):
        """Start the prefix's Wine server, and end all of the prefix's processes afterward."""
        (self.home / "prefix").mkdir(parents=True, exist_ok=True)
        with (self.home / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # the end of one run would kill another
            try:
                self._wineserver("--persistent=60")
                yield self
            finally:
                self._wineserver("--kill")
                self._wineserver("--wait")
                for relay in self._relays:
                    relay.join()

    def run(self, *command, cwd=ROOT, check=True):
        """Run a Windows program, and return its exit code."""
        # Python under Wine fails to start with some kinds of standard stream. A pipe always works.
        process = subprocess.Popen(
            ["wine", *command],
            cwd=cwd,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        # Wine's services inherit the pipe, so it can outlive the program.
        self._relays.append(threading.Thread(target=_relay, args=[process.stdout]))
        self._relays[-1].start()
        if process.wait() and check:
            raise subprocess.CalledProcessError(process.returncode, process.args)
        return process.returncode

    def prepare(self):
        """Create the prefix and the environment, unless they are up to date."""
        stamp = self.home / ".installed"
        digest = hashlib.sha256(b"".join(path.read_bytes() for path in INPUTS)).hexdigest()
        if stamp.exists() and stamp.read_text() == digest:
            return
        print(f"Installing Windows Python {self.version} into {self.home}.", flush=True)
        stamp.unlink(missing_ok=True)
        self._create_prefix()
        if not self.python.exists():
            self._install_python()
        self._install_dependencies()
        shutil.copy(SITECUSTOMIZE, self.home / "venv/Lib/site-packages/sitecustomize.py")
        # This builds matplotlib's font cache, which would otherwise count against a test's timeout.
        self.run(self.python, "-c", "import matplotlib.figure")
        stamp.write_text(digest)

    def install_wheel(self, source):
        """Build the wheel and install it with the Windows pip, which checks its dependencies."""
        with tempfile.TemporaryDirectory() as scratch:
            wheel = wheels.build(source, Path(scratch))
            for installed in self.home.glob("venv/Lib/site-packages/etcd_pinwheel*"):
                shutil.rmtree(installed)  # much faster than pip under Wine
            pip = (self.python, "-m", "pip", "install", "--quiet", "--no-index")
            pip += ("--ignore-requires-python",)
            self.run(*pip, f"{wheel.name}[{','.join(EXTRAS)}]", cwd=scratch)

    def _create_prefix(self):
        self.run("winecfg", "-v", "win10")  # Wine creates the prefix on first use
        library = self.home / "prefix/drive_c/windows/system32/bcryptprimitives.dll"
        if not library.exists():
            definition = self.home / "prng.def"
            definition.write_text(PRNG_LIBRARY)
            _run("ld", "-m", "i386pep", "--shared", "-e", "0", "-o", library, definition)

    def _install_python(self):
        base = self.home / "python"
        for directory in (base, self.home / "venv"):
            shutil.rmtree(directory, ignore_errors=True)
        _run(
            *("micromamba", "create", "--yes", "--quiet", "--prefix", base, "--platform=win-64"),
            *("--override-channels", "--channel=conda-forge", f"python={self.version}"),
        )
        self.run(base / "python.exe", "-c", CREATE_VENV, cwd=self.home)

    def _install_dependencies(self):
        _run(
            *(sys.executable, "-m", "uv", "--quiet", "pip", "install", "--python", sys.executable),
            *("--target", self.home / "venv/Lib/site-packages", "--only-binary=:all:"),
            *("--python-platform=x86_64-pc-windows-msvc", f"--python-version={self.version}"),
            *("--constraint=constraints.txt", "--requirements=pyproject.toml", "--extra=test"),
            *(f"--extra={extra}" for extra in EXTRAS),
            "pip",
        )

    def _wineserver(self, option):
        subprocess.run(["wineserver", option], env=self.environment, stdin=subprocess.DEVNULL)


def _run(*command):
    subprocess.run(command, cwd=ROOT, stdin=subprocess.DEVNULL, check=True)


def _relay(pipe):
    with pipe:
        while data := pipe.read1():
            sys.stdout.buffer.write(data.replace(b"\r", b""))
            sys.stdout.buffer.flush()


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--python", default=VERSION, help="the version (default: %(default)s)")
    parser.add_argument("--prepare", action="store_true", help="only install the Windows Python")
    parser.add_argument("pytest_arguments", nargs="*", help="arguments for pytest, after --")
    arguments = parser.parse_args()
    if missing := [tool for tool in TOOLS if not shutil.which(tool)]:
        sys.exit(f"not on the PATH: {', '.join(missing)}; see {Path(__file__).relative_to(ROOT)}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory() as scratch, Windows(arguments.python).running() as windows:
        windows.prepare()
        if arguments.prepare:
            return 0
        source = backport(wheels.copy_source(Path(scratch, "source")))
        windows.install_wheel(source)
        pytest = (windows.python, "-m", "pytest", *arguments.pytest_arguments)
        return windows.run(*pytest, cwd=source, check=False)


if __name__ == "__main__":
    sys.exit(main())
