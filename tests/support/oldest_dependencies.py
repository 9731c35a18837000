"""Print constraints that pin every dependency to its lower bound in pyproject.toml."""

from .paths import ROOT
from .requirements import FEATURES, PROJECT, own_requirements

UNPINNED_TOOLS = ("h2", "pydantic-settings")
"""Their versions in constraints.txt require newer libraries than the lower bounds."""


def lower_bounds():
    """Return a pin for the oldest allowed version of each dependency."""
    groups = [PROJECT["dependencies"], *map(own_requirements, FEATURES - {"bench"})]
    bounds = dict(each.split(",")[0].split(">=") for group in groups for each in group)
    del bounds["opentelemetry-api"]  # the tracing tests need a current SDK, which pins the API
    return [f"{name}=={version}" for name, version in bounds.items()]


if __name__ == "__main__":
    tools = (ROOT / "constraints.txt").read_text().splitlines()
    print(*lower_bounds(), *(pin for pin in tools if not pin.startswith(UNPINNED_TOOLS)), sep="\n")
