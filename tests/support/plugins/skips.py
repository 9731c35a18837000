"""Turn skips into failures when ``REQUIRE_TOOLS=1``, so that a missing tool cannot pass CI.

A test that is meaningless on some platform or etcd release says so with ``not_applicable``.
"""

import os

import pytest

NOT_APPLICABLE = "not applicable: "
NO_PARAMETERS = "got empty parameter set"


def not_applicable(condition, reason):
    """Return a marker that skips a test, even in CI, if ``condition`` is true."""
    return pytest.mark.skipif(condition, reason=NOT_APPLICABLE + reason)


def skip_as_not_applicable(reason):
    """Skip the running test, even in CI."""
    pytest.skip(NOT_APPLICABLE + reason)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport():
    return _fail_if_skipped((yield))


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_make_collect_report():
    return _fail_if_skipped((yield))


def _fail_if_skipped(report):
    is_skip = report.skipped and not hasattr(report, "wasxfail")  # an expected failure has run
    if is_skip and os.environ.get("REQUIRE_TOOLS") == "1":
        reason = report.longrepr[2] if isinstance(report.longrepr, tuple) else str(report.longrepr)
        if NOT_APPLICABLE not in reason and NO_PARAMETERS not in reason:
            report.outcome = "failed"
            report.longrepr = f"{reason} (a failure because REQUIRE_TOOLS=1)"
    return report
