"""The console's parsers of stored values, imported files and its notes file accept any input."""

import json
from base64 import b64encode
from contextlib import suppress

import pytest
from hypothesis import assume, example, given
from hypothesis import strategies as st

from etcd_pinwheel.client.recipes.configuration.masking import mask
from etcd_pinwheel.console.comparison import compare
from etcd_pinwheel.console.fields import Fields
from etcd_pinwheel.console.json_text import as_json
from etcd_pinwheel.console.names import BadName, key_of, name_of
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.notes_file import NewRoles, Note, NotesFile
from etcd_pinwheel.console.screen import ActionRejected
from etcd_pinwheel.console.screens.keys.exchange import Entry, _encode, parse_file
from etcd_pinwheel.console.screens.services.states import in_order
from etcd_pinwheel.console.screens.settings.uploads import Upload
from etcd_pinwheel.console.values import KUBERNETES, is_kubernetes, masked_short, short, shown_value
from tests.support.malformed import as_bytes, each_extreme, mutated, mutated_json

NOW = 1_798_222_900.0
VALUE = {"apiVersion": "v1", "spec": {"ports": [80]}}
CONFIG_MAP = "k8s\0\n\x0f\n\x02v1\x12\tConfigMap\x12\0"
EXPORT = {
    "keys": [{"key": "a", "value": {"base64": "AAE="}}],
    "leased": [{"key": "b", "value": "", "lease": "7b", "ttl": 60}],
    "leased_omitted": 1,
}
VALUES = st.binary() | st.text().map(str.encode)
SETTINGS_FILES = {
    "a.yaml": "a: &x {b.c: [1]}\n---\nspring.profiles: prod\nd: *x\n",
    "a.json": '{"a": {"b": [1.5, null]}}',
    "a.toml": "[a]\nb = 2026-01-02\n",
    "a.env": "A__B='1'\nC=${A__B}\n",
    "a.properties": "a.b[0]=\\u00e9\n",
}
LINES = ({"time": NOW - 50, "revision": 7}, {"time": NOW - 50, "roles": {"alder": "leads"}})


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("notes")


def preview(value):
    shown = shown_value(value)
    is_kubernetes(b"/registry/a", value)
    summaries = short(value), masked_short(b"a", value, mask)
    as_json([shown, summaries, compare(json.dumps(VALUE), shown.text)]).encode()
    if shown.is_editable:
        assert shown.text.encode() == value


def read_import(content):
    with suppress(ActionRejected):
        parse_file(b64encode(content).decode())


@given(mutated_json(VALUE) | mutated(CONFIG_MAP).map(lambda text: text.encode("latin-1", "ignore")))
def test_any_value_has_a_preview(value):
    preview(value)


def test_extreme_values_have_a_preview():
    for value in each_extreme(VALUE):
        preview(value)


def test_an_endless_length_is_not_a_kubernetes_object():
    """Decoding a varint of any length would take quadratic time."""
    padded_length = b"\x84" + b"\x80" * 100 + b"\0"
    assert short(KUBERNETES + b"\n" + padded_length + b"\n\x02v1") == "Kubernetes"


@given(mutated_json(EXPORT))
def test_any_imported_file(content):
    read_import(content)


def test_extreme_values_in_an_imported_file():
    for content in each_extreme(EXPORT):
        read_import(content)


@given(st.dictionaries(st.binary(min_size=1), VALUES, min_size=1, max_size=3))
def test_exported_keys_survive_a_round_trip(keys):
    assume(not any(is_kubernetes(*each) for each in keys.items()))
    entries = [{"key": _encode(key), "value": _encode(value)} for key, value in keys.items()]
    content = json.dumps({"keys": entries}, ensure_ascii=False).encode()
    entries = parse_file(b64encode(content).decode()).entries
    assert entries == {key: Entry(value) for key, value in keys.items()}


@pytest.mark.parametrize("name", SETTINGS_FILES)
@given(data=st.data(), profile=st.sampled_from(["", "prod"]))
def test_any_settings_file(name, data, profile):
    content = b64encode(as_bytes(data.draw(mutated(SETTINGS_FILES[name])))).decode()
    with suppress(ActionRejected):
        as_json(Upload.of(Fields({"name": name, "file": content, "profile": profile})).parse())


@given(mutated("a/\\xff\\u202e\\U0001f600\\\\"))
def test_any_key_name(name):
    with suppress(BadName):
        assert key_of(name_of(key_of(name))) == key_of(name)


@given(mutated("10.0.0.7:8080"))
@example("9" * 5000 + ":1")
def test_any_address_can_be_sorted(address):
    assert in_order(f"{address}.9") < in_order(f"{address}.10")


def read_notes(folder, line):
    """Read a notes file with this line between two valid ones, and use its timeline."""
    first, last = Note(5, NOW - 100), Note(9, NOW - 10)
    file = NotesFile(folder, 1)
    file.replace([first])
    file.path.write_bytes(file.path.read_bytes() + line + b"\n")
    file.add(last)
    notes = Notes(folder, lambda: NOW)
    notes.open(1)
    assert notes.latest.revision == last.revision
    times = [each.seconds for each in notes.shown()]
    times += [each.seconds for changes in notes.roles.values() for each in changes]
    times += [notes.time_of(revision) or 0 for revision in range(11)]
    for seconds in times:
        round(seconds * 1000)
        notes.revision_at(seconds)


@given(line=mutated_json(*LINES))
def test_any_line_in_the_notes_file(folder, line):
    read_notes(folder, line)


@pytest.mark.parametrize("fields", LINES, ids=["revision", "roles"])
def test_extreme_values_in_the_notes_file(folder, fields):
    for line in each_extreme(fields):
        read_notes(folder, line)


TIMES = st.integers(0, 2**42).map(lambda milliseconds: milliseconds / 1000)
NOTES = st.builds(Note, st.integers(0, 2**63 - 1), TIMES, st.booleans())
ROLES = st.builds(NewRoles, st.dictionaries(st.text(), st.sampled_from(["leads", "down"])), TIMES)


@given(lines=st.lists(NOTES | ROLES, max_size=3))
def test_notes_survive_a_round_trip(folder, lines):
    file = NotesFile(folder, 2)
    file.replace(lines)
    assert list(file.read()) == lines
