"""The process around a client: forks, signals and finalizers, and the threads they affect.

- Forks: ``forks`` detects a forked child and resets inherited state.
- Signals: ``interrupts`` keeps the blocking client consistent when a signal handler raises, using
  ``signal_shield`` and ``shared_work``. ``signals`` and ``async_signals`` close a client on a
  signal such as SIGTERM.
- Finalizers: ``reentrancy`` handles calls from finalizers and log handlers. ``log_queue`` holds
  the log reports that it defers, and ``shutdown`` the modules that the last finalizers need.
- Threads: ``daemon`` and ``threads`` create them, ``jobs`` makes their work interruptible, and
  ``green_threads`` checks that they can run.
- Clocks: ``clock`` has one clock for timeouts and one for leases, which counts suspended time.
"""
