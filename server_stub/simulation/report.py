"""The description of a failed simulation."""

import os
import re
import shlex
import sys
import textwrap
from collections import Counter
from collections.abc import Iterable
from pathlib import Path
from types import FrameType
from typing import Final

from .host import name_of
from .loop import Process, Task
from .network_loop import NetworkLoop
from .scenario import Scenario
from .threads import SimulatedThread
from .waits import await_chain
from .watchdog import frames_of, module_of

SEED_VARIABLE: Final = "PINWHEEL_SEED"
_MAX_EVENTS: Final = {"fault": 12, "member": 6, "client": 12}
"""A limit for each kind, so that a flood of retries cannot hide the fault that caused it."""
_WIDTH: Final = 72
"""With pytest's prefix, this fits 80 columns."""
_ENDPOINT: Final = re.compile(r"(?:http://)?(\d+\.\d+\.\d+\.\d+)(?::2379)?")
_LIBRARIES: Final = (__name__.partition(".")[0], "asyncio", "contextlib", "threading")


def describe_failure(loop: NetworkLoop, replay: str) -> str:
    """Return the seed, the replay command and the end of the timeline."""
    counts, shown = Counter[str](), list[str]()
    for event in reversed(list(loop.timeline)):
        counts[event.kind] += 1
        if counts[event.kind] <= _MAX_EVENTS[event.kind]:
            text = _ENDPOINT.sub(lambda it: loop.network.hostnames.get(it[1], it[0]), str(event))
            shown.append(textwrap.fill(text, _WIDTH, subsequent_indent=" " * 11, max_lines=3))
    omitted = counts.total() - len(shown)
    return "\n".join(
        [
            f"Simulation failed with seed {loop.seed} after {loop.elapsed_seconds:.3f} virtual s.",
            f"Replay: {replay}",
            f"Timeline ({omitted} more events are in cluster.timeline):"
            if omitted
            else "Timeline:",
            *reversed(shown),
        ]
    )


def replay_command(seed: int) -> str:
    """Return a command that runs the current test or program again, for sh or PowerShell."""
    if test := os.environ.get("PYTEST_CURRENT_TEST"):
        words = ["pytest", test.rpartition(" ")[0]]
    else:
        words = sys.orig_argv
    if sys.platform == "win32":
        quoted = " ".join("'" + word.replace("'", "''") + "'" for word in words)
        return f"$env:{SEED_VARIABLE}={seed}; & {quoted}"
    return f"{SEED_VARIABLE}={seed} {shlex.join(words)}"


def describe_waits(tasks: Iterable[Task], threads: Iterable[SimulatedThread]) -> str:
    """Say what each thread and task waits for. Those at the same place are listed once."""
    counts = Counter(("thread", _describe_thread(thread)) for thread in threads)
    counts.update(("task", _describe_task(task)) for task in tasks if not _is_stand_in(task))
    return "\n".join(
        f"{f'{count} {kind}s' if count > 1 else kind.title()} {text}"
        for (kind, text), count in counts.items()
    )


def _is_stand_in(task: Task) -> bool:
    """Return whether a task only waits for the thread of a plain scenario."""
    code = Scenario.call_on_thread.__code__
    return any(frame.f_code is code for frame in await_chain(task.get_coro()))


def _describe_thread(thread: SimulatedThread) -> str:
    return _describe(thread.thread.name, thread.process, reversed(frames_of(thread.thread)))


def _describe_task(task: Task) -> str:
    name = task.get_name()
    if name.startswith("Task-"):
        name = name_of(task.get_coro()).rpartition("<locals>.")[2]
    return _describe(name, task.process, await_chain(task.get_coro()))


def _describe(name: str, process: Process, frames: Iterable[FrameType]) -> str:
    """List the application's frames, and the library function that the last of them waits for."""
    state = " (paused or killed)" if process.is_paused else ""
    lines, awaited = [f"{name} on {process.name}{state}"], list[str]()
    for frame in frames:
        code = frame.f_code
        if "__plumbing__" in frame.f_globals:  # a module whose frames only wrap other calls
            continue
        if module_of(frame).partition(".")[0] in _LIBRARIES:
            awaited.append(code.co_qualname)
        else:
            awaited.clear()
            lines.append(f"  at {Path(code.co_filename).name}:{frame.f_lineno} in {code.co_name}")
    if len(lines) == 1:  # one of the client's own tasks, whose name is its first frame
        awaited = awaited[-1:]
    named = [each for each in awaited if "<locals>" not in each]  # skips decorators
    return "\n".join([*lines, f"  waits for {f'{named[0]}()' if named else 'a task or future'}"])
