"""The life cycle of a simulation."""

import asyncio
import os
from collections.abc import Awaitable, Callable, Sequence
from contextlib import closing, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, overload

from ...base.environment import REAL, SimulationError
from .capacity import Capacity, check_capacity
from .cluster import SimulatedCluster
from .faults import inject_random_faults
from .host import SimulatedHost
from .loop import Task, reject_running_loop
from .network_loop import NetworkLoop
from .report import SEED_VARIABLE, describe_failure, describe_waits, replay_command
from .scenario import Scenario
from .threads import SimulatedThread
from .topology import check_positive
from .watchdog import STUCK_SECONDS

DEADLINE_SECONDS: Final = 3600.0
MAX_SIZE: Final = 15
_CLEANUP_SECONDS: Final = 30.0
_POLL_SECONDS: Final = 0.1
_CLEANUP_ROUNDS: Final = 5
"""A task may ignore a cancellation or start another task, so cleanup repeats, but not forever."""


@overload
def simulate[T](
    scenario: Callable[[SimulatedCluster], Awaitable[T]],
    *,
    blocking: bool | None = ...,
    seed: int | None = ...,
    size: int = ...,
    flags: Sequence[str] = ...,
    capacity: Capacity | None = ...,
    faults: bool = ...,
    deadline_seconds: float = ...,
    stuck_seconds: float = ...,
    replay: str | None = ...,
) -> T: ...


@overload
def simulate[T](
    scenario: Callable[[SimulatedCluster], T],
    *,
    blocking: bool | None = ...,
    seed: int | None = ...,
    size: int = ...,
    flags: Sequence[str] = ...,
    capacity: Capacity | None = ...,
    faults: bool = ...,
    deadline_seconds: float = ...,
    stuck_seconds: float = ...,
    replay: str | None = ...,
) -> T: ...


def simulate[T](
    scenario: Callable[[SimulatedCluster], Awaitable[T] | T],
    *,
    blocking: bool | None = None,
    seed: int | None = None,
    size: int = 3,
    flags: Sequence[str] = (),
    capacity: Capacity | None = None,
    faults: bool = False,
    deadline_seconds: float = DEADLINE_SECONDS,
    stuck_seconds: float = STUCK_SECONDS,
    replay: str | None = None,
) -> T:
    """Run a scenario against a cluster of the bundled server, in virtual time.

    Clients and members run their production code on a simulated clock and network. The seed
    determines the run. An exception from the scenario propagates with a note that has the seed, a
    replay command and a timeline.

        async def scenario(cluster):
            async with AsyncClient(cluster.endpoints) as etcd:
                await etcd.put("session", "x", ttl=60)
                await asyncio.sleep(61)
                return await etcd.get("session")

        assert simulate(scenario, seed=7) is None

    Args:
        scenario: A function that takes the running cluster. A plain function runs on a simulated
            thread, where it can use ``Client``, and where the cluster's methods block.
        blocking: Whether the scenario runs on a simulated thread. With None, it does unless it is
            async. False calls a plain function on the event loop, and awaits its result.
        seed: The seed. None uses the variable ``PINWHEEL_SEED``, or else a random seed.
        size: The number of initial members, up to 15.
        flags: etcd flags for every member.
        capacity: The CPU of every member. With None, a member's work takes no virtual time.
        faults: Inject random faults, one at a time, until the scenario ends.
        deadline_seconds: The virtual time after which the scenario counts as stuck.
        stuck_seconds: The real time for which a thread may hold up the simulation.
        replay: The command that a failure suggests. None stands for the current test or program.

    Returns:
        The scenario's result. Tasks and threads that it leaves running are canceled.

    Raises:
        SimulationError: The deadline passed, a thread was stuck on something real, or this thread
            already runs an event loop.
        LocalMemberError: The cluster failed to start, for example because of an invalid flag.
        TypeError: An argument has the wrong type.
        ValueError: An argument is out of range.
    """
    __tracebackhide__ = True
    seed = _default_seed() if seed is None else seed
    call = Scenario(scenario, blocking)
    _check_arguments(seed, size, flags)
    check_capacity(capacity)
    check_positive("deadline_seconds", deadline_seconds)
    check_positive("stuck_seconds", stuck_seconds)
    reject_running_loop()
    loop = NetworkLoop(seed, stuck_seconds)  # type: ignore[abstract]
    with TemporaryDirectory(prefix="etcd-pinwheel-") as directory, closing(loop):
        cluster = SimulatedCluster(loop, Path(directory), size, tuple(flags), capacity)
        try:
            result: T = _run(loop, cluster, call, faults, deadline_seconds)
            _shut_down(loop, cluster)
        except BaseException as error:
            error.add_note(describe_failure(loop, replay or replay_command(seed)))
            loop.ignores_failures = True
            with suppress(Exception):  # the first error is the one to report
                _shut_down(loop, cluster)
            raise
        return result


