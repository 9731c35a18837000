"""The channel and the login: each field has one writer, and each state leads to CLOSED."""

import ast
from collections import defaultdict
from pathlib import Path

from etcd_pinwheel import client
from etcd_pinwheel.client.channel.subchannel import TRANSITIONS, State

ROOT = Path(client.__file__).parent
OWNERS = [*ROOT.glob("channel/**/*.py"), *ROOT.glob("auth/*.py"), ROOT / "runtime/dispatcher.py"]
HANDLES = {"channel", "subchannel", "pool", "guard", "dispatcher", "login", "checks"}


def nodes(path):
    return ast.walk(ast.parse(path.read_bytes()))


def stores(tree):
    return [e for e in tree if isinstance(e, ast.Attribute) and isinstance(e.ctx, ast.Store)]


def test_after_construction_only_one_module_assigns_a_field():
    writers, shared = defaultdict(set), set()
    for path in OWNERS:
        methods = [
            e for e in nodes(path) if isinstance(e, ast.FunctionDef) and e.name != "__init__"
        ]
        for store in stores(node for each in methods for node in ast.walk(each)):
            writers[store.attr].add(path.name)
            if ast.unparse(store.value) != "self":
                shared.add(store.attr)
    assert writers["connectivity"] == {"pool.py"}
    assert {name: writers[name] for name in shared if len(writers[name]) > 1} == {}


def test_the_rest_of_the_client_assigns_no_field_of_the_channel():
    found = [
        f"{path.name}: {ast.unparse(store)}"
        for path in set(ROOT.rglob("*.py")).difference(OWNERS)
        if any(f"{name}.".encode() in path.read_bytes() for name in HANDLES)  # parsing is slow
        for store in stores(nodes(path))
        if HANDLES & {each.lstrip("_") for each in ast.unparse(store.value).split(".")}
    ]
    assert found == []


def test_only_the_pool_changes_a_subchannels_state():
    assert [path.name for path in OWNERS if b".enter(" in path.read_bytes()] == ["pool.py"]


def test_a_retired_subchannel_can_only_close():
    retired = {State.DRAINING, State.ABANDONED, State.CLOSED}
    assert all(retired.issuperset(TRANSITIONS[state]) for state in retired)
    assert all(State.ABANDONED in TRANSITIONS[state] for state in set(State) - retired)
