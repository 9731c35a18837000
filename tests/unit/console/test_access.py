"""Who may ask the console for what: every address, with every method."""

from __future__ import annotations

import pytest

from etcd_pinwheel.client.config import Config
from etcd_pinwheel.console.access.gate import HEADERS, LOCAL_HOSTS
from etcd_pinwheel.console.access.sessions import Sessions
from etcd_pinwheel.console.api import ConsoleConfig
from etcd_pinwheel.console.app import MAX_BODY_BYTES
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.standalone import standalone
from tests.support.console.asgi_browser import Browser

NOWHERE = Config(endpoints=("http://127.0.0.1:1",), timeout=0.02)
"""Nothing listens there: what is asked here needs no etcd, or has to do without it."""

ANSWERS = {
    #                        GET              POST
    "/": ((200, 200, 200), (405, 405, 405)),
    "/app.js": ((200, 200, 200), (405, 405, 405)),
    "/nothing.js": ((404, 404, 404), (405, 405, 405)),
    "/../pyproject.toml": ((404, 404, 404), (405, 405, 405)),
    "/enter": ((403, 403, 403), (405, 405, 405)),
    "/enter?token=wrong": ((403, 403, 403), (405, 405, 405)),
    "/enter?token=é": ((403, 403, 403), (405, 405, 405)),
    "/api/login": ((401, 404, 404), (401, 400, 400)),
    "/api/logout": ((401, 404, 404), (401, 204, 204)),
    "/api/console": ((401, 200, 200), (405, 405, 405)),
    "/api/keys": ((401, 200, 200), (405, 405, 405)),
    "/api/nothing": ((401, 404, 404), (405, 405, 405)),
    "/api/keys/live": ((401, 200, 200), (405, 405, 404)),
    "/api/keys/value?thing=a": ((401, 503, 503), (405, 405, 404)),
    "/api/keys/save": ((401, 404, 404), (405, 405, 400)),
    "/api/keys/delete": ((401, 404, 404), (405, 405, 400)),
    "/api/keys/nothing": ((401, 404, 404), (405, 405, 404)),
}
"""What a stranger gets, somebody who has come in, and somebody who has where writing is allowed.
A POST has an empty object as its body: 400 means that the console would do it."""

OTHER_METHODS = ("PUT", "PATCH", "DELETE", "OPTIONS", "TRACE", "CONNECT", "PROPFIND", "get")


class Console:
    """A console, and browsers for it."""

    def __init__(self, *, write=False, **options):
        self.sessions = Sessions(NOWHERE, Notes(), {}, port=2378, **options)
        place = ConsoleConfig("shop", False, write, {})
        self.app = standalone(self.sessions, place, LOCAL_HOSTS | {"shop.example"})

    def stranger(self):
        return Browser(self.app)

    async def known(self):
        browser = self.stranger()
        assert (await browser.ask("GET", f"/enter?token={self.sessions.token}")).status == 200
        return browser


@pytest.fixture
async def looking():
    """A console that only shows."""
    console = Console()
    yield console
    await console.sessions.close()


@pytest.fixture
async def writing():
    console = Console(write=True)
    yield console
    await console.sessions.close()


@pytest.fixture
async def browsers(looking, writing):
    """A stranger, somebody who has come in, and somebody who has where writing is allowed."""
    return [looking.stranger(), await looking.known(), await writing.known()]


@pytest.mark.parametrize("path", ANSWERS)
async def test_who_gets_what(browsers, path):
    reading, posting = ANSWERS[path]
    gets = [(await browser.ask("GET", path)).status for browser in browsers]
    heads = [(await browser.ask("HEAD", path)).status for browser in browsers]
    posts = [(await browser.ask("POST", path, {})).status for browser in browsers]
    assert (gets, heads, posts) == (list(reading), list(reading), list(posting))


async def test_the_table_has_every_route(writing):
    asked = [path.partition("?")[0] for path in ANSWERS]
    for route in writing.app.routes:
        assert any(route.path_regex.match(path) for path in asked), route.path


