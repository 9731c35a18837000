"""Routing of log events to structlog or logging, depending on which is configured."""

import inspect
import subprocess
import sys
from annotationlib import Format, get_annotations
from typing import Any

import pytest
import structlog

from etcd_pinwheel.client.errors import CallError, Code, NoSpace
from etcd_pinwheel.client.runtime import events
from tests.support.cli.untrusted_text import ESCAPED, UNTRUSTED, assert_safe

FAIL = """
from etcd_pinwheel.client.runtime import events
events.Changes().link("http://a:1", "connecting", "failing", "refused")
"""


@pytest.mark.parametrize(
    ("configured", "printed"),
    [
        ("", ""),
        (
            "import logging; logging.basicConfig()",
            "WARNING:etcd_pinwheel:endpoint_failing endpoint='http://a:1' reason='refused'\n",
        ),
        (
            "from logging import *; getLogger('etcd_pinwheel').addHandler(StreamHandler())",
            "endpoint_failing endpoint='http://a:1' reason='refused'\n",
        ),
    ],
    ids=["nothing", "logging", "client logger only"],
)
def test_output_depends_on_the_logging_configuration(configured: str, printed: str) -> None:
    """Run in a subprocess, because pytest configures logging."""
    command = [sys.executable, "-c", configured + FAIL]
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    assert done.stdout + done.stderr == printed


def fail() -> None:
    events.Changes().link("http://a:1", "connecting", "failing", "100% refused")


def test_event_fields_are_log_record_attributes(caplog: pytest.LogCaptureFixture) -> None:
    fail()
    record: Any
    (record,) = caplog.records
    assert record.getMessage().endswith("reason='100% refused'")
    assert (record.event, record.endpoint) == ("endpoint_failing", "http://a:1")


def test_structlog_takes_precedence_over_logging(
    caplog: pytest.LogCaptureFixture, logged: list[dict[str, Any]]
) -> None:
    fail()
    assert [line["event"] for line in logged] == ["endpoint_failing"]
    assert not caplog.records


def test_untrusted_text_is_escaped(logged: list[dict[str, Any]]) -> None:
    """Render the event as an application does that has only called ``structlog.configure()``."""
    events.recipe_failing("\x1b[2J", UNTRUSTED)
    shown = structlog.dev.ConsoleRenderer(colors=False)(None, "warning", logged[0])
    assert_safe(shown)
    assert "title" in shown


def test_a_servers_message_is_escaped_in_tracebacks(caplog: pytest.LogCaptureFixture) -> None:
    error = CallError(UNTRUSTED, code=Code.UNKNOWN, reasons={"http://a:1": UNTRUSTED})
    events.background_error("escaping_failed", error)
    assert_safe(caplog.text)
    assert caplog.text.count(ESCAPED) == 2
    assert error.text == UNTRUSTED


EVENTS = [
    name
    for name, function in inspect.getmembers(events, inspect.isfunction)
    if get_annotations(function, format=Format.STRING).get("return") == "None"
    and not name.startswith("_")
    and name != "report_repetitions"
]
ALWAYS_SHOWN = {
    "alarm_blocks",
    "background_error",
    "invalid_value",
    "leader_work_doubtful",
    "leader_work_failed",
    "mirror_keys_stranded",
    "settings_doubtful",
    "settings_fallback",
    "unexpected_error",
}


def emit(name):
    examples = {"str": "a", "int": 1, "float": 1.0, "Sequence[str]": ["a"], "Exception": OSError()}
    examples |= {"BaseException": OSError(), "int | None": None, "Sequence[int]": [1]}
    if name == "alarm_blocks":
        examples["Exception"] = NoSpace("full", code=Code.RESOURCE_EXHAUSTED)
    function = getattr(events, name)
    parameters = inspect.signature(function, annotation_format=Format.STRING).parameters.values()
    function(*(examples[each.annotation] for each in parameters if each.kind != each.VAR_KEYWORD))


@pytest.mark.parametrize("name", EVENTS)
def test_every_event_reaches_structlog(name, logged):
    emit(name)
    assert len(logged) == 1


@pytest.mark.parametrize("name", EVENTS)
def test_every_event_reaches_logging(name, caplog, monkeypatch):
    monkeypatch.setattr(events, "_throttle", events.Throttle())
    caplog.set_level("INFO", events.NAME)
    emit(name)
    assert len(caplog.records) == 1


@pytest.mark.parametrize("name", EVENTS)
def test_only_application_mistakes_reach_stderr_without_handlers(name, capsys, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(events, "_throttle", events.Throttle())
        patch.setattr("logging.root.handlers", [])
        emit(name)
    assert bool(capsys.readouterr().err) == (name in ALWAYS_SHOWN)


def test_each_invalid_key_is_logged_up_to_a_limit(logged, monkeypatch):
    monkeypatch.setattr(events, "_throttle", events.Throttle())
    monkeypatch.setattr(events, "monotonic", lambda: 0.0)
    keys = [f"m/{number}" for number in range(2000)]
    for key in keys:
        for revision in (1, 2):
            events.invalid_value("m/", key, revision, "ValueError")
    *warnings, last = logged
    assert [each["key"] for each in warnings] == keys[: events.MAX_INVALID_KEYS]
    assert (last["event"], last["prefix"]) == ("invalid_values_kept_back", "m/")

    monkeypatch.setattr(events, "monotonic", lambda: events.THROTTLE_SECONDS)
    events.invalid_value("m/", "m/new", 3, "ValueError")
    assert logged[-1]["key"] == "m/new"
