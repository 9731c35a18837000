"""Dynamic configuration: releases, merging, validation and file formats.

Start with release.py. Nothing here talks to etcd. aio/recipes/settings.py watches releases, and
aio/recipes/releases.py publishes them.
"""
