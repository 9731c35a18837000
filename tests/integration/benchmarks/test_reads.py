"""The benchmark of large reads."""

import pytest

from benchmarks.client.throughput import reads
from benchmarks.client.throughput.contenders import TASKS, WorkerFailed
from benchmarks.client.throughput.reads import ASYNCIO, BLOCKING, Case, Samples


@pytest.mark.slow
def test_each_operation_is_measured_and_checked():
    operations = ("get_prefix", "pages", "watch")
    cases = [Case(client, name, 50) for client in (BLOCKING, ASYNCIO) for name in operations]
    cases += [
        Case(ASYNCIO, "to_dict", 50),
        Case(BLOCKING, "mirror", 50),
        Case(BLOCKING, "get", 5, signals=reads.GUNICORN),
        Case(reads.batching(TASKS.default), "get", callers=4),
    ]
    samples = Samples()
    with reads.loaded(None, 50) as endpoint:
        samples.measure(endpoint, cases, rounds=1)
        with pytest.raises(WorkerFailed, match="pages"):
            samples.measure(endpoint, [Case(BLOCKING, "pages", 51)], rounds=1)
    assert all(samples.ratio(case, cases[0], "seconds") > 0 for case in cases)
