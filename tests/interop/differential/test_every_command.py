"""``pinwheel`` has every command and flag of etcdctl, with the same output and exit codes."""

import re
import shlex
import subprocess
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path

import click
import pytest

from etcd_pinwheel.cli.program import program
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from tests.support.lockstep.command_line import Programs, run_here
from tests.support.lockstep.pair import Pair
from tests.support.lockstep.remote import Remote
from tests.support.lockstep.servers import ETCD, Servers
from tests.support.real_etcds import ETCDCTL, ETCDUTL, since

# REV1 is the revision of the first change, LEASE a lease, NEW the member that was added, and FILE a
# file that does not exist. After <<< follows what is on standard input.
SESSIONS = {
    "keys": r"""
put apple 1
put fig 1 --prev-kv
put apple 2 --prev-kv -w json
put apple --ignore-value --lease=LEASE
put apple 3 --ignore-lease -w fields --hex
put apple 3 --lease=nonsense
get apple --hex
get apple -w json --hex
get apple -w fields --hex
get fig -w protobuf
get apple -w table
get '' --prefix --order=DESCEND --sort-by=VERSION
get '' --prefix --sort-by=MODIFY --keys-only
get a --from-key --limit=1 -w fields
get a z --rev=REV2 --print-value-only
get '' --prefix --consistency=s --count-only -w fields
get '' --prefix --min-mod-rev=REV3
get '' --prefix --max-mod-rev=REV2 -w json
get '' --prefix --min-create-rev=REV2 -w json
get '' --prefix --max-create-rev=REV1
get a --min-mod-rev=5 --max-mod-rev=3
get a --min-create-rev=5 --max-create-rev=3
get '' --prefix --stream
get '' --prefix --stream --limit=1 -w json
get a z --stream --rev=99999999
get a z --stream --min-mod-rev=1
txn --interactive <<< mod("apple") > "0"\n\nget a z --min-mod-rev=REV5\ndel f g --range\n\n\n
txn -w json <<< \nput kiwi 1\nget kiwi\ndel fig\n\n\n
txn -w fields --hex <<< \nput lime 1\nget kiwi\ndel fig\n\n\n
del x z --range
del kiwi lime --range --prev-kv
del --prefix l --prev-kv -w json
del --from-key z
watch apple --rev=REV5 --prev-kv --progress-notify -- false
watch --prefix a --rev=REV5 -w json -- false
watch --interactive <<< nonsense\n
compaction REV4 --physical
compaction REV4
watch apple --rev=REV1
watch apple --rev=REV1 -w json
watch apple --rev=REV1 -w fields
get apple --rev=REV1
""",
    "leases": """
lease grant 100
lease grant 100 -w json
lease grant 100 -w fields --hex
lease grant x
lease list
lease list -w fields --hex
lease timetolive LEASE
lease timetolive LEASE --keys -w json
lease timetolive LEASE -w fields --hex
lease keep-alive LEASE --once
lease keep-alive 123
lease revoke LEASE
lease revoke LEASE
lock a --ttl=30 true
lock
elect a --listen b
elect a
""",
    "cluster": """
put a 1
endpoint status
endpoint health
endpoint hashkv
endpoint hashkv --rev=REV1 -w json
endpoint hashkv --rev=99999999
endpoint status --cluster --command-timeout=200ms
endpoint health --cluster --command-timeout=200ms
endpoint hashkv --cluster --command-timeout=200ms
defrag
defrag --cluster --command-timeout=200ms
alarm list
alarm disarm
snapshot save FILE
snapshot save FILE/below
snapshot save
move-leader
move-leader xyz
move-leader 123
downgrade validate 3.6
downgrade validate 3.6 -w json
downgrade validate 3.6 -w fields
downgrade validate 3.1
downgrade validate
check perf --load=x --prefix=a --auto-compact --auto-defrag
check datascale --load=x --prefix=a --auto-compact --auto-defrag
make-mirror --prefix=a --dest-prefix=b --no-dest-prefix --rev=5 --max-txn-ops=64
make-mirror --dest-cacert=a --dest-cert=b --dest-key=c --dest-insecure-transport=false
make-mirror --dest-user=a --dest-password=b
make-mirror 127.0.0.1:1 --max-txn-ops=x
""",
    "downgrades": """
downgrade enable 3.6
downgrade enable 3.6
endpoint status -w table
downgrade cancel
""",
    "members": """
member add
member add x
member add x --peer-urls=nonsense
member add x --learner --peer-urls=http://127.0.0.1:1,http://127.0.0.1:2
member list
member list --consistency=s -w table
member list --consistency=x
member list -w fields --hex
member list -w json --hex
member promote
member promote xyz
member promote NEW
member update NEW
member update NEW --peer-urls=http://127.0.0.1:3
member remove 123
member remove NEW -w json
member remove NEW
""",
    "users": """
user add
user add alice:a
user add alice:a
user add bob:b:c -w json
user add carol:c -w fields
user add :x
user add eve --no-password
user add frank --new-user-password=f
user add grace:g --new-user-password=f
user add heidi:h --no-password
user add ivan --interactive=false <<< secret word\\n
user passwd
user passwd ivan --interactive=false <<< other\\n
user passwd nobody --interactive=false <<< other\\n
user list
user list x
user list -w json
user list -w fields
user list -w table
role add
role add reader
role add reader
role add writer -w json
role add keeper -w fields
role list
role list x
role list -w json
role list -w fields
role list -w table
role grant-permission reader read a
role grant-permission reader readwrite b c
role grant-permission reader WRITE p --prefix
role grant-permission reader write z --from-key
role grant-permission reader write '' --prefix
role grant-permission reader write q '' --prefix
role grant-permission reader write a b --from-key
role grant-permission reader write a --prefix --from-key
role grant-permission reader write é ü more
role grant-permission reader nonsense a
role grant-permission reader read
role grant-permission nobody read a
role grant-permission reader read q -w json
role get
role get reader
role get reader -w json
role get reader -w fields
role get reader -w table
role get nobody
role add root
role get root
user grant-role
user grant-role alice reader
user grant-role alice writer -w json
user grant-role alice nobody
user grant-role nobody reader
user get
user get alice
user get alice --detail
user get alice -w json
user get alice -w json --detail
user get alice -w fields
user get nobody
user revoke-role alice writer
user revoke-role alice writer
user revoke-role alice
role revoke-permission reader a
role revoke-permission reader a
role revoke-permission reader b c
role revoke-permission reader p --prefix
role revoke-permission reader z --from-key
role revoke-permission reader '' --prefix
role revoke-permission reader
role revoke-permission reader q -w json
auth status
auth status x
auth status -w json
auth status -w fields
auth enable
auth enable x
auth disable
role delete reader
role delete reader
role delete writer -w json
role delete keeper -w fields
role delete
user delete alice
user delete alice
user delete bob -w json
user delete
""",
    "logins": """
user add root:r
user grant-role root root
auth enable
put a 1
put a 1 --user=root:r
get a --user=root --password=r
get a --user=root --password=x
get a --stream --user=root:r
get a --stream
get a --auth-jwt-token=TOKEN
get a --auth-jwt-token=TOKEN --stream
get a --auth-jwt-token=nonsense
get a --auth-jwt-token=TOKEN --user=root:x
auth disable --user=root:r
""",
    "flags": """
put a 12345678901234567890 --max-request-bytes=10
put a 12345678901234567890 --max-request-bytes=1000
get a --max-recv-bytes=10
get a --max-recv-bytes=1000
get a --max-recv-bytes=0 --max-request-bytes=-1
get a --max-recv-bytes=x
get a --dial-timeout=10s --keepalive-time=1m --keepalive-timeout=10s --command-timeout=20s
get a --command-timeout=5
get a --debug=false --insecure-discovery=false --insecure-transport=true --hex=false
get a --discovery-srv-name=x
get a --cacert=FILE --cert=FILE --key=FILE
get a --write-out=yaml
get a --nonsense
nonsense
completion tcsh
completion
""",
}


