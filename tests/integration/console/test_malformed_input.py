"""No request and no stored value makes the console fail, or send JSON that a browser rejects."""

import json
from base64 import b64encode
from http import HTTPStatus
from http.client import HTTPConnection
from urllib.parse import quote, urlencode

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from etcd_pinwheel.client.formats.suffixes import FORMATS
from etcd_pinwheel.client.recipes.configuration.release import Layer
from etcd_pinwheel.client.recipes.configuration.release_state import Head
from etcd_pinwheel.console.screens import SCREENS
from tests.support.malformed import EXTREME_JSON, as_bytes, each_extreme, mutated, mutated_json

FILE = b64encode(b'{"keys": [{"key": "sent/a", "value": "1"}]}').decode()
RESTORE = {"names": ["sent/a"], "at": 1, "known": 2}
UPLOAD = {"name": "a.json", "file": FILE, "encoding": "cp1252"}
TYPED = {"text": "a.b: 1", "format": "yaml", "profile": "default", "dotted_names": "nest"}


def unpublished(env, app="sent"):
    """Return the fields that name an environment, in its state before the first release."""
    return {"thing": f"{app}/{env}", "based_on": Head.parse(Layer(app, env), None).token}


BODIES = {
    "keys/save": {"name": "sent/a", "known": 0, "value": "1", "done": 0, "skipped": ["a"]},
    "keys/delete": {"folder": "sent/", "known": 2, "begin": "", "seen": 1},
    "keys/set-ttl": {"name": "sent/a", "known": 2, "ttl": 60},
    "keys/duplicate": {"name": "sent/", "to": "copied/"},
    "keys/rename": {"name": "sent/", "to": "moved/", "begin": "", "seen": 1},
    "keys/restore": {**RESTORE, "protected": "skip", "expired": "ttl", "ttl": 5},
    "keys/review": {"action": "restore", "fields": RESTORE},
    "keys/language": {"name": "a", "before": "", "after": "{"},
    "keys/syntax": {"text": "a: [", "language": "yaml"},
    "keys/bring-back": {"folder": "sent/", "since": 1, "at": 1, "seen": 1},
    "keys/import": {"file": FILE, "known": 2},
    "keys/difference": {"before": '{"a": 1}', "after": '{"a": 2}'},
    "keys/new-name": {"folder": "sent/", "typed": "a"},
    "locks/end": {"lease": "7b", "known": ""},
    "locks/unblock": {"key": "sent/a", "known": 2},
    "overview/defragment": {"member": "missing", "risk": "", "word": ""},
    "overview/promote": {"member": "nobody"},
    "settings/preview": {"thing": "sent/a", "base": 0, "changes": {"a.b": ["json", "[1]"]}},
    "settings/publish": {**unpublished("b"), "base": 0, "comment": "a", "count": 1, "changes": {}},
    "settings/back": {**unpublished("f"), "to": 1, "base": 0},
    "settings/again": {**unpublished("f"), "release": 1},
    "settings/undo": {**unpublished("f"), "release": 2, "to": 1},
    "settings/create-preview": {"app": "sent", "env": "c", "kind": "environment", **UPLOAD},
    "settings/create": {
        "app": "created",
        "env": "a",
        "comment": "a",
        **TYPED,
        **unpublished("a", "created"),
    },
    "settings/import-preview": {"thing": "sent/b", "mode": "merge", **TYPED},
    "settings/import": {**unpublished("d"), "base": 0, **UPLOAD},
    "settings/copy-preview": {"thing": "sent/e", "source": "b"},
    "settings/copy": {**unpublished("e"), "source": "b", "release": 1, "base": 0, "comment": "a"},
}
PAGES = [
    f"{name}/{read}".rstrip("/") for name, screen in SCREENS.items() for read in ("", *screen.reads)
]
OPTIONS = ("thing", "at", "time", "most", "begin", "with", "in", "key", "leases", "all", "release")
OPTIONS += ("format", "inherited", "instances", "filter", "leased", "restart", "leader_aware")
REGISTRATION = {"Addr": "10.0.0.7:80", "Metadata": {"weight": 1, "metadata": {"zone": "a"}}}
SHARES_THE_CONSOLE = settings(suppress_health_check=list(HealthCheck))