def _default_seed() -> int:
    text = os.environ.get(SEED_VARIABLE)
    try:
        return int(text) if text else REAL.random.getrandbits(32)
    except ValueError:
        raise ValueError(f"{SEED_VARIABLE} must be an integer; got {text!r}") from None


def _check_arguments(seed: int, size: int, flags: Sequence[str]) -> None:
    if not isinstance(seed, int):
        raise TypeError(f"seed must be an integer; got {seed!r}")
    if not isinstance(size, int) or not 1 <= size <= MAX_SIZE:
        raise ValueError(f"size must be an integer from 1 to {MAX_SIZE}; got {size!r}")
    if isinstance(flags, str) or not all(isinstance(flag, str) for flag in flags):
        raise TypeError(f"flags must be a list of strings; got {flags!r}")


def _run(
    loop: NetworkLoop,
    cluster: SimulatedCluster,
    scenario: Scenario,
    faults: bool,
    deadline_seconds: float,
) -> Any:
    __tracebackhide__ = True

    async def run_faults() -> None:
        try:
            await inject_random_faults(cluster, loop.new_random("faults"))
        except Exception as error:
            loop.fail(error)

    loop.run_until_complete(cluster.start())
    if faults:
        loop.create_task(run_faults())
    main = cluster.app.create_task(scenario.run(cluster))
    main.set_name("scenario")
    main.add_done_callback(_ignore_error)  # Ctrl-C propagates through the loop instead
    deadline = loop.now + deadline_seconds
    loop.run_for(deadline_seconds, until=main)
    hosts = {host.address for host in cluster.hosts if type(host) is SimulatedHost}
    tasks = [task for task in (*loop.failed_tasks, *loop.tasks) if task.process.address in hosts]
    if main.done():
        main.result()  # the scenario's own error takes precedence
    for task in tasks:  # this also explains a scenario that waits for such a task's work
        if task.has_unseen_error and (error := task.exception()):
            error.add_note(f"This error ended a task on {task.process.name} that nothing awaited.")
            raise error
    for thread, error in loop.scheduler.unseen_errors.items():
        error.add_note(f"This error ended the thread {thread}, whose result nothing retrieved.")
        raise error
    if main.done():
        return main.result()
    if loop.now < deadline:
        raise SimulationError("the event loop was stopped before the scenario finished")
    raise SimulationError(
        f"the scenario did not finish within {deadline_seconds:g} virtual s;"
        " raise deadline_seconds if it needs longer\n"
        + describe_waits([task for task in tasks if not task.done()], _application_threads(loop))
    )


def _tasks_outside(loop: NetworkLoop, cluster: SimulatedCluster) -> list[Task]:
    """Return the unfinished tasks that do not belong to a member."""
    members = {member.address for member in cluster._created}
    return [task for task in loop.tasks if task.process.address not in members and not task.done()]


def _application_threads(loop: NetworkLoop) -> list[SimulatedThread]:
    return [thread for thread in loop.scheduler.threads.values() if thread.is_application]


def _shut_down(loop: NetworkLoop, cluster: SimulatedCluster) -> None:
    """Cancel the application while the cluster can still serve its cleanup, and stop the rest."""
    loop.timeline._close()
    try:
        _cancel(loop, lambda: _tasks_outside(loop, cluster))
        _interrupt_threads(loop)
    finally:
        loop.scheduler.kill_all()
        for member in cluster._created:
            member.kill()
        for member in cluster._created:
            if member._run is not None:
                loop.run_for(_CLEANUP_SECONDS, until=member._run)
    _cancel(loop, lambda: [task for task in loop.tasks if not task.done()])
    loop.run_for(_CLEANUP_SECONDS, until=loop.create_task(loop.shutdown_asyncgens()))
    _cancel(loop, lambda: [task for task in loop.tasks if not task.done()])


def _cancel(loop: NetworkLoop, unfinished: Callable[[], list[Task]]) -> None:
    for _ in range(_CLEANUP_ROUNDS):
        loop.run_for(0)  # a task that has not started could not clean up
        tasks, deadline = unfinished(), loop.now + _CLEANUP_SECONDS
        for task in tasks:
            task.cancel()
            task.process.resume()
        for task in tasks:
            loop.run_for(max(deadline - loop.now, 0), until=task)
            _ignore_error(task)  # cleanup is expected to fail after a fault


def _interrupt_threads(loop: NetworkLoop) -> None:
    deadline = loop.now + _CLEANUP_SECONDS
    for thread in _application_threads(loop):
        thread.interrupt()
        thread.process.resume()
    while _application_threads(loop) and loop.now < deadline:
        loop.run_for(_POLL_SECONDS)


def _ignore_error(task: asyncio.Task[Any]) -> None:
    """Keep asyncio from logging a task's exception."""
    if task.done() and not task.cancelled():
        task.exception()
