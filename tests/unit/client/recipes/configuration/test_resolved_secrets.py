"""Resolved secrets are recognized by their text, and coincidences are not."""

import base64
import dataclasses
import json
from typing import Annotated, TypedDict
from urllib.parse import quote, quote_plus

import pytest
from pydantic import AfterValidator, BaseModel, Field, HttpUrl, SecretStr, TypeAdapter

from etcd_pinwheel import InvalidArgument, Section
from etcd_pinwheel.client.recipes.configuration.fingerprints import Fingerprints
from etcd_pinwheel.client.recipes.configuration.model import LiveModel
from etcd_pinwheel.client.recipes.configuration.resolved_secrets import RESOLVED

REFERENCE = "secret://s"


@dataclasses.dataclass
class Db:
    password: str = ""
    port: int = 5432


class App(BaseModel, str_strip_whitespace=True):
    user: str = ""
    password: str = ""
    token: SecretStr | None = None
    pin: int = Field(0, alias="code")
    hook: HttpUrl | None = Field(None, alias="webHook")
    keys: Annotated[list[str], AfterValidator(sorted)] = []
    tags: set[str] = set()
    seed: Annotated[str, AfterValidator(lambda text: text[::-1])] = ""
    db: Db = Db()


class Typed(TypedDict, total=False):
    pin: int


def load(model, values, secret):
    return LiveModel(model, "shop").load(values, {"s": secret})


def rejection(values, **options):
    with pytest.raises(InvalidArgument) as caught:
        RESOLVED.check_absent(values, **options)
    assert "hunter2" not in str(caught.value)
    return str(caught.value).removeprefix("nothing was published: ").split(" holds a resolved")[0]


@pytest.mark.parametrize(
    ("model", "values", "secret", "path"),
    [
        (App, {"password": REFERENCE}, "hunter2\n", "password"),
        (App, {"token": REFERENCE}, "hunter2", "token"),  # It would store the asterisks.
        (App, {"user": REFERENCE}, "admin", "user"),
        (App, {"code": REFERENCE}, "007", "pin"),
        (App, {"webHook": REFERENCE}, "https://HUNTER2.example", "hook"),
        (App, {"keys": ["a", REFERENCE]}, "hunter2", "keys[1]"),
        (App, {"tags": [REFERENCE]}, "1", "tags[0]"),
        (App, {"seed": REFERENCE}, "2retnuh", "seed"),
        (App, {"db": REFERENCE}, {"password": "hunter2"}, "db"),
        (Db, {"port": REFERENCE}, "7", "port"),
        (Typed, {"pin": REFERENCE}, "1234", "pin"),
        (Section, {"a": {"b": REFERENCE}}, 1, "a.b"),
        (dict, {"a": REFERENCE}, b"hunter2", "a"),
        (dict, {"a": REFERENCE}, {"hunter2": ["ann"]}, "a"),
        (dict, {"a": REFERENCE}, {"hunter2": True}, "a"),
    ],
)
def test_loaded_settings_are_rejected_after_a_round_trip(model, values, secret, path):
    current = load(model, values, secret)
    if model is Section:
        text = json.dumps(current, default=dict)
    else:
        text = TypeAdapter(model).dump_json(current)
    assert rejection(json.loads(text)) == path


SECRET = 'hunter2 "é"/@'


@pytest.mark.parametrize(
    "text",
    [
        SECRET,
        f"host=db password={SECRET} port=1",
        f"postgres://app:{quote(SECRET)}@db",
        f"https://api?key={quote_plus(SECRET)}",
        json.dumps({"a": SECRET}),
        "Basic " + base64.b64encode(f"app:{SECRET}".encode()).decode(),
        base64.urlsafe_b64encode(SECRET.encode()).decode().rstrip("="),
    ],
)
def test_a_secret_is_found_in_any_setting_name_or_argument(text):
    load(Section, {"password": REFERENCE}, SecretStr(SECRET))
    assert rejection({"other": [{"x": text}]}) == "other[0].x"
    assert rejection({"users": {text: {}}}) == "users"
    with pytest.raises(InvalidArgument, match="labels holds a resolved secret"):
        RESOLVED.check_arguments(comment="fine", author=None, labels={"a": text})


@pytest.mark.parametrize("secret", ["1", "admin", 5432, "postgres"])
def test_a_weak_password_counts_only_in_its_setting_or_as_a_password(secret):
    load(Section, {"db": {"pwd": REFERENCE}}, secret)
    RESOLVED.check_absent({"user": secret, "url": f"{secret}://{secret}@db:{secret}/{secret}"})
    RESOLVED.check_absent({"db": {"pwd": "different"}, str(secret): [secret]})
    assert rejection({"DB__PWD": str(secret)}) == "DB__PWD"
    assert rejection({"mail": {"smtp_password": secret}}) == "mail.smtp_password"
    assert rejection({"apiKey": secret}) == "apiKey"
    assert rejection({"url": f"mysql://app:{secret}@db"}) == "url"
    assert rejection({"url": f"Server=db;Password={secret};"}) == "url"


