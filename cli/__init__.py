"""The ``pinwheel`` command, which is a drop-in replacement when it is invoked as ``etcdctl``.

Start with program.py, which lists the commands. Each command parses its arguments with click, and
uses a :class:`.Session` to call the cluster and print the result.
"""
