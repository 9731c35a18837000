"""Running under uWSGI, which forks in C after import."""

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalMember
from etcd_pinwheel.server_stub.local.ports import ReservedPorts
from tests.support.client.web import answer_of
from tests.support.paths import ROOT
from tests.support.plugins.skips import skip_as_not_applicable
from tests.support.waiting import eventually

PAGE = ROOT / "docs" / "client" / "processes.md"
UWSGI = Path(sys.executable).with_name("uwsgi")
WAIT_SECONDS = 60.0

pytestmark = [pytest.mark.usefixtures("own_transport"), pytest.mark.release_independent]


PAGES = """
import os
from etcd_pinwheel import Client

etcd = Client(os.environ["ETCD_PINWHEEL_ENDPOINTS"])
for number in range(16):
    etcd.put(f"pages/{number}", f"{number}")

def application(environ, start_response):
    start_response("200 OK", [])
    return [etcd.get("pages" + environ["PATH_INFO"]).value]
"""


@contextmanager
def serving(program: str, server: LocalMember, folder: Path, *options: str) -> Iterator[str]:
    """Run a program under uWSGI; yield its address."""
    if sys.platform != "linux":
        skip_as_not_applicable("pyuwsgi has no wheel for this platform")
    if not UWSGI.exists():
        pytest.skip("needs pyuwsgi")
    (folder / "served.py").write_text(program)
    ports = ReservedPorts(1)
    address = f"127.0.0.1:{ports.numbers[0]}"
    ports.release()
    command = [UWSGI, f"--http-socket={address}", "--master", "--die-on-term"]
    with (
        (folder / "log").open("w") as log,
        subprocess.Popen(
            [*command, "--wsgi-file=served.py", *options],
            cwd=folder,
            env={**os.environ, "ETCD_PINWHEEL_ENDPOINTS": server.endpoint},
            stdout=log,
            stderr=log,
        ) as uwsgi,
    ):
        try:
            eventually(lambda: answer_of(f"{address}/0") is not None, WAIT_SECONDS)
            yield address
        finally:
            uwsgi.terminate()
            uwsgi.wait(WAIT_SECONDS)


@pytest.mark.process
def test_workers_get_their_own_responses(server: LocalMember, tmp_path: Path) -> None:
    with (
        serving(PAGES, server, tmp_path, "--processes=4") as address,
        ThreadPoolExecutor(16) as browsers,
    ):
        answers = browsers.map(lambda number: answer_of(f"{address}/{number}"), range(16))
        assert list(answers) == [f"{number}" for number in range(16)]


@pytest.mark.process
def test_the_page_shows_how_to_register(server: LocalMember, tmp_path: Path) -> None:
    (program,) = re.findall(r"```python\n# uwsgi_app.py\n(.*?)```", PAGE.read_text(), re.DOTALL)
    with Client([server.endpoint]) as client:
        client.put("color", "0")
        with (
            serving(program, server, tmp_path),
            client.services("billing") as instances,
        ):
            assert instances.wait_for(len, timeout=WAIT_SECONDS)
        assert client.count("services/billing/", prefix=True) == 0
