"""Publishing an instance of the model of an application's settings."""

import pytest
from pydantic import BaseModel

from etcd_pinwheel import InvalidArgument, Section


class Pool(BaseModel):
    size: int = 1
    name: str = "default"
    password: str = ""


def test_an_instance_keeps_inherited_settings(etcd):
    etcd.releases("app", Pool).publish(Pool(name="shared"))
    releases = etcd.releases("app", Pool, env="prod")
    assert releases.publish(Pool(size=2)).values == {"size": 2}
    assert releases.start_trial(Pool(size=3), labels={"canary": "yes"}).values == {"size": 3}
    with etcd.settings("app", Pool, env="prod") as settings:
        assert settings.current == Pool(size=2, name="shared")


def test_a_resolved_secret_is_not_published(etcd):
    etcd.releases("app", Pool).publish(Pool(password="secret://db"))
    releases = etcd.releases("app", Pool, env="prod")
    with etcd.settings("app", Pool, resolve=lambda _: "hunter2") as settings:
        changed = settings.current.model_copy(update={"size": 2})
    with pytest.raises(InvalidArgument, match="password holds a resolved secret") as caught:
        releases.publish(changed)
    assert "hunter2" not in str(caught.value)
    with pytest.raises(InvalidArgument, match="password is a secret:// reference"):
        releases.publish(Pool(password="from another process"))
    assert releases.history() == ()


def test_a_reference_is_kept_under_another_case(etcd):
    class Upper(BaseModel):
        PASSWORD: str = ""

    etcd.releases("app").publish({"password": "secret://db"})
    with pytest.raises(InvalidArgument, match="PASSWORD is a secret:// reference"):
        etcd.releases("app", Upper).publish(Upper(PASSWORD="plaintext"))


@pytest.mark.parametrize("model", [Pool, Section, dict])
def test_a_secret_of_a_canary_or_the_defaults_is_not_published_elsewhere(etcd, model):
    etcd.releases("canary", model).start_trial({"password": "secret://db"})
    staging = etcd.releases("other", model, env="staging")
    for app, defaults in [("canary", None), ("plain", {"password": "secret://db"})]:
        with etcd.settings(app, model, defaults=defaults, resolve=lambda _: "admin") as settings:
            for publish in (staging.publish, staging.start_trial):
                with pytest.raises(InvalidArgument, match="password holds a resolved secret"):
                    publish(settings.current)
    assert staging.publish({"name": "admin", "password": "other"}).number == 1
