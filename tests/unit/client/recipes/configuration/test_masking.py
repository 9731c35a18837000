"""The heuristics that recognize and mask secrets."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.client.recipes.configuration.masking import DOTS, mask
from etcd_pinwheel.client.recipes.configuration.redaction import looks_secret


@pytest.mark.parametrize(
    "name",
    [
        "db.password",
        "PGPASSWORD",
        "DB_PASS",
        "stripe.apiKey",
        "AWS_SECRET_ACCESS_KEY",
        "/prod/secrets/db",
        "github-token",
        "oauth.client_secret",
        "certs/tls.key",
        "数据库密码",
        "jwt_key",
        "api_tokens",
        "stripe.api.key",
        "secrets/payment-service",
        "token-service/db/password",
        "token_prod.txt",
        *("secrets/db_url", "secrets/id", "secret/shop/name", "api_keys.header"),
        *("VAULT_SECRET_ID", "STRIPE_KEY_LIVE", "signing_key_v2"),
        *("stripe_key", "openai.key", "dbpass", "DBPWD", "db_pw", "masterauth"),
    ],
)
def test_the_name_marks_a_secret(name):
    assert looks_secret(name, "hunter2")
    assert looks_secret(name, 123456)
    assert mask(name, "hunter2") == DOTS


@pytest.mark.parametrize(
    "name",
    [
        *("token_ttl", "password.min_length", "token_url", "token_issuer", "max_password_attempts"),
        *("token_bucket.capacity", "password_policy.digits", "settings/token-service/prod/current"),
        *("max_tokens", "cache.key", "bypass", "", "/"),
        *("key", "partition_key", "routingKey", "public_key", "kafka.key.serializer", "sort_keys"),
        *("compass", "proxy_pass", "token.url", "password_encoder", "monkey", "my/key"),
    ],
)
def test_other_names_do_not(name):
    assert not looks_secret(name, "hunter2")


@pytest.mark.parametrize("value", [True, False, None, "", [], {}, "secret://vault/db"])
def test_flags_empty_values_and_references_are_not_secrets(value):
    assert not looks_secret("password", value)


def test_a_placeholder_is_a_secret_only_with_a_default():
    assert not looks_secret("password", ["${DB_PASSWORD}", "<%= ENV['PW'] %>"])
    assert looks_secret("password", "${DB_PASSWORD:hunter2}")


def test_a_nested_secret_is_found():
    assert looks_secret("db", {"replicas": [{"host": "a", "password": "hunter2"}]})
    assert not looks_secret("db", {"replicas": [{"host": "a"}]})


@pytest.mark.parametrize(
    ("template", "secret"),
    [
        ('{"user": "ann", "password": "%", "port": 1}', 'a\\"b, c'),
        ('{"password": %, "port": 1}', "1234"),
        ('{"secrets": %, "port": 1}', '{"a": ["}", 1]}'),
        ('{"password": "%', "truncated"),
        ('{"json": "{\\"token\\": \\"%\\"}"}', "abc"),
        ("user: ann\npassword: %\nport: 1", "two words, #1"),
        ("db:\n  password: '%'\n", "it''s"),
        ("db:\n  password: |\n    %\n  port: 1\n", "one\n\n    two"),
        ("secrets:\r\n  %\r\nport: 1", "a: b\r\n  c: d"),
        ("api_keys:\n%\nport: 1", "- a\n- b"),
        ('token = """%"""\nport = 1', "\nabc\n"),
        ("export API_KEY=%\r\nPORT=1", "abc"),
        ("postgres://ann:%@db:5432/shop", "p@ss"),
        ("redis://:%@cache", "abc"),
        ("ann:%@tcp(db:3306)/shop", "p@ss"),
        ("https://%@sentry.example.com/1", "0a" * 16),
        ("https://hooks.slack.com/services/%", "T0/B0/abc"),
        ("AccountName=shop;AccountKey=%", "abc=="),
        ("-H 'X-Auth: Bearer %'", "x" * 20),
        ("https://example.com/?token=%", "abc"),
        ("-----BEGIN EC PRIVATE KEY-----%-----END EC PRIVATE KEY-----", "\nabc\n"),
        ("Bearer %", "eyJhbGciOiJub25lIn0.eyJzdWIiOiJhIn0."),
        ("%", "ghp_" + "x" * 36),
        ('{"env":[{"name":"A","value":"1"},{"name":"DB_PASSWORD","value":"%"}]}', "abc"),
        ('[{"value":"1","name":"A"},{"value":"%","name":"DB_PASSWORD"},{"value":"2"}]', "a},b"),
        ('"[{\\"name\\": \\"TOKEN\\", \\"value\\": \\"%\\"}]"', "abc"),
        ("- name: A\n  value: 1\n- name: DB_PASSWORD\n  value: %\n- name: B\n  value: 2", "a b"),
        ('[{"ParameterKey": "DbPassword", "ParameterValue": "%"}]', "abc"),
        ("<db><user>ann</user><password>%</password></db>", "a b"),
        ('<db:Password type="text">%</db:Password><port>1</port>', "<![CDATA[a<b]]>"),
        ("<password>%", "truncated"),
        ('<entry key="db.password">%</entry>', "abc"),
        ('<add key="ApiKey" value="%"/><add key="Port" value="1"/>', "abc"),
        ("<property><name>ssl.password</name><value>%</value></property>", "abc"),
        ("mysqld --password % --port 1", "abc"),
        ("mysqld --password '%' --port 1", "a b"),
        ('["mysqld", "--password", "%", "--port"]', "a b"),
        ("args:\n  - --password\n  - %\n  - --port", "abc"),
        ("requirepass %", "foobared"),
        ('port 1\nrequirepass "%"\nsave 60 1', "a b"),
        ("CONFIG SET requirepass %", "abc"),
        ("host db\npassword %\nport 1", "abc"),
        ("machine db login ann password %", "abc"),
        ("postgres://u:%@h/db", "pw/ab"),
        ("postgres://u:%@h/db", "1/a@b"),
        ("https://u:%@h/db", "pw/" + "x" * 600),
        ("https://%@github.com/shop", "made-up-token-0123456789"),
        ('{"auths": {"r": {"auth": "%"}}}', "dXNlcjpwYXNz"),
        ("password=% port=1", "[ab]rest"),
        ("smtp://ann@example.com:%@mail", "abc"),
    ],
)
def test_only_the_secret_in_a_text_is_masked(template, secret):
    assert mask("app/config", template.replace("%", secret)) == template.replace("%", DOTS)


@pytest.mark.parametrize(
    "text",
    [
        "https://example.com:8443/a@b",
        '{"password": "secret://vault/db", "token": null}',
        "password:\nuser: ann\n",
        '{"token_bucket": {"capacity": 5}}',
        "token_ttl:\n  admin: 60\n",
        "-----BEGIN CERTIFICATE-----\nabc\n-----END CERTIFICATE-----",
        "redis://a:6379,redis://ann@b",
        "oci://registry:5000/app@sha256:abcd",
        "postgres://h:5432/db?user=app@server",
        "mongodb://a:27017,b:27017/?appName=ann@b",
        "https://h:8443?email=ann@example.com",
        "https://ann@example.com/shop.git",
        "Password rotation",
        "docker login --password-stdin registry; psql --no-password shop --token --port 1",
        '[{"name": "DB_PASSWORD", "valueFrom": {}}, {"value": "1", "name": "PORT"}]',
        "<password/><user>ann</user><tokenBucket><capacity>5</capacity></tokenBucket>",
        "location / {\n    proxy_pass http://shop:8080;\n}",
    ],
)
def test_a_text_without_secrets_is_unchanged(text):
    assert mask("app/config", text) == text


@given(st.text(), st.sampled_from([None, 2]))
def test_no_part_of_a_json_password_remains(suffix, indent):
    text = json.dumps({"password": f"x{suffix}", "port": 1}, indent=indent)
    assert json.loads(mask("config", text)) == {"password": DOTS, "port": 1}


@given(st.lists(st.sampled_from(["token", "port", *":= \n\"'\\{}[]|-@/"])).map("".join))
def test_masking_never_adds_anything_but_dots(text):
    remaining = iter(text)
    assert all(character in remaining for character in mask("a", text).replace(DOTS, ""))


@pytest.mark.parametrize(
    "name", ["tokens", "secrets.rotation_days", "tokens/limit", "tokens.input"]
)
def test_an_amount_is_not_a_secret(name):
    assert not looks_secret(name, 100)
    assert looks_secret(name, ["hunter2"])


def test_the_value_of_auth_decides():
    assert looks_secret("redis.auth", "Madeup77")
    for value in ("oauth2", "client_credentials", "SASL_PLAINTEXT", "http://auth1:8080"):
        assert not looks_secret("redis.auth", value)
        assert mask("config", f"auth: {value}") == f"auth: {value}"
