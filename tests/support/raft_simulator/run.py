"""One run: a cluster with faults, then without, and the final checks."""

import logging
import os
import shutil
import tempfile
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

from .booting import simulated_server
from .ending import finish
from .profile import Profile, draw
from .violation import Violation
from .world import RaftCluster

_IN_MEMORY = Path("/dev/shm")


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result of a run."""

    seed: int
    profile: Profile
    rule: str = ""
    """The broken rule; empty if none."""
    detail: str = ""
    trace_hash: int = 0
    trace_tail: str = ""
    events: int = 0
    seconds: float = 0.0
    """Virtual seconds."""
    counts: Counter[str] = field(default_factory=Counter)

    @property
    def failed(self) -> bool:
        return bool(self.rule)

    def __str__(self) -> str:
        if not self.failed:
            return f"seed {self.seed}: {self.events} events, no rule broken"
        return (
            f"seed {self.seed} breaks a rule: {self.rule}\n"
            f"  {self.detail}\n"
            f"  profile: {self.profile}\n"
            f"  at event {self.events}, {self.seconds:.4f} s; the last of the trace:\n"
            f"{self.trace_tail}\n"
            f"  all of it: python -m tests.support.raft_simulator --replay {self.seed}"
        )


def run(
    seed: int,
    *,
    profile: Callable[[Profile], None] = lambda _: None,
    show: Callable[[str], None] | None = None,
) -> Outcome:
    """Run a seed; ``profile`` may change the drawn parameters."""
    random = Random(seed)
    drawn = draw(random)
    drawn.has_users = seed % 5 == 4  # not drawn, so that each seed says it
    profile(drawn)
    directory = Path(tempfile.mkdtemp(prefix="simulation-", dir=_memory()))
    world = RaftCluster(random, drawn, directory, show)
    rule = detail = ""
    cleanup = ExitStack()
    try:
        cleanup.callback(shutil.rmtree, directory)
        cleanup.callback(logging.disable, logging.root.manager.disable)
        logging.disable()  # the trace replaces the servers' logs
        cleanup.enter_context(simulated_server(drawn))
        world.begin()
        world.clock.run_until(drawn.fault_seconds)
        finish(world)
    except Violation as violation:
        rule, detail = violation.rule, str(violation)
    except Exception as error:  # the product, or the simulator, has a bug
        rule, detail = f"raises {type(error).__name__}", _described(error)
    finally:
        outcome = Outcome(
            seed,
            drawn,
            rule,
            detail,
            world.trace.hash,
            world.trace.tail(),
            world.clock.events,
            world.clock.now,
            _counts(world),
        )
        with cleanup:
            for member in world.members.values():
                member.discard()
            world.clock.end_tasks()
    return outcome


def _memory() -> Path | None:
    """Return a directory in memory, if there is one."""
    return _IN_MEMORY if os.access(_IN_MEMORY, os.W_OK) else None


def _described(error: Exception) -> str:
    """Return an error and where it was raised."""
    trace = error.__traceback__
    places = []
    while trace is not None:
        code = trace.tb_frame.f_code
        places.append(f"{Path(code.co_filename).name}:{trace.tb_lineno}")
        trace = trace.tb_next
    return f"{type(error).__name__}: {error} ({' > '.join(places[-6:])})"


def _counts(world: RaftCluster) -> Counter[str]:
    counts = Counter(world.nemesis.done)
    counts.update({f"messages {name}": n for name, n in world.network.counts.items()})
    for client in world.clients:
        counts.update({f"calls {name}": n for name, n in client.counts.items()})
    counts["watch events"] = sum(each.events for each in world.watchers)
    counts["elections"] = len(world.rules.leaders)
    counts["entries"] = world.ledger.last_applied
    counts["restarts"] = sum(max(0, each.incarnation - 1) for each in world.members.values())
    counts["snapshots installed"] = world.rules.installs
    counts["membership changes"] = len(world.rules.configs)
    counts["stranded voters"] = int(world.is_stranded)
    return counts
