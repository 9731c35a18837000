"""A script calls short commands a hundred times, so each imports only what it needs."""

import subprocess
import sys

import pytest


@pytest.mark.usefixtures("no_coverage_in_children")
def test_a_request_loads_no_recipe_and_no_optional_library():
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


def test_a_command_loads_no_other():
    script = (
        "import sys; from etcd_pinwheel.cli.program import run; run(['get', '--help'], 'pinwheel');"
        "verbs = {name for name in sys.modules if name.startswith('etcd_pinwheel.cli.verbs.')};"
        "wanted = {f'etcd_pinwheel.cli.verbs.{name}' for name in ('get', 'arguments', 'ranges')};"
        "assert verbs == wanted, verbs"
    )
    subprocess.run([sys.executable, "-c", script], check=True)
