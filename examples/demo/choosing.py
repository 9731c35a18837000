"""Four ways to choose a balancing policy."""

import os
import tempfile
from pathlib import Path

from screen import note, show, title

from etcd_pinwheel import Client

VARIABLE = "ETCD_PINWHEEL_BALANCER"
SETTING = 'balancer = "pinned_single"'


def walk(endpoints: list[str]) -> str:
    title("Choose a balancer by argument, URL, file or environment variable")
    os.environ.pop(VARIABLE, None)
    use("Client(endpoints)", Client(endpoints))
    use('Client(endpoints, balancer="round_robin")', Client(endpoints, balancer="round_robin"))
    url = f"etcd://{','.join(endpoints)}?balancer=pinned_multi"
    use('Client("etcd://...?balancer=pinned_multi")', Client(url))
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory, "etcd.toml")
        file.write_text(SETTING)
        note(f"# etcd.toml: {SETTING}")
        use('Client(endpoints, config="etcd.toml")', Client(endpoints, config=file))
        note("# A variable overrides the file:")
        os.environ[VARIABLE] = "round_robin"
        use(f"{VARIABLE}=round_robin", Client(endpoints, config=file))
        del os.environ[VARIABLE]
    return "The balancer is one setting, so you can change it without changing code."


def use(code: str, client: Client) -> None:
    """Show which policy the client has, and how many members serve its requests."""
    with client:
        members = {client.range("color").header.member_id for _ in range(100)}
    show(code, f"{client.config.balancer}, used {len(members)} of 3 members")
