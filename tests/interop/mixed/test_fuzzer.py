"""A short run of the differential fuzzer against each etcd release."""

import pytest

from tests.support.fuzzer.run import Options, Run
from tests.support.real_etcds import release

pytestmark = [pytest.mark.process, pytest.mark.real_etcd]


@pytest.mark.timeout(600)
@pytest.mark.parametrize(("etcd", "seed"), [("3.5", 1), ("3.6", 2), ("3.7", 3)])
def test_random_requests_leave_all_members_in_the_same_state(etcd, seed):
    release(etcd)
    run = Run(Options(etcd, seed, requests=1500))
    run.execute()
    assert run.succeeded.total() > run.sent / 3, run.summary()
