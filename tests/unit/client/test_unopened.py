"""The warning about registrations that are never opened."""

import gc
import subprocess
import sys

import pytest

from etcd_pinwheel import AsyncClient, Client, InvalidArgument

FACTORIES = {
    "lock": lambda etcd: etcd.lock("job"),
    "semaphore": lambda etcd: etcd.semaphore("job", 2),
    "campaign": lambda etcd: etcd.election("job").campaign(),
}


@pytest.mark.parametrize("client_class", [Client, AsyncClient])
def test_dropping_an_unopened_registration_warns_at_that_line(client_class):
    with pytest.warns(RuntimeWarning, match="job.* was never opened") as caught:
        client_class().register("job", "10.0.0.1:80")
    assert [each.filename for each in caught] == [__file__]


@pytest.mark.parametrize("client_class", [Client, AsyncClient])
@pytest.mark.parametrize("kind", FACTORIES)
def test_an_unused_claim_does_not_warn(client_class, kind, recwarn):
    assert FACTORIES[kind](client_class())
    gc.collect()
    assert not recwarn.list


def test_rejected_arguments_cause_no_warning(recwarn):
    with pytest.raises(InvalidArgument):
        Client().register("job", "10.0.0.1:80", ttl=-5)
    gc.collect()
    assert not recwarn.list


def test_a_global_registration_warns_at_exit_and_a_reusable_lock_does_not():
    code = (
        "from etcd_pinwheel import Client\n"
        "etcd = Client()\n"
        "lock, registration = etcd.lock('door'), etcd.register('shop', '10.0.0.1:80')"
    )
    stderr = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, check=True
    ).stderr
    assert "shop 10.0.0.1:80 not registered> was never opened" in stderr
    assert "door" not in stderr
