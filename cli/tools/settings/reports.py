"""The output of the ``settings`` commands that change or compare releases."""

from collections.abc import Iterable, Mapping
from dataclasses import asdict
from typing import Any, Final

from ....client.recipes.configuration.release import Canary, Release
from ....client.recipes.configuration.values import differences
from ...output.output import Output
from ...output.quoting import one_line
from ..screen import wants_json
from .checks import Checks
from .lines import difference_lines
from .masking import Masking

ACTIVE_STATE: Final = "in force"
"""The ``state`` of the active release in JSON output, which scripts rely on."""


def report_published(
    out: Output, before: Mapping[str, Any], release: Release, checks: Checks
) -> None:
    """Print the new active release, and how it differs from the previous settings."""
    if checks.dry_run:
        report_dry_run(out, checks.masking, before, release, "active", release.ended_trials)
        return
    if wants_json(out):
        out.json(asdict(release))
        return
    out.line(f"Release {release.number} is active.")
    report_ended(out, release.ended_trials)
    report_differences(out, checks.masking, before, release.values)


def report_dry_run(
    out: Output,
    masking: Masking,
    before: Mapping[str, Any],
    release: Release,
    state: str,
    ended: Iterable[Canary] = (),
) -> None:
    """Print what a command would change. JSON output has only the differences, as for ``diff``."""
    if not wants_json(out):
        out.line(one_line(f"Dry run. Release {release.number} would be {state}."))
        report_ended(out, ended, "Would end")
    report_differences(out, masking, before, release.values)


def report_state(out: Output, number: int, state: str, sentence: str) -> None:
    """Print a release's new state as JSON, or as a sentence."""
    if wants_json(out):
        out.json({"number": number, "state": state})
    else:
        out.line(one_line(sentence))


def report_ended(out: Output, canaries: Iterable[Canary], verb: str = "Ended") -> None:
    """Print the canaries that ended because another release became active."""
    for canary in () if wants_json(out) else canaries:
        scope = canary_scope(canary.labels, canary.percent)
        out.line(one_line(f"{verb} the canary of release {canary.release} on {scope}."))


def report_differences(
    out: Output, masking: Masking, before: Mapping[str, Any], after: Mapping[str, Any]
) -> None:
    """Print the settings that differ."""
    if wants_json(out):
        out.json([asdict(each) for each in differences(before, after)])
        return
    lines = list(difference_lines(masking.values(before), masking.values(after)))
    for line in lines or ["No differences."]:
        out.line(one_line(line))


def canary_scope(labels: Mapping[str, str], percent: float) -> str:
    """Describe a canary's instances, as in "10% of the instances with zone=a"."""
    share = "" if percent == 100 else f"{percent:g}% of "
    pairs = " ".join(f"{name}={value}" for name, value in labels.items())
    return f"{share}the instances with {pairs}" if labels else f"{share}all instances"
