"""The blocking client behind the interface of ``AsyncClient``, so that both share one workload.

Each task gets a simulated thread that makes its calls. Canceling the task interrupts the call at
its next wait, as Ctrl-C would.
"""

import asyncio
import inspect
from contextlib import AbstractContextManager, ExitStack, closing
from contextvars import copy_context
from functools import cache, partial
from importlib import import_module

from etcd_pinwheel import Client
from etcd_pinwheel.client.process import jobs

THREAD_NAME = "TaskThread._serve"
_SYNC, _AIO = ".client.sync.", ".client.aio."
_MAX_ROUNDS = 100


class TaskThreads:
    """The threads of one run's tasks."""

    def __init__(self, cluster):
        self._cluster = cluster
        self._threads = {}

    def new_client(self, **settings):
        """Create a client that connects on its first call, like one at the top of a module."""
        return _LazyClient(self, self.current().call_now(partial(Client, **settings)))

    def current(self):
        task = asyncio.current_task()
        if task not in self._threads:
            self._threads[task] = TaskThread(self._cluster)
            task.add_done_callback(lambda _: self._threads.pop(task).stop())
        return self._threads[task]


class _Call:
    def __init__(self, function):
        self.job, self.ended = jobs.Job(None), asyncio.Event()
        self._function = partial(copy_context().run, function)

    def run(self):
        jobs.here.job = self.job  # Job.run would make the call look like the client's own
        try:
            self.job.result = self._function()
        except (Exception, jobs.Interrupted) as error:
            self.job.error = error
        jobs.here.job = None
        self.ended.set()

    def result(self):
        if self.job.error:
            raise self.job.error
        return self.job.result


class TaskThread:
    """The thread that makes one task's calls."""

    def __init__(self, cluster):
        self._scheduler, self._calls = cluster._loop.scheduler, cluster.new_queue()
        self._thread = cluster.submit(self._serve)._thread

    def _serve(self):
        with ExitStack() as generators:
            while call := self._calls.get():
                call.run()
                if inspect.isgenerator(call.job.result):
                    generators.enter_context(closing(call.job.result))

    def stop(self):
        self._calls.put(None)

    async def call(self, function, *, is_interruptible=True):
        """Call a function that may block."""
        self._calls.put(call := _Call(function))
        is_canceled = False
        while not call.ended.is_set():
            try:
                await call.ended.wait()
            except asyncio.CancelledError:
                if is_interruptible and not is_canceled:
                    call.job.interrupt()
                is_canceled = True
        if isinstance(call.job.error, jobs.Interrupted):
            raise asyncio.CancelledError
        if is_canceled:  # too late for this call, so it applies to the task's next wait
            asyncio.current_task().uncancel()
            asyncio.current_task().cancel()
        return call.result()

    def call_now(self, function):
        """Call a function that at most takes a lock, without letting virtual time pass."""
        self._calls.put(call := _Call(function))
        self._thread.is_preemptible = False
        try:
            for _ in range(_MAX_ROUNDS):
                self._thread.run_turn()
                if call.ended.is_set():
                    return call.result()
                for thread in list(self._scheduler.threads.values()):  # one has the lock
                    if not thread.process.is_paused:
                        thread.run_turn()
            raise AssertionError(f"{function} blocks, unlike its async counterpart")
        finally:
            self._thread.is_preemptible = True


class _Facade:
    """An object of the blocking client, with the methods of its async counterpart."""

    def __init__(self, threads, target):
        self._threads, self._target = threads, target

    def __getattr__(self, name):
        kind = type(self._target)
        if inspect.isfunction(getattr(kind, name, None)):
            return partial(self._wait if _is_awaitable(kind, name) else self._now, name)
        return self._now("__getattribute__", name)

    def _bind(self, name, args, kwargs):
        kwargs = {key: unwrap(value) for key, value in kwargs.items()}
        return partial(getattr(self._target, name), *map(unwrap, args), **kwargs)

    def _now(self, name, /, *args, **kwargs):
        return self._wrap(self._threads.current().call_now(self._bind(name, args, kwargs)))

    async def _wait(self, name, /, *args, **kwargs):
        function, is_cleanup = self._bind(name, args, kwargs), name in ("__exit__", "close")
        thread = self._threads.current()
        return self._wrap(await thread.call(function, is_interruptible=not is_cleanup))

    def _wrap(self, value):
        may_block = inspect.isgenerator(value) or isinstance(value, AbstractContextManager)
        may_block |= _SYNC in type(value).__module__ or hasattr(type(value), "commit")
        return _Facade(self._threads, value) if may_block else value

    def __bool__(self):
        return self._threads.current().call_now(partial(bool, self._target))

    async def __aenter__(self):
        return await self._wait("__enter__")

    async def __aexit__(self, *error):
        return await self._wait("__exit__", *error)

    def __aiter__(self):
        return self._now("__iter__")

    async def __anext__(self):
        item = await self._threads.current().call(partial(next, self._target, self))
        if item is self:
            raise StopAsyncIteration
        return self._wrap(item)


class _LazyClient(_Facade):
    async def __aenter__(self):
        return self


def unwrap(value):
    """Return the blocking client's own object, for code that already runs on a thread."""
    return value._target if isinstance(value, _Facade) else value


@cache
def _is_awaitable(kind, name):
    if _SYNC not in kind.__module__:  # both clients share the transaction builder
        return name == "commit"
    module = import_module(kind.__module__.replace(_SYNC, _AIO))
    counterpart = getattr(module, f"Async{kind.__name__}", None) or getattr(module, kind.__name__)
    return inspect.iscoroutinefunction(inspect.unwrap(getattr(counterpart, name)))
