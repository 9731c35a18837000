"""Every way to install gives the same files, and all three main uses work outside the checkout."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path
from subprocess import PIPE, STDOUT

import pytest

from etcd_pinwheel import __version__
from tests.support.wheels import build, copy_source, installed_files

pytestmark = pytest.mark.timeout(0)  # each test is an installation, whose time depends on caches

UV = str(Path(sys.executable).with_name("uv"))
PROGRAM = """
import sys

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalMember

with LocalMember() as member, Client(member.endpoint, config=sys.argv[1]) as etcd:
    etcd.put("color", "blue")
    print(etcd.config.balancer, etcd.get("color").text)
"""
CONFIGS = {
    "etcd.toml": 'balancer = "round_robin"\ntimeout = 10\n',
    "etcd.yaml": "balancer: round_robin\ntimeout: 10s\n",
    "etcd.json": '{"balancer": "round_robin", "timeout": "10s"}',
}
READ_YAML = "from etcd_pinwheel import Client; print(Client(config='etcd.yaml').config.balancer)"
HINTED_COMMANDS = (
    (("python", "-c", READ_YAML), "round_robin"),
    (("pinwheel", "cluster"), "127.0.0.1:"),
    (("pinwheel", "console", "--demo", "--no-browser", "--port=0"), "http://"),
)
"""Commands that need an extra, each with text that it prints once it works."""


def run(*command, cwd, env=None):
    done = subprocess.run(command, cwd=cwd, env=env, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def repository(place):
    source = copy_source(place / "repository")
    git = ("git", "-c", "user.name=test", "-c", "user.email=test@example.org")
    for step in (("init",), ("add", "--all"), ("commit", "--no-gpg-sign", "--message=all")):
        run(*git, *step, cwd=source)
    return source


def wheel(place):
    return f"{build(copy_source(place / 'source'), place)}[bench]"


def sdist(place):
    return f"{build(copy_source(place / 'source'), place, 'sdist')}[bench]"


def git_url(place):
    return f"etcd-pinwheel[bench] @ git+file://localhost{repository(place)}"


def zip_archive(place):
    archive = place / "main.zip"
    options = ("--prefix=etcd-pinwheel-main/", f"--output={archive}")
    run("git", "archive", *options, "HEAD", cwd=repository(place))
    return f"{archive}[bench]"


def clone_without_symlinks(place):
    run("git", "clone", "-c", "core.symlinks=false", repository(place), "a clone", cwd=place)
    assert (place / "a clone" / "src" / "etcd_pinwheel" / "client").is_file()
    return f"{place / 'a clone'}[bench]"


class Environment:
    """An activated virtual environment, and an empty directory to work in."""

    def __init__(self, place):
        self.home, self.directory = place / "venv", place / "work"
        self.directory.mkdir()
        # Python's own pip is the oldest that users have
        run(sys.executable, "-m", "venv", self.home, cwd=place)
        path = f"{self.home / 'bin'}:{os.environ['PATH']}:{Path(UV).parent}"
        self.variables = {**os.environ, "VIRTUAL_ENV": str(self.home), "PATH": path}
        self.variables.pop("PYTHONPATH", None)
        self.variables["PIP_NO_COMPILE"] = "0"  # pip's spelling of --no-compile

    def run(self, *command):
        return run(*command, cwd=self.directory, env=self.variables)

    def output_until(self, text, *command):
        """Run a command until it prints some text or ends, and return its output."""
        options = {"cwd": self.directory, "env": self.variables, "text": True}
        with subprocess.Popen(
            command, stdin=PIPE, stdout=PIPE, stderr=STDOUT, **options
        ) as process:
            output = ""
            while text not in output and (line := process.stdout.readline()):
                output += line
            process.terminate()
            process.communicate()
        return output

    def packages(self):
        return [each["name"] for each in json.loads(self.run("uv", "pip", "list", "--format=json"))]

    def assert_has_all_files(self):
        (package,) = self.home.glob("lib/*/site-packages/etcd_pinwheel")
        files = {str(path.relative_to(package)): path for path in package.rglob("*")}
        files = {name: path for name, path in files.items() if path.is_file()}
        expected = installed_files()
        assert {name for name in files if "__pycache__" not in name} == expected.keys()
        for name, source in expected.items():
            assert files[name].read_bytes() == source.read_bytes(), name


@pytest.mark.parametrize(
    ("route", "first", "second"),
    [
        (wheel, "uv pip", "pip"),
        (sdist, "uv pip", "pip"),
        (git_url, "uv pip", "pip"),
        (zip_archive, "pip", "uv pip"),
        (clone_without_symlinks, "pip", "uv pip"),
    ],
)
def test_all_three_uses_work(route, first, second, tmp_path):
    """Both installers install the package. The one that goes second is used for the rest."""
    requirement, environment = route(tmp_path), Environment(tmp_path)

    # uv always installs the dependencies, because it is much faster at that.
    options = ["--no-deps"] if first == "pip" else []
    environment.run(*first.split(), "install", *options, requirement)
    environment.assert_has_all_files()
    environment.run("uv", "pip", "uninstall", "etcd-pinwheel")
    environment.run(*second.split(), "install", requirement)
    environment.assert_has_all_files()

    for name, text in CONFIGS.items():
        (environment.directory / name).write_text(text)
        assert environment.run("python", "-c", PROGRAM, name) == "round_robin blue\n"
    assert __version__ in environment.run("pinwheel", "version")

    # The installed files are identical, so two routes are enough for the benchmark
    assert "--fault" in environment.run("pinwheel", "bench", "failover", "--help")
    environment.run("python", "-c", "import matplotlib, rich")
    if route in (wheel, git_url):
        assert_benchmark_runs(environment)


def test_each_hint_makes_its_command_work(tmp_path):
    """Each command starts from the bare client, installed from a local Git URL."""
    clone, environment = repository(tmp_path), Environment(tmp_path)
    (environment.directory / "etcd.yaml").write_text(CONFIGS["etcd.yaml"])
    environment.run("uv", "pip", "install", f"git+{clone.as_uri()}")
    bare = set(environment.packages())
    for command, success in HINTED_COMMANDS:
        error = environment.output_until(success, *command)
        hint = re.search(r'pip install ".*"', error)
        assert hint, error
        environment.run("sh", "-c", hint[0].replace("./etcd-pinwheel", str(clone)))
        output = environment.output_until(success, *command)
        assert success in output, output
        environment.run("uv", "pip", "uninstall", *set(environment.packages()) - bare)


def assert_benchmark_runs(environment):
    options = ("--config=etcd.yaml", "--balancer=round_robin", "--fault=kill-follower")
    output = environment.run("pinwheel", "bench", "failover", *options)
    assert "round_robin *" in output
    (results,) = environment.directory.glob("results/failover-*")
    assert ">round_robin *<" in (results / "failover.svg").read_text()
    (measured,) = json.loads((results / "results.json").read_text())["runs"]
    assert measured["audit"]["acknowledged"] > 0
