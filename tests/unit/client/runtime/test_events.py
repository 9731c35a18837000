"""Routing of log events to structlog or logging, depending on which is configured."""

from __future__ import annotations

import subprocess
import sys
from typing import Any

import pytest

from etcd_pinwheel.client.runtime import events

FAIL = """
from etcd_pinwheel.client import events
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
