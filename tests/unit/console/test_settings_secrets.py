"""Detection of secret settings, and their removal from messages."""

import pytest
from pydantic import BaseModel, Field, SecretStr, field_validator

from etcd_pinwheel.client.recipes.configuration.masking import DOTS
from etcd_pinwheel.client.recipes.configuration.release import Release
from etcd_pinwheel.console.screens.settings.checks import all_remarks
from etcd_pinwheel.console.screens.settings.described import description_of
from etcd_pinwheel.console.screens.settings.redaction import (
    is_secret,
    key_masker,
    masked_messages,
    redact,
)
from etcd_pinwheel.console.screens.settings.rows import changes, rows_of
from etcd_pinwheel.console.sentences import say

URL = "postgres://app:hunter2@db/shop"


class Account(BaseModel):
    user: str = ""
    pin: SecretStr | None = None


class Tree(BaseModel):
    children: list[Tree] = []


class Model(BaseModel):
    main: Account = Account()
    others: list[Account] = []
    by_name: dict[str, Account] = {}
    codes: dict[str, SecretStr] = {}
    either: int | SecretStr = 0
    seed: SecretStr = SecretStr("a default")
    hidden: Account = Field(Account(), json_schema_extra={"writeOnly": True})
    tree: Tree = Tree()
    url: str = URL

    @field_validator("url")
    @classmethod
    def uses_postgres(cls, url):
        if not url.startswith("postgres:"):
            raise ValueError(f"cannot use {url!r}")
        return url


@pytest.mark.parametrize(
    "path", ["main.pin", "MAIN.PIN", "others", "by_name.a.pin", "codes.a", "either", "hidden.user"]
)
def test_write_only_fields_are_secret(path):
    assert is_secret(path, description_of(Model))
    assert not is_secret(path, None)


@pytest.mark.parametrize("path", ["main.user", "by_name.a.user", "tree.children", "other", '"bad'])
def test_other_fields_are_not_secret(path):
    assert not is_secret(path, description_of(Model), "text")


def test_the_placeholder_for_a_secret_default_is_not_offered_as_a_value():
    assert description_of(Model).of("seed").default is None


def test_a_row_is_secret_if_its_name_or_any_of_its_values_is():
    own = {"password": "", "own": URL, "ref": "secret://vault/key", "size": 1}
    rows = rows_of(own, {"compared": URL}, {"inherited": URL}, None)
    assert {row.path for row in rows if row.secret} == {"password", "own", "compared", "inherited"}
    assert {row.path: row.secret for row in rows_of({}, {}, {}, description_of(Model))}["url"]


def test_a_value_is_secret_if_the_name_next_to_it_is():
    own = {"header": {"name": "X-Api-Key", "value": "abc"}}
    assert [row.path for row in rows_of(own, {}, {}, None) if row.secret] == ["header.value"]
    assert [each.path for each in changes({}, own, None) if each.secret] == ["header.value"]


def test_a_change_is_judged_before_it_is_truncated():
    (change,) = changes({"text": f"{'x ' * 500}{URL}"}, {}, None)
    assert change.secret


@pytest.mark.parametrize(
    ("values", "message", "redacted"),
    [
        ({"password": "hunter2"}, "password: hunter2 is weak", f"password: {DOTS} is weak"),
        ({"password": "a\\b\ncdef"}, r"got 'a\\b\ncdef'", f"got '{DOTS}'"),
        ({"password": "at"}, "'at' does not match", f"'{DOTS}' does not match"),
        ({"token": 4711}, "4711 is not 47110", f"{DOTS} is not 47110"),
        ({"tokens": {"secret": ["abcdef", "abcdefgh"]}}, "abcdefgh", DOTS),
        ({"password": "secret://a/b"}, "secret://a/b failed", "secret://a/b failed"),
        ({"password": "", "host": "db-one"}, "db-one is down", "db-one is down"),
    ],
)
def test_quoted_secrets_are_redacted(values, message, redacted):
    assert redact(message, [values], None) == redacted


def test_only_messages_with_secrets_have_a_masked_form():
    messages = ["Larger pool", "Rotate to swordfish", f"cannot reach {URL}"]
    assert masked_messages(messages, [{"main": {"pin": "swordfish"}}], description_of(Model)) == {
        messages[1]: f"Rotate to {DOTS}",
        messages[2]: f"cannot reach postgres://app:{DOTS}@db/shop",
    }


@pytest.mark.parametrize("namespace", ["", "team/"])
def test_a_raw_release_hides_the_secrets_of_its_model(namespace):
    name, mask = f"{namespace}settings/shop/prod/releases/0000000001", key_masker({"shop": Model})
    release = Release.new(1, {"main": {"user": "ann", "pin": "swordfish"}}, "", "Use swordfish")
    text = release.to_json()
    assert mask(name, text) == text.replace("swordfish", DOTS)
    assert mask(name, text[:-5]) == DOTS
    assert mask(name.replace("shop", "mail"), text[:-5]) == text[:-5]


def test_pasted_dots_cause_a_warning():
    pasted = {"url": URL.replace("hunter2", DOTS)}
    (remark,) = all_remarks({"url": URL}, pasted, None, [])
    assert (remark.path, remark.text) == ("url", say("settings.has-dots"))
    assert all_remarks(pasted, pasted, None, []) == []


def test_a_validator_cannot_quote_a_secret():
    values = {"url": "mysql://app:hunter2@db"}
    (remark,) = all_remarks({}, values, Model, [values])
    assert remark.text == say("settings.model-says", f"Value error, cannot use '{DOTS}'")
