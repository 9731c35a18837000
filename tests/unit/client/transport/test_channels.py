"""grpcio channel setup and the translation of connectivity states."""

import grpc
import pytest

from etcd_pinwheel import Config
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.endpoints import Endpoint, Tls
from etcd_pinwheel.client.transport.grpcio.channels import (
    ConnectivityTracker,
    channel_setup,
    connect_failure,
)

IDLE, CONNECTING = grpc.ChannelConnectivity.IDLE, grpc.ChannelConnectivity.CONNECTING
UP, FAILURE = grpc.ChannelConnectivity.READY, grpc.ChannelConnectivity.TRANSIENT_FAILURE
READY, FAILING, CLOSED = (
    ConnectivityState.READY,
    ConnectivityState.FAILING,
    ConnectivityState.CLOSED,
)


@pytest.mark.parametrize(
    ("told", "reported"),
    [
        ([IDLE, CONNECTING, UP, IDLE], [None, None, READY, CLOSED]),
        ([IDLE, CONNECTING, FAILURE], [None, None, FAILING]),
        # grpcio may skip short-lived states
        ([IDLE, CONNECTING, IDLE], [None, None, CLOSED]),
        ([IDLE, UP, CONNECTING], [None, READY, CLOSED]),
        ([CONNECTING, UP], [None, READY]),
        # Recovery after a failure
        ([FAILURE, UP], [FAILING, READY]),
    ],
)
def test_connection_states_are_reported(
    told: list[grpc.ChannelConnectivity], reported: list[ConnectivityState | None]
) -> None:
    tracker = ConnectivityTracker()
    assert [tracker.update(state) for state in told] == reported


def test_every_attempt_has_the_same_timeout() -> None:
    """grpcio extends the connect timeout to its backoff, with 20% jitter, if that is longer."""
    setup = channel_setup(Config(connect_timeout=3.0), Endpoint("a"))
    options = dict(setup.options)
    assert options["grpc.min_reconnect_backoff_ms"] == 3000
    assert int(options["grpc.initial_reconnect_backoff_ms"]) * 1.2 <= 3000


@pytest.mark.parametrize(
    ("endpoint", "name"),
    [
        (Endpoint("https://10.0.0.1:2379"), "10.0.0.1"),
        (Endpoint("https://etcd-0.example"), "etcd-0.example"),
        (Endpoint("https://a", Tls(server_name="b.example")), "b.example"),
        (Endpoint("unixs:///run/etcd"), "localhost"),
    ],
)
def test_a_name_mismatch_reports_the_expected_name(endpoint: Endpoint, name: str) -> None:
    asked = channel_setup(Config(), endpoint).server_name
    for words in (
        "Custom verification check failed with error: Hostname Verification Check failed.",
        "Peer name x is not in peer certificate",
    ):
        reason = connect_failure(f"failed to connect to all addresses; last error: {words}", asked)
        assert f"the certificate is not for {name!r}" in reason
        assert "server_name" in reason
    assert connect_failure("failed to connect; last error: refused", asked) == "refused"