@pytest.mark.parametrize(
    "text",
    [
        "production",
        "billing_app",
        "eu-west-1",
        "db1.c9ak2.example",
        "10.0.0.5:5432",
        "https://a.io",
    ],
)
@pytest.mark.parametrize("is_structured", [False, True])
def test_a_name_or_address_counts_only_in_its_setting(text, is_structured):
    if is_structured:
        load(Section, {"credentials": REFERENCE}, {"where": text, "password": "hunter2"})
    else:
        load(Section, {"credentials": {"where": REFERENCE}}, text)
    RESOLVED.check_absent({"other": text, text: f"pre{text}"}, "shop")
    RESOLVED.check_arguments(comment=f"{text} is down", author=text, labels={"tier": text})
    RESOLVED.check_absent({"credentials": {"where": text}}, "another")
    assert rejection({"credentials": {"where": text}}, app="shop").startswith("credentials")


@pytest.mark.parametrize(
    "secret",
    [
        "hunter2",
        ["hunter2"],
        {"password": "hunter2"},
        {"key": "hunter2"},
        {"url": "amqp://app:hunter2@mq"},
        '{"password": "hunter2"}',
    ],
)
def test_a_credential_is_found_in_any_application(secret):
    load(Section, {"mq": REFERENCE}, secret)
    assert rejection({"note": "was hunter2"}, app="another") == "note"


@pytest.mark.parametrize("secret", ["", True, None])
def test_an_empty_or_boolean_secret_is_ignored(secret):
    load(Section, {"password": REFERENCE}, secret)
    RESOLVED.check_absent({"password": secret})


def test_the_password_of_a_connection_string_is_a_secret_too():
    load(Section, {"dsn": REFERENCE}, "postgres://app:hunter2%21@db/shop")
    assert rejection({"reports": "postgres://app:hunter2%21@replica/shop"}) == "reports"
    assert rejection({"login": ["app", "hunter2!"]}) == "login[1]"


def test_a_reference_may_contain_the_text_of_its_secret():
    LiveModel(Section).load({"host": "secret://db.prod"}, {"db.prod": "db.prod"})
    RESOLVED.check_absent({"host": "secret://db.prod"})


def test_the_neighbors_of_a_secret_are_accepted():
    load(App, {"keys": ["z-in-the-open", REFERENCE]}, "hunter2")
    load(App, {"db": REFERENCE}, {"password": "hunter2"})
    RESOLVED.check_absent({"keys": ["z-in-the-open"], "db": {"port": 5432}})


def test_what_is_published_already_may_stay():
    load(Section, {"host": REFERENCE, "token": REFERENCE}, "db-1.prod")
    published = {"replica": "db-1.prod", "weights": {"db-1.prod": 1}}
    RESOLVED.check_absent(published | {"weights": {"db-1.prod": 2}}, published=published)
    assert rejection(published | {"host": "db-1.prod"}, published=published) == "host"


def test_a_validator_cannot_edit_the_resolvers_secret():
    class Editing(BaseModel):
        db: Annotated[object, AfterValidator(lambda db: db.pop("port"))]

    load(Editing, {"db": REFERENCE}, secret := {"port": 1})
    assert secret == {"port": 1}


def test_only_the_latest_fingerprints_are_kept():
    fingerprints = Fingerprints(limit=2)
    for text in ("first!", "second", "first!", "third!"):
        fingerprints.add_searchable(text)
    search = fingerprints.searcher()
    assert [search(f"<{text}>") for text in ("first!", "second", "third!")] == [True, False, True]


def test_a_cycle_ends_the_search():
    values = {}
    values["self"] = values
    load(Db, {"password": REFERENCE}, "hunter2")
    RESOLVED.check_absent(values)


@pytest.mark.parametrize(
    "token",
    [
        "q8Zr2LmX0pT4vB7nK1sD9",
        "pk.a8f3k2j9d0s7.f4d3s2a1q1",
        "correct-horse-battery-staple",
        "/hook/f3a9c1d27be0",
        "/feeds/3f2b8c1e-9d4a-4e7b.xml",
    ],
)
def test_a_token_under_a_neutral_name_is_found_anywhere(token):
    load(Section, {"vendors": REFERENCE}, {"stripe": token})
    assert rejection({"note": f"was {token}"}) == "note"


@pytest.mark.parametrize(
    "text",
    [
        "https://api.example.com/v1",
        "redis://cache:6379/0",
        "acme-s3-logs",
        "/etc/ssl/certs",
        "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt",
        "/etc/postgresql/16/main/root.crt",
    ],
)
def test_a_plain_address_or_name_may_occur_elsewhere(text):
    load(Section, {"target": REFERENCE}, text)
    assert not RESOLVED.is_in({"note": f"see {text}"})
    assert RESOLVED.is_in({"target": text})


def test_the_public_parts_of_a_secret_may_occur_elsewhere():
    secret = {"dbname": "subscriptions", "region": "us-gov-west-1", "password": "hunter2"}
    load(Section, {"db": REFERENCE}, secret)
    assert not RESOLVED.is_in({"note": "more load on subscriptions in us-gov-west-1"})


def test_a_message_may_not_quote_a_token_next_to_a_password():
    settings = load(Section, {"login": REFERENCE}, '{"password": "hunter2", "seed": "JBSWY3DPEH"}')
    assert RESOLVED.may_be_quoted("invalid literal: 'JBSWY3DPEH'", [settings])
