"""Writes what came of a campaign: all of it into a folder, the results into docs/benchmarks/."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path

from benchmarks import pages, report
from benchmarks.failover import numbers, summary, tables, timelines
from benchmarks.failover.campaign import Campaign
from benchmarks.failover.claims import Finding
from benchmarks.failover.keep import as_json
from benchmarks.failover.reasons import explained, in_words
from etcd_pinwheel.benchmarks.reporting import hardware

OTHER_CLIENTS = "failover-clients"


def write_all(campaign: Campaign, found: Sequence[Finding], folder: Path) -> Path:
    """Write every figure, every call, and the runs as timelines; return the folder."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "calls.json").write_text(json.dumps(as_json(campaign, found)) + "\n")
    if campaign.faults:
        (folder / "figures.md").write_text(
            f"# Every figure\n\n{figures_section(campaign, found)}\n"
        )
        timelines.draw_runs(campaign, folder)
    return folder


def write_docs(
    campaign: Campaign, found: Sequence[Finding], folder: Path = pages.PAGES
) -> list[Path]:
    """Replace the results of what was measured; return the paths of the pages."""
    written = []
    if campaign.faults:
        name = "failover-etcd" if campaign.server == "etcd" else "failover"
        picture = timelines.compare(campaign, folder / f"{name}.svg")
        written.append(pages.write(name, claims_section(campaign, found, picture), folder))
    if campaign.numbers:
        written.append(pages.write(OTHER_CLIENTS, numbers_section(campaign), folder))
    return written


def claims_section(campaign: Campaign, found: Sequence[Finding], picture: Path | None) -> str:
    """Lay out the result for each policy, then the claims."""
    parts = []
    if picture is not None:
        parts.append(f"![Calls that fail or are slow, policy by policy]({picture.name})")
        parts.append(
            "The share of the calls in each half second; in figures, that of the whole fault."
        )
    if (result := summary.table(found)).rows:
        parts.append(result.markdown())
    parts.append(tables.summary_table(found).markdown())
    return "\n\n".join([*parts, *reasons(found), _about(campaign)])


def figures_section(campaign: Campaign, found: Sequence[Finding]) -> str:
    """Lay out what was measured for each claim, and what was counted in each run."""
    laid_out = [
        tables.claims_table(found),
        tables.calls_table(*campaign.parts),
        tables.rest_table(*campaign.parts),
    ]
    if (missing := tables.missing_table(campaign.results)).rows:
        laid_out.append(missing)
    return "\n\n".join([*(table.markdown() for table in laid_out), _about(campaign)])


def reasons(found: Sequence[Finding]) -> list[str]:
    """Explain every result that was not as expected."""
    lines = [
        f"- {'; '.join(f'claim {each.claim.number}, {in_words(each)}' for each in mine)}. {reason}"
        for reason, mine in explained(found).items()
    ]
    if not lines:
        return ["Every result is as expected."]
    return ["**Not as expected, and why**", "\n".join(lines)]


def numbers_section(campaign: Campaign) -> str:
    laid_out = [
        numbers.table(campaign.results, campaign.contenders),
        report.goals_table(numbers.goals(campaign.results)),
    ]
    return pages.section({**campaign.facts, "each run": f"{campaign.repeats} times"}, laid_out)


def _about(campaign: Campaign) -> str:
    times = "once" if campaign.repeats == 1 else f"{campaign.repeats} times"
    facts = {**campaign.facts, "server": campaign.server, "each run": times}
    return hardware.facts_in_words(facts)
