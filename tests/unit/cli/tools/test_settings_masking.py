"""Output for people has no secrets, and output for programs is exact."""

import json
import sys

import pytest

from etcd_pinwheel.client.recipes.configuration.masking import DOTS

MODEL = ("--model", "shop=masked_models:Settings")
SOURCE = """
from pydantic import BaseModel, SecretStr, field_validator

class Settings(BaseModel):
    seed: SecretStr
    url: str

    @field_validator("url")
    @classmethod
    def uses_postgres(cls, url):
        if not url.startswith("postgres:"):
            raise ValueError(f"cannot use {url.partition('@')[0].rpartition(':')[2]!r}")
        return url
"""


def values(number, scheme="postgres"):
    return {"seed": f"hunter-seed{number}", "url": f"{scheme}://app:hunter{number}@db/shop"}


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch, etcd_client):
    (tmp_path / "masked_models.py").write_text(SOURCE)
    (tmp_path / "new.json").write_text(json.dumps(values(4)))
    (tmp_path / "bad.json").write_text(json.dumps(values(5, "mysql")))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    releases = etcd_client.releases("shop")
    releases.publish(values(1))
    releases.publish(values(2), comment="Replace hunter-seed1")
    releases.start_trial(values(3), percent=10)
    etcd_client.releases("shop", env="test").publish(values(4))
    yield
    sys.modules.pop("masked_models", None)


@pytest.mark.parametrize(
    "command",
    [
        "show shop",
        "diff shop 1 new.json",
        "history shop",
        "publish shop new.json",
        "copy shop --from test --to default",
        "rollback shop 1",
        "trial shop new.json --dry-run",
        "widen shop 3 --percent 20 --dry-run",
        "promote shop 3 --dry-run",
    ],
)
def test_secrets_are_printed_only_on_request(pinwheel, command):
    words = ("settings", *command.split(), *MODEL)
    preview = ("--dry-run",) if command.startswith(("publish", "copy", "rollback")) else ()
    assert "hunter" in pinwheel(*words, *preview, "--show-secrets").out
    assert DOTS not in json.dumps(pinwheel(*words, *preview, "-w", "json").json, ensure_ascii=False)
    for done in (pinwheel(*words, *preview), pinwheel(*words)):
        assert DOTS in done.out
        assert "hunter" not in done.out + done.err


def test_a_diff_marks_a_changed_secret(pinwheel, etcd_client):
    releases = etcd_client.releases("mail")
    releases.publish({"password": "a", "token": "same", "one": "a://u:p@x", "two": "a://u:p@x"})
    releases.publish({"password": "b", "token": "same", "one": "a://u:p@y", "two": "a://u:q@y"})
    assert pinwheel("settings", "diff", "mail", "1", "2").out.splitlines() == [
        f'~ one: "a://u:{DOTS}@x" -> "a://u:{DOTS}@y"',
        f'~ password: "{DOTS}" -> "{DOTS}" (secret changed)',
        f'~ two: "a://u:{DOTS}@x" -> "a://u:{DOTS}@y" (secret changed)',
    ]


def test_a_validator_cannot_quote_a_secret(pinwheel):
    done = pinwheel("settings", "publish", "shop", "bad.json", "--env", "test", *MODEL)
    assert f"url: Value error, cannot use '{DOTS}'" in done.err
    done = pinwheel(
        "settings", "publish", "shop", "bad.json", "--env=test", *MODEL, "--show-secrets"
    )
    assert "cannot use 'hunter5'" in done.err


def test_the_error_of_an_instance_is_masked(pinwheel, etcd_client):
    report = {"instance": "a", "releases": {"shop/default": 1}, "source": "etcd"}
    report["trouble"] = "hunter1 became hunter3; token=hunter9"
    etcd_client.put("settings/shop/default/instances/1", json.dumps(report))
    assert f"{DOTS} became {DOTS}; token={DOTS}" in pinwheel("settings", "users", "shop").out
    assert report["trouble"] in pinwheel("settings", "users", "shop", "--show-secrets").out


def test_saved_files_and_etcdctl_commands_are_exact(pinwheel, tmp_path):
    pinwheel("settings", "show", "shop", "--save", "saved.json", *MODEL)
    assert json.loads((tmp_path / "saved.json").read_text()) == values(2)
    assert "hunter2" in pinwheel("get", "--prefix", "settings/shop/").out


def test_the_labels_of_a_service_are_masked(pinwheel, etcd_client):
    with etcd_client.register("web", "10.0.0.1:80", metadata={"token": "hunter2"}):
        assert f"token={DOTS}" in pinwheel("services", "web").out
        assert pinwheel("services", "web", "-w", "json").json[0]["labels"] == {"token": "hunter2"}


def test_a_comment_cannot_quote_a_release_beyond_the_limit(pinwheel):
    assert f"Replace {DOTS}" in pinwheel("settings", "history", "shop", "--limit=2", *MODEL).out
