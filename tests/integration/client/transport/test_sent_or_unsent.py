"""Classification of failures as sent or unsent, with both transports and both clients.

The built-in transport can tell from the frames. grpcio reveals it only in error messages, which are
not a stable API, so these tests provoke each message with the installed grpcio. A scripted server
misbehaves as instructed and counts the requests that it received.

Rule 1 of the error handler depends on this: a request that a server may have applied is never
classified as unsent.
"""

import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from typing import Any

import pytest

from etcd_pinwheel import AsyncClient, CallError, Client, NotSent, OutcomeUnknown, TimedOut
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.client.error_handler.classification import (
    AttemptError,
    Cause,
    classify,
    error_class,
)
from etcd_pinwheel.client.runtime.flow import AttemptFailed, Flow, Send
from etcd_pinwheel.protos.etcdserverpb import PutRequest
from etcd_pinwheel.protos.rpcs import KV_PUT
from tests.support.client.harness import reach_now
from tests.support.faults.scripted_server import (
    MAX_STREAM_ID,
    OK,
    Script,
    ScriptedServer,
    an_empty_message,
    answer,
    black_hole,
    cut,
    goaway,
    hang_up,
    headers,
    refusal,
    reset,
    scripted,
)

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
Causes = frozenset[Cause]

NOT_SENT = frozenset({Cause.NOT_SENT})
BROKEN = frozenset({Cause.BROKEN})
UNKNOWN = frozenset({Cause.BROKEN, Cause.UNKNOWN_ERROR, Cause.SERVER_CANCELLED})
WAIT_SECONDS = 20.0
PATIENT = {"connect_timeout": 10.0, "reconnect_backoff_max": 0.1}
"""Settings for a connection that must succeed."""
AT_ONCE = {**PATIENT, "connect_timeout": 0.4}
"""Settings for a connection that must fail."""
TIME_TO_SEND = 4.0
"""A timeout that must expire, but only after the request was sent."""

UNREACHED: dict[str, Script] = {
    "closed as accepted": Script(at_first=hang_up, greets=False),
    "reset as accepted": Script(at_first=cut, greets=False),
    "accepted, and not a word": Script(greets=False),
    "another protocol": Script(
        at_first=lambda connection: connection.sendall(b"SSH-2.0-OpenSSH_9.9\r\n"), greets=False
    ),
}
"""No connection is established."""

NOT_PROCESSED: dict[str, Script] = {
    "GOAWAY, the stream is after the last": Script((goaway(0),)),
    "the same, and the end": Script((goaway(0),), hang_up),
    "the same, for too many pings": Script((goaway(0, 0xB, b"too_many_pings"),)),
    "GOAWAY twice, first for none": Script((goaway(MAX_STREAM_ID), goaway(0)), hang_up),
}
"""The server reports that it did not process the request."""

RECEIVED: dict[str, tuple[Script, Causes]] = {
    "closed": (Script(then=hang_up), BROKEN),
    "reset": (Script(then=cut), BROKEN),
    "headers, then closed": (Script((headers(*OK),), hang_up), BROKEN),
    "a truncated response, then closed": (
        Script((headers(*OK), an_empty_message), hang_up),
        BROKEN,
    ),
    "GOAWAY, the stream is the last": (Script((goaway(None),), hang_up), BROKEN),
    "GOAWAY, the stream is before the last": (Script((goaway(MAX_STREAM_ID),), hang_up), BROKEN),
    "the same, then reset": (Script((goaway(MAX_STREAM_ID),), cut), BROKEN),
    "GOAWAY with a reason": (Script((goaway(None, 0, b"Server shutdown"),), hang_up), BROKEN),
    "no status": (Script((headers(*OK), headers(ended=True))), UNKNOWN),
    "a gateway's 502": (Script((headers((":status", "502"), ended=True),)), BROKEN),
    "a gateway's 504": (Script((headers((":status", "504"), ended=True),)), BROKEN),
    "a web server's 400": (Script((headers((":status", "400"), ended=True),)), UNKNOWN),
    "a text of tomorrow's": (Script((refusal(14, "a text of tomorrow's"),)), BROKEN),
    "an unknown code": (Script((refusal(99, "?"),)), UNKNOWN),
    **{f"RST_STREAM {code}": (Script((reset(code),)), UNKNOWN) for code in (*range(15), 70, 77)},
}
"""The server received the request and may have applied it."""

ANSWERED: dict[str, Script] = {
    "at once": Script((answer,)),
    "after GOAWAY": Script((goaway(None), answer)),
    "after a graceful GOAWAY": Script((goaway(MAX_STREAM_ID), goaway(None), answer), hang_up),
    "after one GOAWAY without": Script((answer,), except_first=(goaway(0),)),
}
"""The call succeeds. An unprocessed request is retried."""


@pytest.fixture
def serve() -> Iterator[Callable[[Script], ScriptedServer]]:
    with ExitStack() as stack:
        yield lambda script: stack.enter_context(scripted(script))


