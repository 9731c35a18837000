"""Logging in to ``pinwheel console`` when etcd has authentication enabled."""

import pytest
from playwright.sync_api import expect

from etcd_pinwheel import Client
from tests.support.cli.running_console import console
from tests.support.console.served_console import new_cluster
from tests.support.secured.tls_cluster import PASSWORD, lose_quorum, secured_cluster

pytestmark = pytest.mark.process


@pytest.fixture
def served(server_kind):
    """The command, started without a user. Ann can write prices and read texts."""
    with new_cluster(server_kind, "--bcrypt-cost=4", size=1) as cluster:
        with Client(cluster.endpoints) as etcd:
            for name in ("root", "ann"):
                etcd.auth.add_user(name, "secret")
                etcd.auth.add_role(name)
                etcd.auth.grant_role(name, name)
            etcd.auth.grant_permission("ann", "prices/", prefix=True)
            etcd.auth.grant_permission("ann", "texts/", prefix=True, write=False)
            for key in ("prices/boots", "salaries/ann", "texts/hello"):
                etcd.put(key, "1")
            etcd.auth.enable()
        with console("--write", f"--endpoints={cluster.endpoints[0]}") as running:
            yield running


def log_in(page, user, password):
    page.get_by_label("Username").fill(user)
    page.get_by_label("Password").fill(password)
    page.get_by_role("button", name="Log in").click()


def test_each_user_has_their_own_etcd_permissions(open_page, served, axe):
    open_page.expects("401 (Unauthorized)")
    page = open_page(url=served.address)
    log_in(page, "ann", "guess")
    expect(page.get_by_role("alert")).to_have_text("Incorrect username or password.")
    assert axe(page) == []
    log_in(page, "ann", "secret")
    page.get_by_role("link", name="Keys").click()
    prefixes = page.get_by_role("treeitem")
    expect(prefixes).to_have_text(["prices/1", "texts/1"])
    for prefix, key, buttons in (("texts/", "hello", 0), ("prices/", "boots", 1)):
        page.get_by_role("treeitem", name=prefix).click()
        page.get_by_role("treeitem", name=key).click()
        expect(page.get_by_role("heading", level=1)).to_have_text(prefix + key)
        expect(page.get_by_role("button", name="Edit")).to_have_count(buttons)
    with page.expect_event("load"):  # the old page may show the form before it reloads
        page.get_by_role("button", name="Log out ann").click()
    log_in(page, "root", "secret")
    expect(page.get_by_role("treeitem", name="salaries/")).to_be_visible()
    assert "token" not in page.url


def test_a_lost_quorum_is_named_without_cluster_details(open_page, server_kind):
    for status in ("401 (Unauthorized)", "409 (Conflict)", "503 (Service Unavailable)"):
        open_page.expects(status)
    with secured_cluster(server_kind) as cluster:
        endpoints, ca = ",".join(cluster.endpoints), cluster.client_settings["ca"]
        lose_quorum(cluster)
        with console(f"--endpoints={endpoints}", f"--cacert={ca}") as served:
            page = open_page(url=served.address)
            log_in(page, "root", PASSWORD)
            expect(page.get_by_role("alert")).to_contain_text("losing its quorum", timeout=30_000)
            text = page.inner_text("body")
            page.close()
    assert "Overview" not in text
    assert "127.0.0.1" not in text


def test_the_form_sets_the_focus_before_the_user_can_move_it(open_page, served):
    """The ``autofocus`` attribute acts a frame later, and Chromium complains if it comes second."""
    open_page.expects("401 (Unauthorized)")
    page = open_page(url=served.address)
    expect(page.get_by_label("Password")).to_be_visible()
    page.add_init_script("""
        new MutationObserver((_, observer) => {
          const password = document.querySelector('[name=password]');
          if (!password) return;
          observer.disconnect();
          window.firstFocus = document.activeElement.getAttribute('name');
          password.focus();
        }).observe(document, { childList: true, subtree: true });
    """)
    page.reload()
    expect(page.get_by_label("Password")).to_be_focused()
    page.evaluate("new Promise(requestAnimationFrame)")
    assert page.evaluate("window.firstFocus") == "user"