@pytest.mark.parametrize("method", OTHER_METHODS)
async def test_other_methods_are_not_served(browsers, method):
    for path in ANSWERS:
        for browser in browsers:
            assert (await browser.ask(method, path, {})).status == 405, path


@pytest.mark.parametrize(
    "host",
    [
        "evil.example",
        "evil.example:2378",
        "127.0.0.1.evil.example",
        "localhost.",
        "shop.example.evil.example",
        "0.0.0.0:2378",
        "[::2]:2378",
        "127.0.0.1@evil.example",
        "",
    ],
)
async def test_another_name_that_leads_here(browsers, host):
    """After DNS rebinding a foreign page has the origin that it asks, and so even the cookie."""
    own = {"host": host, "origin": f"http://{host}", "sec_fetch_site": "same-origin"}
    for path in ANSWERS:
        for browser in browsers:
            for method in ("GET", "HEAD", "POST"):
                answer = await browser.ask(method, path, {}, **own)
                assert answer.status == 403, (method, path)
                assert "--allowed-host" in answer.body.decode()


@pytest.mark.parametrize(
    "host", ["localhost", "LOCALHOST:2378", "127.0.0.1:80", "[::1]", "[::1]:2378", "Shop.Example"]
)
async def test_names_of_its_own(browsers, host):
    assert (await browsers[1].ask("GET", "/api/console", host=host)).status == 200


@pytest.mark.parametrize(
    ("headers", "is_own"),
    [
        ({"sec_fetch_site": "same-origin"}, True),
        ({"sec_fetch_site": "none"}, True),
        ({"sec_fetch_site": "same-site"}, False),  # another port of this machine
        ({"sec_fetch_site": "cross-site"}, False),
        ({"sec_fetch_site": ""}, False),
        ({"sec_fetch_site": "cross-site", "origin": "http://127.0.0.1:2378"}, False),
        ({"origin": "http://127.0.0.1:2378"}, True),  # an older browser
        ({"origin": "http://127.0.0.1:8888"}, False),
        ({"origin": "http://evil.example"}, False),
        ({"origin": "http://evil.example/127.0.0.1:2378"}, False),
        ({"origin": "http://["}, False),
        ({"origin": "null"}, False),
        ({}, True),  # a program
    ],
)
async def test_requests_that_other_pages_forge(browsers, headers, is_own):
    """Only writes: what a page elsewhere reads, its browser does not show it."""
    assert (await browsers[1].ask("GET", "/api/console", **headers)).status == 200
    for path, (_, posting) in ANSWERS.items():
        for browser, posted in zip(browsers, posting, strict=True):
            answer = await browser.ask("POST", path, {}, **headers)
            assert answer.status == (posted if is_own else 403), path


async def test_every_answer_protects_the_page(browsers):
    for path in ANSWERS:
        for browser in browsers:
            for host in ("localhost", "evil.example"):
                answer = await browser.ask("GET", path, host=host)
                assert answer.headers.keys() >= {name.lower() for name in HEADERS}, path


async def test_a_body_that_is_too_large(browsers):
    fields = {"name": "a", "known": 0, "value": "a" * MAX_BODY_BYTES}
    assert (await browsers[2].ask("POST", "/api/keys/save", fields)).status == 413


async def test_the_cookie_of_somebody_who_has_come_in(looking):
    browser = looking.stranger()
    answer = await browser.ask("GET", f"/enter?token={looking.sessions.token}")
    ((name, cookie),) = browser.cookies.items()
    assert name == "pinwheel-2378", "all ports of a host share their cookies"
    assert (cookie["httponly"], cookie["samesite"], cookie["path"]) == (True, "strict", "/")
    assert looking.sessions.token not in answer.body.decode()
    cookie.set(name, "another", "another")
    assert (await browser.ask("GET", "/api/console")).status == 401


async def test_the_token_opens_nothing_for_other_machines():
    console = Console(is_shared=True)
    browser = console.stranger()
    assert (await browser.ask("GET", f"/enter?token={console.sessions.token}")).status == 403
    answer = await browser.ask("GET", "/api/console")
    assert (answer.status, answer.json["trouble"]["kind"]) == (401, "login")
    await console.sessions.close()
