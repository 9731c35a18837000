"""The JSON gateway: the same HTTP requests to both servers.

Only the differences that ``DELIBERATE`` lists are allowed, and the texts about a malformed body.
"""

import base64
import http.client
import json
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from typing import Any

import pytest

from etcd_pinwheel.protos import rpcs
from tests.support.lockstep.comparison import between
from tests.support.lockstep.pages import both
from tests.support.lockstep.pair import Disagreement, Pair
from tests.support.lockstep.remote import Remote
from tests.support.real_etcds import CURRENT, since


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


A, B = b64("a"), b64("b")

NEWER_REQUESTS = [
    ("/v3/kv/range", '{"key": "YQ"}'),
    ("/v3/kv/range", '{"key": "_-8="}'),
    ("/v3/kv/range", '{"key": "_-8"}'),
    ("/v3/kv/range", '{"key": "/+8"}'),
    ("/v3/kv/range", '{"key": "_+8="}'),
    ("/v3/kv/range", '{"key": "YWJjZ"}'),
    ("/v3/kv/range", '{"key": [97]}'),
    ("/v3/nothing", "{}"),
    ("/v3/kv/", "{}"),
]
"""Cases that differ up to etcd 3.5, which accepted one form of Base64 and Go's form of bytes."""

CONDITION = {"key": A, "target": "VERSION", "result": "GREATER", "version": "0"}
PUT = {"request_put": {"key": A, "value": B, "prev_kv": True}}
RANGE = {"requestRange": {"key": A, "rangeEnd": "AA==", "sortOrder": "DESCEND"}}
MISSPELLED = json.dumps({"compare": [CONDITION | {"target": "CREATED"}], "success": [PUT]})

DELIBERATE = [
    # Path, body, etcd's status and the bundled server's.
    # etcd ignores what follows the first value, which may be a second request that is lost:
    ("/v3/kv/range", f'{{"key": "{A}"}} {{"key": "{B}"}}', 200, 400),
    # It ignores misspelled options, also the target of a condition, which then is another one:
    pytest.param(
        "/v3/kv/range", f'{{"key": "{A}", "sort_order": "descend"}}', 200, 400, marks=since("3.6")
    ),
    pytest.param("/v3/kv/txn", MISSPELLED, 200, 400, marks=since("3.6")),
]

REQUESTS: list[tuple[str, Any]] = [
    ("/v3/kv/put", {"key": A, "value": b64("1")}),
    ("/v3/kv/put", {"key": B, "value": "/+8=", "lease": "404"}),
    ("/v3/kv/range", {"key": A}),
    ("/v3beta/kv/range", {"key": A, "range_end": "AA==", "limit": 1}),
    ("/v3/kv/range", {"key": A, "revision": "999"}),
    ("/v3/kv/range", {"key": A, "sort_order": "DESCEND"}),
    ("/v3/kv/range", {"key": A, "limit": "many"}),
    ("/v3/kv/range", ""),
    ("/v3/kv/range", "{"),
    ("/v3/kv/txn", {"compare": [CONDITION], "success": [PUT, RANGE], "failure": [RANGE]}),
    ("/v3/kv/deleterange", {"key": A, "prev_kv": True}),
    ("/v3/kv/compaction", {"revision": 1}),
    ("/v3/lease/grant", {"ID": 7, "TTL": "100"}),
    ("/v3/lease/leases", {}),
    ("/v3/lease/keepalive", '{"ID": 7}\n{"ID": "404"}'),
    ("/v3/lease/revoke", {"ID": "7"}),
    ("/v3/kv/lease/revoke", {"ID": "7"}),
    ("/v3/cluster/member/list", {}),
    ("/v3/maintenance/alarm", {"action": "GET"}),
    ("/v3/auth/status", {}),
    ("/v3/auth/authenticate", {"name": "root", "password": "x"}),
    ("/v3/auth/role/get", {"role": "none"}),
    ("/v3/election/leader", {"name": A}),
]


def lines(body: str) -> list[Any]:
    """Return the documents of a response, without the error fields that only one release has."""
    documents = [json.loads(line) for line in body.splitlines()] if body.startswith("{") else [body]
    for document in documents:
        if "code" in document:
            document.pop("details", None)
            document.pop("error", None)
            if document["code"] == 3 and "etcdserver:" not in document["message"]:
                document["message"] = "malformed"
    return documents


