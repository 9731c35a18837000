"""Logs: one line each, in every output, from the chosen level up, in files of limited size."""

import json
import logging
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel.server_stub.__main__ import main
from etcd_pinwheel.server_stub.config import FlagError, parse
from etcd_pinwheel.server_stub.logs import configure
from tests.support.cli.untrusted_text import UNTRUSTED, assert_safe

ours = logging.getLogger("etcd_pinwheel.server_stub.test")
others = logging.getLogger("another_library")


@pytest.fixture(autouse=True)
def unchanged_loggers() -> Iterator[None]:
    """``configure`` is meant for a dedicated process."""
    root, package = logging.getLogger(), logging.getLogger("etcd_pinwheel.server_stub")
    before, levels = list(root.handlers), (root.level, package.level)
    yield
    for handler in set(root.handlers) - set(before):
        root.removeHandler(handler)
        handler.close()
    for logger, level in zip((root, package), levels, strict=True):
        logger.setLevel(level)


def lines(file: Path) -> list[dict[str, Any]]:
    return [json.loads(line) for line in file.read_text().splitlines()]


def test_a_line_has_etcds_names_and_all_details(tmp_path: Path) -> None:
    configure("info", "json", [str(tmp_path / "log")])
    ours.warning("two\nlines of %s", "text", extra={"path": tmp_path, "member": "a"})
    try:
        raise ValueError("é")
    except ValueError:
        ours.critical("failed", exc_info=True)
    warning, failure = lines(tmp_path / "log")
    assert warning.pop("ts").endswith("Z")
    assert warning == {
        "level": "warn",
        "msg": "two\nlines of text",
        "path": str(tmp_path),
        "member": "a",
    }
    assert failure["level"] == "fatal"
    assert failure["exception"].endswith("ValueError: é")


@pytest.mark.parametrize(
    ("level", "expected"),
    [
        ("debug", ["debug", "info", "warn", "error", "others warn"]),
        ("info", ["info", "warn", "error", "others warn"]),
        ("warn", ["warn", "error", "others warn"]),
        ("error", ["error"]),
        ("panic", []),
    ],
)
def test_levels(tmp_path: Path, level: str, expected: list[str]) -> None:
    """Of other libraries, only warnings are logged."""
    configure(level, "json", [str(tmp_path / "log")])
    for name in ("debug", "info", "warning", "error"):
        getattr(ours, name)(name.removesuffix("ing"))
    others.info("others info")
    others.warning("others warn")
    assert [line["msg"] for line in lines(tmp_path / "log")] == expected


def test_every_output_gets_each_line_once(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "log").write_text("{}\n")
    configure("info", "json", ["default", "stderr", "stdout", str(tmp_path / "log")])
    ours.info("hello")
    printed = capsys.readouterr()
    assert printed.err == printed.out
    assert [json.loads(printed.out)] == lines(tmp_path / "log")[1:]


def test_a_full_file_is_renamed_and_the_oldest_removed(tmp_path: Path) -> None:
    configure("info", "json", [str(tmp_path / "log")], file_bytes=300, backups=2)
    for number in range(20):
        ours.info("%d", number)
    files = [tmp_path / name for name in ("log.2", "log.1", "log")]
    assert sorted(tmp_path.iterdir()) == sorted(files)
    assert all(file.stat().st_size <= 300 for file in files)
    kept = [int(line["msg"]) for file in files for line in lines(file)]
    assert kept == list(range(kept[0], 20))
    assert len(kept) > 6


def test_flags() -> None:
    assert parse(["--log-outputs="], {}).log_outputs == ("default",)
    assert parse([], {"ETCD_LOG_LEVEL": "WARN"}).log_level == "warn"
    with pytest.raises(FlagError, match="for --log-outputs: use stderr"):
        parse(["--log-outputs=systemd/journal"], {})


@pytest.mark.parametrize("log_format", ["console", "json"])
def test_untrusted_text_is_escaped(log_format: str, tmp_path: Path) -> None:
    configure("info", log_format, [str(tmp_path / "log")])
    ours.warning("%s", UNTRUSTED, extra={"user": "\x1b[2J", "more": {"name": UNTRUSTED}})
    ours.critical("failed", exc_info=ValueError(UNTRUSTED))
    logged = (tmp_path / "log").read_bytes().decode()
    assert_safe(logged)
    assert logged.count("FORGED") >= 3
    assert len([line for line in logged.splitlines() if not line.startswith("  ")]) == 2


def test_errors_before_logging_starts_are_escaped(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    missing, data_dir = tmp_path / UNTRUSTED / "missing", f"--data-dir={tmp_path / 'data'}"
    for arguments in (
        [f"--{UNTRUSTED}"],
        [f"--config-file={missing}"],
        [f"--log-outputs={missing}", data_dir],
        ["restore", str(missing), data_dir],
    ):
        assert main(arguments) != 0
        shown = capfd.readouterr().err
        assert_safe(shown)
        assert "title" in shown
