"""The recipes: service discovery, dynamic configuration, job queues, barriers and mirrors."""

from ..recipe_core import load_exactly_once

# Recipes write with retry="exactly_once", and one that exists must not depend on a later import
load_exactly_once()
