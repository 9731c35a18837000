"""The parts of the build that pyproject.toml cannot express.

The source directories are at the top of the repository and are installed inside ``etcd_pinwheel``.
``src/etcd_pinwheel`` has symlinks to them for type checkers and editors. The build does not use
the symlinks, because zip archives and Git's default settings on Windows turn them into text files.
"""

import os
import re
import shutil
import sys
import tomllib
from pathlib import Path

from setuptools import setup
from setuptools.command.build_py import build_py

ROOT = Path(__file__).parent
SOURCE_DIRECTORIES = (
    "balancers",
    "base",
    "benchmarks/failover",
    "benchmarks/loadgen",
    "benchmarks/reporting",
    "benchmarks/scoreboard",
    "cli",
    "client",
    "compat",
    "console",
    "http2",
    "protos",
    "server_stub",
)
CHECKOUT_ONLY = ("etcd_pinwheel.benchmarks.failover", "__main__")
"""``python -m benchmarks failover`` can update the docs, so it needs the repository."""
LINK = re.compile(r"(!?)\[([^]]*)\]\((?!https?:|#)([^)]+)\)")


class BuildPy(build_py):
    """A ``build_py`` that rejects incomplete packages and leaves out ``CHECKOUT_ONLY``."""

    def find_package_modules(self, package: str, package_dir: str) -> list[tuple[str, str, str]]:
        if not Path(package_dir, "__init__.py").is_file():
            sys.exit(f"error: cannot build {package}: {package_dir}/__init__.py is missing")
        modules = super().find_package_modules(package, package_dir)
        return [module for module in modules if module[:2] != CHECKOUT_ONLY]


def packages() -> list[str]:
    """Return a package for each directory with modules. ``BuildPy`` rejects incomplete ones."""
    found = {Path(each) for each in SOURCE_DIRECTORIES}
    for base, top in ((ROOT / "src/etcd_pinwheel", "."), *((ROOT, each) for each in found)):
        for directory, _, files in os.walk(base / top):  # does not follow the symlinks
            if any(name.endswith(".py") for name in files):
                found.add(Path(directory).relative_to(base))
    return sorted(".".join(("etcd_pinwheel", *each.parts)) for each in found)


def package_directories() -> dict[str, str]:
    """Return setuptools' ``package_dir``."""
    linked = all((ROOT / "src/etcd_pinwheel" / each).is_dir() for each in SOURCE_DIRECTORIES)
    if linked and "editable_wheel" in sys.argv:
        # This gives a plain path entry instead of an import hook, which editors cannot follow.
        return {"": "src"}
    return {"": "src"} | {
        f"etcd_pinwheel.{each.replace('/', '.')}": each for each in SOURCE_DIRECTORIES
    }


def index_page(readme: str, source: str | None) -> str:
    """Return the README for a package index, where relative links do not work.

    Links are prefixed with ``source``, the repository's URL. Without it, links become plain text
    and images are removed.
    """

    def link(found: re.Match[str]) -> str:
        is_picture, text, path = found.groups()
        if source:
            return f"{is_picture}[{text}]({source}/{'raw' if is_picture else 'blob'}/HEAD/{path})"
        return "" if is_picture else text

    return LINK.sub(link, readme)


if __name__ == "__main__":
    # An earlier "pip install ." leaves its modules here, including ones that were since deleted.
    shutil.rmtree(ROOT / "build" / "lib", ignore_errors=True)
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    setup(
        packages=packages(),
        package_dir=package_directories(),
        cmdclass={"build_py": BuildPy},
        long_description=index_page(
            (ROOT / "README.md").read_text("utf-8"), project.get("urls", {}).get("Source")
        ),
        long_description_content_type="text/markdown",
    )
