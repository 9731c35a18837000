"""Build the distributions, and list the files that an installation must contain."""

import shutil
import subprocess
import sys
from pathlib import Path

from .paths import ROOT

NOT_BUILT = shutil.ignore_patterns(".*", "__pycache__", "build", "results", "*.egg-info")
SOURCE_DIRECTORIES = (
    *("balancers", "base", "benchmarks/failover", "benchmarks/loadgen", "benchmarks/reporting"),
    *(
        "benchmarks/scoreboard",
        "cli",
        "client",
        "compat",
        "console",
        "http2",
        "protos",
        "server_stub",
    ),
)


def installed_files() -> dict[str, Path]:
    """Return the source of every file that an installation has, by its path in the package."""
    package = ROOT / "src" / "etcd_pinwheel"
    roots = {package: package} | {ROOT / each: ROOT for each in SOURCE_DIRECTORIES}
    files = {
        str(path.relative_to(base)): path
        for root, base in roots.items()
        for path in root.rglob("*")
        if path.is_file() and "__pycache__" not in path.parts
    }
    del files["benchmarks/failover/__main__.py"]  # it needs the repository
    return files


def copy_source(target: Path) -> Path:
    """Copy the working tree. Two builds in one directory break each other."""
    return shutil.copytree(ROOT, target, symlinks=True, ignore=NOT_BUILT)


def build(source: Path, output: Path, kind: str = "wheel") -> Path:
    """Build a ``wheel`` or an ``sdist``. Raises CalledProcessError."""
    subprocess.run(
        [sys.executable, "-m", "build", f"--{kind}", "--no-isolation", "--outdir", output, source],
        check=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    (built,) = output.glob("*.whl" if kind == "wheel" else "*.tar.gz")
    return built


def build_wheel(folder: Path) -> Path:
    """Build the wheel from a copy in which an earlier build has left ``moved.py``."""
    source = copy_source(folder / "source")
    built_before = source / "build" / "lib" / "etcd_pinwheel"
    built_before.mkdir(parents=True)
    (built_before / "moved.py").touch()
    return build(source, folder)
