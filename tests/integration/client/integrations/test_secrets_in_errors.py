"""The secrets that pydantic-settings and dynaconf resolve are neither printed nor published."""

import copy
import traceback

import dynaconf
import pydantic
import pytest
from dynaconf import Dynaconf, Validator
from pydantic_settings import BaseSettings

from etcd_pinwheel import InvalidArgument, SettingsError
from etcd_pinwheel.client.integrations import dynaconf as loader
from etcd_pinwheel.client.integrations import pydantic_settings as source
from etcd_pinwheel.client.integrations.reading import Stored
from etcd_pinwheel.client.recipes.configuration.resolved_secrets import RESOLVED

pytestmark = pytest.mark.release_independent

SECRET = "hunter2"
RELEASE = {"db": {"login": "secret://db"}, "size": 3}


@pytest.fixture(autouse=True)
def release(monkeypatch):
    for module in (loader, source):
        monkeypatch.setattr(
            module, "read_stored", lambda *_, **__: Stored(copy.deepcopy(RELEASE), ())
        )


def printed(caught):
    assert caught.value.__context__ is None
    return "".join(traceback.format_exception_only(caught.value))


class Base(BaseSettings):
    db: dict[str, str]
    size: int

    @classmethod
    def settings_customise_sources(cls, settings_cls, init_settings, **others):
        etcd = source.EtcdSettingsSource(settings_cls, "app", client={}, resolve=lambda _: SECRET)
        return init_settings, etcd


@pytest.mark.parametrize("defer_build", [False, True])
def test_pydantic_settings_errors_have_no_secret(defer_build):
    class Settings(Base, defer_build=defer_build):
        db: dict[str, int]
        absent: int
        size: int = pydantic.Field(gt=5)

    with pytest.raises(pydantic.ValidationError) as caught:
        Settings()
    assert SECRET not in printed(caught) + caught.value.json()
    assert [(each["loc"], each["type"]) for each in caught.value.errors()] == [
        (("db", "login"), "int_parsing"),
        (("size",), "greater_than"),
        (("absent",), "missing"),
    ]


@pytest.mark.parametrize(
    ("raised", "expected"), [(ValueError, pydantic.ValidationError), (KeyError, SettingsError)]
)
def test_a_pydantic_settings_validator_cannot_quote_a_secret(raised, expected):
    class Settings(Base):
        @pydantic.model_validator(mode="after")
        def check(self):
            raise raised(self.db["login"][1:])

    with pytest.raises(expected) as caught:
        Settings()
    assert SECRET[1:] not in printed(caught)


def test_an_invalid_assignment_does_not_print_a_secret():
    class Settings(Base, validate_assignment=True):
        @pydantic.model_validator(mode="after")
        def check(self):
            assert self.size < 5, self.db
            return self

    with pytest.raises(pydantic.ValidationError) as caught:
        Settings().size = 9
    assert SECRET not in printed(caught)


def test_the_mask_of_a_secret_field_is_not_published():
    class Settings(Base):
        db: dict[str, pydantic.SecretStr]

    with pytest.raises(InvalidArgument, match=r"db\.login holds a resolved secret"):
        RESOLVED.check_absent(Settings().model_dump(mode="json"), "app")


def test_a_pydantic_settings_model_works_as_before():
    class Settings(Base):
        pass

    first, second = Settings(), Settings(size=4)
    outer = pydantic.create_model("Outer", inner=Settings)
    assert outer(inner=first).inner is first
    assert pydantic.TypeAdapter(Settings).validate_python({"size": 4}) == second
    assert Settings.model_validate_json('{"size": 4}') == copy.deepcopy(second)
    with pytest.raises(InvalidArgument, match=r"db\.login holds a resolved secret"):
        RESOLVED.check_absent(first.model_dump())


def from_dynaconf(secret, *validators):
    return Dynaconf(
        environments=True,
        LOADERS_FOR_DYNACONF=[loader.__name__],
        ETCD_FOR_DYNACONF={"app": "app", "resolve": lambda _: secret},
        validators=validators,
    ).as_dict()


@pytest.mark.parametrize(
    ("secret", "rule"),
    [
        (SECRET, Validator("db.login", len_min=20)),
        ("admin", Validator("db.login", len_min=20)),
        ("admin", Validator("db", eq={})),
        (SECRET, Validator("db.login", len_min=20, env="other")),
        (SECRET, Validator("db.login", eq=1) | Validator("db.login", eq=2)),
        (SECRET, Validator("url", default="@format //{this.db.login}@db", eq="")),
    ],
)
def test_a_dynaconf_validator_cannot_quote_a_secret(secret, rule):
    with pytest.raises(dynaconf.ValidationError, match="a validator rejected it") as caught:
        from_dynaconf(secret, rule)
    assert secret[1:] not in printed(caught) + repr([text for _, text in caught.value.details])


def test_a_failed_dynaconf_cast_does_not_quote_a_secret_or_skip_a_validator():
    condition = Validator("db.login", cast=lambda text: int(text[1:]))
    with pytest.raises(SettingsError, match=r"^db\.login: .*ValueError") as caught:
        from_dynaconf(SECRET, Validator("size", gt=5, when=condition))
    assert SECRET[1:] not in printed(caught)


def test_other_dynaconf_errors_keep_their_details():
    with pytest.raises(dynaconf.ValidationError, match="size must gt 5 but it is 3"):
        from_dynaconf(SECRET, Validator("size", gt=5))


def test_a_secret_from_dynaconf_is_not_published():
    with pytest.raises(InvalidArgument, match=r"DB\.login holds a resolved secret"):
        RESOLVED.check_absent(from_dynaconf("admin"))


def test_the_mask_is_recognized_under_the_name_of_its_field():
    class Account(pydantic.BaseModel):
        key: pydantic.SecretStr = pydantic.Field(alias="login")

    class Settings(Base):
        db: Account

    dump = Settings().model_dump(mode="json")
    RESOLVED.check_absent(dump, "another")
    with pytest.raises(InvalidArgument, match=r"db\.key holds a resolved secret"):
        RESOLVED.check_absent(dump, "app")
