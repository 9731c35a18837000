"""Fixtures that run CLI commands in the test process."""

import io
import json
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from unittest.mock import patch

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.cli.program import run
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.real_etcds import ETCD


@dataclass
class CommandResult:
    """A command's exit code, stdout and stderr."""

    code: int
    out: str
    err: str

    @property
    def json(self):
        """The standard output, parsed as JSON."""
        return json.loads(self.out)


@pytest.fixture
def pinwheel(etcd_member, capfd, monkeypatch):
    """Return a function that runs ``pinwheel`` against ``etcd_member``."""
    monkeypatch.setenv("ETCDCTL_ENDPOINTS", etcd_member.endpoint)

    def invoke(*arguments):
        code = run([str(each) for each in arguments], "pinwheel")
        return CommandResult(code, *capfd.readouterr())

    return invoke


@contextmanager
def piped_input(data):
    """Replace standard input with these bytes."""
    with patch("sys.stdin", io.TextIOWrapper(io.BufferedReader(io.BytesIO(data)))):
        yield


@pytest.fixture
def piped():
    """A function that sets the bytes on standard input, which is empty at first."""
    with ExitStack() as stack:
        stack.enter_context(piped_input(b""))
        yield lambda data: stack.enter_context(piped_input(data))


@pytest.fixture(scope="module")
def guarded_etcd():
    """Start a real etcd with authentication (root:secret) and without TLS."""
    with LocalMember("--bcrypt-cost=4", binary=ETCD) as member:
        with Client(member.endpoint) as client:
            client.auth.add_user("root", "secret")
            client.auth.grant_role("root", "root")
            client.auth.enable()
        yield member
