"""``--model`` and ``--dry-run`` of ``pinwheel settings``, and the suggested rollback command."""

import shlex
import sys
from dataclasses import dataclass

import pytest

from etcd_pinwheel import SettingsError

MODEL = ("--model", "shop=checked_models:Settings")
SOURCE = """
from dataclasses import dataclass

@dataclass
class Settings:
    pool_size: int
    password: str = ""
"""
FILES = {
    "checked_models.py": SOURCE,
    "good.json": '{"pool_size": 20}',
    "typo.json": '{"pool_size": "2O"}',
    "unknown.json": '{"pool_size": 20, "pasword": ""}',
    "secret.json": '{"password": "secret://vault/db"}',
}
COMMANDS = {
    "publish shop {name}.json --env prod": "Release 4 would be active.",
    "trial shop {name}.json --env prod --percent 10": "would be a canary on 10% of all instances.",
    "copy shop --from {name} --to prod": "Would end the canary of release 2",
    "rollback shop {number} --env prod": "Would end the canary of release 3",
    "promote shop {number} --env prod": "0 of 0 instances.\nWould end the canary of",
    "widen shop {number} --env prod --percent 100": "3 would be a canary on all instances.",
}


@dataclass
class Settings:
    pool_size: int


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    yield
    sys.modules.pop("checked_models", None)


@pytest.mark.parametrize("command", COMMANDS)
def test_every_change_can_be_validated_and_previewed(pinwheel, etcd_client, command):
    prod = etcd_client.releases("shop", env="prod")
    prod.publish({"pool_size": 10})
    for name, size in (("typo", "2O"), ("good", 20)):
        prod.start_trial({"pool_size": size}, percent=1)
        etcd_client.releases("shop", env=name).publish({"pool_size": size})
    typo = ("settings", *command.format(name="typo", number=2).split(), *MODEL)
    good = ("settings", *command.format(name="good", number=3).split(), *MODEL)
    revision = etcd_client.range("x").revision
    leases = pinwheel("lease", "list").out

    for rejected in (pinwheel(*typo), pinwheel(*typo, "--dry-run")):
        assert (rejected.code, rejected.out) == (1, "")
        assert "validation failed for environment 'prod': pool_size" in rejected.err
    preview = pinwheel(*good, "--dry-run").out
    assert preview.startswith("Dry run. ")
    assert COMMANDS[command] in preview
    assert preview.endswith("\n~ pool_size: 10 -> 20\n")
    as_json = pinwheel(*good, "--dry-run", "-w", "json").json
    assert as_json == [{"path": "pool_size", "before": 10, "after": 20}]
    assert (etcd_client.range("x").revision, pinwheel("lease", "list").out) == (revision, leases)

    assert pinwheel(*good).code == 0
    assert etcd_client.range("x").revision > revision


def test_a_dry_run_shows_secrets_like_diff_and_checks_the_base(pinwheel):
    pinwheel("settings", "publish", "shop", "good.json")
    publish = ("settings", "publish", "shop", "secret.json", "--dry-run")
    diff = pinwheel("settings", "diff", "shop", "current", "secret.json").out
    assert '+ password = "secret://vault/db"' in diff
    assert pinwheel(*publish).out == f"Dry run. Release 2 would be active.\n{diff}"
    assert "is 1, not 7" in pinwheel(*publish, "--based-on", 7).err


def test_the_model_sees_inherited_settings_and_defaults(pinwheel):
    pinwheel("settings", "publish", "common", "good.json")
    publish = ("settings", "publish", "shop", "secret.json", *MODEL)
    assert "pool_size: Field required" in pinwheel(*publish).err
    assert pinwheel(*publish, "--inherits", "common").code == 0
    assert pinwheel(*publish, "--defaults", "good.json").code == 0


@pytest.mark.parametrize(
    ("arguments", "code", "message"),
    [
        (("unknown.json", *MODEL), 1, "the model has no pasword"),
        (("good.json", "--model", "shp=checked_models:Settings"), 128, "for 'shop'; got 'shp'"),
        (("good.json", "--inherits", "common"), 128, "require --model"),
        (("good.json", *MODEL, "--defaults", "absent.json"), 1, "absent.json"),
    ],
)
def test_a_mistake_publishes_nothing(pinwheel, etcd_client, arguments, code, message):
    result = pinwheel("settings", "publish", "shop", *arguments)
    assert (result.code, message in result.err) == (code, True)
    assert etcd_client.releases("shop").history() == ()


@pytest.mark.parametrize("spec", ["checked_models:Settings", "shop=checked_models:Absent"])
def test_an_unusable_model_is_reported_as_by_the_console(pinwheel, spec):
    result = pinwheel("settings", "publish", "shop", "good.json", "--model", spec)
    assert (result.code, result.err) == (128, pinwheel("console", "--model", spec).err)


@pytest.mark.parametrize("is_canary", [False, True])
@pytest.mark.parametrize(
    ("app", "env", "namespace"),
    [("shop", "default", ""), ("ann's $shop", "eu west", "team a/"), ("-shop", "-eu", "")],
)
def test_the_command_in_the_error_repairs_the_settings(
    pinwheel, etcd_client, monkeypatch, app, env, namespace, is_canary
):
    etcd = etcd_client.namespace(namespace) if namespace else etcd_client
    releases = etcd.releases(app, env=env)
    releases.publish({"pool_size": 10})
    (releases.start_trial if is_canary else releases.publish)({"pool_size": "2O"})
    with pytest.raises(SettingsError, match="the newest valid release is 1 of") as caught:
        etcd.settings(app, Settings, env=env).open()
    with etcd.settings(app, Settings, env=env, start_on_last_valid=True) as settings:
        assert settings.current == Settings(10)

    words = shlex.split(str(caught.value).partition("run: ")[2])
    if namespace:
        monkeypatch.setenv(*words.pop(0).split("="))
    assert (words[0], pinwheel(*words[1:]).code) == ("pinwheel", 0)
    with etcd.settings(app, Settings, env=env) as settings:
        assert (settings.current, settings.last_error) == (Settings(10), "")
