"""Flows, and what both clients need to run them.

- Flows: ``flow`` defines the steps. ``dispatcher`` serializes the work of a channel, and
  ``handover`` moves a flow to another thread while a signal handler runs.
- Background work: ``background``, ``workers`` and ``timers`` run it, and ``contexts`` gives it
  context variables. ``waiting`` has the synchronization primitives.
- Reports to the application: ``events`` and ``callbacks``.

``async_loop`` finds the running event loop, and ``async_resolver`` looks up host names. Each other
``async_*`` module is the asyncio counterpart of the module without the prefix.
"""
