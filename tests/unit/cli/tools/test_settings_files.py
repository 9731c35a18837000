"""Every route from a file to an application reads the file with the application's model."""

import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

MODEL = ("--model", "shop=file_models:Settings")
SOURCE = """
from dataclasses import dataclass

@dataclass
class Settings:
    closed: bool
    mode: str
"""


@dataclass
class Settings:
    closed: bool
    mode: str


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    (tmp_path / "file_models.py").write_text(SOURCE)
    (tmp_path / "shop.yaml").write_text("closed: off\nmode: 0644\n")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    yield
    sys.modules.pop("file_models", None)


@pytest.mark.parametrize("verb", ["publish", "trial"])
def test_an_ambiguous_file_is_published_only_with_a_model(pinwheel, etcd_client, verb):
    rejected = pinwheel("settings", verb, "shop", "shop.yaml")
    assert rejected.code != 0
    assert "shop.yaml: line 1 has off" in rejected.err
    assert "; line 2 has a number with a leading zero" in rejected.err
    assert pinwheel("settings", verb, "shop", "shop.yaml", *MODEL).code == 0
    (release,) = etcd_client.releases("shop").history()
    assert release.values == {"closed": False, "mode": "0644"}
    assert pinwheel("settings", "diff", "shop", "1", "shop.yaml", *MODEL).out == "No differences.\n"


def test_defaults_are_read_with_the_model(pinwheel, etcd_client):
    Path("empty.json").write_text("{}")
    publish = ("settings", "publish", "shop", "empty.json", *MODEL, "--defaults", "shop.yaml")
    assert pinwheel(*publish).code == 0
    etcd_client.releases("shop", Settings, defaults="shop.yaml").publish({})
    with etcd_client.settings("shop", Settings, defaults="shop.yaml") as settings:
        assert settings.current == Settings(closed=False, mode="0644")


def test_placeholders_are_published_only_with_a_flag(pinwheel, etcd_client):
    Path("mail.yaml").write_text('greeting: "Hello ${name}"')
    publish = ("settings", "publish", "mail", "mail.yaml")
    assert "pass --keep-placeholders to keep the text" in pinwheel(*publish).err
    assert pinwheel(*publish, "--keep-placeholders").code == 0
    assert etcd_client.releases("mail").current().values == {"greeting": "Hello ${name}"}
    assert pinwheel("settings", "diff", "mail", "1", "mail.yaml").out == "No differences.\n"


def test_an_ini_file_is_published_with_its_sections(pinwheel, etcd_client):
    Path("shop.cfg").write_text("[db]\nhost = a\n")
    rejected = pinwheel("settings", "publish", "shop", "shop.cfg", "--format", "properties")
    assert "pass --format ini" in rejected.err
    assert pinwheel("settings", "publish", "shop", "shop.cfg").code == 0
    assert etcd_client.releases("shop").current().values == {"db": {"host": "a"}}
