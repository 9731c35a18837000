"""The processes of a command that runs under a lock, and how to stop all of them.

``run`` and ``order`` decide how to stop a ``Tree``. ``posix``, ``linux`` and ``windows``
implement it.

The ``supervisor`` process imports this package by itself, so that it starts quickly. This file,
``supervisor`` and ``descendants`` must therefore import nothing from outside the package except
the standard library.
"""
