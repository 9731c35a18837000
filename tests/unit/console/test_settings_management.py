"""Uploads, exports, names, model defaults and comparisons on the Settings screen."""

import asyncio
import threading
from base64 import b64encode

import pytest
from pydantic import BaseModel, SecretStr

from etcd_pinwheel import InvalidArgument, load_settings
from etcd_pinwheel.base.text.limits import MAX_FILE_BYTES
from etcd_pinwheel.client.formats.suffixes import WRITABLE_FORMATS
from etcd_pinwheel.console.fields import Fields
from etcd_pinwheel.console.screen import ActionRejected
from etcd_pinwheel.console.screens.settings.creating import model_defaults, name_problem
from etcd_pinwheel.console.screens.settings.described import description_of
from etcd_pinwheel.console.screens.settings.environments import MAX_ROWS, Environment, side_by_side
from etcd_pinwheel.console.screens.settings.exchange import exported
from etcd_pinwheel.console.screens.settings.forms import MAX_WORKERS, FieldRejected, in_worker
from etcd_pinwheel.console.screens.settings.uploads import Upload

SPRING = b"port: 1\n---\nspring.config.activate.on-profile: prod\nport: 2\n"


def parse(name, data, **options):
    return Upload.of(Fields({"name": name, "file": b64encode(data).decode(), **options})).parse()


def rejection(name, data, **options):
    with pytest.raises(FieldRejected) as raised:
        parse(name, data, **options)
    return raised.value.field, *raised.value.why


@pytest.mark.parametrize(
    ("name", "data", "options"),
    [
        ("app.yml", "city: Zürich\r\nsize: 1\r\n".encode("utf-8-sig"), {}),
        ("app.json", '{"city": "北京"}\r\n'.encode("utf-16"), {}),
        ("app.toml", "[db]\r\nsize = 1\r\n".encode("utf-16-le"), {}),
        (".env.production", b"export DB__HOST=a\r\nURL=http://${DB__HOST}\r\n", {}),
        ("app.properties", "db.hosts[0]=北京\n".encode("gbk"), {"encoding": "gb18030"}),
        ("application.yml", SPRING, {"profile": "prod"}),
        ("app.txt", b"db.size: 1", {"format": "yaml", "dotted_names": "nest"}),
        ("app.yaml", b"db.size: 1", {"dotted_names": "keep"}),
        ("app.yaml", b"a: ${A}", {"placeholders": "keep"}),
        ("app.json", b"{ }", {}),
        ("app.ini", b"[db]\r\nhost = a\r\n", {}),
    ],
)
def test_an_upload_is_parsed_like_the_file_on_disk(tmp_path, name, data, options):
    (tmp_path / name).write_bytes(data)
    assert parse(name, data, **options)[0] == load_settings(tmp_path / name, **options)


@pytest.mark.parametrize(
    ("name", "data", "field", "cause"),
    [
        ("app.txt", b"a: 1", "format", "the file name must end in one of .toml, .yaml, "),
        ("app.yaml", "a: 1\nb: é".encode("cp1252"), "encoding", "the file is not UTF-8"),
        ("app.yaml", SPRING, "profile", "the file has the profiles prod"),
        ("app.yaml", b"a: 1\n---\na: 2", "profile", "a has different values in two documents"),
        ("app.yaml", b"db.size: 1", "dotted_names", '"db.size" could be one name with dots'),
        ("app.properties", b"a=1\na.b=2", "dotted_names", "a has a value, and a.b is under it"),
        ("app.json", b'{"a": "${A}"}', "placeholders", "a has a placeholder"),
        ("app.json", b'{"a": 1,,}', "content", "line 1 column 9"),
        ("app.yaml", b"a: 1\nclosed: off", "content", "line 2 has off"),
        ("app.properties", b"[db]\na=1", "format", "line 1 has a section header"),
        ("app.yaml", b"- 1", "content", "the top level must be a mapping"),
        ("app.yaml", b"a: .nan", "content", "a is nan"),
        ("app.json", b"[" * 1000 + b"]" * 1000, "content", "nesting exceeds the limit"),
    ],
)
def test_a_rejection_names_the_cause_and_the_field_that_fixes_it(name, data, field, cause):
    rejected_field, _, problem = rejection(name, data)
    assert rejected_field == field
    assert cause in problem
    assert "=" not in problem, "the message must not suggest Python arguments"


def test_the_model_decides_what_an_upload_means():
    upload = Upload.of(Fields({"text": "closed: off", "format": "yaml"}), dict[str, bool])
    assert upload.parse() == ({"closed": False}, ())


def test_an_oversized_file_is_not_parsed():
    assert "at most 4,000,000 bytes" in rejection("a.yaml", b"[" * (MAX_FILE_BYTES + 1))[-1]


