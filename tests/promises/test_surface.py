"""Applications written for the last release find every documented name, and call it as before.

surface.json is the record of 1.1.0, without the names that its manual calls former or ignored.
"""

import json
import os
import re
import subprocess
import sys
from functools import cache
from importlib import metadata
from pathlib import Path
from pkgutil import resolve_name
from typing import Any

import pytest

import etcd_pinwheel
from tests.support.paths import ROOT
from tests.support.promises import surface
from tests.support.promises.breakage import breakage
from tests.support.promises.commands import commands
from tests.support.promises.interfaces import NAME_LISTS
from tests.support.promises.typed_program import typed_program

PACKAGE = "etcd_pinwheel"
REMOVED_OPTIONS = (
    "probe_timeout reprobe_first reprobe_max silence eject_after max_ejected_share hold_first"
    " hold_max forgiven_after slow_start latency_memory max_lag"
)
"""``HealthAwareOptions`` ignores these with a warning, and its signature omits them."""
REMOVED_EVENTS = (
    "CallOverdue CallWaiting CandidateConnected ProposalDropped QuorumChecked StreamsChanged"
)
REMOVED_ACTIONS = "CheckQuorum CheckStreams CloseCandidates OpenCandidate WakeCalls"
"""Only ``health_aware`` used these events and actions, for the failover that the channel does."""
REMOVED_METHODS = "avoids_endpoint", "holds_request"
"""The channel no longer asks ``HealthAware`` for what it now decides itself."""


def released() -> dict[str, Any]:
    removed_types = f"{REMOVED_EVENTS} {REMOVED_ACTIONS}".split()
    in_a_union = rf" \| balancers\.({'|'.join(removed_types)})\b"
    record: dict[str, Any] = json.loads(re.sub(in_a_union, "", surface.RECORD.read_text("utf-8")))
    balancers = record[f"{PACKAGE}.balancers"]
    for name in removed_types:
        del balancers[name]
    for name in REMOVED_METHODS:
        del balancers["HealthAware"][name]
    options = balancers["HealthAwareOptions"]
    for name in REMOVED_OPTIONS.split():
        del options[name]
        options["()"] = re.sub(rf", {name}: [^,]+", "", options["()"])
    return record


RELEASED = released()
CHANGED_NAMES = [
    "etcd_pinwheel.AsyncNamespace.once: every was 'day' by default, is None",
    "etcd_pinwheel.AsyncNamespace.queue: retry_delay was 0 by default, is None",
    "etcd_pinwheel.AsyncReleases.widen_trial: percent was 100 by default, is None",
    "etcd_pinwheel.BalancingPolicy.(): first_attempt_share was 1.0 by default, is None",
    "etcd_pinwheel.EmptyConfigWarning is missing",
    "etcd_pinwheel.InsecurePasswordWarning is missing",
    "etcd_pinwheel.Namespace.once: every was 'day' by default, is None",
    "etcd_pinwheel.Namespace.queue: retry_delay was 0 by default, is None",
    "etcd_pinwheel.Releases.widen_trial: percent was 100 by default, is None",
]
"""The intended differences. Each has a step in docs/reference/upgrading.md."""
CHANGED_COMMANDS = [
    "pinwheel once.--every: was choice, 'day'",
    "pinwheel settings copy.--based-on: was integer, None",
    "pinwheel settings publish.--based-on: was integer, None",
    "pinwheel settings widen.--percent: was float, 100.0",
]
NEW_RESULTS = ["widen_trial", "promote", "end_trial"]
"""The methods of ``Releases`` that returned None, and now return a result."""


@cache
def present() -> dict[str, Any]:
    return surface.read_modules()


def test_names_and_signatures_are_kept() -> None:
    modules = {name: table for name, table in RELEASED.items() if name.startswith(PACKAGE)}
    assert list(breakage(modules, present())) == CHANGED_NAMES


@pytest.mark.parametrize("kind", NAME_LISTS)
def test_listed_names_are_kept(kind: str) -> None:
    assert set(RELEASED[kind]) - set(NAME_LISTS[kind]()) == set()


