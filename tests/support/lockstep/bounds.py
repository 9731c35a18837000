"""Hypothesis settings for random programs that run against real servers."""

from hypothesis import HealthCheck, settings

bounded = settings(
    deadline=None,
    print_blob=True,
    suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large],
)
