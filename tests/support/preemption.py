"""Preemption of simulated threads at the client's function entries, as CPython does it.

``simulate`` preempts only at locks, sockets and calls, which misses a race on state that no lock
guards. This hook finds those too. It needs ``sys.settrace``, so it excludes coverage and debuggers.
"""

import gc
import pkgutil
import re
import sys
from contextlib import contextmanager
from functools import cache
from importlib import import_module
from threading import get_ident
from unittest import mock

from etcd_pinwheel import balancers, client, http2
from etcd_pinwheel.client.runtime import events
from etcd_pinwheel.server_stub.simulation.threads import SimulatedThread

_SKIPPED = re.compile(
    "integrations|grpcio|pytest|regenerate|redirection|doctor|telemetry"  # unused or optional
    "|service_channel|discovery.channel|base_settings"
    "|runtime.events"  # its locks are real, because all simulations share them
)


@cache
def _preemptible_modules():
    """Import the client now, because a run must not depend on what earlier runs have imported."""
    modules = [balancers, client, http2]
    for parent in modules:
        children = pkgutil.iter_modules(getattr(parent, "__path__", []), f"{parent.__name__}.")
        modules += [import_module(each.name) for each in children if not _SKIPPED.search(each.name)]
    return {module.__name__ for module in modules}


@contextmanager
def preempting_at_functions(chance):
    """Preempt the threads that start in this block with a chance at each function entry."""
    modules, main, collecting = _preemptible_modules(), SimulatedThread._main, {}

    def traced_main(thread, run):
        scheduler = thread._scheduler

        def on_call(frame, event, argument):
            if (
                frame.f_globals.get("__name__") in modules
                and frame.f_code.co_name[0] != "<"  # a comprehension may iterate over a set
                and frame.f_code.co_name != "__create_fn__"  # a dataclass compiles a method once
                and frame.f_back.f_code is not events._log.__code__  # runs only with a log handler
                and not collecting.get(get_ident())  # no seed determines garbage collection
                and scheduler.random.random() < chance
            ):
                scheduler.preempt(1)

        sys.settrace(on_call)
        main(thread, run)

    def on_collection(phase, _):
        collecting[get_ident()] = phase == "start"

    gc.callbacks.append(on_collection)
    try:
        with mock.patch.object(SimulatedThread, "_main", traced_main):
            yield
    finally:
        gc.callbacks.remove(on_collection)
