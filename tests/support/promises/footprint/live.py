"""Run one application in a new interpreter, with the client's clocks stopped.

Arguments: the application, the client class, and its settings as JSON. It prints a line of JSON
about a plain run, waits for the end of its input, and prints another about the observed runs.
"""

import gc
import json
import re
import sys
import threading
import time
import warnings
from importlib import import_module
from pathlib import Path

LIBRARIES = ("grpc", "hpack", "opentelemetry", "prometheus_client", "structlog", "tenacity")
DRIVER = """
async def idle():
    pass

async def run(client_class, application, settings):
    async with client_class(**settings) as etcd:
        await application(etcd, idle)
"""


def runner(name, api):
    """Return a function that runs an application with some settings."""
    source, names = Path(__file__).with_name("applications.py").read_text() + DRIVER, {}
    exec(re.sub(r"\b(async|await) ", "", source) if api == "Client" else source, names)

    def run(settings):
        started = names["run"](getattr(import_module("etcd_pinwheel"), api), names[name], settings)
        if started is not None:
            import_module("asyncio").run(started)

    return run


def count_threads():
    """Return a list of the names of the threads that start from now on."""
    started, start = [], threading.Thread.start

    def counting(thread):
        callers = {sys._getframe(depth).f_code.co_name for depth in (1, 2)}
        # grpcio starts one for each connectivity change that it happens to notice
        if "_spawn_delivery" not in callers:
            started.append(thread.name)
        start(thread)

    threading.Thread.start = counting
    return started


def main(name, api, settings):
    time.clock_gettime = lambda _: 1000.0  # nothing becomes due or overdue, however slow the run
    run, threads = runner(name, api), count_threads()
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        run(settings)
        gc.collect()
    found = {
        "threads": len(threads),
        "modules": sum(each.startswith("etcd_pinwheel") for each in sys.modules),
        "libraries": [each for each in LIBRARIES if each in sys.modules],
        "warnings": [each.category.__name__ for each in caught],
    }
    print(json.dumps(found), flush=True)
    sys.stdin.read()

    from .observers import OBSERVERS

    observers = {row: kind() for row, kind in OBSERVERS.items()}
    for observer in observers.values():
        run(settings | observer.settings)
    print(json.dumps({row: observer.calls for row, observer in observers.items()}))


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], json.loads(sys.argv[3]))
