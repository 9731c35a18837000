"""The frame around all screens: the timeline, URLs, proxies, and the connection to the console."""

import ast
import re
import shutil
import signal
import subprocess
from contextlib import contextmanager
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect
from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.routing import Mount

from etcd_pinwheel.console import console as mounted
from etcd_pinwheel.server_stub.local.ports import ReservedPorts
from tests.support.cli import running_console
from tests.support.console.served_console import ServedConsole
from tests.support.paths import ROOT
from tests.support.waiting import eventually

pytestmark = pytest.mark.process


NGINX = """
daemon off; master_process off; pid {folder}/pid; error_log {folder}/log;
events {{}}
http {{
    access_log off;
    client_body_temp_path {folder}; proxy_temp_path {folder}; fastcgi_temp_path {folder};
    uwsgi_temp_path {folder}; scgi_temp_path {folder};
    server {{
        listen 127.0.0.1:{port};
        location /team/etcd/ {{
            proxy_pass http://127.0.0.1:{console}/; proxy_set_header Host $http_host;
        }}
    }}
}}
"""

SCALE_MISMATCHES = """async () => {
    const { makeScale } = await import('./time/scale.js');
    const { setClock } = await import('./time/clock.js');
    const now = Date.now();
    const wrong = [];
    for (const notes of [[], [[1, now - 6e8], [900, now]], [[500, now - 60000], [900, now]]]) {
        setClock({ now, clock: { first: 1, revision: 900 }, notes });
        const scale = makeScale();
        let before = -1;
        for (let x = 0; x <= 1; x += 0.05) {
            const place = scale.place(scale.momentAt(x));
            const isRight = Math.abs(place - x) < 0.03 && place >= before;
            if (!isRight) wrong.push([notes.length, x, place]);
            before = place;
        }
    }
    return wrong;
}"""

TIMES_AROUND_A_GAP = """async () => {
    const { setClock } = await import('./time/clock.js');
    const { ago, clock } = await import('./text/text.js');
    const at = (hour) => Date.UTC(2026, 0, 1, hour);
    const notes = [[1, at(5), 1], [10, at(6), 0], [90, at(11), 1], [91, at(11), 0]];
    setClock({ now: at(12), clock: { first: 1, revision: 91 }, notes });
    return [10, 50, 91].map((revision) => [ago(revision), clock(revision)]);
}"""

TEXT_KEYS = """async () => {
    const [en, zh] = await Promise.all(['en', 'zh'].map((name) => import(`./text/${name}.js`)));
    return [en, zh].map((texts) => Object.keys(texts.default));
}"""


def sentence_keys():
    """Return the keys of all sentences that the Python code sends to the page."""
    calls = [
        node
        for path in (ROOT / "console").rglob("*.py")
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.Call) and getattr(node.func, "id", "") == "say" and node.args
    ]
    return {name.value for call in calls for name in ast.walk(call.args[0]) if is_text(name)}


def is_text(node):
    return isinstance(node, ast.Constant) and isinstance(node.value, str) and "." in node.value


def test_both_languages_have_every_text(open_page):
    english, chinese = map(set, open_page().evaluate(TEXT_KEYS))
    assert english == chinese
    assert {name for name in sentence_keys() if not name.endswith((".", "-"))} <= english


def test_positions_and_moments_round_trip(open_page):
    assert open_page().evaluate(SCALE_MISMATCHES) == []


def test_arrow_keys_step_through_changes(open_page, etcd):
    first = etcd.put("steps/key", "one").revision
    etcd.put("steps/key", "two")
    page = open_page("keys/steps/key")
    value = page.get_by_label("Value", exact=True).last
    expect(page.get_by_role("button", name="Undo this change")).to_be_visible()  # history loaded
    page.keyboard.press("ArrowLeft")
    page.keyboard.press("ArrowLeft")
    expect(value).to_contain_text("one")
    expect(page).to_have_url(re.compile(rf"\?at={first}$"))
    expect(page.get_by_role("button", name="Edit")).to_have_count(0)
    page.keyboard.press("Escape")
    expect(value).to_contain_text("two")


def test_a_url_selects_a_key_and_a_revision(open_page, etcd):
    first = etcd.put("address/a b%c", "one").revision
    etcd.put("address/a b%c", "two")
    page = open_page(f"keys/address/a%20b%25c?at={first}")
    expect(page.get_by_label("Value", exact=True).last).to_contain_text("one")


def test_a_malformed_url_is_tolerated(open_page, etcd):
    etcd.put("typed/50%", "half")
    page = open_page("keys/typed/50%?at=yesterday")
    expect(page.get_by_label("Value", exact=True).last).to_contain_text("half")


def test_revisions_made_while_no_console_ran_get_a_time_range(open_page):
    page = open_page(timezone_id="UTC")
    expect(page.get_by_role("heading", level=1)).to_be_visible()
    assert page.evaluate(TIMES_AROUND_A_GAP) == [
        ["6 hours ago", "6:00 AM"],
        ["between 6:00 AM and 11:00 AM", "at revision 50"],
        ["60 minutes ago", "11:00 AM"],
    ]


