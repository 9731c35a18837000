"""Saved settings may hold secrets, so only their owner can read them."""

import os
import stat
import sys

import pytest

from etcd_pinwheel import load_settings, save_settings
from tests.support.plugins.skips import not_applicable

pytestmark = not_applicable(sys.platform == "win32", "Windows has no file modes")


@pytest.mark.parametrize("exists", [False, True])
def test_the_file_is_private_before_it_has_its_name(tmp_path, monkeypatch, exists):
    file, modes, replace = tmp_path / "a.json", [], os.replace
    if exists:
        file.touch()
        file.chmod(0o644)

    def record(source, target):
        modes.append(stat.S_IMODE(os.stat(source).st_mode))
        replace(source, target)

    monkeypatch.setattr(os, "replace", record)
    save_settings({"password": "hunter2"}, file)
    assert (modes, stat.S_IMODE(file.stat().st_mode)) == ([0o600], 0o600)
    assert list(tmp_path.iterdir()) == [file]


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
