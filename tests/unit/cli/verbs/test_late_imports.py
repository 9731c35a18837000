"""Each command imports only what it needs, because scripts run short commands in loops."""

import subprocess
import sys

import pytest


@pytest.mark.usefixtures("no_coverage_in_children")
def test_simple_commands_import_no_recipes_or_optional_libraries():
    unneeded = {
        *("asyncio", "getpass", "grpc", "hashlib", "shutil", "structlog"),
        "etcd_pinwheel.client.sync.lock",
    }
    script = (
        "import sys; sys.modules['tornado'] = None;"  # tenacity loads it, with asyncio, if it can
        "import tenacity; before = set(sys.modules);"  # before 8.3, it always loads asyncio
        "from etcd_pinwheel.cli.verbs import endpoint, get, lease, member, put, txn;"
        f"assert not (loaded := {unneeded!r} & set(sys.modules) - before), loaded"
    )
    subprocess.run([sys.executable, "-c", script], check=True)


def test_a_command_imports_no_other_commands():
    script = (
        "import sys; from etcd_pinwheel.cli.program import run; run(['get', '--help'], 'pinwheel');"
        "verbs = {name for name in sys.modules if name.startswith('etcd_pinwheel.cli.verbs.')};"
        "names = 'get', 'arguments', 'ranges', 'scans';"
        "wanted = {f'etcd_pinwheel.cli.verbs.{name}' for name in names};"
        "assert verbs == wanted, verbs"
    )
    subprocess.run([sys.executable, "-c", script], check=True)
