"""Every etcd error states whether the request may have been applied."""

import pytest

from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos.refusal_effects import (
    NOTHING_CHANGED,
    POSSIBLY_APPLIED,
    POSSIBLY_APPLIED_BY,
)


@pytest.mark.parametrize("row", table.BY_TEXT.values(), ids=lambda row: row.text)
def test_every_error_has_one_effect_and_a_reason(row: table.Refusal) -> None:
    answers = [effects[row] for effects in (NOTHING_CHANGED, POSSIBLY_APPLIED) if row in effects]
    assert len(answers) == 1
    assert answers[0]


def test_only_rejections_that_change_nothing_have_exceptions() -> None:
    assert {row for _, row in POSSIBLY_APPLIED_BY} <= NOTHING_CHANGED.keys()
    assert all(POSSIBLY_APPLIED_BY.values())