def test_a_change_of_the_package_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    before = present()
    monkeypatch.delattr(etcd_pinwheel.Client, "compact")
    monkeypatch.setattr(etcd_pinwheel.Lock, "release", etcd_pinwheel.Lock.open)
    assert list(breakage(before, surface.read_modules())) == [
        "etcd_pinwheel.Client.compact is missing",
        "etcd_pinwheel.Lock.release: takes no timeout= now",
    ]


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ({"f": "() -> int"}, {}, "f is missing"),
        ({"C": {"x": "int"}}, {"C": {}}, "C.x is missing"),
        ({"C": {"class": "A, object"}}, {"C": {"class": "object"}}, "C.class: is no A any more"),
        ({"E": {"A": "= 1"}}, {"E": {"A": "= 2"}}, "E.A: was 1"),
        ({"T": "= A | B"}, {"T": "= B | C"}, "T: was A"),
        ({"f": "(a: int) -> int"}, {"f": "() -> int"}, "f: takes no a= now"),
        ({"f": "(a: int) -> int"}, {"f": "(*, a: int) -> int"}, "f: argument 1 was a"),
        ({"f": "(a: A, b: B) -> C"}, {"f": "(b: B, a: A) -> C"}, "f: argument 1 was a"),
        ({"f": "(*, a: int = 1) -> int"}, {"f": "(*, a: int) -> int"}, "f: needs a now"),
        ({"f": "() -> int"}, {"f": "(*, a: int) -> int"}, "f: needs a now"),
        ({"f": "(a: int = 1) -> C"}, {"f": "(a: int = 2) -> C"}, "f: a was 1 by default, is 2"),
        ({"f": "(*a: int) -> int"}, {"f": "(a: int = 1) -> int"}, "f: takes no *a now"),
        ({"f": "(**a: int) -> int"}, {"f": "(*, a: int = 1) -> int"}, "f: takes no **a now"),
        ({"f": "async () -> int"}, {"f": "() -> int"}, "f: was async"),
        (
            {"get": {"--rev": "= integer, 0"}},
            {"get": {"--rev": "= text, 0"}},
            "get.--rev: was integer, 0",
        ),
    ],
)
def test_a_broken_promise_is_reported(old: Any, new: Any, problem: str) -> None:
    assert problem in list(breakage(old, new))


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("(a: int) -> int", "(a: int, b: int = 1, *, c: int = 2) -> int"),
        ("(*, a: int) -> int", "(a: int = 1) -> int"),
        ("(*, a: int = ...) -> int", "(*, a: int = 3) -> int"),
        ("(a: int, **others: int) -> int", "(a: int, **settings: int) -> int"),
    ],
)
def test_additions_are_allowed(old: str, new: str) -> None:
    assert list(breakage({"f": old}, {"f": new, "g": "() -> int"})) == []


@pytest.mark.slow
@pytest.mark.timeout(300)
def test_type_checkers_accept_the_released_calls(tmp_path: Path) -> None:
    """They must know the types: a signature that has become Any is an error in the program."""
    kept = {
        name: row
        for name, row in RELEASED[PACKAGE].items()
        if f"{PACKAGE}.{name} is missing" not in CHANGED_NAMES
    }
    for name in ("Releases", "AsyncReleases"):
        kept[name] = kept[name] | {
            method: kept[name][method].replace("-> None", "-> object") for method in NEW_RESULTS
        }
    (tmp_path / "released.py").write_text(typed_program(RELEASED | {PACKAGE: kept}))
    broken = {"Member": {"id": "str", "of": "(name: str) -> Member"}, "get": "(key: int) -> Op"}
    (tmp_path / "broken.py").write_text(typed_program({"etcd_pinwheel": broken}))
    no_cache = f"--cache-dir={os.devnull}"  # a concurrent mypy may have locked the shared one
    done = subprocess.run(
        [
            sys.executable,
            "-m",
            "mypy",
            "--strict",
            "--config-file",
            "",
            no_cache,
            *tmp_path.iterdir(),
        ],
        cwd=ROOT,
        env={"MYPYPATH": str(ROOT / "src"), "PATH": "/usr/bin:/bin"},
        capture_output=True,
        text=True,
        check=False,
    )
    errors = [line for line in done.stdout.splitlines() if "error:" in line]
    assert [line for line in errors if "broken.py" not in line] == [], done.stdout + done.stderr
    assert len(errors) == 3


def test_documented_paths_can_be_imported() -> None:
    for module, names in RELEASED["shown paths"].items():
        for name in names.split():
            assert resolve_name(f"{module}.{name}") is not None


@pytest.mark.parametrize(
    ("text", "names"),
    [
        ("from etcd_pinwheel import Client, put", ["Client", "put"]),
        ("from etcd_pinwheel import Client    # was: import etcd3", ["Client"]),
        ("from etcd_pinwheel import Client as Etcd, put", ["Client", "put"]),
        (
            "from etcd_pinwheel import (\n    Client,  # sync, blocking\n    put,\n)",
            ["Client", "put"],
        ),
        ("Use `etcd_pinwheel.Client`.", ["Client"]),
    ],
)
def test_the_recorder_finds_imported_names(text: str, names: list[str]) -> None:
    assert list(surface.paths_in(text)) == [(PACKAGE, name) for name in names]


def test_variables_are_read_as_before() -> None:
    for variable, row in RELEASED["variables"].items():
        text, _, value = row.partition(" -> ")
        setting = variable.removeprefix("ETCD_PINWHEEL_").lower()
        assert repr(surface.setting_read(setting, text)) == value, variable


@pytest.mark.parametrize("command", [(), ("restore",)])
def test_flags_and_their_defaults_are_kept(command: tuple[str, ...]) -> None:
    found = surface.flags(*command)
    for flag, default in RELEASED[" of ".join(("flags", *command))].items():
        assert found[flag] == default or default.endswith("(refused)")


def test_commands_and_their_flags_are_kept() -> None:
    assert list(breakage(RELEASED["commands"], commands())) == CHANGED_COMMANDS


def test_fixtures_are_kept() -> None:
    assert RELEASED["pytest fixtures"].items() <= surface.fixtures().items()


def test_entry_points_are_kept(monkeypatch: pytest.MonkeyPatch) -> None:
    # tooz imports eventlet if it is installed, and eventlet's dependencies warn on import
    monkeypatch.setitem(sys.modules, "eventlet", None)
    for group, points in RELEASED["entry points"].items():
        installed = metadata.distribution("etcd-pinwheel").entry_points.select(group=group)
        for name in points:
            assert installed[name].load()
