"""Real shells read back the snippets that commands print."""

import os
import subprocess

import pytest

from etcd_pinwheel.base.text.escaping import shell_assignment, shell_word
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.cli.untrusted_text import UNTRUSTED, assert_safe, random_texts

PRINT = "printf '%s\\0'"


def printed_by(shell, script, directory):
    """Run a script in an empty directory, and return the NUL-terminated strings that it prints."""
    done = subprocess.run(
        shell.split(),
        input=script.encode(),
        cwd=directory,
        env={"PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8", "HISTFILE": ""},
        capture_output=True,
        check=True,
        start_new_session=True,  # an interactive shell must not take over the terminal
    )
    assert not list(directory.iterdir())
    return done.stdout.decode(errors="surrogateescape").split("\0")[:-1]


@pytest.mark.parametrize("shell", ["sh", "bash --norc --noediting -i"])
def test_assignments(shell, tmp_path):
    values = [*random_texts(seed=3, count=300), "!!", "-\x1b", "a\n\n", "%s\t\\c"]
    script = "".join(f'{shell_assignment("A", value)}\n{PRINT} "$A"\n' for value in values)
    assert printed_by(shell, script, tmp_path) == values


def test_words(tmp_path):
    words = random_texts(seed=4, count=300)
    script = "".join(f"{PRINT} {shell_word(word)}\n" for word in words)
    assert printed_by("bash", script, tmp_path) == words
    printed_by("sh", script, tmp_path)  # may lack $'...', but must execute nothing


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("other", ["$(touch ran)`touch ran`", UNTRUSTED])
def test_member_add(other, pinwheel, tmp_path):
    new, url = 'd"$HOME', "http://127.0.0.1:1"
    with LocalMember(name=other) as member:
        endpoints = f"--endpoints={member.endpoint}"
        added = pinwheel(endpoints, "member", "add", new, "--learner", f"--peer-urls={url}")
    assert_safe(added.out)
    snippet = added.out.partition("\n\n")[2]
    script = f'{snippet}{PRINT} "$ETCD_NAME" "$ETCD_INITIAL_CLUSTER"'
    (directory := tmp_path / "empty").mkdir()
    name, cluster = printed_by("sh", script, directory)
    assert name == new
    assert {each.rpartition("=")[0] for each in cluster.split(",")} == {new, other}
