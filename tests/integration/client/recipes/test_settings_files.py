"""Settings files in other processes: real shells, and a process with little memory."""

import itertools
import os
import shutil
import subprocess
import sys

import pytest
from dotenv import dotenv_values
from hypothesis import example, given
from hypothesis import strategies as st

from etcd_pinwheel import InvalidArgument, load_settings, save_settings
from tests.support.client.settings_files import OVERSIZED, TEXTS

SHELLS = [path for name in ("sh", "bash") if (path := shutil.which(name))]


def can_save(values, file):
    try:
        save_settings(values, file)
    except InvalidArgument:
        return False
    return True


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("shell", SHELLS)
@given(texts=st.lists(TEXTS, min_size=20, max_size=20))
@example(texts=["it's on", "$(touch ran)", "it's$(touch ran) #", r"\\host\d+", "it's 5$", 'a"\n'])
def test_a_shell_and_python_dotenv_read_what_was_saved(shell, tmp_path_factory, texts):
    file = tmp_path_factory.mktemp("env") / ".env"
    values = {f"v{n}": text for n, text in enumerate(texts) if can_save({"v": text}, file)}
    save_settings(values, file)
    script = ". ./.env; printf '%s\\0' end" + "".join(f' "${name.upper()}"' for name in values)
    sourced = subprocess.run(
        [shell, "-c", script], cwd=file.parent, capture_output=True, check=True
    )
    assert sourced.stdout.decode().split("\0")[1:-1] == list(values.values())
    assert list(dotenv_values(file).values()) == list(values.values())
    assert load_settings(file) == values
    assert (sourced.stderr, os.listdir(file.parent)) == (b"", [".env"])


VARIABLES = "FULL='a b'\nEMPTY=\n"
NAMES = ("FULL", "EMPTY", "UNSET_IN_TEST", "FROM_OUTSIDE")
OPERATORS = (":-", "-", ":+", "+", ":?", "?")


def sourced_values(shell, values):
    """Return what a shell assigns for each value, or None if it fails."""
    script = "set -u\n" + VARIABLES
    script += "".join(f"(V={each}; printf =%s \"$V\"); printf '\\0'\n" for each in values)
    output = subprocess.run([shell], input=script, capture_output=True, text=True, check=True)
    return [each[1:] if each else None for each in output.stdout.split("\0")[:-1]]


def loaded_value(file, value):
    file.write_text(f"{VARIABLES}V={value}\n")
    try:
        return load_settings(file)["v"]
    except InvalidArgument as error:
        problem = str(error)
    assert "line 3: " in problem
    return None


@pytest.mark.parametrize("shell", SHELLS)
def test_variables_give_the_result_of_a_shell(shell, tmp_path, monkeypatch):
    monkeypatch.setenv("FROM_OUTSIDE", "c")
    words = ("", "x/:-y", "{x}", "$", "${FULL}", "${UNSET_IN_TEST}", "<${EMPTY:-${FULL:+z}}>")
    forms = [f"${{{''.join(each)}}}" for each in itertools.product(NAMES, OPERATORS, words)]
    forms += [f"${{{name}}}" for name in NAMES]
    values = [*forms, *(f'"1 {each}/2"' for each in forms)]
    loaded = [loaded_value(tmp_path / ".env", each) for each in values]
    assert list(zip(values, loaded, strict=True)) == list(
        zip(values, sourced_values(shell, values), strict=True)
    )


@pytest.mark.parametrize("shell", SHELLS)
def test_other_forms_give_the_result_of_a_shell_or_name_the_line(shell, tmp_path):
    forms = (
        *("$FULL", "$FULL/x", "$UNSET_IN_TEST", "${EMPTY:-$FULL}", "${EMPTY:=x}", "${FULL%b}"),
        *("${#FULL}", "${FULL:1}", "${FULL/a/b}", "${!FULL}", "${}", "${1}", "$${FULL}"),
        *(r"\${FULL}", r"\\${FULL}", r"${EMPTY:-\}}", "${EMPTY:-~}", "${FULL:?x}", "$(echo x)"),
    )
    values = [f"{quote}{form}{quote}" for form in forms for quote in ("", "'", '"')]
    values += ["${EMPTY:-'x'}", '${EMPTY:-"x"}', "`echo x`"]
    for value in values:
        if (loaded := loaded_value(tmp_path / ".env", value)) is not None:
            assert [loaded] == sourced_values(shell, [value]), value


UNDER_A_MEMORY_CAP = """
import resource, sys
from etcd_pinwheel import InvalidArgument, load_settings

resource.setrlimit(resource.RLIMIT_AS, (500_000_000, 500_000_000))
for name in sys.argv[1:]:
    try:
        load_settings(name)
    except InvalidArgument as error:
        print(error)
"""


def test_oversized_files_are_rejected_within_500_mb(tmp_path):
    for name, (text, _) in OVERSIZED.items():
        (tmp_path / name).write_text(text)
    command = [sys.executable, "-c", UNDER_A_MEMORY_CAP, *OVERSIZED]
    output = subprocess.check_output(command, cwd=tmp_path, text=True).splitlines()
    assert [line.partition(":")[0] for line in output] == list(OVERSIZED)
    assert all("the limit of" in line or "its own anchor" in line for line in output)
