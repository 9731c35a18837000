"""Modules that the server does not import at the start, because imports delay it."""

import subprocess
import sys

import pytest

from etcd_pinwheel.base.extras import install


@pytest.mark.parametrize(
    ("module", "heavy"),
    [
        (
            "server_stub.process",
            {"grpc", "structlog", "rich", "tenacity", "cryptography", "jwt", "bcrypt", "ruamel"},
        ),
        ("server_stub.api.http", {"grpc", "structlog", "prometheus_client"}),
        ("server_stub.local.cluster", {"grpc", "structlog", "lmdb", "hpack"}),
    ],
)
def test_unneeded_modules_are_not_imported(module: str, heavy: set[str]) -> None:
    program = (
        f"import sys, etcd_pinwheel.{module};"
        f"assert not (loaded := {heavy!r} & set(sys.modules)), loaded"
    )
    subprocess.run([sys.executable, "-c", program], check=True)


def test_missing_packages_are_reported_with_the_pip_command() -> None:
    program = (
        "import sys; sys.modules['hpack'] = None;"
        "from etcd_pinwheel.server_stub.__main__ import main; sys.exit(main(['--name=a']))"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert done.returncode == 1
    assert done.stderr.endswith(f"{install('server')}\n")
    assert "hpack" in done.stderr
    assert "Traceback" not in done.stderr


def test_missing_packages_are_reported_by_in_process_members() -> None:
    program = """if True:
        import sys
        sys.modules["hpack"] = None
        from etcd_pinwheel.server_stub.local import LocalCluster
        LocalCluster(size=1).start()
    """
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert done.stderr.endswith(f"{install('server')}\n")


def test_a_health_check_does_not_load_what_metrics_need() -> None:
    """It is the first thing that many ask a member, and ask again until it answers."""
    program = """if True:
        import sys
        from urllib.request import urlopen
        from etcd_pinwheel.server_stub.local import LocalCluster
        with LocalCluster(size=1) as cluster:
            for path in ("health", "readyz"):
                urlopen(f"http://{cluster.endpoints[0]}/{path}").read()
            assert "prometheus_client" not in sys.modules
            assert b"etcd_server_health_success 1" in urlopen(
                f"http://{cluster.endpoints[0]}/metrics"
            ).read()
    """
    subprocess.run([sys.executable, "-c", program], check=True)
