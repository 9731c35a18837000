"""Runs commands in this process, against a member in it."""

import json
from dataclasses import dataclass

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.cli.program import run
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.real_etcds import ETCD


@dataclass
class Ended:
    """What a command has written, and its exit code."""

    code: int
    out: str
    err: str

    @property
    def json(self):
        """What it has written, as JSON."""
        return json.loads(self.out)


@pytest.fixture
def pinwheel(etcd_member, capfd, monkeypatch):
    """Run ``pinwheel`` with these arguments, against ``etcd_member``."""
    monkeypatch.setenv("ETCDCTL_ENDPOINTS", etcd_member.endpoint)

    def run_it(*arguments):
        code = run([str(each) for each in arguments], "pinwheel")
        return Ended(code, *capfd.readouterr())

    return run_it


@pytest.fixture(scope="module")
def guarded_etcd():
    """A real etcd without TLS, where root has the password "secret"."""
    with LocalMember("--bcrypt-cost=4", binary=ETCD) as member:
        with Client(member.endpoint) as client:
            client.auth.add_user("root", "secret")
            client.auth.grant_role("root", "root")
            client.auth.enable()
        yield member
