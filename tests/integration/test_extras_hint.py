"""A missing optional dependency gives an error that names its extra."""

import subprocess
import sys

import pytest

from etcd_pinwheel.base.extras import install

UNREACHABLE_TABLE = [
    "--endpoints=unix://none",
    "--command-timeout=0.1s",
    "-wtable",
    "endpoint",
    "health",
]


@pytest.mark.parametrize(
    ("missing", "program", "extra"),
    [
        ("click", "sys.argv[1:] = ['get', 'a']; sys.exit(main())", "cli"),
        ("click", "sys.argv[1:] = ['bench', 'failover']; sys.exit(main())", "bench"),
        ("click", "sys.argv[1:] = ['cluster']; sys.exit(main())", "cli,server"),
        ("click", "sys.argv[1:] = ['console', '--demo']; sys.exit(main())", "console,server"),
        ("starlette", "sys.argv[1:] = ['console', '--demo']; sys.exit(main())", "console,server"),
        ("matplotlib", "sys.argv[1:] = ['bench', 'failover']; sys.exit(main())", "bench"),
        ("wcwidth", f"sys.argv[1:] = {UNREACHABLE_TABLE}; sys.exit(main())", "cli"),
        ("starlette", "import etcd_pinwheel.console", "console"),
    ],
)
def test_a_missing_package_names_the_extra_that_has_it(missing, program, extra):
    code = (
        "import sys\n"
        "class Hide:\n"
        "    def find_spec(self, name, *_):\n"
        f"        if name == {missing!r}: raise ModuleNotFoundError(name=name)\n"
        "sys.meta_path.insert(0, Hide())\n"
        f"from etcd_pinwheel.cli.__main__ import main; {program}"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert done.stderr.endswith(f"requires {missing}: {install(extra)}\n")
