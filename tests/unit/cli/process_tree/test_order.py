"""The order in which a tree's processes get SIGTERM."""

from dataclasses import dataclass, field, replace
from signal import SIGINT

import pytest

from etcd_pinwheel.cli.process_tree.order import StopOrder

TTL = 10


@dataclass(frozen=True)
class Process:
    pid: int
    parent: int = field(default=0, compare=False)
    shell: bool = False
    background: bool = False

    def is_shell(self):
        return self.shell

    def ignores(self, number):
        return self.background and number == SIGINT


def first_signals(before, after, *, has_command_exited=False, interrupted=()):
    """Return the second at which each process is signaled. Process 1 is the command."""
    order, seconds = StopOrder(1, set(before), set(interrupted), 0, TTL), {}
    for now in range(5 * TTL):
        due = order.due(set(after), now, has_command_exited=has_command_exited)
        for each in order.take(due, set(after), now):
            assert each.pid not in seconds
            seconds[each.pid] = now
    return seconds


PROGRAM, SHELL, CHILD = Process(1), Process(1, shell=True), Process(2, parent=1)


@pytest.mark.parametrize(
    ("before", "new"),
    [
        ([PROGRAM, CHILD], []),
        ([SHELL, replace(CHILD, background=True)], []),
        ([SHELL, CHILD], [Process(3, parent=1)]),
        ([PROGRAM, Process(2)], [Process(3)]),
    ],
    ids=["pool", "forwarding-shell", "trap-with-tee", "daemons"],
)
def test_a_running_command_keeps_the_processes_that_it_may_need(before, new):
    assert first_signals(before, before + new) == {}


def test_the_foreground_children_of_nested_shells_are_signaled_in_turn():
    tree = [SHELL, Process(2, parent=1, shell=True), Process(3, parent=2)]
    assert first_signals(tree, tree) == {2: TTL, 3: 2 * TTL}


def test_a_process_is_signaled_when_its_parent_exits_before_the_command():
    grandchild = Process(3, parent=2)
    assert first_signals([PROGRAM, CHILD, grandchild], [PROGRAM, grandchild]) == {3: 1}


def test_only_the_orphans_are_signaled_after_the_command_and_later_after_ctrl_c():
    left = [CHILD, Process(3, parent=2), Process(4)]
    signals = first_signals([PROGRAM, *left], left, has_command_exited=True, interrupted=left[2:])
    assert signals == {2: 1, 4: TTL}
