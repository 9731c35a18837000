# Generated from client/aio/recipes/__init__.py by client/regenerate.py: edit that file instead.
"""The recipes: service discovery, dynamic configuration, job queues, barriers and mirrors."""