@pytest.fixture
def programs(etcds: Pair) -> Iterator[Programs]:
    """Yield both programs, and delete all users and roles afterward."""
    yield Programs(etcds)
    for side in etcds.sides:
        for user in side.call(rpcs.AUTH_USER_LIST, pb.AuthUserListRequest()).reply.users:
            side.call(rpcs.AUTH_USER_DELETE, pb.AuthUserDeleteRequest(name=user))
        for role in side.call(rpcs.AUTH_ROLE_LIST, pb.AuthRoleListRequest()).reply.roles:
            side.call(rpcs.AUTH_ROLE_DELETE, pb.AuthRoleDeleteRequest(role=role))


@pytest.mark.sampled(cases=1)
@since("3.7")
@pytest.mark.timeout(170)  # a session starts up to a hundred processes
@pytest.mark.parametrize("session", SESSIONS)
def test_pinwheel_matches_etcdctl(
    programs: Programs, start_servers: Callable[..., Servers], tmp_path: Path, session: str
) -> None:
    if session == "downgrades":  # a downgrade changes the cluster version for a while
        programs = Programs(start_servers(subject=ETCD).pair)
    found = {
        side: Names(side, programs.pair.base_revision, tmp_path) for side in programs.pair.sides
    }
    for line in SESSIONS[session].strip().splitlines():
        words, _, given = line.partition(" <<< ")
        stdin = re.sub(r"REV\d", found[programs.pair.etcd], given.replace("\\n", "\n"))
        if words.startswith(ON_ONE_SERVER):
            programs.on_one(*shlex.split(words))
        else:
            programs.each(
                lambda side, words=words: shlex.split(NAMES.sub(found[side], words)), stdin=stdin
            )


ON_ONE_SERVER = ("member list", "endpoint")
"""Commands compared on one server, because sizes and the order of random IDs differ."""

NAMES = re.compile(r"\b(?:REV\d|LEASE|NEW|FILE|TOKEN)\b")


