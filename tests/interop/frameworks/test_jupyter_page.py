"""The cells of the page about Jupyter, in a real kernel."""

import json
import signal
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest
import zmq
from jupyter_client.session import Session

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local.ports import ReservedPorts
from tests.support.frameworks.pages import Page
from tests.support.frameworks.programs import WAIT_SECONDS, Shell
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

CONNECT, OPEN, SHOW, WATCH, AWAIT = Page("jupyter").blocks


class Notebook:
    """Speaks Jupyter's protocol. Jupyter's own client would leave an event loop in this process."""

    def __init__(self, kernel: subprocess.Popen[bytes], sockets: dict[str, Any]) -> None:
        self.kernel = kernel
        self._sockets = sockets
        self._session = Session(key=b"test")
        self._cell = ""

    def connect(self) -> None:
        """Wait until the kernel's outputs arrive: those before the subscription are lost."""
        self._session.send(self._sockets["shell"], "kernel_info_request")
        assert self._sockets["shell"].poll(int(WAIT_SECONDS * 1000))
        while not self._sockets["iopub"].poll(100):
            self._session.send(self._sockets["shell"], "kernel_info_request")

    def begin(self, code: str) -> None:
        content = {"code": code, "silent": False, "stop_on_error": False}
        sent = self._session.send(self._sockets["shell"], "execute_request", content)
        assert sent is not None
        self._cell = sent["msg_id"]

    def has_news(self) -> bool:
        return bool(self._sockets["iopub"].poll(100))

    def next_output(self) -> str | None:
        """Return the next message's text, result or name of an error; None: the cell has ended."""
        _, message = self._session.recv(self._sockets["iopub"], mode=0)
        assert message is not None
        if message["parent_header"].get("msg_id") != self._cell:
            return ""
        content = message["content"]
        if content.get("execution_state") == "idle":
            return None
        shown = content.get("data", {}).get("text/plain", "")
        return str(content.get("text") or content.get("ename") or shown)

    def outputs(self) -> list[str]:
        """Return what the cell shows from now to its end."""
        return [text for text in iter(self.next_output, None) if text]

    def interrupt(self) -> list[str]:
        """Interrupt the running cell, and return its remaining outputs."""
        self.kernel.send_signal(signal.SIGINT)
        shown = []
        while True:
            if not self._sockets["iopub"].poll(int(WAIT_SECONDS * 1000)):
                # Python handles a signal that arrives just before a wait only with the next signal
                self.kernel.send_signal(signal.SIGINT)
            if (text := self.next_output()) is None:
                return shown
            shown.append(text)

    def run(self, code: str) -> list[str]:
        self.begin(code)
        return self.outputs()

    def shut_down(self) -> int:
        """Do what Jupyter does to stop or restart a kernel; return the exit code."""
        self._session.send(self._sockets["control"], "shutdown_request", {"restart": False})
        return self.kernel.wait(WAIT_SECONDS)


@pytest.fixture
def notebook(shell: Shell) -> Iterator[Notebook]:
    reserved = ReservedPorts(5)
    names = ("shell_port", "control_port", "iopub_port", "stdin_port", "hb_port")
    ports = dict(zip(names, reserved.numbers, strict=True))
    connection = {**ports, "ip": "127.0.0.1", "transport": "tcp", "key": "test"}
    (shell.folder / "kernel.json").write_text(json.dumps(connection))
    kinds = {"shell": zmq.DEALER, "control": zmq.DEALER, "iopub": zmq.SUB}
    context = zmq.Context()
    try:
        sockets = {name: context.socket(kind) for name, kind in kinds.items()}
        sockets["iopub"].subscribe(b"")
        for name, socket in sockets.items():
            socket.rcvtimeo = int(WAIT_SECONDS * 1000)
            socket.connect(f"tcp://127.0.0.1:{ports[f'{name}_port']}")
        with shell.start("python -m ipykernel_launcher -f kernel.json") as kernel:
            opened = Notebook(kernel, sockets)
            opened.connect()
            yield opened
    finally:
        context.destroy(linger=0)
        reserved.release()


def test_the_cells_run_in_order(notebook: Notebook, etcd: Client, shell: Shell) -> None:
    assert notebook.run(CONNECT) == []
    assert notebook.run(OPEN) == []
    holder = etcd.lock("gpu-0", ttl=10).holder()
    assert holder is not None
    assert notebook.run(SHOW) == ["{}"]

    notebook.begin(WATCH)
    printed = ""

    def prints_a_change() -> bool:  # the cell does not say when its watch has begun
        nonlocal printed
        etcd.put("losses/1", "0.5")
        while notebook.has_news():
            printed += notebook.next_output() or ""
        return "\n" in printed

    eventually(prints_a_change, WAIT_SECONDS)
    assert printed.startswith("b'losses/1' b'0.5'\n")
    assert "KeyboardInterrupt" in notebook.interrupt()

    etcd.put("losses/1", "0.25")
    eventually(lambda: notebook.run(SHOW) == ["{'losses/1': 0.25}"], WAIT_SECONDS)
    assert notebook.run(AWAIT) == ["1"]
    assert notebook.run("import asyncio; asyncio.run(None)") == ["RuntimeError"]
    assert notebook.run(OPEN) == ["WaitTimedOut"]
    assert etcd.lock("gpu-0", ttl=10).holder() == holder
    assert notebook.run("gpu.release()") == notebook.run(OPEN) == []

    assert etcd.count("gpu-0/", prefix=True) == 1
    assert notebook.shut_down() == 0
    assert etcd.count("gpu-0/", prefix=True) == 0
    shell.assert_no_complaints()


def test_only_the_blocking_client_renews_while_a_cell_computes(
    notebook: Notebook, etcd: Client
) -> None:
    assert notebook.run(CONNECT) == []
    assert notebook.run("kept = etcd.lock('threads', ttl=6).open()") == []
    assert notebook.run("lost = await AsyncClient().lock('loop', ttl=7).open()") == []
    assert etcd.count("loop/", prefix=True) == 1
    notebook.begin("import threading; threading.Event().wait()")
    eventually(lambda: etcd.count("loop/", prefix=True) == 0, WAIT_SECONDS)
    assert etcd.count("threads/", prefix=True) == 1