# Hypothesis blames the strategy if a thread of the console or the cluster draws a random number.
pytestmark = pytest.mark.filterwarnings("ignore:Do not use the `random` module")


def reject_constant(name):
    raise AssertionError(f"JSON.parse rejects {name}")


def send(served, path, body=None):
    """Send a request, check that the console handled it, and return the response's JSON."""
    connection = HTTPConnection("127.0.0.1", served.port, timeout=60)
    try:
        connection.request("GET" if body is None else "POST", f"/api/{path}", body)
        response = connection.getresponse()
        content = response.read()
    finally:
        connection.close()
    assert response.status != HTTPStatus.INTERNAL_SERVER_ERROR, f"{path:.200} {body!r:.200}"
    if "json" in response.getheader("content-type", ""):
        return json.loads(content, parse_constant=reject_constant)
    return None


@pytest.mark.parametrize("path", BODIES)
@pytest.mark.slow
def test_extreme_values_in_a_request_body(served, path):
    for body in each_extreme(BODIES[path]):
        send(served, path, body)


@SHARES_THE_CONSOLE
@given(path=st.sampled_from(list(BODIES)), data=st.data())
def test_any_request_body(served, path, data):
    send(served, path, data.draw(mutated_json(BODIES[path])))


@SHARES_THE_CONSOLE
@given(
    page=st.sampled_from(PAGES),
    query=st.dictionaries(
        st.sampled_from(OPTIONS), mutated("", "1", "sent/", "sent/a"), max_size=3
    ),
)
def test_any_query(served, page, query):
    send(served, f"{page}?{urlencode({name: as_bytes(text) for name, text in query.items()})}")


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("option", ["most", "with", "leases", "release", "thing"])
def test_a_huge_number_in_a_query(served, option):
    for page in PAGES:
        send(served, f"{page}?{urlencode({'thing': 'sent/a', option: '9' * 5000})}")


def test_every_screen_shows_a_store_with_extreme_values(served, etcd):
    lease = etcd.leases.grant(600)
    addresses = ["9" * 5000 + ":1", "a:" + "9" * 5000, "²:1"]
    registrations = [json.dumps({"Addr": each}) for each in addresses]
    for number, value in enumerate([*each_extreme(REGISTRATION), *registrations]):
        etcd.put(f"services/odd/{number}/1", value)
    etcd.put("services/odd/good/1", json.dumps(REGISTRATION | {"Addr": "1.1.1.1:1"}))
    for name, value in EXTREME_JSON.items():
        for version in (b"{}", b'{"a": %b}' % value):
            etcd.put(f"odd/{name}", version)
        etcd.put(f"odd-lock/{name}/{lease.id:x}", b'{"a": %b}' % value, lease=lease)
        etcd.put(f"settings/odd/{name}/releases/{1:010}", b'{"values": {"a": %b}}' % value)
        etcd.put(f"settings/odd/{name}/current", '{"release": 1, "latest": 1}')
    etcd.put(f"settings/odd/nan/releases/{'9' * 5000}", "{}")
    things = ["", "odd", "odd/", "odd-lock/nan", "odd/nan"]
    for screen in SCREENS:
        for thing in things:
            send(served, f"{screen}?thing={quote(thing)}")
    for name in EXTREME_JSON:
        assert "view" in send(served, f"keys?thing=odd/{name}")
        assert "view" in send(served, f"settings?thing=odd/{name}")
        send(served, f"settings/rows?thing=odd/{name}&release=1")
        send(served, f"settings/compare?thing=odd/{name}&with=nan")
        send(served, "settings/copy-preview", json.dumps({"thing": "odd/new", "source": name}))
        for file_format in FORMATS:
            send(served, f"settings/export?thing=odd/{name}&release=1&format={file_format}")
    assert "1.1.1.1:1" in json.dumps(send(served, "services?thing=odd&all=1"))
