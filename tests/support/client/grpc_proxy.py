"""The gRPC proxy of a real etcd."""

import subprocess
from contextlib import contextmanager

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local.ports import ReservedPorts
from tests.support.real_etcds import ETCD
from tests.support.secured.etcds import ENVIRONMENT


@contextmanager
def grpc_proxy(endpoint, data_dir, *options):
    """Run etcd's own proxy in front of a member, and yield its endpoint."""
    ports = ReservedPorts(1)
    address = f"127.0.0.1:{ports.numbers[0]}"
    flags = [f"--endpoints={endpoint}", f"--listen-addr={address}", f"--data-dir={data_dir}"]
    flags.append(f"--advertise-client-url={address}")
    command = [ETCD, "grpc-proxy", "start", *flags, *options]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL, env=ENVIRONMENT) as process:
        try:
            with Client(address, timeout=30) as probe:
                probe.txn().commit()
            yield address
        finally:
            process.kill()
            ports.release()
