"""No output that describes a client's settings has its credentials."""

import json
import subprocess
import sys

import pytest

from etcd_pinwheel import Config
from etcd_pinwheel.client.config import SECRET_SETTINGS, without_secrets
from etcd_pinwheel.client.doctor.client_settings import contradictions

SECRETS = {
    "password": {"password": "hunter2", "username": "app"},
    "token": {"token": "hunter2"},
    "key": {"key": b"hunter2", "cert": b"public"},
    "key_password": {"key_password": "hunter2"},
    "proxy": {"proxy": "http://app:hunter2@127.0.0.1:1"},
    "metadata": {"metadata": {"x-api-key": "hunter2"}},
    "grpc_options": {"grpc_options": {"grpc.http_proxy": "http://app:hunter2@127.0.0.1:1"}},
}


@pytest.mark.parametrize("name", sorted(SECRET_SETTINGS | SECRETS.keys()))
def test_reprs_reports_and_findings_hide_a_secret(name):
    settings = SECRETS[name]
    (finding,) = contradictions([("flags", settings), ("file", {name: "other"})])
    assert "hunter2" not in repr([Config(**settings), without_secrets(settings), finding])


@pytest.mark.process
def test_the_failover_benchmark_saves_no_secret(tmp_path):
    config = 'username = "app"\npassword = "hunter2"\nmetadata = {x-api-key = "hunter2"}'
    (tmp_path / "etcd.toml").write_text(config)
    arguments = "--simulate --config=etcd.toml --balancer=health_aware --fault=hang --output=out"
    command = [sys.executable, "-m", "etcd_pinwheel.cli", "bench", "failover", *arguments.split()]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, check=True)
    files = {path.name: path.read_bytes() for path in (tmp_path / "out").iterdir()}
    assert not any(b"hunter2" in each for each in (done.stdout, done.stderr, *files.values()))
    settings = json.loads(files["results.json"])["clients"]["health_aware"]
    assert settings["metadata"] == {"x-api-key": "***"}
