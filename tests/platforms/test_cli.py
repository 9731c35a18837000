"""The installed ``pinwheel`` command: streams, files and child processes."""

import os
import subprocess
from functools import partial

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.cli.load.processes import write_in_processes
from etcd_pinwheel.cli.load.writers import Task
from etcd_pinwheel.cli.program import COMMANDS
from etcd_pinwheel.cli.program import run as run_in_process
from etcd_pinwheel.testing import LocalMember
from tests.support.plugins.skips import not_applicable
from tests.support.terminal_programs import PINWHEEL, PYTHON, WINDOWS, run

pytestmark = pytest.mark.timeout(300)


@pytest.fixture
def command(etcd_member):
    return PINWHEEL, "--endpoints", etcd_member.endpoint, "--command-timeout=60s"


@pytest.fixture
def pinwheel(command, tmp_path):
    return partial(run, *command, cwd=tmp_path)


def test_every_command_loads(capsys):
    for name in (name for names in COMMANDS.values() for name in names):
        assert run_in_process([name, "--help"], "pinwheel") == 0
        assert f"pinwheel {name}" in capsys.readouterr().out


def test_redirected_output_is_utf8_in_any_code_page(pinwheel):
    pinwheel("put", "颜色*", "蓝")
    assert pinwheel("get", "颜色*") == "颜色*\n蓝\n"
    assert "颜色" in pinwheel("颜色", exit_code=1)


def test_pipes_keep_every_byte(pinwheel, command):
    value = bytes(range(256)) + b"\r\n"
    pinwheel("put", "key", stdin=value)
    assert subprocess.check_output([*command, "get", "key"]) == b"key\n" + value + b"\n"


def test_a_closed_pipe_is_not_an_error(command, etcd_client):
    etcd_client.put("key", b"x" * 1_000_000)
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen([*command, "get", "key"], **pipes) as process:
        process.stdout.close()
        assert (process.stderr.read(), process.wait()) == (b"", 0)


def test_the_null_device_is_not_a_terminal(pinwheel):
    assert pinwheel("put", "key", exit_code=128).startswith("Error: no value")


def test_a_snapshot_is_saved_and_restored(pinwheel, etcd_client, tmp_path):
    etcd_client.put("key", b"\r\n\n\x1a")
    (tmp_path / "备份.db").write_text("an older snapshot")
    pinwheel("snapshot", "save", "备份.db")
    assert os.listdir(tmp_path) == ["备份.db"]
    pinwheel("snapshot", "restore", "备份.db", "--data-dir=restored/data")
    with LocalMember(data_dir=tmp_path / "restored") as member, Client(member.endpoint) as etcd:
        assert etcd.get("key", timeout=60).value == b"\r\n\n\x1a"


def test_lock_finds_a_script_on_the_path(pinwheel, tmp_path, monkeypatch):
    script = tmp_path / "bin" / ("job.cmd" if WINDOWS else "job")
    script.parent.mkdir()
    echo = "@echo off\necho %ETCD_LOCK_KEY%" if WINDOWS else "#!/bin/sh\necho $ETCD_LOCK_KEY"
    script.write_text(f"{echo}\nexit 7\n")
    script.chmod(0o700)
    monkeypatch.setenv("PATH", str(script.parent), prepend=os.pathsep)
    assert pinwheel("lock", "held", "job", exit_code=7).startswith("held/")


@not_applicable(not WINDOWS, "only Windows has 32-bit exit codes")
def test_lock_passes_on_a_windows_status(pinwheel):
    pinwheel("lock", "held", "--", *PYTHON, "raise SystemExit(-5)", exit_code=2**32 - 5)


def test_watch_passes_the_value_to_its_command(pinwheel, etcd_client):
    etcd_client.put("key", "蓝")
    child = "import os; print(ascii(os.environ['ETCD_WATCH_VALUE'])); raise SystemExit(7)"
    output = pinwheel("watch", "--rev=1", "key", "--", *PYTHON, child, exit_code=1)
    assert ascii('"蓝"') in output
    assert "exited with code 7" in output


def test_the_playground_runs_a_script(tmp_path):
    (tmp_path / "backups").mkdir()
    backup = os.path.join("backups", "one.db")
    script = ["put color 'dark blue'", "kill all", "start", "get color", f"snapshot save {backup}"]
    stdin = "\r\n".join(script).encode("utf-16")  # as Windows PowerShell writes a file
    output = run(PINWHEEL, "cluster", "--size=1", stdin=stdin, cwd=tmp_path)
    assert ("$env:ETCDCTL_ENDPOINTS = " if WINDOWS else "export ETCDCTL_ENDPOINTS=") in output
    assert "color\ndark blue\n" in output
    assert (tmp_path / backup).is_file()


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("endpoint status -w table", "│ IS LEADER │"),
        ("member list", "started"),
        ("lease grant 60", "granted with TTL"),
        ("defrag", "Finished defragmenting"),
        ("user add alice:secret", "User alice created"),
        ("doctor", "member"),
    ],
)
def test_cluster_commands(command, line, expected, capsys):
    run_in_process([*command[1:], *line.split()], "pinwheel")
    assert expected in capsys.readouterr().out


def test_load_comes_from_several_processes(etcd_client):
    task = Task(etcd_client.config, b"load/", key_bytes=32, value_bytes=8, writers=2, keys=10)
    write_in_processes(task, 2, lambda _: None)
    assert etcd_client.range("load/", prefix=True).count == 10
