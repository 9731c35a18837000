"""Sessions of users who log in with their etcd credentials."""

from dataclasses import replace

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.client.config import Config
from etcd_pinwheel.console.access import sessions
from etcd_pinwheel.console.access.gate import LOCAL_HOSTS
from etcd_pinwheel.console.access.sessions import Sessions, has_auth_enabled
from etcd_pinwheel.console.api import ConsoleConfig
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.standalone import standalone
from etcd_pinwheel.server_stub.local.cluster import LocalCluster
from tests.support.console.asgi_browser import Browser

ALICE = {"user": "alice", "password": "wonder"}


@pytest.fixture(scope="module")
def root_config():
    """The configuration of root, for a cluster in which alice can read the prefix ``a``."""
    with LocalCluster("--bcrypt-cost=4", size=1) as cluster:
        with Client(cluster.endpoints) as etcd:
            for user, password in (("root", "secret"), ("alice", "wonder")):
                etcd.auth.add_user(user, password)
                etcd.auth.add_role(user)
                etcd.auth.grant_role(user, user)
            etcd.auth.grant_permission("alice", "a", prefix=True, write=False)
            etcd.put("abc", "for alice")
            etcd.put("xyz", "for root")
            etcd.auth.enable()
        yield Config(endpoints=tuple(cluster.endpoints), username="root", password="secret")


@pytest.fixture
async def make_console():
    """Return a function that creates a console, and returns its sessions and a browser factory."""
    created = []

    def create(config, **options):
        created.append(Sessions(config, Notes(), {}, port=2378, **options))
        app = standalone(created[-1], ConsoleConfig("shop", False, True, {}), LOCAL_HOSTS)
        return created[-1], lambda: Browser(app)

    yield create
    for each in created:
        await each.close()


async def user_of(browser):
    """Return the browser's etcd user, or the HTTP status if it has no session."""
    response = await browser.ask("GET", "/api/console")
    return response.json["user"] if response.status == 200 else response.status


async def test_each_user_has_their_own_permissions(make_console, root_config):
    _, browser = make_console(root_config, is_shared=True)
    alice, root = browser(), browser()
    response = await alice.ask("POST", "/api/login", ALICE)
    assert (response.status, "Secure" in response.headers["set-cookie"]) == (204, True)
    assert (
        await root.ask("POST", "/api/login", {"user": "root", "password": "secret"})
    ).status == 204
    assert [await user_of(each) for each in (alice, root)] == ["alice", "root"]
    for key, allowed in (("abc", [200, 200]), ("xyz", [403, 200])):
        path = f"/api/keys/value?thing={key}"
        assert [(await each.ask("GET", path)).status for each in (alice, root)] == allowed


@pytest.mark.parametrize(
    "fields",
    [
        {"user": "alice", "password": "guess"},
        {"user": "alice", "password": ""},
        {"user": "", "password": ""},
        {"user": "nobody", "password": "wonder"},
    ],
)
async def test_invalid_credentials_start_no_session(make_console, root_config, fields):
    _, browser = make_console(root_config, is_shared=True)
    anonymous = browser()
    response = await anonymous.ask("POST", "/api/login", fields)
    assert (response.status, response.json["trouble"]["kind"]) == (401, "login")
    assert await user_of(anonymous) == 401


async def test_login_fails_if_etcd_accepts_any_password(make_console, etcd_member):
    """Authentication may be turned off while the console serves other machines."""
    config = Config(endpoints=(etcd_member.endpoint,))
    assert not await has_auth_enabled(config)
    _, browser = make_console(config, is_shared=True)
    anonymous = browser()
    assert (await anonymous.ask("POST", "/api/login", ALICE)).status == 401
    assert await user_of(anonymous) == 401


async def test_a_local_login_requires_the_token_first(make_console, root_config):
    """The command line has no user, but etcd requires one."""
    assert await has_auth_enabled(root_config)
    no_user = replace(root_config, username=None, password=None)
    store, browser = make_console(no_user)
    user = browser()
    assert (await user.ask("POST", "/api/login", ALICE)).json["trouble"]["kind"] == "enter"
    await user.ask("GET", f"/enter?token={store.token}")
    rejected = await user.ask("GET", "/api/keys/value?thing=abc")
    assert (rejected.status, rejected.json["trouble"]["kind"]) == (401, "login")
    assert (await user.ask("POST", "/api/login", ALICE)).status == 204
    assert (await user.ask("GET", "/api/keys/value?thing=abc")).body == b"for alice"
    assert (await user.ask("POST", "/api/logout")).status == 204
    assert await user_of(user) == ""


@pytest.mark.parametrize("is_shared", [False, True])
async def test_a_login_in_plaintext_shows_the_operator_both_fixes(make_console, is_shared):
    """``127.1`` counts as another machine."""
    store, browser = make_console(Config(endpoints=("127.1:1",)), is_shared=is_shared)
    user = browser()
    await user.ask("GET", f"/enter?token={store.token}")
    trouble = (await user.ask("POST", "/api/login", ALICE)).json["trouble"]
    assert trouble["cause"] == "client-config"
    assert ("https:// for TLS, or with http://" in trouble["text"]) is not is_shared


async def test_a_session_ends_on_logout_or_when_idle(make_console, root_config):
    store, browser = make_console(root_config, is_shared=True)
    alice, elsewhere = browser(), browser()
    for each in (alice, elsewhere):
        await each.ask("POST", "/api/login", ALICE)
    elsewhere_cookie = elsewhere.cookies["pinwheel-2378"].value
    assert (await elsewhere.ask("POST", "/api/logout")).status == 204
    elsewhere.cookies["pinwheel-2378"] = elsewhere_cookie
    assert [await user_of(each) for each in (alice, elsewhere)] == ["alice", 401]
    for visitor in store._visitors.values():
        visitor.used_at -= sessions.IDLE_SECONDS
    assert await user_of(alice) == 401
    assert not store._visitors


async def test_an_abandoned_session_is_swept(make_console, root_config):
    store, browser = make_console(root_config, is_shared=True)
    await browser().ask("POST", "/api/login", ALICE)
    await store.end_idle()
    (visitor,) = store._visitors.values()
    visitor.used_at -= sessions.IDLE_SECONDS
    await store.end_idle()
    assert not store._visitors


async def test_the_number_of_sessions_is_limited(make_console, root_config, monkeypatch):
    monkeypatch.setattr(sessions, "MAX_SESSIONS", 3)
    store, browser = make_console(root_config)
    users = [browser() for _ in range(5)]
    for each in users:
        await each.ask("GET", f"/enter?token={store.token}")
    assert [await user_of(each) for each in users] == [401, 401, "root", "root", "root"]
