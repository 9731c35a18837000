"""The example shows what a registration looks like in etcd."""

from collections.abc import Callable

import pytest

pytestmark = pytest.mark.process

VALUE = r'{"Op":0,"Addr":"10.0.0.7:80","Metadata":{"weight":1,"metadata":{}}}'


def test_a_key_is_registered_and_expires(run_example: Callable[..., str]) -> None:
    lines = run_example("registry.py").splitlines()
    changes = [line.split(maxsplit=2) for line in lines if "services/web/" in line]
    assert [kind for kind, *_ in changes] == ["put", "put", "delete", "put", "delete"]
    assert changes[0][2] == VALUE
    assert '"leaving":true' in changes[1][2]
    keys = [key.rpartition("/")[0].removeprefix("services/web/") for _, key, *_ in changes]
    assert keys == ["10.0.0.7:80"] * 3 + ["10.0.0.8:80"] * 2
