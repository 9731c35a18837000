"""Becomes the ``conftest.py`` of python-etcd3's tests, so that they run unchanged."""

import os
import sys

from hypothesis import HealthCheck, settings

from etcd_pinwheel.compat import etcd3

etcd3.install()
sys.modules["etcdrpc"] = etcd3.etcdrpc  # one test names it so: their tox.ini has it in the path

# Many tests make a client without arguments, and the cluster of this run is not at 2379
_, _, *others = etcd3.Etcd3Client.__init__.__defaults__
etcd3.Etcd3Client.__init__.__defaults__ = ("127.0.0.1", int(os.environ["FIRST_PORT"]), *others)

# Each example starts etcdctl three times. Their own profile is derived from this one
settings.register_profile(
    "few", max_examples=5, database=None, suppress_health_check=list(HealthCheck)
)
settings.load_profile("few")
