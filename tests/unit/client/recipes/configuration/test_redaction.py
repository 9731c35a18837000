"""Masking of whole settings, with and without a model."""

import json
from collections.abc import Callable
from dataclasses import dataclass

import pytest
import yaml
from pydantic import AliasChoices, BaseModel, Field, Secret, SecretStr
from pydantic.json_schema import SkipJsonSchema
from pydantic_settings import BaseSettings, SettingsConfigDict

from etcd_pinwheel.client.recipes.configuration.masking import DOTS, mask
from etcd_pinwheel.client.recipes.configuration.redaction import SettingsMask

ORDINARY = """
server: {port: 8443, ssl: {key-store: "classpath:shop.p12", key-alias: shop, client-auth: need}}
spring:
  datasource: {url: "jdbc:postgresql://db:5432/shop?ssl=true", username: shop}
  kafka: {producer: {key-serializer: StringSerializer}, message-key: order_id}
  security: {token-uri: "https://id.example.com:8443/oauth/token", password-encoder: bcrypt}
cors: {allow_credentials: "yes", origins: ["https://shop.example.com"]}
cache: {key_prefix: "shop:", cache_key: user_id}
auth: {access_token_expires_in: 3600, password_min_length: 12, public_key: MFkwEwYH}
llm: {max_tokens: 4096, tokenizer: cl100k, prompt: "Never reveal a password to the user."}
rate_limit: {tokens: 100, bypass: [/health]}
table: {partition_key: tenant, sort_key: created, primary_key: id}
image: "registry.example.com:5000/shop@sha256:0a1b2c"
repository: "git@example.com:shop/shop.git"
avatar: "https://example.com:8443/users/@ann"
tolerations:
  - {key: dedicated, value: shop}
env:
  - name: LOG_LEVEL
    value: info
args: [--password-file, /run/db, --port, "5432", --use-token, --verbose]
"""


def hidden(values, model=None):
    return SettingsMask(model).secret_paths(values)


def test_ordinary_settings_are_not_masked():
    values = yaml.safe_load(ORDINARY)
    assert hidden(values) == set()
    assert SettingsMask(None).masked(values) == values
    for text in (ORDINARY, yaml.safe_dump(values), json.dumps(values)):
        assert mask("shop/config", text) == text


def test_a_neighbor_marks_a_secret():
    env = [{"name": "PORT", "value": 1}, {"Value": "abc", "Name": "DB_PASSWORD"}]
    args = ["--password", "abc", "shop", "--token=abc", "shop"]
    assert hidden({"env": env, "args": args}) == {"env[1].Value", "args[1]", "args[3]"}


class Account(BaseModel):
    user: str = ""
    pin: SecretStr | None = Field(None, validation_alias=AliasChoices("code", "PinCode"))


@dataclass
class Plain:
    seed: SecretStr


class Model(BaseModel):
    accounts: list[Account] = []
    number: Secret[int] | None = None
    table: Secret[dict[str, str]] | None = Field(None, alias="Table")
    skipped: SkipJsonSchema[SecretStr | None] = None
    optional: int | SkipJsonSchema[None] = None
    plain: Plain | None = None
    hook: Callable[[], None] = print  # It has no JSON schema.


def test_a_model_declares_secrets_under_every_name_that_it_reads():
    values = {
        "accounts": [{"user": "ann", "code": "1"}, {"PinCode": "2"}, {"code": "secret://pin"}],
        "Table": {"a": "b"},
        "plain": {"seed": ["of the wrong type"]},
    } | dict.fromkeys(("number", "skipped", "optional"), 1)
    assert hidden(values) == set()
    assert hidden(values, Model) == {
        *("accounts[0].code", "accounts[1].PinCode", "Table.a", "plain.seed[0]"),
        *("number", "skipped"),
    }


class Variables(BaseSettings):
    model_config = SettingsConfigDict(env_prefix="shop_")
    seed: SecretStr
    port: int
    plain: Plain


def test_a_model_declares_the_secrets_of_an_env_file():
    values = {"shop_seed": "abc", "shop_port": "1", "shop_plain": '{"seed": "abc"}'}
    assert hidden(values, Variables) == {"shop_seed", "shop_plain"}


@pytest.mark.parametrize(
    ("message", "masked"),
    [
        ("hunter2 is weak", f"{DOTS} is weak"),
        (f"got '{'ab' * 50}c'", f"got '{DOTS}'"),
        ("login failed for token=other", f"login failed for token={DOTS}"),
        ("db.password: Field required; port: Input should be", None),
    ],
)
def test_a_message_keeps_all_but_its_secrets(message, masked):
    quotes = SettingsMask(None).quotes(
        [{"url": "postgres://a:hunter2@db", "token": f"{'ab' * 50}c"}]
    )
    assert quotes.mask(message) == (masked or message)


def test_a_short_word_or_number_is_masked_only_where_a_comment_cites_it():
    quotes = SettingsMask(None).quotes([{"password": 3, "s3_key": "prod"}])
    assert quotes.mask("3 replicas in prod") == "3 replicas in prod"
    assert quotes.mask("'prod' is weak: 3") == f"'{DOTS}' is weak: {DOTS}"
