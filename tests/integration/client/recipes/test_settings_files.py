"""Settings files in other processes: real shells, and a process with little memory."""

import os
import shutil
import subprocess
import sys

import pytest
from dotenv import dotenv_values
from hypothesis import example, given
from hypothesis import strategies as st

from etcd_pinwheel import InvalidArgument, save_settings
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
    assert (sourced.stderr, os.listdir(file.parent)) == (b"", [".env"])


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
