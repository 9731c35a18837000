"""The output of the ``settings`` commands that change or compare releases."""

from collections.abc import Iterable, Mapping
from dataclasses import asdict
from typing import Any, Final

from ....client.recipes.configuration.reach import Reach
from ....client.recipes.configuration.release import Canary, Release
from ....client.recipes.configuration.release_state import CanaryChange
from ....client.recipes.configuration.values import differences
from ...output import stderr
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
        out.json(release_json(release))
        return
    _print(out, f"Release {release.number} is active.", *_ended_lines(release.ended_trials))
    report_differences(out, checks.masking, before, release.values)


def report_dry_run(
    out: Output,
    masking: Masking,
    before: Mapping[str, Any],
    release: Release,
    state: str,
    ended: Iterable[Canary] = (),
    reach: Reach | None = None,
) -> None:
    """Print what a command would change. JSON output has only the differences, as for ``diff``."""
    details = [*_reach_lines(reach, state == "active"), *_ended_lines(ended, "Would end")]
    if wants_json(out):
        for line in details:
            stderr.notice(line)
    else:
        _print(out, f"Dry run. Release {release.number} would be {state}.", *details)
    report_differences(out, masking, before, release.values)


def report_change(
    out: Output, number: int, state: str, sentence: str, change: CanaryChange
) -> None:
    """Print what became of a canary: as JSON with its ``state``, or as a sentence."""
    if wants_json(out):
        out.json({"number": number, "state": state, **asdict(change)})
    else:
        reach = _reach_lines(change.reach, state == ACTIVE_STATE)
        _print(out, sentence, *reach, *_ended_lines(change.ended_trials))


def report_differences(
    out: Output, masking: Masking, before: Mapping[str, Any], after: Mapping[str, Any]
) -> None:
    """Print the settings that differ."""
    if wants_json(out):
        out.json([asdict(each) for each in differences(before, after)])
        return
    lines = list(difference_lines(masking.values(before), masking.values(after)))
    _print(out, *lines or ["No differences."])


def canary_scope(canary: Canary) -> str:
    """Describe a canary's instances, as in "10% of the instances with zone=a"."""
    labels, percent = canary.labels, canary.percent
    share = "" if percent == 100 else f"{percent:g}% of "
    pairs = " ".join(f"{name}={value}" for name, value in labels.items())
    return f"{share}the instances with {pairs}" if labels else f"{share}all instances"


def release_json(release: Release) -> dict[str, Any]:
    """Return a release's fields, without those that the command did not read."""
    fields = asdict(release)
    del fields["reach"], fields["events"]
    if not release.token:
        del fields["token"]
    return fields


def _reach_lines(reach: Reach | None, is_promoted: bool) -> list[str]:
    if reach is None:
        return []
    if not is_promoted:
        return [f"It {reach}."]
    if reach.unknown:
        return [
            f"Its canary selected an unknown number of instances ({reach.selected} of"
            f" {reach.total} known).",
            f"Others may have rejected it: {reach.unknown}.",
        ]
    return [f"Its canary selected {reach.selected} of {reach.total} instances."]


def _ended_lines(canaries: Iterable[Canary], verb: str = "Ended") -> list[str]:
    """Name the canaries that end because another release becomes active."""
    return [
        f"{verb} the canary of release {each.release} on {canary_scope(each)}." for each in canaries
    ]


def _print(out: Output, *lines: str) -> None:
    for line in lines:
        out.line(one_line(line))
