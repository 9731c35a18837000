"""``pinwheel console``: the web console as a standalone server.

command.py handles the flags, server.py serves the page, and browser.py opens it. shop/ generates
the data for ``--demo``.
"""
