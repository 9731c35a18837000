"""The frame around all screens: the line of time, addresses, and what happens without a console."""

from __future__ import annotations

import ast
import re
import shutil
import signal
import subprocess
import time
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

PLACES = """async () => {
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

GAP = """async () => {
    const { setClock } = await import('./time/clock.js');
    const { ago, clock } = await import('./text/text.js');
    const at = (hour) => Date.UTC(2026, 0, 1, hour);
    const notes = [[1, at(5), 1], [10, at(6), 0], [90, at(11), 1], [91, at(11), 0]];
    setClock({ now: at(12), clock: { first: 1, revision: 91 }, notes });
    return [10, 50, 91].map((revision) => [ago(revision), clock(revision)]);
}"""

TEXTS = """async () => {
    const [en, zh] = await Promise.all(['en', 'zh'].map((name) => import(`./text/${name}.js`)));
    return [en, zh].map((texts) => Object.keys(texts.default));
}"""


def sentences():
    """Return the names of all sentences that Python has the page say."""
    calls = [
        node
        for path in (ROOT / "console").rglob("*.py")
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.Call) and getattr(node.func, "id", "") == "say" and node.args
    ]
    return {name.value for call in calls for name in ast.walk(call.args[0]) if is_text(name)}


def is_text(node):
    return isinstance(node, ast.Constant) and isinstance(node.value, str) and "." in node.value


def test_both_languages_have_all_words(open_page):
    english, chinese = map(set, open_page().evaluate(TEXTS))
    assert english == chinese
    assert {name for name in sentences() if not name.endswith((".", "-"))} <= english


def test_places_on_the_line_and_moments_belong_together(open_page):
    assert open_page().evaluate(PLACES) == []


def test_steps_go_from_change_to_change(open_page, etcd):
    first = etcd.put("steps/key", "one").revision
    etcd.put("steps/key", "two")
    page = open_page("keys/steps/key")
    value = page.get_by_label("Value", exact=True).last
    expect(page.get_by_role("button", name="Undo this change")).to_be_visible()  # there is a past
    page.keyboard.press("ArrowLeft")
    page.keyboard.press("ArrowLeft")
    expect(value).to_contain_text("one")
    expect(page).to_have_url(re.compile(rf"\?at={first}$"))
    expect(page.get_by_role("button", name="Edit")).to_have_count(0)
    page.keyboard.press("Escape")
    expect(value).to_contain_text("two")


def test_a_view_has_an_address(open_page, etcd):
    first = etcd.put("address/a b%c", "one").revision
    etcd.put("address/a b%c", "two")
    page = open_page(f"keys/address/a%20b%25c?at={first}")
    expect(page.get_by_label("Value", exact=True).last).to_contain_text("one")


def test_an_address_may_be_typed_by_hand(open_page, etcd):
    etcd.put("typed/50%", "half")
    page = open_page("keys/typed/50%?at=yesterday")
    expect(page.get_by_label("Value", exact=True).last).to_contain_text("half")


def test_what_happened_while_no_console_ran_has_no_exact_time(open_page):
    page = open_page(timezone_id="UTC")
    expect(page.get_by_role("heading", level=1)).to_be_visible()
    assert page.evaluate(GAP) == [
        ["6 hours ago", "06:00"],
        ["between 06:00 and 11:00", "at revision 50"],
        ["60 minutes ago", "11:00"],
    ]


@contextmanager
def nginx_before(console_port, folder):
    """Run nginx, and yield its port."""
    program = shutil.which("nginx", path="/usr/sbin:/usr/bin")
    if program is None:
        pytest.skip("nginx is not installed")
    ports = ReservedPorts(1)
    (port,) = ports.numbers
    settings = folder / "settings"
    settings.write_text(NGINX.format(folder=folder, port=port, console=console_port))
    running = subprocess.Popen([program, "-c", settings, "-p", folder])
    try:
        while not (folder / "pid").exists():  # which it writes once it listens
            assert running.poll() is None
            time.sleep(0.01)
        yield port
    finally:
        running.terminate()
        running.wait()
        ports.release()


def test_the_page_works_below_any_path(open_page, console_cluster, etcd, tmp_path):
    """Without TLS, and at another name than localhost, browsers send no ``Sec-Fetch-Site``."""
    etcd.put("nginx/key", "before")
    flags = (
        "--write",
        "--allowed-host=shop.example",
        f"--endpoints={console_cluster.endpoints[0]}",
    )
    with running_console.console(*flags) as running:
        address = urlsplit(running.address)
        with nginx_before(address.port, tmp_path) as port:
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


def test_without_the_console_the_page_keeps_what_it_has(open_page, console_cluster, etcd):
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


def test_a_hidden_page_needs_no_connection(open_page, served, etcd):
    etcd.put("hidden/key", "one")
    page = open_page("keys/hidden/key")
    expect(page.get_by_label("Value", exact=True).last).to_contain_text("one")
    hide = "is => { Object.defineProperty(document, 'hidden', {value: is, configurable: true});"
    hide += "document.dispatchEvent(new Event('visibilitychange')) }"
    page.evaluate(hide, True)
    etcd.put("hidden/key", "two")
    page.evaluate(hide, False)
    expect(page.get_by_label("Value", exact=True).last).to_contain_text("two")


def test_a_console_that_hangs_is_noticed(open_page, console_cluster):
    with running_console.console(f"--endpoints={console_cluster.endpoints[0]}") as running:
        page = open_page(url=running.address)
        expect(page.get_by_role("heading", level=1)).to_contain_text("Everything works.")
        running.process.send_signal(signal.SIGSTOP)
        expect(page.get_by_text("The console does not answer.")).to_be_visible()
        expect(page.get_by_text("No connection")).to_be_visible()
        running.process.send_signal(signal.SIGCONT)
        expect(page.get_by_text("No connection")).to_be_hidden()
        page.close()


class BehindSignOn(ServedConsole):
    """Mounted in a program that sends people to its sign-on, once theirs has ended."""

    is_signed_on = True

    def application(self, etcd):
        def client_of(request):
            if not self.is_signed_on:
                raise HTTPException(303, headers={"location": "/sign-on"})
            return etcd

        return Starlette(routes=[Mount("/team/etcd", mounted(client_of))])


def test_an_open_page_ends_with_the_sign_on(open_page, console_cluster, monkeypatch):
    open_page.expects("404 (Not Found)")
    monkeypatch.setattr("etcd_pinwheel.console.messages.STREAM_SECONDS", 0.5)
    with BehindSignOn(console_cluster.endpoints) as program:
        page = open_page("client", url=f"{program.url}team/etcd")
        expect(page.get_by_role("heading", level=1)).to_contain_text("endpoints get calls")
        program.is_signed_on = False
        expect(page.get_by_text("You are not signed on here, or no longer.")).to_be_visible()
        page.close()
