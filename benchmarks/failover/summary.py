"""The result for each policy: what its callers see while a follower hangs."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from benchmarks.failover.claims import Finding
from benchmarks.failover.faults import HANG
from benchmarks.failover.measures import BAD_SHARE_DURING
from benchmarks.failover.settings import POLICIES, Setting
from etcd_pinwheel.benchmarks.reporting.tables import Table

INTRODUCTION = "A follower hangs. Calls that fail or take more than 250 ms meanwhile:"
TITLE = INTRODUCTION.removesuffix(":")


@dataclass(frozen=True, slots=True)
class Result:
    """What a policy's callers see while a follower hangs."""

    setting: Setting
    share: str
    """Of the calls that fail or are slow."""


def results(found: Sequence[Finding]) -> list[Result]:
    """Return a result for each policy; none if no follower was made to hang."""
    measured = {
        finding.setting: finding
        for finding in found
        if finding.row.faults == (HANG,) and finding.row.measure is BAD_SHARE_DURING
    }
    return [
        Result(setting, BAD_SHARE_DURING.text(measured[setting].median or 0.0))
        for setting in POLICIES
        if setting in measured and measured[setting].values
    ]


def table(found: Sequence[Finding]) -> Table:
    rows = [
        (each.setting.name, each.setting.model, each.setting.habit, each.share)
        for each in results(found)
    ]
    return Table(TITLE, ("policy", "model", "what it does", "calls"), rows)
