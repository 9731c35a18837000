"""``pinwheel cluster``: a local cluster for fault injection.

command.py runs the shell, parsing.py parses its commands, and playground.py applies them to a
``LocalCluster``. view.py builds the member table.
"""