def test_responses_match_etcd(pair: Pair) -> None:
    newer = NEWER_REQUESTS if CURRENT.is_since("3.6") else []
    for path, body in [*REQUESTS, *newer]:
        sent = body if isinstance(body, str) else json.dumps(body)
        etcd, bundled = both(pair, path, "POST", sent)
        found = list(between(lines(etcd.body), lines(bundled.body), "body"))
        found += between(etcd.status, bundled.status, "status")
        found += between(etcd.content_type, bundled.content_type, "content-type")
        if found:
            raise Disagreement(f"POST {path} {sent}", found)


@pytest.mark.parametrize(("path", "body", "etcd_status", "our_status"), DELIBERATE)
def test_deliberate_differences(
    pair: Pair, path: str, body: str, etcd_status: int, our_status: int
) -> None:
    etcd, bundled = both(pair, path, "POST", body)
    assert (etcd.status, bundled.status) == (etcd_status, our_status)


@contextmanager
def watching(side: Remote) -> Iterator[Callable[[], Any]]:
    """Watch a key; yield a function that returns the next reply, as soon as it has come."""
    connection = http.client.HTTPConnection(side.endpoint, timeout=20)
    create = {"create_request": {"key": A, "prev_kv": True, "watch_id": 5}}
    connection.request("POST", "/v3/watch", json.dumps(create))
    with closing(connection), connection.getresponse() as response:
        yield lambda: json.loads(response.readline())


def test_a_watch(pair: Pair) -> None:
    with watching(pair.etcd) as etcd, watching(pair.bundled) as bundled:
        found = list(between(etcd(), bundled(), "created"))
        for value in (b"1", b"2"):
            pair.call(rpcs.KV_PUT, key=b"a", value=value)
            found += between(etcd(), bundled(), "put")
        pair.call(rpcs.KV_DELETE_RANGE, key=b"a")
        found += between(etcd(), bundled(), "deleted")
        assert not found


HEADERS = {"origin": "https://example.com", "access-control-request-method": "POST"}
SHARED = ("access-control-allow-origin", "access-control-allow-methods", "connection")


@pytest.mark.parametrize(
    ("method", "path"),
    [
        ("OPTIONS", "/v3/kv/range"),
        ("GET", "/health"),
        pytest.param("GET", "/v3/kv/range", marks=since("3.6")),  # 405 up to 3.5
    ],
)
def test_cross_origin_requests_match_etcd(pair: Pair, method: str, path: str) -> None:
    def ask(side: Remote) -> tuple[int, list[str | None]]:
        connection = http.client.HTTPConnection(side.endpoint, timeout=20)
        connection.request(method, path, headers=HEADERS)
        response = connection.getresponse()
        response.read()
        connection.close()
        return response.status, [response.getheader(name) for name in SHARED]

    etcd, bundled = pair.on_each(ask)
    assert etcd == bundled


@pytest.mark.slow
def test_tokens(start_servers: Any) -> None:
    """A token is taken from the header ``Authorization``, as etcd's documentation shows."""
    pair: Pair = start_servers().pair
    password = {"name": "root", "password": "secret"}
    for path, body in [
        ("/v3/auth/user/add", password),
        ("/v3/auth/role/add", {"name": "root"}),
        ("/v3/auth/user/grant", {"user": "root", "role": "root"}),
        ("/v3/auth/enable", {}),
    ]:
        etcd, bundled = both(pair, path, "POST", json.dumps(body))
        assert lines(etcd.body) == lines(bundled.body)

    def ask(side: Remote) -> list[tuple[int, Any]]:
        connection = http.client.HTTPConnection(side.endpoint, timeout=20)

        def post(path: str, body: Any, **headers: str) -> tuple[int, Any]:
            connection.request("POST", path, json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, lines(response.read().decode())[0]

        token = post("/v3/auth/authenticate", password)[1]["token"]
        read = {"key": A}
        answers = [
            post("/v3/auth/authenticate", password | {"password": "wrong"}),
            post("/v3/kv/range", read),
            post("/v3/kv/range", read, Authorization="wrong"),
            post("/v3/kv/range", read, Authorization=token),
        ]
        connection.close()
        return answers

    etcd_answers, our_answers = pair.on_each(ask)
    assert etcd_answers == our_answers
    assert [status for status, _ in our_answers] == [400, 400, 401, 200]
