"""Status requests to a member that requires authentication."""

from etcd_pinwheel.protos.etcdserverpb import AuthenticateResponse, StatusResponse
from etcd_pinwheel.protos.rpcs import AUTH_AUTHENTICATE
from etcd_pinwheel.server_stub.local import calls


def test_a_login_may_take_longer_than_the_status_timeout(monkeypatch):
    def call(endpoint, rpc, request, timeout_seconds, token="", tls=None):
        if rpc is AUTH_AUTHENTICATE:
            if timeout_seconds < 2:
                raise calls.CallFailed(endpoint, rpc.name, "DEADLINE_EXCEEDED", "")
            return AuthenticateResponse(token="valid")
        if token != "valid":
            raise calls.CallFailed(endpoint, rpc.name, "INVALID_ARGUMENT", "user name is empty")
        return StatusResponse(leader=7)

    monkeypatch.setattr(calls, "call", call)
    assert calls.status_of("member", 0.5, calls.Login("root", "secret")).leader_id == 7
