"""Process-level support for both clients: forks, signals, re-entrancy, threads and clocks.

- Forks: ``forks`` detects a forked child and resets inherited state.
- Signals: ``interrupts`` keeps the blocking client consistent when a signal handler raises, using
  ``signal_shield``, ``handover`` and ``shared_work``.
  ``signals`` closes a client on a signal such as SIGTERM.
- Re-entrancy: ``reentrancy`` handles calls from finalizers and log handlers. ``log_queue`` holds
  the log reports that it defers, and ``shutdown`` the modules that the last finalizers need.
- Threads: ``threads`` is the base for ``background`` work, ``workers`` and ``timers``. ``jobs``
  makes such work interruptible, and ``contexts`` gives it context variables. ``waiting`` has the
  synchronization primitives. ``green_threads`` and ``uwsgi`` check that threads can run.
- Clocks: ``clock`` has one clock for timeouts and one for leases.

``async_loop`` finds the running event loop. Each other ``async_*`` module is the asyncio
counterpart of the module without the prefix.
"""
