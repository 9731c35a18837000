"""Access control for every route and method."""

import pytest

from etcd_pinwheel.client.config import Config
from etcd_pinwheel.console.access.gate import HEADERS, LOCAL_HOSTS
from etcd_pinwheel.console.access.sessions import Sessions
from etcd_pinwheel.console.api import ConsoleConfig
from etcd_pinwheel.console.app import MAX_BODY_BYTES
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.standalone import standalone
from tests.support.console.asgi_browser import Browser

UNREACHABLE = Config(endpoints=("http://127.0.0.1:1",), timeout=0.02)
"""An unreachable cluster. These requests need no etcd, or must cope without it."""

STATUSES = {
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
"""The statuses without a session, with a read-only session, and with a writable session.
Each POST has an empty object as its body, so 400 means that the request reached its handler."""

OTHER_METHODS = ("PUT", "PATCH", "DELETE", "OPTIONS", "TRACE", "CONNECT", "PROPFIND", "get")


class Console:
    """A standalone console that creates its own test browsers."""

    def __init__(self, *, write=False, **options):
        self.sessions = Sessions(UNREACHABLE, Notes(), {}, port=2378, **options)
        config = ConsoleConfig("shop", False, write, {})
        self.app = standalone(self.sessions, config, LOCAL_HOSTS | {"shop.example"})

    def anonymous(self):
        return Browser(self.app)

    async def authenticated(self):
        browser = self.anonymous()
        assert (await browser.ask("GET", f"/enter?token={self.sessions.token}")).status == 200
        return browser


@pytest.fixture
async def read_only():
    console = Console()
    yield console
    await console.sessions.close()


@pytest.fixture
async def writable():
    console = Console(write=True)
    yield console
    await console.sessions.close()


@pytest.fixture
async def browsers(read_only, writable):
    """Browsers without a session, with a read-only session, and with a writable session."""
    return [read_only.anonymous(), await read_only.authenticated(), await writable.authenticated()]


@pytest.mark.parametrize("path", STATUSES)
async def test_status_of_each_route(browsers, path):
    reading, posting = STATUSES[path]
    gets = [(await browser.ask("GET", path)).status for browser in browsers]
    heads = [(await browser.ask("HEAD", path)).status for browser in browsers]
    posts = [(await browser.ask("POST", path, {})).status for browser in browsers]
    assert (gets, heads, posts) == (list(reading), list(reading), list(posting))


async def test_the_table_has_every_route(writable):
    paths = [path.partition("?")[0] for path in STATUSES]
    for route in writable.app.routes:
        assert any(route.path_regex.match(path) for path in paths), route.path


@pytest.mark.parametrize("method", OTHER_METHODS)
async def test_other_methods_are_rejected(browsers, method):
    for path in STATUSES:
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
async def test_unknown_host_names_are_rejected(browsers, host):
    """After DNS rebinding, another site's requests are same-origin and even carry the cookie."""
    headers = {"host": host, "origin": f"http://{host}", "sec_fetch_site": "same-origin"}
    for path in STATUSES:
        for browser in browsers:
            for method in ("GET", "HEAD", "POST"):
                response = await browser.ask(method, path, {}, **headers)
                assert response.status == 403, (method, path)
                assert "--allowed-host" in response.body.decode()
                assert response.headers["pinwheel-cause"] == "host-not-allowed"


@pytest.mark.parametrize(
    "host", ["localhost", "LOCALHOST:2378", "127.0.0.1:80", "[::1]", "[::1]:2378", "Shop.Example"]
)
async def test_allowed_host_names(browsers, host):
    assert (await browsers[1].ask("GET", "/api/console", host=host)).status == 200


@pytest.mark.parametrize(
    ("headers", "is_allowed"),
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
        ({}, True),  # not a browser
    ],
)
async def test_cross_site_writes_are_rejected(browsers, headers, is_allowed):
    """Reads need no check, because the browser hides the response from the other site."""
    assert (await browsers[1].ask("GET", "/api/console", **headers)).status == 200
    for path, (_, posting) in STATUSES.items():
        for browser, posted in zip(browsers, posting, strict=True):
            response = await browser.ask("POST", path, {}, **headers)
            assert response.status == (posted if is_allowed else 403), path


async def test_every_response_has_the_security_headers(browsers):
    for path in STATUSES:
        for browser in browsers:
            for host in ("localhost", "evil.example"):
                response = await browser.ask("GET", path, host=host)
                assert response.headers.keys() >= {name.lower() for name in HEADERS}, path


async def test_an_oversized_body_is_rejected(browsers):
    fields = {"name": "a", "known": 0, "value": "a" * MAX_BODY_BYTES}
    assert (await browsers[2].ask("POST", "/api/keys/save", fields)).status == 413


async def test_the_session_cookie(read_only):
    browser = read_only.anonymous()
    response = await browser.ask("GET", f"/enter?token={read_only.sessions.token}")
    ((name, cookie),) = browser.cookies.items()
    assert name == "pinwheel-2378", "all ports of a host share their cookies"
    assert (cookie["httponly"], cookie["samesite"], cookie["path"]) == (True, "strict", "/")
    assert read_only.sessions.token not in response.body.decode()
    cookie.set(name, "another", "another")
    assert (await browser.ask("GET", "/api/console")).status == 401


async def test_a_shared_console_does_not_accept_the_token():
    console = Console(is_shared=True)
    browser = console.anonymous()
    assert (await browser.ask("GET", f"/enter?token={console.sessions.token}")).status == 403
    response = await browser.ask("GET", "/api/console")
    assert (response.status, response.json["trouble"]["kind"]) == (401, "login")
    await console.sessions.close()