class Names:
    """Resolver of a line's placeholders for one server."""

    def __init__(self, side: Remote, revision: int, folder: Path) -> None:
        self._side = side
        self._revision = revision
        self._file = folder / "file"

    def __call__(self, found: re.Match[str]) -> str:
        match found[0]:
            case "LEASE":
                return self.lease
            case "NEW":
                return self._new_member()
            case "FILE":
                return str(self._file)
            case "TOKEN":
                return self._token()
            case revision:
                return str(self._revision + int(revision[3:]))

    @property
    def lease(self) -> str:
        """The server's first lease, or a new lease if it has none."""
        leases = self._side.call(rpcs.LEASE_LEASE_LEASES, pb.LeaseLeasesRequest()).reply.leases
        if leases:
            return f"{leases[0].ID:x}"
        granted = self._side.call(rpcs.LEASE_LEASE_GRANT, pb.LeaseGrantRequest(TTL=200)).reply
        return f"{granted.ID:x}"

    def _new_member(self) -> str:
        members = self._side.call(rpcs.CLUSTER_MEMBER_LIST, pb.MemberListRequest()).reply.members
        return next((f"{each.ID:x}" for each in members if not each.name), "456")

    def _token(self) -> str:
        asked = pb.AuthenticateRequest(name="root", password="r")
        return str(self._side.call(rpcs.AUTH_AUTHENTICATE, asked).reply.token)


# Completeness

SELF_DESCRIBING = {"help", "options", "version"}
"""Commands whose output describes the program itself, and so differs."""


@cache
def help_of(binary: Path, *command: str) -> str:
    """Return a program's help for a command."""
    asked = [str(binary), *command, "--help"]
    return subprocess.run(asked, capture_output=True, text=True, check=True).stdout


def leaves(binary: Path, *group: str) -> Iterator[tuple[str, ...]]:
    """Yield the commands that have no subcommands."""
    text = help_of(binary, *group)
    below = re.findall(r"^  ([a-z][a-z-]*) +\S", text.partition("Usage:")[2], re.MULTILINE)
    names = [name for name in below if name != binary.name]
    if not names:
        yield group
    for name in names:
        yield from leaves(binary, *group, name)


def flags_in(text: str) -> set[str]:
    """Return the flags that a help text lists, including their short names."""
    shown = re.findall(r"^ +(?:(-\w), )?(--[\w-]+)(?= )", text, re.MULTILINE)
    return {name for names in shown for name in names if name} - {"-h", "--help"}


def bundled(command: tuple[str, ...]) -> tuple[click.Command, set[str]]:
    """Return our command of that name, and its flags including the global ones."""
    context = click.Context(program, info_name="etcdctl")
    for name in command:
        group = context.command
        assert isinstance(group, click.Group)
        found = group.get_command(context, name)
        assert found is not None, command
        context = click.Context(found, info_name=name, parent=context)
    options = context.command.get_params(context)
    return context.command, {flag for option in options for flag in option.opts}


@since("3.7")
def test_every_command_and_flag_exists() -> None:
    found = list(leaves(ETCDCTL))
    assert len(found) > 45
    global_flags = flags_in(subprocess.check_output([ETCDCTL, "options"], text=True))
    assert "--endpoints" in global_flags
    for command in found:
        missing = (flags_in(help_of(ETCDCTL, *command)) | global_flags) - bundled(command)[1]
        assert not missing, command


@since("3.7")
def test_every_command_and_flag_is_compared() -> None:
    lines = [line for session in SESSIONS.values() for line in session.strip().splitlines()]
    for command in leaves(ETCDCTL):
        if command[0] in SELF_DESCRIBING:
            continue
        own = [
            line
            for line in lines
            if shlex.split(line.partition(" <<< ")[0])[: len(command)] == [*command]
        ]
        assert own, command
        written = {word.partition("=")[0] for line in own for word in line.split()}
        flags = flags_in(help_of(ETCDCTL, *command))
        assert {flag for flag in flags if flag.startswith("--")} <= written, command
    written = {word.partition("=")[0] for line in lines for word in line.split()}
    global_flags = flags_in(subprocess.check_output([ETCDCTL, "options"], text=True))
    assert {flag for flag in global_flags if flag.startswith("--")} - written == {
        "--endpoints",  # in each line
        "--discovery-srv",  # needs a DNS server
        "--insecure-skip-tls-verify",  # tests/integration/cli/test_connection.py
    }


@since("3.7")
@pytest.mark.parametrize("command", ["snapshot status", "snapshot restore", "defrag"])
def test_flags_of_etcdutl(command: str) -> None:
    flags = flags_in(help_of(ETCDUTL, *command.split()).partition("Global Flags:")[0])
    assert flags <= bundled(tuple(command.split()))[1]


@since("3.7")
def test_the_version_is_that_of_etcdctl() -> None:
    theirs = subprocess.check_output([ETCDCTL, "version"], text=True)
    assert run_here("version").stdout.startswith(theirs)
