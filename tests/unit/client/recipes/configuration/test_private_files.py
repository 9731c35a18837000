"""Saved settings may hold secrets, so only their owner can read them."""

import os
import stat
import sys

import pytest

from etcd_pinwheel import load_settings, save_settings
from etcd_pinwheel.base.files import overwrite
from tests.support.plugins.skips import not_applicable

pytestmark = not_applicable(sys.platform == "win32", "Windows has no file modes")


def test_a_new_file_is_private(tmp_path):
    save_settings({"password": "hunter2"}, file := tmp_path / "a.json")
    assert stat.S_IMODE(file.stat().st_mode) == 0o600


def test_an_existing_file_is_rewritten_in_place(tmp_path):
    (file := tmp_path / "a.json").write_text("x" * 100)
    before = file.stat()
    save_settings({"a": 1}, file)
    assert load_settings(file) == {"a": 1}
    assert (file.stat().st_ino, file.stat().st_mode) == (before.st_ino, before.st_mode)


@pytest.mark.parametrize("old", [None, "{}"])
def test_a_save_that_does_not_fit_changes_nothing(tmp_path, old):
    resource = pytest.importorskip("resource")
    file, limits = tmp_path / "a.json", resource.getrlimit(resource.RLIMIT_FSIZE)
    if old:
        file.write_text(old)
    resource.setrlimit(resource.RLIMIT_FSIZE, (100_000, limits[1]))
    try:
        with pytest.raises(OSError, match="too large"):
            overwrite(file, bytes(200_000))
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    assert (file.read_text() if file.exists() else None) == old


def test_redirected_output_is_kept(capfd):
    os.write(1, b"before\n")
    save_settings({"a": "1"}, "/dev/stdout", format="env")
    assert capfd.readouterr().out == "before\nA='1'\n"


def test_a_symlink_is_followed(tmp_path):
    (link := tmp_path / "a.json").symlink_to("b.json")
    save_settings({"a": 1}, link)
    assert link.is_symlink()
    assert load_settings(tmp_path / "b.json") == {"a": 1}


def test_a_pipe_is_written_to(tmp_path):
    os.mkfifo(pipe := tmp_path / "a.env")
    with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
        save_settings({"a": "1"}, pipe)
        assert reader.read() == b"A='1'\n"


def test_an_error_names_the_file(tmp_path):
    with pytest.raises(FileNotFoundError) as caught:
        save_settings({}, tmp_path / "missing" / "a.json")
    assert caught.value.filename == str(tmp_path / "missing" / "a.json")