def send_once(client: Any, endpoint: str, timeout: float) -> AttemptError | None:
    """Send one write directly on the endpoint's connection, and classify the failure."""
    call = client._caller if isinstance(client, Client) else client._inner._caller

    def flow() -> Flow[None]:
        subchannel = reach_now(call.channel, f"http://{endpoint}")
        yield Send(subchannel, KV_PUT, PutRequest(key=b"k"), timeout, None)

    try:
        client._run(flow())
    except AttemptFailed as failed:
        print(failed.code, failed.text)
        return classify(failed, time_left=True)
    return None


def sent_once(
    endpoint: str,
    connect: Connect,
    timeout: float = WAIT_SECONDS,
    settings: dict[str, Any] = PATIENT,
) -> AttemptError:
    error = send_once(connect([endpoint], **settings), endpoint, timeout)
    assert error is not None
    return error


# Nothing was sent


@pytest.mark.parametrize("case", UNREACHED)
def test_a_failed_connection_means_not_sent(case: str, serve: Any, connect: Connect) -> None:
    server = serve(UNREACHED[case])
    settings = {**AT_ONCE, "balancer": "round_robin"}  # health_aware would wait for the handshake
    assert sent_once(server.endpoint, connect, settings=settings).cause is Cause.NOT_SENT
    assert not server.received


def test_a_refused_connection_means_not_sent(connect: Connect) -> None:
    with closing(socket.socket()) as bound:
        bound.bind(("127.0.0.1", 0))
        endpoint = f"127.0.0.1:{bound.getsockname()[1]}"
        assert sent_once(endpoint, connect, settings=AT_ONCE).cause is Cause.NOT_SENT


def test_an_unresponsive_host_means_not_sent(connect: Connect) -> None:
    with black_hole() as endpoint:
        assert sent_once(endpoint, connect, settings=AT_ONCE).cause is Cause.NOT_SENT


def test_an_unresolvable_name_means_not_sent(connect: Connect) -> None:
    assert sent_once("no.such.host.invalid:1", connect, settings=AT_ONCE).cause is Cause.NOT_SENT


def test_a_missing_socket_means_not_sent(tmp_path: Any, connect: Connect) -> None:
    endpoint = f"unix:{tmp_path}/none.sock"
    client = connect([endpoint], **AT_ONCE)
    with pytest.raises(NotSent):
        client.put("k", "v", timeout=0.3)


def test_a_previously_closed_connection_means_not_sent(serve: Any, connect: Connect) -> None:
    server = serve(Script((answer,)))
    client = connect([server.endpoint], **PATIENT)
    assert send_once(client, server.endpoint, WAIT_SECONDS) is None
    call = client._caller if isinstance(client, Client) else client._inner._caller
    subchannel = call.channel.pool.current[f"http://{server.endpoint}"]
    put = subchannel.callables[KV_PUT]
    close_connection(client, subchannel)

    def flow() -> Flow[None]:
        subchannel.callables[KV_PUT] = put  # as held by a call that was about to send
        yield Send(subchannel, KV_PUT, PutRequest(), WAIT_SECONDS, None)

    with pytest.raises(AttemptFailed) as caught:
        client._run(flow())
    assert classify(caught.value, time_left=True).cause is Cause.NOT_SENT
    assert server.received[KV_PUT.path] == 1


def close_connection(client: Any, subchannel: Any) -> None:
    """Close a connection while a call is about to use it.

    A watched grpcio channel is closed only after its watcher thread has exited, because the thread
    would otherwise die with a traceback.
    """
    connection = subchannel.handle
    is_grpcio = client.endpoints[subchannel.url].transport == "grpcio"
    if isinstance(client, Client):
        if is_grpcio:
            client._runtime._transport._close_channels([subchannel])
        else:
            connection.close()
    else:
        client._thread.do(
            lambda: connection.channel.close(None) if is_grpcio else connection.close()
        )


# The request was not processed


@pytest.mark.parametrize("case", NOT_PROCESSED)
def test_an_unprocessed_request(case: str, serve: Any, connect: Connect) -> None:
    server = serve(NOT_PROCESSED[case])
    error = sent_once(server.endpoint, connect)
    assert (error.cause, error.may_have_been_applied) == (Cause.NOT_SENT, False)
    assert server.received[KV_PUT.path] == 1


# The request was received


@pytest.mark.parametrize("case", RECEIVED)
def test_a_received_request_counts_as_sent(case: str, serve: Any, connect: Connect) -> None:
    script, causes = RECEIVED[case]
    server = serve(script)
    error = sent_once(server.endpoint, connect)
    assert error.cause in causes
    assert error.may_have_been_applied
    assert issubclass(error_class(error), OutcomeUnknown)
    assert server.received[KV_PUT.path] == 1


