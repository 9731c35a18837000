"""People who log in with an own user of etcd."""

from __future__ import annotations

from dataclasses import replace

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.client.config import Config
from etcd_pinwheel.console.access import sessions
from etcd_pinwheel.console.access.gate import LOCAL_HOSTS
from etcd_pinwheel.console.access.sessions import Sessions, asks_for_users
from etcd_pinwheel.console.api import ConsoleConfig
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.standalone import standalone
from etcd_pinwheel.server_stub.local.cluster import LocalCluster
from tests.support.console.asgi_browser import Browser

ALICE = {"user": "alice", "password": "wonder"}


@pytest.fixture(scope="module")
def guarded():
    """The settings of root, of an etcd where alice may read what begins with ``a``."""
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
async def doors():
    """Return a function that makes the console of a cluster."""
    made = []

    def authenticator(config, **options):
        made.append(Sessions(config, Notes(), {}, port=2378, **options))
        place = ConsoleConfig("shop", False, True, {})
        app = standalone(made[-1], place, LOCAL_HOSTS)
        return made[-1], lambda: Browser(app)

    yield authenticator
    for each in made:
        await each.close()


async def user_of(browser):
    """Return whom the console knows; the status if nobody."""
    answer = await browser.ask("GET", "/api/console")
    return answer.json["user"] if answer.status == 200 else answer.status


async def test_everybody_has_their_own_rights(doors, guarded):
    _, browser = doors(guarded, is_shared=True)
    alice, root = browser(), browser()
    answer = await alice.ask("POST", "/api/login", ALICE)
    assert (answer.status, "Secure" in answer.headers["set-cookie"]) == (204, True)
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
async def test_who_is_not_known_gets_nobody_elses_rights(doors, guarded, fields):
    _, browser = doors(guarded, is_shared=True)
    stranger = browser()
    answer = await stranger.ask("POST", "/api/login", fields)
    assert (answer.status, answer.json["trouble"]["kind"]) == (401, "login")
    assert await user_of(stranger) == 401


async def test_an_etcd_that_takes_any_password(doors, etcd_member):
    """Authentication may be turned off while the console serves other machines."""
    config = Config(endpoints=(etcd_member.endpoint,))
    assert not await asks_for_users(config)
    _, browser = doors(config, is_shared=True)
    stranger = browser()
    assert (await stranger.ask("POST", "/api/login", ALICE)).status == 401
    assert await user_of(stranger) == 401


async def test_on_this_machine_one_logs_in_after_the_token(doors, guarded):
    """The command line named no user, and etcd wants one."""
    assert await asks_for_users(guarded)
    nobody = replace(guarded, username=None, password=None)
    known, browser = doors(nobody)
    person = browser()
    assert (await person.ask("POST", "/api/login", ALICE)).json["trouble"]["kind"] == "enter"
    await person.ask("GET", f"/enter?token={known.token}")
    refused = await person.ask("GET", "/api/keys/value?thing=abc")
    assert (refused.status, refused.json["trouble"]["kind"]) == (401, "login")
    assert (await person.ask("POST", "/api/login", ALICE)).status == 204
    assert (await person.ask("GET", "/api/keys/value?thing=abc")).body == b"for alice"
    assert (await person.ask("POST", "/api/logout")).status == 204
    assert await user_of(person) == ""


async def test_a_session_ends(doors, guarded):
    known, browser = doors(guarded, is_shared=True)
    alice, elsewhere = browser(), browser()
    for each in (alice, elsewhere):
        await each.ask("POST", "/api/login", ALICE)
    elsewhere_cookie = elsewhere.cookies["pinwheel-2378"].value
    assert (await elsewhere.ask("POST", "/api/logout")).status == 204
    elsewhere.cookies["pinwheel-2378"] = elsewhere_cookie
    assert [await user_of(each) for each in (alice, elsewhere)] == ["alice", 401]
    for visitor in known._visitors.values():
        visitor.used_at -= sessions.IDLE_SECONDS
    assert await user_of(alice) == 401
    assert not known._visitors


async def test_a_session_ends_though_its_browser_never_comes_back(doors, guarded):
    known, browser = doors(guarded, is_shared=True)
    await browser().ask("POST", "/api/login", ALICE)
    await known.end_idle()
    (visitor,) = known._visitors.values()
    visitor.used_at -= sessions.IDLE_SECONDS
    await known.end_idle()
    assert not known._visitors


async def test_there_are_not_too_many_sessions(doors, guarded, monkeypatch):
    monkeypatch.setattr(sessions, "MAX_SESSIONS", 3)
    known, browser = doors(guarded)
    people = [browser() for _ in range(5)]
    for each in people:
        await each.ask("GET", f"/enter?token={known.token}")
    assert [await user_of(each) for each in people] == [401, 401, "root", "root", "root"]
