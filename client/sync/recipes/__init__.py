# Generated from client/aio/recipes/__init__.py by client/regenerate.py: edit that file.
"""The recipes: service discovery, dynamic configuration, job queues, barriers and mirrors."""

from ..recipe_core import load_exactly_once

# Recipes write with retry="exactly_once", and one that exists must not depend on a later import
load_exactly_once()

__generated__ = True  # for process/reentrancy.py
