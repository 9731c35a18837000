"""Exit codes and messages of failed commands."""

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
import pytest

from etcd_pinwheel.cli.program import run
from etcd_pinwheel.client.error_handler.classification import ASK_DOCTOR, MAY_HAVE_BEEN_APPLIED


class Silent(grpc.GenericRpcHandler):
    """Takes every call, and answers none before it is released."""

    def __init__(self) -> None:
        self.released = threading.Event()

    def service(self, details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler[Any, Any] | None:
        return grpc.unary_unary_rpc_method_handler(lambda request, context: self.released.wait())


@pytest.fixture
def silent_endpoint() -> Iterator[str]:
    """A member that has lost its quorum, and waits for it."""
    handler = Silent()
    server = grpc.server(ThreadPoolExecutor(8), handlers=[handler])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    yield f"127.0.0.1:{port}"
    handler.released.set()
    server.stop(0).wait()


@pytest.mark.process
@pytest.mark.parametrize(
    ("words", "told"),
    [
        (["put", "price", "2"], f"{MAY_HAVE_BEEN_APPLIED}; {ASK_DOCTOR}"),
        (["del", "price"], f"{MAY_HAVE_BEEN_APPLIED}; {ASK_DOCTOR}"),
        (["get", "price"], ASK_DOCTOR),
    ],
)
def test_a_command_without_a_response_times_out(
    silent_endpoint: str, capfd: pytest.CaptureFixture[str], words: list[str], told: str
) -> None:
    # The request has to be sent before the timeout expires
    line = ["--endpoints", silent_endpoint, "--command-timeout=4s", *words]
    assert run(line, "pinwheel") == 1
    assert capfd.readouterr().err == f"Error: Deadline Exceeded; {told}\n"


@pytest.mark.process
def test_get_stream_without_server_support_names_the_fix(capfd: pytest.CaptureFixture[str]) -> None:
    """As before etcd 3.7."""
    server = grpc.server(ThreadPoolExecutor(2))
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    try:
        assert run(["--endpoints", f"127.0.0.1:{port}", "get", "a", "--stream"], "pinwheel") == 1
        assert "retry without --stream" in capfd.readouterr().err
    finally:
        server.stop(0).wait()
