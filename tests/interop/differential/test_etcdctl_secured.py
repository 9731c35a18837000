"""etcdctl through every group of commands, over TLS, while users are asked for."""

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.certificates import sign
from tests.support.lockstep.command_line import Programs
from tests.support.lockstep.etcdctl import Ctl
from tests.support.lockstep.pair import Pair
from tests.support.lockstep.remote import Remote
from tests.support.lockstep.servers import ADVERTISED, ETCD

ROOT, ALICE, BOB = "root:r", "alice:a", "bob:b"

SETUP = """
user add root:r
user add alice:a
user add bob:b
user add no-password --no-password
user add alice:a
role add reader
role add reader
role add writer
role grant-permission reader read a z
role grant-permission writer readwrite a --prefix
role grant-permission writer write b
role grant-permission writer read --from-key y
role grant-permission nobody read a
user grant-role alice reader
user grant-role alice writer
user grant-role bob nobody
auth enable
user grant-role root root
auth enable
auth enable
""".strip().splitlines()

STEPS = """
root: auth status
root: user list
root: user get alice
root: user get alice --detail
root: user get nobody
root: role list
root: role get writer
root: role get nobody
alice: user get alice
alice: user get bob
alice: role get reader
alice: role list
alice: put a1 v
alice: put c v
alice: put b v
alice: get a1
root: endpoint hashkv
alice: get b
alice: get a z
alice: get a zz
alice: get --from-key y
alice: del a1 --prev-kv
alice: member list
alice: member add x --peer-urls=https://127.0.0.1:1
alice: lease grant 100
alice: lease list
alice: alarm list
alice: user delete bob
alice: lock a/lock true
alice: lock c/lock true
alice: endpoint health
bob: get a
bob: put a 1
nobody: get a
wrong: get a
root: role revoke-permission writer a --prefix
root: role revoke-permission writer a --prefix
alice: put a1 v
root: user revoke-role alice writer
root: user revoke-role alice writer
root: user grant-role bob reader
bob: get a
root: role delete reader
bob: get a
root: user delete bob
bob: get a
root: user delete root
root: role delete root
root: user revoke-role root root
root: put a 1
root: compaction 3
root: defrag
root: alarm list
root: alarm disarm
root: lease grant 100
root: member list
root: member update 1 --peer-urls=https://127.0.0.1:2
root: move-leader 1
root: make-mirror
root: auth disable
nobody: get a
nobody: user list
""".strip().splitlines()

USERS = {"root": ROOT, "alice": ALICE, "bob": BOB, "wrong": "alice:guess", "nobody": ""}


BY_CERTIFICATE = """
user add client --no-password
role add reader
role grant-permission reader read a z
user grant-role client reader
put a 1
auth enable
get a
put a 2
user get client
user list
--user root:r put a 3
""".strip().splitlines()


@pytest.fixture(
    params=[
        pytest.param((Ctl, None), id="etcdctl"),
        pytest.param((Programs, ETCD), id="pinwheel"),
    ]
)
def secured(
    tmp_path: Path, request: pytest.FixtureRequest
) -> Iterator[tuple[Ctl, tuple[str, ...]]]:
    """Both servers behind TLS, and what etcdctl has to know for it.

    Or two etcds: then ``pinwheel`` takes etcdctl's place for the second one.
    """
    kind, subject = request.param
    authority = sign(tmp_path, "authority")
    server, client = (sign(tmp_path, name, by=authority) for name in ("server", "client"))
    flags = (
        f"--cert-file={server.certificate_file}",
        f"--key-file={server.key_file}",
        f"--trusted-ca-file={authority.certificate_file}",
        "--client-cert-auth",
        "--bcrypt-cost=4",
    )
    clients = "--advertise-client-urls=https://127.0.0.1:2379"
    with ExitStack() as started:
        sides = []
        for name, binary in (("etcd", ETCD), ("bundled", subject)):
            member = LocalMember(
                *ADVERTISED, clients, *flags, binary=binary, name="twin", client_scheme="https"
            )
            sides.append(Remote(name, started.enter_context(member).endpoint))
            started.callback(sides[-1].close)
        yield (
            kind(Pair(*sides)),
            (
                f"--cacert={authority.certificate_file}",
                f"--cert={client.certificate_file}",
                f"--key={client.key_file}",
            ),
        )


@pytest.mark.slow
@pytest.mark.timeout(170)  # it starts more than a hundred processes
def test_every_group_of_commands(secured: tuple[Ctl, tuple[str, ...]]) -> None:
    ctl, tls = secured
    for line in SETUP:
        ctl(*tls, *line.split())
    for line in STEPS:
        user, words = line.split(": ", 1)
        login = ("--user", USERS[user]) if USERS[user] else ()
        ctl(*tls, *login, *words.split())


@pytest.mark.sampled(cases=1)
def test_a_certificate_names_its_user(secured: tuple[Ctl, tuple[str, ...]]) -> None:
    """By its common name, unless a password names another one."""
    ctl, tls = secured
    for words in ("user add root:r", "user grant-role root root"):
        ctl(*tls, *words.split())
    for line in BY_CERTIFICATE:
        ctl(*tls, *line.split())
