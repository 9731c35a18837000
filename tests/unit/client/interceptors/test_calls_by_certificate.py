"""Calls of a client that is known by its certificate, while users and roles change."""

from typing import Any

import pytest

from etcd_pinwheel import Unauthenticated
from etcd_pinwheel.client.operations import kv
from etcd_pinwheel.client.runtime.flow import AttemptFailed
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos.errors import Refusal
from etcd_pinwheel.protos.etcdserverpb import PutResponse
from tests.support.client.harness import A, B, ClientHarness

OUTDATED = [table.AUTH_OLD_REVISION, table.STORE_AUTH_OLD_REVISION]
ABOUT_TOKENS = [table.USER_EMPTY, table.INVALID_AUTH_TOKEN, table.STORE_INVALID_AUTH_TOKEN]


def put(harness: ClientHarness, row: Refusal, times: int) -> Any:
    """Put a key; the call is refused so many times."""

    def answer(_step: object) -> Any:
        refused = len(harness.sent) <= times
        return AttemptFailed(row.wire_code, row.text) if refused else PutResponse()

    return harness.run_flow(kv.put(harness.call, "k", "v"), answer)


@pytest.mark.parametrize("policy", ["round_robin", "health_aware"])
@pytest.mark.parametrize("urls", [(A,), (A, B)])
@pytest.mark.parametrize("row", OUTDATED)
def test_a_write_overtaken_by_a_user_change_is_retried(
    policy: str, urls: tuple[str, ...], row: Refusal
) -> None:
    harness = ClientHarness(policy, *urls)
    put(harness, row, times=3)
    assert len(harness.sent) == 4
    assert harness.now > 1000.0 + 4 * harness.attempt_seconds  # the policy's pauses


@pytest.mark.parametrize("policy", ["round_robin", "health_aware"])
def test_an_outdated_auth_revision_is_raised_at_the_timeout(policy: str) -> None:
    harness = ClientHarness(policy, A, timeout_seconds=2.0)
    with pytest.raises(Unauthenticated) as caught:
        put(harness, table.AUTH_OLD_REVISION, times=10**6)
    assert caught.value.text == table.AUTH_OLD_REVISION.text
    assert caught.value.attempts == len(harness.sent) > 1
    assert harness.now <= 1002.0


@pytest.mark.parametrize("policy", ["pinned_multi", "pinned_single"])
@pytest.mark.parametrize("row", OUTDATED)
def test_the_older_policies_do_not_retry_an_outdated_auth_revision(
    policy: str, row: Refusal
) -> None:
    harness = ClientHarness(policy, A, B)
    with pytest.raises(Unauthenticated):
        put(harness, row, times=1)
    assert len(harness.sent) == 1


@pytest.mark.parametrize("policy", ["round_robin", "health_aware"])
@pytest.mark.parametrize("row", ABOUT_TOKENS)
def test_a_missing_or_invalid_token_is_not_retried(policy: str, row: Refusal) -> None:
    harness = ClientHarness(policy, A, B)
    with pytest.raises(Unauthenticated):
        put(harness, row, times=1)
    assert len(harness.sent) == 1
