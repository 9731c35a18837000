"""``pinwheel console``: the web console as a standalone server.

command.py handles the flags, models.py imports the settings models, server.py serves the page, and
browser.py opens it. shop/ generates the data for ``--demo``.
"""
