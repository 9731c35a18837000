"""The README's headline results, which repeat figures of the benchmark pages."""

import re
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final, NamedTuple

HEADLINES: Final = {"failover-summary": "failover"}
"""The page that each topic is copied from."""
ROWS: Final = {
    "failover": "[Failed requests](docs/benchmarks/failover.md) while a follower hangs",
    "overload": "[Recovery of a fleet](docs/benchmarks/overload.md) from a full restart",
    "cpu": "[CPU time per get](docs/benchmarks/client.md), 128 tasks, relative",
    "batching": "[Gets per second](docs/benchmarks/reads.md) with `batch_reads`, relative",
    "startup": "[A script](docs/benchmarks/client.md#startup-time) that gets one key",
    "idle": "[etcd's CPU use](docs/benchmarks/fleet.md#idle-clients) with idle clients",
}
"""The rows of the comparison with other clients. Each benchmark writes its own."""


class Figures(NamedTuple):
    """One quantity, measured in one run for this client, clientv3 and other Python clients."""

    own: float
    clientv3: float
    peers: Mapping[str, float]
    is_higher_better: bool = False


def replace_row(readme: str, row: str, figures: Figures, form: Callable[[float], str]) -> str:
    """Replace a row of the comparison. Raises ValueError if the README does not have it."""
    peer = ["-", "Not measured"]
    if peers := figures.peers:
        best = (max if figures.is_higher_better else min)(peers, key=peers.__getitem__)
        peer = [form(peers[best]), best.partition("==")[0]]
    line = f"| {' | '.join([ROWS[row], form(figures.own), form(figures.clientv3), *peer])} |"
    text, count = re.subn(rf"^\| {re.escape(ROWS[row])} .*", lambda _: line, readme, flags=re.M)
    if count != 1:
        raise ValueError(f"the README must have one row for {row}; found {count}")
    return text


def headlines(folder: Path) -> dict[str, str]:
    """Return the text of each topic, with a link to its page."""
    texts = {}
    for topic, name in HEADLINES.items():
        _, _, rest = (folder / f"{name}.md").read_text().partition(f"<!-- {topic}: begin -->")
        text, _, _ = rest.partition(f"<!-- {topic}: end -->")
        texts[topic] = f"{text.strip()} [Details](docs/benchmarks/{name}.md)"
    return texts
