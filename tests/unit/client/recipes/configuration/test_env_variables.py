"""Variables in ``.env`` files. tests/integration compares them with real shells."""

import pytest

from etcd_pinwheel.client.recipes.configuration.file_options import FileOptions
from etcd_pinwheel.client.recipes.configuration.files import decode_settings

EARLIER = "HOST=db\nEMPTY=\nmy-app.user=ann\nlower='a\nb'\n\n"


def load(value):
    text = f"{EARLIER}V={value}\n".encode()
    return decode_settings(text, "env", FileOptions(use_environment=False))[0]["v"]


@pytest.mark.parametrize(
    ("value", "result"),
    [
        ("${HOST:-${UNSET}}/shop", "db/shop"),
        ("${UNSET:-${HOST}}/shop", "db/shop"),
        ("${HOST:?is required}/shop", "db/shop"),
        ("${EMPTY:-db}/${EMPTY-db}/${UNSET-db}", "db//db"),
        ("${HOST:+--host=${HOST}}${EMPTY:+x}", "--host=db"),
        (r'"C:\\${HOST}"', r"C:\db"),
        ("'$HOST ${HOST:?} $(id)'", "$HOST ${HOST:?} $(id)"),
        ("${my-app.user}${my-app.user:-x}", "annann"),
        ('{"host": "${HOST}"} # ${UNSET}', '{"host": "db"}'),
        ('${HOST:?"must be set"}', "db"),
        ('"${HOST:?$HOST isn\'t set}"', "db"),
        ('${UNSET:-{"a": {"b": 1}}}', '{"a": {"b": 1}}'),
        ('${HOST:-{"a": 1}}${UNSET:-["b"]}', 'db["b"]'),
        ("${db-host}", "host"),
        *((text, text) for text in ("a$(k2@x!v#9)m", "-$(k2)", "a-$_!x", "$2y$10$EX.o8uLO")),
        *((text, text) for text in ("pa$word", "pa$$word", "$5", "^a$", "$2b$12$KIXk9/x")),
        *((text, text) for text in ("$2b$12$KIXKA/x.", "$ab3-k$____!", "Pa$W0RD", "a`b`")),
    ],
)
def test_a_value_is_expanded(value, result):
    assert load(value) == result


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ("${UNSET:?ask ${HOST}}", "${UNSET} is not set earlier in the file: ask ${HOST}"),
        ("${EMPTY:?}", "${EMPTY} is empty: set it"),
        ("${EMPTY:-${UNSET}}", "${UNSET} is not set"),
        ("'hunter2${HOST}'", "use double quotes to expand it"),
        *((each, "write ${NAME} to expand it") for each in ("hunter2/$UNSET", '"a$lower"')),
        *((each, "write ${NAME}") for each in ("app:v$VERSION", "host$S3_URL/a", "pg://$U@h")),
        *((each, "write ${NAME}") for each in ("$db_password", '"$db_password"')),
        ("`pwd`/hunter2", "is never run"),
        *((each, "unsupported form") for each in ("${HOST%hunter2}", "${A:hunter2}", "${A:-b")),
        ("${HOST:-${A:=hunter2}}", "unsupported form"),
        ('${A:-"hunter2"}', "cannot contain quotes"),
        (r'"hunter2\$"', "a shell drops the backslash"),
        ("$${HOST}", "read $${ differently"),
        *((each, "is never run") for each in ("a$(echo hunter2)", "$(pwd)/a", "$((1+2))")),
        ("${my-var:-hunter2}", "use _ in the name"),
        ('${HOST:?"a}hunter2"}', "cannot contain quotes"),
    ],
)
def test_a_rejection_names_the_line_and_omits_the_value(value, message):
    with pytest.raises(ValueError, match=r"^line 7: ") as caught:
        load(value)
    assert message in str(caught.value)
    assert "hunter2" not in str(caught.value)


def test_the_environment_does_not_decide_whether_a_file_is_valid(monkeypatch):
    monkeypatch.setenv("word", "x")
    assert decode_settings(b"V=pa$word", "env", FileOptions())[0] == {"v": "pa$word"}


@pytest.mark.parametrize("line", ["hunter2", "V+=x", "[db]"])
def test_a_line_that_assigns_nothing_is_rejected(line):
    with pytest.raises(ValueError, match=r"^line 8 must have the form NAME='value'$"):
        load(f"x\n{line}")
