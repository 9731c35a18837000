"""Settings of applications without I/O: releases, how they are merged and checked, and files.

Begin with release.py. What follows and publishes them is in aio/recipes: settings.py and
releases.py.
"""
