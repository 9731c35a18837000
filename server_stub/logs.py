"""Structured logging for the server, configured by etcd's ``--log-*`` flags."""

import json
import logging
import sys
from collections.abc import Sequence
from datetime import UTC, datetime
from logging.handlers import RotatingFileHandler
from typing import Any, Final

lazy import structlog

from ..base.text.escaping import escape_line, escape_message

_LEVELS: Final = {
    "debug": logging.DEBUG,
    "info": logging.INFO,
    "warn": logging.WARNING,
    "error": logging.ERROR,
    "dpanic": logging.CRITICAL,
    "panic": logging.CRITICAL,
    "fatal": logging.CRITICAL,
}
_MAX_BACKUPS: Final = 1000
"""The number of rotated files to keep when there is no limit. The handler requires a number."""
_ETCD_LEVEL_NAMES: Final = {"warning": "warn", "critical": "fatal"}
_PACKAGE: Final = __name__.rpartition(".")[0]
_RECORD_ATTRIBUTES: Final = {*vars(logging.makeLogRecord({})), "asctime", "message", "taskName"}
_FIELDS_KEY: Final = "more"
"""The key of an ``extra`` mapping whose items become top-level fields.

This allows field names that ``LogRecord`` reserves, such as "name".
"""


def configure(
    level: str,
    log_format: str,
    outputs: Sequence[str],
    *,
    file_bytes: int = 0,
    backups: int = 0,
) -> None:
    """Send the server's logs, and warnings from other packages, to ``outputs``.

    Args:
        level: One of etcd's log levels.
        log_format: "console" for human-readable lines. Any other value selects JSON.
        outputs: "stderr", "default" (also stderr), "stdout", or paths of files to append to.
        file_bytes: The size at which a file is rotated. 0 disables rotation.
        backups: The number of rotated files to keep. 0 keeps up to 1,000.

    Raises:
        OSError: A file cannot be opened.
    """
    formatter = _console_formatter() if log_format == "console" else JsonLines()
    root = logging.getLogger()
    for output in dict.fromkeys("stderr" if each == "default" else each for each in outputs):
        handler = _handler(output, file_bytes, backups)
        handler.setFormatter(formatter)
        root.addHandler(handler)
    root.setLevel(max(_LEVELS[level], logging.WARNING))
    logging.getLogger(_PACKAGE).setLevel(_LEVELS[level])


class JsonLines(logging.Formatter):
    """A formatter for JSON lines with etcd's ``level``, ``ts`` and ``msg`` fields, plus extras."""

    def format(self, record: logging.LogRecord) -> str:
        level = record.levelname.lower()
        extras = {
            name: each for name, each in vars(record).items() if name not in _RECORD_ATTRIBUTES
        }
        line = {
            "level": _ETCD_LEVEL_NAMES.get(level, level),
            "ts": _timestamp(record),
            "msg": record.getMessage(),
            **extras.pop(_FIELDS_KEY, {}),
            **extras,
        }
        if record.exc_info:
            line["exception"] = self.formatException(record.exc_info)
        return json.dumps(line, default=str, separators=(",", ":"))


def _handler(output: str, file_bytes: int, backups: int) -> logging.Handler:
    if output == "stderr":
        return logging.StreamHandler(sys.stderr)
    if output == "stdout":
        return logging.StreamHandler(sys.stdout)
    if file_bytes:
        kept = backups or _MAX_BACKUPS
        return RotatingFileHandler(output, maxBytes=file_bytes, backupCount=kept, encoding="utf-8")
    return logging.FileHandler(output, encoding="utf-8")


def _console_formatter() -> logging.Formatter:
    """Build the human-readable formatter. Only this format imports structlog."""

    def add_fields(_logger: Any, _method: str, event: Any) -> Any:
        event["ts"] = _timestamp(event["_record"])
        more = event.pop(_FIELDS_KEY, {})
        return {**event, **more}

    renderer = structlog.dev.ConsoleRenderer(colors=False)

    def render(logger: Any, method: str, event: Any) -> str:
        # structlog escapes neither the message nor all field values.
        error = event.pop("exc_info", None)
        line = escape_line(renderer(logger, method, event))
        if not error:
            return line
        return escape_message(f"{line}\n{logging.Formatter().formatException(error)}")

    return structlog.stdlib.ProcessorFormatter(
        foreign_pre_chain=[structlog.stdlib.add_log_level, structlog.stdlib.ExtraAdder()],
        processors=[
            add_fields,
            structlog.stdlib.ProcessorFormatter.remove_processors_meta,
            render,
        ],
    )


def _timestamp(record: logging.LogRecord) -> str:
    """Format a record's creation time, so that all outputs show the same timestamp."""
    created = datetime.fromtimestamp(record.created, UTC)
    return created.isoformat(timespec="milliseconds").replace("+00:00", "Z")
