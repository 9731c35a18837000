"""A program that runs out of file descriptors, or whose files are replaced while it runs."""

from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.certificates import sign
from tests.support.client.restarts import run_with_restart
from tests.support.plugins.servers import BINARIES, QUICK

pytestmark = [pytest.mark.process, pytest.mark.release_independent]

BEGINNING = """
import asyncio, os, resource, sys
from contextlib import suppress
from etcd_pinwheel import AsyncClient, Client, EtcdError

face, *urls, ca = sys.argv[1:]
loop = None if face == "sync" else asyncio.new_event_loop()

def do(work):
    return loop.run_until_complete(work) if loop else work

def tell(text):
    print(text, flush=True)
    sys.stdin.readline()

client = (AsyncClient if loop else Client)(urls, ca=ca or None, timeout=30)
"""

NO_FILES = """
def exhaust():
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    with suppress(OSError):
        while True:
            taken.append(os.open(os.devnull, os.O_RDONLY))

taken = []
exhaust()
try:
    do(client.get("k", timeout=1))
except EtcdError as error:
    print("Too many open files" in str(error) or error, flush=True)
while taken:
    os.close(taken.pop())
do(client.put("k", "v"))
exhaust()
tell("restart")
with suppress(EtcdError):  # the lost connection may have left enough of them
    do(client.get("k", timeout=1))
while taken:
    os.close(taken.pop())
print(do(client.get("k")).text)
do(client.close())
"""

NO_IMPORTS = """
class NoMore:
    def find_spec(self, name, path=None, target=None):
        if name != "_colorize":  # Python 3.15's traceback module tries it, and works without it
            late.append(name)
        raise ImportError(f"{name} is not there any more")

late = []
lock = client.lock("jobs", ttl=10)
sys.meta_path.insert(0, NoMore())
do(client.put("k", "v"))
tell("restart")
print(do(client.get("k")).text)
do(lock.open())
do(lock.release())
with suppress(EtcdError):
    do(client.get("k", timeout=0))
do(client.close())
print(late)
"""


def test_the_client_survives_running_out_of_file_descriptors(
    own_server: LocalMember, api: str, transport: str
) -> None:
    told = run_with_restart(BEGINNING + NO_FILES, own_server, api, own_server.endpoint, "")
    assert [line for line in told.splitlines() if "posix" not in line] == ["True", "v"]


@pytest.mark.parametrize("secure", [False, True])
def test_nothing_is_imported_after_the_client_is_created(
    server_kind: str, api: str, transport: str, secure: bool, tmp_path: Path
) -> None:
    """Else it could fail for good where packages are replaced, or a frozen program lacks them."""
    flags, ca = [], ""
    if secure:
        authority = sign(tmp_path, "authority")
        own = sign(tmp_path, "own", authority, dns="localhost")
        flags = [f"--cert-file={own.certificate_file}", f"--key-file={own.key_file}"]
        ca = str(authority.certificate_file)
    scheme = "https" if secure else "http"
    with LocalMember(QUICK, *flags, binary=BINARIES[server_kind], client_scheme=scheme) as member:
        port = member.endpoint.rpartition(":")[2]
        url = f"{scheme}://localhost:{port}"
        assert run_with_restart(BEGINNING + NO_IMPORTS, member, api, url, ca) == "v\n[]\n"
