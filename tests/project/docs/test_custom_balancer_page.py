"""The page on custom balancers lists every event and action with its arguments."""

import re
from inspect import signature
from typing import get_args

from etcd_pinwheel.balancers.actions import Action, RequestAwareAction
from etcd_pinwheel.balancers.events import Event, RequestAwareEvent
from tests.support.paths import ROOT


def test_events_and_actions() -> None:
    page = (ROOT / "docs/load-balancing/custom.md").read_text("utf-8")
    basic = get_args(Event | Action)
    assert set(re.findall(r"^\| `(\w+)\((.*?)\)` (\*?)", page, re.MULTILINE)) == {
        (kind.__name__, ", ".join(signature(kind).parameters), "" if kind in basic else "*")
        for kind in get_args(RequestAwareEvent | RequestAwareAction)
    }
