"""The test server of ``pytest --etcd-isolate``, and the pipe that controls its baseline.

The server is a subprocess, so that a test's frozen clocks, monkey patches and forks do not affect
it, and so that it still serves ``atexit`` handlers. It exits and deletes its files when its stdin
closes, even if pytest is killed.
"""

import asyncio
import json
import logging
import os
import subprocess
import sys
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, NoReturn

from ...base import isolation
from ..extras import how_to_install
from ..system import new_event_loop, raise_open_file_limit, spawn_options
from .errors import LocalMemberError
from .ports import HOST, ReservedPorts
lazy from ...protos.errors import Code, Refusal, Refused
lazy from ..config import parse
lazy from ..server import Server
lazy from .baseline import Baseline

_RESPONSE: Final = "response {}: "
"""Numbered, because an interrupted call leaves its response in the pipe."""


class ResettableServer:
    """A single-member cluster in a subprocess. Raises ``LocalMemberError`` if it cannot start."""

    def __init__(self) -> None:
        try:
            options = spawn_options(own_group=True)  # teardown needs the server after Ctrl-C
        except ModuleNotFoundError as missing:
            raise LocalMemberError(f"{missing}; {how_to_install(missing)}") from missing
        self._owner_pid = os.getpid()
        self._calls = 0
        self._process = subprocess.Popen(
            # -P keeps the application's modules from shadowing the server's dependencies
            [sys.executable, "-P", "-m", __name__],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            errors="replace",
            env={**os.environ, isolation.VARIABLE: ""},
            **options,
        )
        try:
            url, directory = self._read_response()
        except BaseException:
            self.close()
            raise
        self.url: str = url
        self.directory: str = directory
        """A temporary directory that lasts as long as the server."""

    def call(self, method: str, **arguments: Any) -> Any:
        """Call a method of the server's :class:`.Baseline`. Raises ``LocalMemberError``."""
        self._calls += 1
        pipe = self._process.stdin
        assert pipe is not None
        with suppress(OSError):  # the server's output explains a broken pipe
            pipe.write(json.dumps([self._calls, method, arguments]) + "\n")  # tests mock print()
            pipe.flush()
        return self._read_response()

    def close(self) -> None:
        """Stop the server, unless this is a forked child."""
        if os.getpid() == self._owner_pid:
            with suppress(OSError), self._process:
                self._process.communicate("\n")  # a forked child may keep the pipe open

    def _read_response(self) -> Any:
        prefix, output = _RESPONSE.format(self._calls), ""
        for line in self._process.stdout or ():
            if line.startswith(prefix):
                return json.loads(line.removeprefix(prefix))
            output += line
        raise LocalMemberError(f"the test server has exited: {output.strip() or 'no output'}")


async def _serve(directory: str) -> None:
    ports = ReservedPorts(2)
    url, peer_url = (f"http://{HOST}:{port}" for port in ports.numbers)
    flags = (
        f"--data-dir={Path(directory, 'data')}",
        f"--listen-client-urls={url}",
        f"--advertise-client-urls={url}",
        f"--listen-peer-urls={peer_url}",
        f"--initial-advertise-peer-urls={peer_url}",
        f"--initial-cluster=default={peer_url}",
        "--unsafe-no-fsync",
        "--bcrypt-cost=4",
    )
    async with Server(parse(flags, {})) as server:
        server.member.reconfiguration.propose = _reject_change  # type: ignore[method-assign]
        baseline = Baseline(server.member)
        _respond(0, [url, directory])
        while line := (await asyncio.to_thread(sys.stdin.readline)).strip():
            number, method, arguments = json.loads(line)
            _respond(number, await getattr(baseline, method)(**arguments))


def _reject_change(*_: object, **__: object) -> NoReturn:
    """Reject a membership change, because a second member would cost all later tests the quorum."""
    text = "the test server's membership cannot change; use the etcd_cluster fixture"
    raise Refused(Refusal(Code.FAILED_PRECONDITION, text))


def _respond(number: int, result: object) -> None:
    print(_RESPONSE.format(number) + json.dumps(result), flush=True)


def _main() -> None:
    logging.disable()  # nothing reads the pipe during a test, so logs could fill it
    raise_open_file_limit()
    try:
        with (
            tempfile.TemporaryDirectory(prefix="etcd-pinwheel-") as directory,
            asyncio.Runner(loop_factory=new_event_loop) as runner,
        ):
            runner.run(_serve(directory))
    except ModuleNotFoundError as missing:
        sys.exit(f"{missing}; {how_to_install(missing)}")


if __name__ == "__main__":
    _main()
