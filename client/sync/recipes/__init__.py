# Generated from client/aio/recipes/__init__.py by client/regenerate.py: edit that file instead.
"""The recipes: service discovery, dynamic configuration, job queues, barriers and mirrors."""

# Recipes write with retry="exactly_once", and one that exists must not depend on a later import
from ...interceptors import exactly_once as _  # noqa: F401

__generated__ = True  # for runtime/reentrancy.py
