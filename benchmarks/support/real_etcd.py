"""Build and find the real etcd releases that tests and benchmarks compare with.

``make etcds`` builds 3.5 to 3.7 from etcd's Go modules into ``.etcds``, or into the directory in
the ETCDS environment variable. An etcd on the PATH also counts, such as Debian's 3.4
(``etcd-server`` and ``etcd-client``).

COMPARE_WITH selects a release: ``COMPARE_WITH=3.6 pytest tests/interop/differential``.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

ETCDS: Final = Path(os.environ.get("ETCDS") or Path(__file__).parents[2] / ".etcds").absolute()

BUILT: Final = {"3.7": "3.7.4", "3.6": "3.6.17", "3.5": "3.5.36"}
"""The releases that can be built, newest first."""

PROGRAMS: Final = {"etcd": "server", "etcdctl": "etcdctl", "etcdutl": "etcdutl"}
"""The module under go.etcd.io/etcd that each binary is built from."""


@dataclass(frozen=True)
class Release:
    """The binaries of one etcd release, all in one directory."""

    version: str
    folder: Path

    @property
    def etcd(self) -> Path:
        return self.folder / "etcd"

    @property
    def etcdctl(self) -> Path:
        return self.folder / "etcdctl"

    @property
    def etcdutl(self) -> Path:
        return self.folder / "etcdutl"

    def is_since(self, version: str) -> bool:
        """Return whether the release is at least ``version``, such as "3.6" or "3.5.16"."""
        return _numbers(self.version) >= _numbers(version)


def build_target(minor: str) -> Release:
    """Return the release that ``build(minor)`` creates, whether or not it exists yet."""
    return Release(BUILT[minor], ETCDS / BUILT[minor])


def built(minor: str) -> Release | None:
    """Return the release of ``minor`` if it has been built."""
    target = build_target(minor)
    return target if target.etcdutl.exists() else None


def on_path() -> Release | None:
    """Return the etcd on the PATH, if there is one with an etcdctl next to it."""
    found = shutil.which("etcd")
    if found is None or not Path(found).with_name("etcdctl").exists():
        return None
    output = subprocess.run([found, "--version"], capture_output=True, text=True).stdout
    version = re.search(r"^etcd Version: ([\d.]+)$", output, re.M)
    return Release(version[1], Path(found).parent) if version else None


def installed() -> Iterator[Release]:
    """Yield the built releases, newest first, and then the one on the PATH."""
    yield from filter(None, map(built, BUILT))
    if found := on_path():
        yield found


def release(name: str) -> Release:
    """Return the release with a version such as "3.5.36" or "3.6".

    Raises:
        LookupError: That release is not installed.
    """
    for found in installed():
        if f"{found.version}.".startswith(f"{name}."):
            return found
    raise LookupError(f"etcd {name} is not installed; `make etcds` builds {', '.join(BUILT)}")


def newest() -> Release:
    """Return the release that COMPARE_WITH names, or else the first installed one.

    Raises:
        LookupError: COMPARE_WITH names a release that is not installed.
        FileNotFoundError: No etcd is installed.
    """
    if chosen := os.environ.get("COMPARE_WITH"):
        return release(chosen)
    if found := next(installed(), None):
        return found
    raise FileNotFoundError("no etcd is installed: run `make etcds`, or put etcd on the PATH")


def etcd_binary() -> Path:
    """Return the path of the server binary of ``newest()``."""
    return newest().etcd


def build(minor: str) -> None:
    """Build the release of ``minor``, unless it is already built.

    Raises:
        FileNotFoundError: Go is not installed.
        CalledProcessError: The build failed.
    """
    if built(minor):
        return
    go = shutil.which("go")
    if go is None:
        raise FileNotFoundError("Go is not installed")
    version = BUILT[minor]
    ETCDS.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=ETCDS, prefix="building-") as workdir:

        def run(*arguments: str) -> None:
            subprocess.run(
                [go, *arguments], cwd=workdir, check=True, capture_output=True, text=True
            )

        # `go install` rejects modules with replace directives, such as etcd's, so use `go build`.
        modules = [f"go.etcd.io/etcd/{module}/v3" for module in PROGRAMS.values()]
        run("mod", "init", "etcds")
        run("get", *(f"{module}@v{version}" for module in modules))
        programs = Path(workdir, version)
        for program, module in zip(PROGRAMS, modules, strict=True):
            run("build", "-mod=mod", "-o", str(programs / program), module)
        programs.rename(ETCDS / version)


def _numbers(version: str) -> tuple[int, ...]:
    return tuple(int(number) for number in version.split("."))


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks real-etcd",
        description="Build etcd releases from the Go module proxy.",
    )
    parser.add_argument("minor", nargs="+", choices=BUILT, help="minor versions to build")
    for minor in parser.parse_args().minor:
        if not built(minor):
            print(
                f"Building etcd {BUILT[minor]}. This one-time step takes a minute or two.",
                flush=True,
            )
        try:
            build(minor)
        except FileNotFoundError as error:
            print(f"Cannot build etcd {minor}: {error}", file=sys.stderr)
            return 1
        except subprocess.CalledProcessError as error:
            print(f"Cannot build etcd {minor}:\n{error.stderr}", file=sys.stderr)
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