@pytest.mark.parametrize("data", [b"", b"# resources: {}\n"])
def test_a_file_without_settings_is_rejected(data):
    assert rejection("app.yaml", data) == ("content", "manage.no-settings")


def test_an_env_file_cannot_read_the_environment_of_the_console(monkeypatch):
    monkeypatch.setenv("CONSOLE_ONLY", "private")
    assert "is not set earlier in the file;" in rejection(".env", b"A=${CONSOLE_ONLY}")[-1]
    assert parse(".env", b"A=${CONSOLE_ONLY:-fallback}")[0] == {"a": "fallback"}


@pytest.mark.parametrize("field", ["format", "encoding", "dotted_names", "placeholders", "file"])
def test_an_invalid_field_is_named(field):
    with pytest.raises(InvalidArgument, match=f"^{field} must be"):
        Upload.of(Fields({"name": "a.yaml", "file": "", field: "?"}))


@pytest.mark.parametrize("file_format", WRITABLE_FORMATS)
def test_an_export_can_be_imported(file_format):
    values = {"db": {"host": "北京", "password": "hunter2", "token": "secret://db"}}
    file = exported(values, file_format, None)
    assert (file["secrets"], file["warnings"]) == (["db.password"], [])
    assert parse(f"app.{file_format}", file["text"].encode())[0] == values


def test_an_export_says_what_its_format_cannot_hold():
    assert exported({"a": 1}, "env", None)["warnings"] == [
        "these settings will be read back as strings: a"
    ]
    with pytest.raises(ActionRejected) as raised:
        exported({"a": None}, "toml", None)
    assert raised.value.why == ["manage.unrepresentable", "a is null, which TOML cannot hold"]


@pytest.mark.parametrize(
    ("name", "problem"),
    [
        ("billing-v2.eu", None),
        ("订单", None),
        ("", ["manage.name-empty"]),
        ("a/b", ["manage.name-slash"]),
        ("prod ", ["manage.name-invisible"]),
        ("pro\u200bd", ["manage.name-invisible"]),
        ("\ud800", ["manage.name-invisible"]),
        ("a" * 101, ["manage.name-long", 100]),
    ],
    ids=ascii,
)
def test_names(name, problem):
    assert name_problem(name) == problem


class Database(BaseModel):
    host: str
    size: int = 10
    password: str = "changeme"


class Billing(BaseModel):
    db: Database
    rate: float = 1.0
    pin: SecretStr = SecretStr("1234")


def test_model_defaults_omit_required_settings_and_secrets():
    assert model_defaults(Billing) == {"db": {"size": 10}, "rate": 1.0}
    assert model_defaults(None) == {}


def test_secrets_that_only_the_model_knows_are_flagged():
    values, description = {"pin": "1234"}, description_of(Billing)
    assert exported(values, "json", description)["secrets"] == ["pin"]
    (row,) = side_by_side([Environment(values, {})] * 2, description)["rows"]
    assert all(cell.secret for cell in row.cells)


def test_a_comparison_lists_differences_first_and_marks_inherited_values():
    shared = {"a": 1, "db": {"size": 5}}
    staging = Environment({"a": 1, "on": True, "token": "x"}, shared)
    prod = Environment({"db": {"size": 50}, "on": 1}, shared)
    rows = side_by_side([staging, prod], None)["rows"]
    assert [(row.path, row.differs, *(each.inherited for each in row.cells)) for row in rows] == [
        ("db.size", True, True, False),
        ("on", True, False, False),
        ("token", True, False, False),
        ("a", False, False, True),
    ]
    assert [(each.secret, each.value is None) for each in rows[2].cells] == [
        (True, False),
        (False, True),
    ]


def test_a_long_comparison_keeps_its_differences():
    shared = {f"a{n}": n for n in range(MAX_ROWS)}
    compared = side_by_side([Environment({"z": 1}, shared), Environment({}, shared)], None)
    assert (len(compared["rows"]), compared["count"]) == (MAX_ROWS, MAX_ROWS + 1)
    assert compared["rows"][0].path == "z"


def test_workers_are_limited_and_leave_the_event_loop_free():
    started, finish = threading.Semaphore(0), threading.Event()

    def work():
        started.release()
        finish.wait()

    async def saturate():
        busy = [asyncio.create_task(in_worker(work)) for _ in range(MAX_WORKERS)]
        try:
            for _ in busy:
                await asyncio.to_thread(started.acquire)
            with pytest.raises(ActionRejected, match=r"manage\.busy"):
                await in_worker(int)
        finally:
            finish.set()
            await asyncio.gather(*busy)
        assert await in_worker(int) == 0

    asyncio.run(saturate())