def test_a_channel_closed_during_a_call_counts_as_sent(serve: Any, connect: Connect) -> None:
    server = serve(Script())
    client = connect([server.endpoint], **PATIENT)
    errors: list[AttemptError | None] = []
    thread = threading.Thread(
        target=lambda: errors.append(send_once(client, server.endpoint, WAIT_SECONDS))
    )
    thread.start()
    assert server.arrived.wait(WAIT_SECONDS)
    call = client._caller if isinstance(client, Client) else client._inner._caller
    close_connection(client, call.channel.pool.current[f"http://{server.endpoint}"])
    thread.join(WAIT_SECONDS)
    (error,) = errors
    assert error is not None
    assert error.cause in (Cause.SERVER_CANCELLED, Cause.BROKEN)
    assert error.may_have_been_applied


def test_a_deadline_after_sending_counts_as_sent(serve: Any, connect: Connect) -> None:
    server = serve(Script())
    error = sent_once(server.endpoint, connect, timeout=TIME_TO_SEND)
    assert error.cause is Cause.SERVER_CANCELLED  # DEADLINE_EXCEEDED if time_left were False
    assert error.may_have_been_applied


def test_a_deadline_before_connecting_means_not_sent(
    serve: Any, connect: Connect, transport: str
) -> None:
    """grpcio uses one message for both cases, so the request counts as possibly sent."""
    server = serve(Script(greets=False))
    client = connect([server.endpoint], connect_timeout=30.0)
    error = send_once(client, server.endpoint, 0.3)
    assert error is not None
    assert error.may_have_been_applied == (transport == "grpcio")
    assert not server.received
    with pytest.raises(NotSent):  # the client never picks an unconnected subchannel
        client.put("k", "v", timeout=0.3)
    assert not server.received


# The server responded


@pytest.mark.parametrize("case", ANSWERED)
def test_unusual_but_valid_responses_succeed(case: str, serve: Any, connect: Connect) -> None:
    server = serve(ANSWERED[case])
    client = connect([server.endpoint], **PATIENT)
    client.put("k", "v", timeout=WAIT_SECONDS)
    assert server.received[KV_PUT.path] in (1, 2)


@pytest.mark.parametrize("status", ["401", "403", "404", "405", "415"])
def test_no_error_page_proves_that_a_write_was_rejected(
    status: str, serve: Any, connect: Connect
) -> None:
    server = serve(Script((headers((":status", status), ended=True),)))
    with pytest.raises(OutcomeUnknown):
        connect([server.endpoint], **PATIENT).put("k", "v", timeout=WAIT_SECONDS)


def test_a_proxys_upstream_error_is_classified_per_transport(
    serve: Any, connect: Connect, transport: str
) -> None:
    """With grpcio, classification relies on messages, so a proxy that imitates one is believed."""
    text = "failed to connect to all addresses; last error: refused"
    error = sent_once(serve(Script((refusal(14, text),))).endpoint, connect)
    assert error.cause is (Cause.NOT_SENT if transport == "grpcio" else Cause.BROKEN)


# End-to-end behavior


@pytest.mark.parametrize("policy", BUILT_IN)
@pytest.mark.parametrize("case", [*UNREACHED, *NOT_PROCESSED, *RECEIVED])
def test_no_policy_applies_a_write_twice(
    case: str, policy: str, serve: Any, transport: str
) -> None:
    """The safety property: at most one request is processed, and NotSent means that none was."""
    script = UNREACHED.get(case) or NOT_PROCESSED.get(case) or RECEIVED[case][0]
    server = serve(script)
    settings = AT_ONCE if case in UNREACHED else PATIENT
    timeout = 0.3 if case in UNREACHED else TIME_TO_SEND if case in NOT_PROCESSED else WAIT_SECONDS
    with (
        Client([server.endpoint], balancer=policy, **settings) as client,
        pytest.raises(CallError) as caught,
    ):
        client.put("k", "v", timeout=timeout)
    received = server.received[KV_PUT.path]
    if case in RECEIVED:
        assert (received, type(caught.value) is NotSent) == (1, False)
        assert isinstance(caught.value, OutcomeUnknown)
    elif case in NOT_PROCESSED:
        print(received)
        assert received
        assert isinstance(caught.value, NotSent | TimedOut)  # the last attempt may run out of time
    else:
        assert not received
        assert isinstance(caught.value, NotSent)


@pytest.mark.parametrize("policy", ["pinned_multi", "pinned_single", "round_robin"])
@pytest.mark.parametrize("first", [(goaway(None), answer), (goaway(0),)], ids=["served", "dropped"])
async def test_retries_leave_a_connection_in_the_read_that_brings_its_goaway(serve, policy, first):
    server = serve(Script((answer,), except_first=first))
    async with AsyncClient(server.endpoint, balancer=policy, transport="http2", **PATIENT) as etcd:
        await etcd.get("k")
        await etcd.get("k")
        (view,) = etcd.endpoints.values()
        assert view.failures <= 1
