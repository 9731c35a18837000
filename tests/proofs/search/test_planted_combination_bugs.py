"""The combined ingredients expose the bugs that they were added for."""

from contextlib import ExitStack
from unittest import mock

import pytest

from etcd_pinwheel.client.auth.token_check import TokenChecks
from etcd_pinwheel.client.error_handler import classification
from etcd_pinwheel.client.error_handler.size_limits import Oversized
from etcd_pinwheel.client.operations.compare import Compare
from etcd_pinwheel.client.watch.quirks import Quirks
from tests.support.search.plan import App, Plan, PlannedFault
from tests.support.search.properties import check
from tests.support.search.runner import run

WRITER = App("writer", interval_seconds=0.2, mix="writes")


def as_request(text, *_, **__):
    return Oversized.REQUEST if "larger than max" in text else None


BUGS = {
    "tokens_are_not_checked": (
        "liveness.call",
        [(TokenChecks, "_start", lambda *_, **__: None)],
        Plan(
            1,
            user="root",
            awaits_token_indexes=True,
            apps=(WRITER, App("late", start_seconds=9, mix="writes")),
            faults=(PlannedFault("restore", 11, 1, (0, 1, 2), "bump", 1),),
        ),
    ),
    "grpc_proxy_is_not_recognized": (
        "safety.watch",
        [
            (Quirks, "is_proxied", property(lambda _: False, lambda *_: None)),
            (Quirks, "is_undecided", False),
        ],
        Plan(1, proxy="grpc_proxy", apps=(WRITER, App("slow", recipes=("slow_watch",)))),
    ),
    "an_oversized_response_is_a_rejection": (
        "safety.not_applied",
        [(classification, "oversized", as_request)],
        Plan(1, proxy="grpc_proxy", apps=(App("large", mix="writes", large_bytes=300_000),)),
    ),
    "conditions_are_relative": (
        "safety.condition",
        [(Compare, "_key_in", lambda compare, _: compare.key)],
        Plan(1, apps=(App("holder", recipes=("fenced_lock",)),)),
    ),
}


@pytest.mark.parametrize("name", BUGS)
def test_a_plan_breaks_a_rule_only_with_the_bug(name):
    rule, patches, plan = BUGS[name]
    properties = [rule.partition(".")[0]]
    assert not check(run(plan), properties)
    with ExitStack() as stack:
        for patch in patches:
            stack.enter_context(mock.patch.object(*patch, create=True))
        assert rule in {each.rule for each in check(run(plan), properties)}
