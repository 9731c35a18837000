"""A deterministic measure of cost, for tests that must not assert on time."""

import sys


def count_steps(action):
    """Call `action`, and return how many lines of Python it executed on this thread."""
    steps = 0

    def trace(frame, event, argument):
        nonlocal steps
        steps += event == "line"
        return trace

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        action()
    finally:
        sys.settrace(previous)
    return steps
