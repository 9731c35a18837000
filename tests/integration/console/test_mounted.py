"""The console inside a host application that chooses the client for each request."""

from contextlib import asynccontextmanager

import pytest
from starlette.applications import Starlette
from starlette.routing import Mount

from etcd_pinwheel import AsyncClient, Client, InvalidArgument
from etcd_pinwheel.console import console
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.console.served_console import ServedConsole

pytestmark = pytest.mark.process


class MountedConsole(ServedConsole):
    """An application that identifies users by a header, as it would behind a sign-on proxy."""

    def application(self, etcd):
        self.clients = {}

        def client_of(request):
            name = request.headers["x-user"]
            if name not in self.clients:
                config = {"username": name, "password": "secret"}
                self.clients[name] = AsyncClient(self._endpoints, config=config)
            return self.clients[name]

        pages = console(
            client_of, authorize=lambda request: "x-user" in request.headers, **self._options
        )
        mounted = Mount("/team/etcd", pages)
        return Starlette(routes=[mounted], lifespan=self._closing_clients)

    @asynccontextmanager
    async def _closing_clients(self, _):
        yield
        for client in self.clients.values():
            await client.close()


@pytest.fixture(scope="module")
def endpoint():
    """A member where ``billing`` may only read its own keys."""
    with LocalMember() as member, Client(member.endpoint) as etcd:
        for name, prefix in (("root", ""), ("billing", "billing/")):
            etcd.auth.add_user(name, "secret")
            etcd.auth.add_role(name)
            etcd.auth.grant_permission(name, prefix, prefix=True, write=name == "root")
            etcd.auth.grant_role(name, name)
        etcd.put("billing/rate", "3")
        etcd.put("salaries/ann", "9")
        etcd.auth.enable()
        yield member.endpoint


def test_each_user_has_their_own_permissions(endpoint):
    with MountedConsole([endpoint], write=True) as served:

        def names(user):
            status, level = served.ask("team/etcd/api/keys/level?thing=", headers={"x-user": user})
            assert status == 200, level
            return [entry["name"] for entry in level["entries"]]

        assert names("root") == ["billing/", "salaries/"]
        assert names("billing") == ["billing/"]
        change = {"name": "billing/tax", "value": "19", "known": 0}
        status, body = served.ask("team/etcd/api/keys/save", change, headers={"x-user": "billing"})
        assert (status, body["trouble"]["kind"]) == (403, "denied")
        assert body["trouble"]["cause"] == "write-denied"


def test_a_blocking_client_is_rejected():
    with Client("127.0.0.1:1") as etcd, pytest.raises(InvalidArgument, match="an AsyncClient"):
        console(etcd)
