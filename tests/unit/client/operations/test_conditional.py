"""Conditional writes whose requests or responses are lost."""

import inspect
from random import Random

import pytest

from etcd_pinwheel import Client, OutcomeUnknown, mod_revision
from etcd_pinwheel.client.config import EXACTLY_ONCE_PREFIX
from etcd_pinwheel.client.interceptors.idempotency_keys import IdempotencyKeys
from etcd_pinwheel.client.operations import kv
from etcd_pinwheel.client.operations.conditional import compare_and_swap
from tests.support.client.harness import A, B, C, ClientHarness
from tests.support.client.unreliable_store import Fate, UnreliableStore


class Site:
    """A client of a store in which the key "taken" exists."""

    def __init__(self):
        prefix = EXACTLY_ONCE_PREFIX.encode()
        slots = IdempotencyKeys(prefix, Random(0), clock=lambda: self.harness.now)
        self.harness = ClientHarness("health_aware", A, B, C, idempotency_keys=slots)
        self.store = UnreliableStore()
        self._fates = []
        self.harness.run_flow(
            kv.put(self.harness.call, "taken", "v", retry="exactly_once"), self._answer
        )

    def create(self, key, fate, **options):
        """Create a key, with this fate for the first attempt."""
        self._fates = [fate]
        flow = compare_and_swap(self.harness.call, key, None, "v", **options)
        return self.harness.run_flow(flow, self._answer)

    def _answer(self, send):
        fate = self._fates.pop() if self._fates else Fate.ANSWERED
        return self.store.serve(send, fate)


@pytest.mark.parametrize("retry", ["safe", "at_least_once"])
def test_a_lost_response_is_never_reported_as_a_failure(retry):
    site = Site()
    with pytest.raises(OutcomeUnknown):
        site.create("k", Fate.DONE_AND_BROKEN, retry=retry)
    assert site.store.get(b"k").version == 1


def test_a_creation_has_the_only_form_that_kine_accepts():
    harness = ClientHarness("round_robin", A)
    request = next(compare_and_swap(harness.call, "k", None, "v")).request
    assert list(request.compare) == [(mod_revision("k") == 0).to_pb()]
    operations = [op.WhichOneof("request") for op in (*request.success, *request.failure)]
    assert operations == ["request_put", "request_range"]


def test_an_ambiguous_retry_reports_its_endpoint_and_duration():
    site = Site()
    started = site.harness.now
    with pytest.raises(OutcomeUnknown, match="a retry failed its condition") as raised:
        site.create("k", Fate.DONE_AND_BROKEN, retry="at_least_once")
    error = raised.value
    assert (error.endpoint, error.attempts) == (site.harness.sent[-1].subchannel.url, 2)
    assert error.elapsed_seconds == site.harness.now - started > 0


@pytest.mark.parametrize("fate", [Fate.DONE_AND_BROKEN, Fate.LOST])
def test_exactly_once_distinguishes_its_write_from_an_identical_one(fate):
    site = Site()
    created = site.create("k", fate, retry="exactly_once")
    assert (created.succeeded, created.revision) == (True, site.store.get(b"k").mod_revision)
    refused = site.create("taken", fate, retry="exactly_once")
    assert (refused.succeeded, refused.current.text) == (False, "v")


def test_at_least_once_reports_every_outcome_that_is_certain():
    site = Site()
    assert site.create("k", Fate.LOST, retry="at_least_once")
    assert not site.create("taken", Fate.NOT_SENT, retry="at_least_once")


def test_watch_prefix_has_the_options_of_watch():
    def options(method):
        parameters = inspect.signature(method).parameters.values()
        return [each for each in parameters if each.kind is each.KEYWORD_ONLY]

    assert options(Client.watch_prefix) == options(Client.watch)[2:]
