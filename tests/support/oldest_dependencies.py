"""Test the client, the CLI and the server with the lower bounds in pyproject.toml.

Each run gets a temporary environment. The other tiers use the newest dependencies.
"""

import os
import subprocess
import sys
import tempfile
import tomllib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .paths import ROOT

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
EXTRAS = sorted(PROJECT["optional-dependencies"].keys() - {"bench", "dev", "docs"})
CLIENT_TOOLS = (
    "anyio",
    "dynaconf",
    "eventlet",
    "gevent",
    "gunicorn",
    "opentelemetry-instrumentation-grpc",
    "pydantic-settings",
    "pyuwsgi; sys_platform == 'linux' and python_version < '3.14'",
)
"""The part of the interop group that tests/integration/client needs."""

WITH_BUNDLED_SERVER = ("tests/contract", "tests/integration/cli", "tests/unit")
WITH_ETCD = ("tests/integration/client",)
ETCD_RELEASE = "3.5"
"""`make releases` leaves this release out, so that one run of the client's tests covers both."""
NEWEST_PROTOBUF = (
    "tests/contract/test_kv.py",
    "tests/contract/test_watch.py",
    "tests/unit/client/transport",
    "tests/unit/protos",
)
"""Unary and streaming calls, where grpcio meets protobuf. `make test` has this protobuf too."""


def uv(*arguments):
    command = [sys.executable, "-m", "uv", "--quiet", *arguments]
    return subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout


def lower_bounds():
    """Return a pin for the oldest allowed version of each dependency."""
    groups = [PROJECT["dependencies"], *(PROJECT["optional-dependencies"][each] for each in EXTRAS)]
    bounds = dict(each.split(",")[0].split(">=") for group in groups for each in group)
    del bounds["opentelemetry-api"]  # the tracing tests need a current SDK, which pins the API
    if sys.version_info >= (3, 13):  # older releases have no wheel
        bounds["grpcio"] = "1.66.2"
    return [f"{name}=={version}" for name, version in bounds.items()]


def install_oldest(python, scratch):
    tools = (ROOT / "constraints.txt").read_text().splitlines()
    # The pinned versions of these tools require newer libraries than the lower bounds
    too_new = ("h2", "pydantic-settings")
    pins = lower_bounds() + [pin for pin in tools if not pin.startswith(too_new)]
    constraints = scratch / "constraints.txt"
    constraints.write_text("\n".join(pins))
    packages = ("--editable", f".[{','.join(EXTRAS)}]", "--group=test", *CLIENT_TOOLS)
    uv("pip", "install", "--python", python, "--constraint", constraints, *packages)


def passes(python, paths, workers, server="ours"):
    command = [python, "-m", "pytest", f"--numprocesses={workers}", "--dist=worksteal", "-q"]
    # The client's own HTTP/2 transport does not use grpcio, so these runs select grpcio
    command += [f"--variant={server},sync,grpcio", *paths]
    environment = {**os.environ, "ETCD_PINWHEEL_TRANSPORT": "grpcio"}
    if server == "etcd":
        environment["COMPARE_WITH"] = ETCD_RELEASE
    done = subprocess.run(
        command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
    )
    print(*paths, done.stdout.decode(errors="replace"), sep="\n", flush=True)
    return done.returncode == 0


def show_versions(title, python):
    pins = uv("pip", "freeze", "--python", python).split()
    print(f"== {title}:", *(pin for pin in pins if pin.startswith(("grpcio=", "protobuf="))))
    sys.stdout.flush()


def main():
    with tempfile.TemporaryDirectory() as directory:
        scratch = Path(directory)
        python = scratch / "venv" / "bin" / "python"
        uv("venv", "--python", sys.executable, scratch / "venv")
        install_oldest(python, scratch)
        show_versions("oldest dependencies", python)
        with ThreadPoolExecutor() as pool:  # The first run mostly waits, and the second computes
            runs = [
                pool.submit(passes, python, WITH_ETCD, workers=5, server="etcd"),
                pool.submit(passes, python, WITH_BUNDLED_SERVER, workers=3),
            ]
        results = [run.result() for run in runs]
        uv("pip", "install", "--python", python, "--upgrade-package=protobuf", "protobuf<8")
        show_versions("oldest grpcio, newest protobuf", python)
        results.append(passes(python, NEWEST_PROTOBUF, workers=3))
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