@contextmanager
def nginx_proxy(console_port, folder):
    """Run nginx as a reverse proxy for the console, and yield its port."""
    program = shutil.which("nginx", path="/usr/sbin:/usr/bin")
    if program is None:
        pytest.skip("nginx is not installed")
    ports = ReservedPorts(1)
    (port,) = ports.numbers
    settings = folder / "settings"
    settings.write_text(NGINX.format(folder=folder, port=port, console=console_port))
    running = subprocess.Popen([program, "-c", settings, "-p", folder])
    try:
        # nginx writes the file once it listens
        eventually(lambda: (folder / "pid").exists() or running.poll() is not None, 120)
        assert running.poll() is None
        yield port
    finally:
        running.terminate()
        running.wait()
        ports.release()


def test_the_page_works_under_a_path_prefix(open_page, console_cluster, etcd, tmp_path):
    """Over plain HTTP, browsers send ``Sec-Fetch-Site`` only to localhost."""
    etcd.put("nginx/key", "before")
    flags = (
        "--write",
        "--allowed-host=shop.example",
        f"--endpoints={console_cluster.endpoints[0]}",
    )
    with running_console.console(*flags) as running:
        address = urlsplit(running.address)
        with nginx_proxy(address.port, tmp_path) as port:
            page = open_page(url=f"http://shop.example:{port}/team/etcd/enter?{address.query}")
            page.get_by_role("link", name="Keys").click()
            for name in ("nginx/", "key"):
                page.get_by_role("treeitem", name=name).click()
            value = page.get_by_label("Value", exact=True).last
            expect(value).to_contain_text("before")
            etcd.put("nginx/key", "after")
            expect(value).to_contain_text("after")
            page.get_by_role("button", name="Undo this change").click()
            expect(value).to_contain_text("before")
            page.close()


def test_the_page_keeps_its_view_while_the_console_is_down(open_page, console_cluster, etcd):
    open_page.expects("Failed to load resource")
    etcd.put("lost/key", "kept")
    with ServedConsole(console_cluster.endpoints, write=True) as console:
        page = open_page("keys/lost/key", url=console.url)
        expect(page.get_by_role("button", name="Edit")).to_be_visible()
    expect(page.get_by_text("No connection")).to_be_visible()
    expect(page.get_by_label("Value", exact=True).last).to_contain_text("kept")
    expect(page.get_by_role("button", name="Edit")).to_have_count(0)
    with ServedConsole(console_cluster.endpoints, port=console.port, write=True):
        expect(page.get_by_role("button", name="Edit")).to_be_visible()


def test_a_hidden_page_catches_up_when_shown(open_page, served, etcd):
    etcd.put("hidden/key", "one")
    page = open_page("keys/hidden/key")
    expect(page.get_by_label("Value", exact=True).last).to_contain_text("one")
    hide = "is => { Object.defineProperty(document, 'hidden', {value: is, configurable: true});"
    hide += "document.dispatchEvent(new Event('visibilitychange')) }"
    page.evaluate(hide, True)
    etcd.put("hidden/key", "two")
    page.evaluate(hide, False)
    expect(page.get_by_label("Value", exact=True).last).to_contain_text("two")


def test_a_hung_console_is_detected(open_page, console_cluster):
    with running_console.console(f"--endpoints={console_cluster.endpoints[0]}") as running:
        page = open_page(url=running.address)
        expect(page.get_by_role("heading", level=1)).to_be_visible()
        running.process.send_signal(signal.SIGSTOP)
        expect(page.get_by_text("The console is not responding.")).to_be_visible()
        expect(page.get_by_text("No connection")).to_be_visible()
        running.process.send_signal(signal.SIGCONT)
        expect(page.get_by_text("No connection")).to_be_hidden()
        page.close()


class BehindSignOn(ServedConsole):
    """A console inside an application that redirects to its sign-on when a session expires."""

    is_signed_on = True

    def application(self, etcd):
        def authorize(request):
            if not self.is_signed_on:
                raise HTTPException(303, headers={"location": "/sign-on"})
            return True

        return Starlette(routes=[Mount("/team/etcd", mounted(etcd, authorize=authorize))])


def test_an_open_page_detects_an_expired_sign_on(open_page, console_cluster, monkeypatch):
    open_page.expects("404 (Not Found)")
    monkeypatch.setattr("etcd_pinwheel.console.messages.STREAM_SECONDS", 0.5)
    with BehindSignOn(console_cluster.endpoints) as host:
        page = open_page("client", url=f"{host.url}team/etcd")
        expect(page.get_by_role("heading", level=1)).to_be_visible()
        host.is_signed_on = False
        expect(page.get_by_text("your sign-in has expired")).to_be_visible()
        page.close()
