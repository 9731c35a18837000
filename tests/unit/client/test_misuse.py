"""An invalid argument is rejected by name before anything is sent."""

import inspect
import re
from annotationlib import Format
from collections.abc import Callable, Iterator
from typing import Any

import etcd_pinwheel
from etcd_pinwheel import Client, EtcdError, InvalidArgument, Txn
from etcd_pinwheel.client.sync import kv, maintenance, members

MODULES = {each.__name__ for each in (kv, members, maintenance)}
STREAMS = {"watch", "watch_prefix", "lease", "snapshot", "snapshot_chunks"}
NOWHERE = "http://127.0.0.1:1"
VALID = {
    "key": "k",
    "prefix": "k",
    "revision": 1,
    "member": 1,
    "target": 1,
    "version": "3.6",
    "peer_urls": "http://a:2380",
    "endpoint": NOWHERE,
    "txn": Txn().then(etcd_pinwheel.put("k")),
}
"""Valid values for required arguments, used while another argument is invalid."""
INVALID: dict[str, list[Any]] = {
    "int": [object(), "1", 1.5, 2**70, [1]],
    "bool": [object(), "yes", 1.5, 2**70],
    "KeyLike": [object(), 1, None, "\ud800"],
    "float | None": [object(), "1", -1, True],
    "Duration | None": [object(), "1", -1, True],
}
"""Invalid values by annotation. Any other annotation gets an object()."""
TRUTHY = {("get", "serializable"), ("list", "serializable")}
"""The parameters that accept any value."""


def operations(etcd: Client) -> Iterator[tuple[str, Callable[..., Any]]]:
    """Yield every method that is built from an operation, and the transaction builders."""
    for group in (etcd, etcd.members, etcd.maintenance):
        for name, method in inspect.getmembers(type(group), inspect.isfunction):
            if method.__module__ in MODULES and name not in STREAMS:
                yield name, getattr(group, name)
    yield "compact", etcd.compact
    for name in ("put", "get", "delete", "version", "create_revision", "mod_revision", "value"):
        yield name, getattr(etcd_pinwheel, name)


def misuses(name: str, method: Callable[..., Any]) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield each parameter with each of its invalid values."""
    parameters = inspect.signature(method, annotation_format=Format.STRING).parameters.values()
    required = {one.name: VALID[one.name] for one in parameters if one.default is one.empty}
    for one in parameters:
        if (name, one.name) in TRUTHY:
            continue
        for wrong in INVALID.get(one.annotation, [object()]):
            yield one.name, {**required, one.name: wrong}


def error_message(method: Callable[..., Any], given: dict[str, Any]) -> str:
    """Return the call's InvalidArgument message, or '' if it passes validation."""
    try:
        for _ in method(**given):  # pages() validates on the first iteration
            break
    except InvalidArgument as error:
        return str(error)
    except EtcdError:
        pass
    return ""


def test_misuse_names_the_argument() -> None:
    with Client(NOWHERE, timeout=0.01) as etcd:
        # A list, because the client and transactions both have a get(), a put() and a delete()
        results = [
            (f"{name}({argument}={given[argument]!r})", argument, error_message(method, given))
            for name, method in operations(etcd)
            for argument, given in misuses(name, method)
        ]
    unnamed = [
        (call, text) for call, name, text in results if not re.search(f"{name}(:| must) ", text)
    ]
    assert not unnamed
    calls = {call for call, _, _ in results}
    assert {"put(value=1)", "pages(page_size='1')", "commit(timeout='1')"} <= calls
