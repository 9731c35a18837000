"""Programs written for an earlier release find everything they use, and call it as before."""

import copy
import json
import os
import subprocess
import sys
from functools import cache
from importlib import import_module, metadata
from pathlib import Path
from pkgutil import resolve_name
from typing import Any

import pytest
from etcd_pinwheel.former_paths import FORMER_HOMES

import etcd_pinwheel
from tests.support.paths import PROMISES, ROOT
from tests.support.promises import surface
from tests.support.promises.breakage import breakage
from tests.support.promises.commands import commands
from tests.support.promises.interfaces import NAME_LISTS
from tests.support.promises.typed_program import typed_program

PACKAGE = "etcd_pinwheel"


def without_move(table):
    """Drop ``move(streams)``, a method marked as private that took the client's private core."""
    if str(table.get("move")).startswith("(streams: "):
        del table["move"]
    return table


RELEASES = {
    path.stem.removeprefix("surface-"): json.loads(path.read_text(), object_hook=without_move)
    for path in sorted(PROMISES.glob("surface-*.json"))
}
# The records followed Call.subchannel into the channel's internals, although every release has
# marked it as private and kept it out of the API index. Only its address stays.
for _release in RELEASES.values():
    if _call := _release[PACKAGE].get("Call"):
        _call["subchannel"] = {
            key: _call["subchannel"][key] for key in ("class", "url", "endpoint")
        }
each_release = pytest.mark.parametrize("release", RELEASES)

CORRECTED = {
    "etcd_pinwheel.Config.(): balancer was 'round_robin' by default, is 'health_aware'": (
        "round_robin keeps sending calls to members that hang; balancer='round_robin' asks for it"
    ),
    "etcd_pinwheel.Config.(): reconnect_backoff_max was 5.0 by default, is 2.0": (
        "a member that is back served nothing for up to 5 seconds"
    ),
    "etcd_pinwheel.NoSpace.class: is no Refused any more": (
        "the write may have been applied; where it was rejected, the error is NoSpaceRefused"
    ),
    "etcd_pinwheel.balancers.HealthAwareOptions.(): slow_start was 5.0 by default, is 1.0": (
        "a member that is back had too small a share for too long"
    ),
    "etcd_pinwheel.balancers.HealthAwareOptions.(): latency_memory was 10.0 by default, is 2.0": (
        "a member that was slow once was avoided for too long"
    ),
    "etcd_pinwheel.balancers.HealthAwareOptions.(): stream_check_interval was 1.0 by default, "
    "is 2.25": "idle clients cost etcd five times the CPU of round_robin",
    **{
        f"etcd_pinwheel.{name}.class: is no Generic any more": "its parameters were private classes"
        for kind in ("Leadership", "Lease", "Lock", "Watch")
        for name in (kind, f"Async{kind}")
    },
}
"""Deliberate changes, each with its reason."""


@cache
def present() -> dict[str, Any]:
    return surface.read_modules()


def modules_of(release: str) -> dict[str, Any]:
    """Return the tables of the modules that were public in a release."""
    return {name: table for name, table in RELEASES[release].items() if name.startswith(PACKAGE)}


@each_release
def test_names_and_signatures_are_kept(release: str) -> None:
    problems = breakage(modules_of(release), present())
    assert [line for line in problems if line not in CORRECTED] == []


@pytest.mark.parametrize("kind", NAME_LISTS)
def test_listed_names_are_kept(kind: str) -> None:
    promised = {name for release in RELEASES.values() for name in release.get(kind, ())}
    assert promised, f"no release records {kind}"
    assert promised - set(NAME_LISTS[kind]()) == set()


def test_every_listed_correction_is_still_needed() -> None:
    lines = {line for release in RELEASES for line in breakage(modules_of(release), present())}
    assert CORRECTED.keys() <= lines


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


CORRECTED_TYPES = [("Instance", "weight")]
"""Attributes whose type was wrong: other programs register instances with weights such as 0.5."""


@pytest.mark.timeout(300)
def test_type_checkers_accept_the_calls_of_each_release(tmp_path: Path) -> None:
    """They must know the types: a signature that has become Any is an error in the program."""
    for release, promised in copy.deepcopy(RELEASES).items():
        for name, attribute in CORRECTED_TYPES:
            promised["etcd_pinwheel"].get(name, {}).pop(attribute, None)
        (tmp_path / f"uses_{release}.py").write_text(typed_program(promised))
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
    assert [line for line in errors if "broken.py" not in line] == [], done.stderr
    assert len(errors) == 3


@each_release
def test_former_modules_of_public_names_can_be_imported(release: str) -> None:
    """Where a module has moved, ``FORMER_HOMES`` in former_paths.py needs a row for it."""
    public = [import_module(name) for name in surface.MODULES]
    for home, names in RELEASES[release]["homes"].items():
        module = import_module(home)
        for name in names.split():
            values = [getattr(each, name) for each in public if hasattr(each, name)]
            assert getattr(module, name) in values, f"{home} has another {name} than the public one"


@pytest.mark.parametrize("module", FORMER_HOMES)
def test_no_former_module_path_is_in_use(module: str) -> None:
    """The finder is asked last: a row for a module that exists would have no effect."""
    path = Path(etcd_pinwheel.__file__).parent / module.replace(".", "/")
    assert not path.exists()
    assert not path.with_suffix(".py").exists()


@each_release
def test_documented_paths_can_be_imported(release: str) -> None:
    for module, names in RELEASES[release].get("shown paths", {}).items():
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


@each_release
def test_variables_are_read_as_before(release: str) -> None:
    for variable, row in RELEASES[release]["variables"].items():
        text, _, value = row.partition(" -> ")
        setting = variable.removeprefix("ETCD_PINWHEEL_").lower()
        assert repr(surface.setting_read(setting, text)) == value, variable


@pytest.mark.parametrize("command", [(), ("restore",)])
def test_flags_and_their_defaults_are_kept(command: tuple[str, ...]) -> None:
    found = surface.flags(*command)
    for promised in RELEASES.values():
        for flag, default in promised[" of ".join(("flags", *command))].items():
            assert found[flag] == default or default.endswith("(refused)")


def test_commands_and_their_flags_are_kept() -> None:
    found = commands()
    for promised in RELEASES.values():
        assert list(breakage(promised.get("commands", {}), found)) == []


def test_fixtures_are_kept() -> None:
    found = surface.fixtures()
    for promised in RELEASES.values():
        assert promised["pytest fixtures"].items() <= found.items()


@each_release
def test_entry_points_are_kept(release: str, monkeypatch: pytest.MonkeyPatch) -> None:
    # tooz imports eventlet if it is installed, and eventlet's dependencies warn on import
    monkeypatch.setitem(sys.modules, "eventlet", None)
    for group, points in RELEASES[release]["entry points"].items():
        installed = metadata.distribution("etcd-pinwheel").entry_points.select(group=group)
        for name in points:
            assert installed[name].load()
